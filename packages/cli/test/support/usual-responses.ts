// The responses that the fake server gives unless a test replaces them.
import type { FakeServer } from "./fake-server.js";

export const jobA = "job_18a3f7c2e41b9a000000000c41";
export const jobB = "job_18a3f7c2e41b9a000000000c77";

export const queueRow = {
  name: "emails.send",
  paused: false,
  created_at: "2026-01-01T00:00:00Z",
  pending: 1204,
  active: 44,
  held: 0,
  completed: 9,
  dead: 312,
  scheduled: 3,
  retrying: 1,
  waiting: 0,
  rolling_back: 0,
  parked: 0,
  cancelled: 0,
  enqueued: 1573,
  failed: 0,
  oldest_pending_at: "2026-01-01T11:42:00Z",
};
export const fetchedText = `{"job_id":"${jobA}","queue":"emails.send","payload":{"to":"ada@example.com","n":1.0},"attempt":1,"max_retries":3,"lease_duration":60,"fence":9007199254740993}\n`;

export function addUsualResponses(server: FakeServer): void {
  addEventResponses(server);
  addAccessResponses(server);
  server.on("POST /api/v1/enqueue", 201, { job_id: jobA, status: "pending", unique_existing: false });
  server.on("POST /api/v1/fetch", 200, fetchedText);
  server.on(
    "POST /api/v1/fetch/batch",
    200,
    `{"jobs":[${fetchedText.trim()},${fetchedText.trim().replace(jobA, jobB)}]}\n`,
  );
  server.on("GET /api/v1/queues", 200, [
    queueRow,
    {
      ...queueRow,
      name: "reports.build",
      paused: true,
      pending: 0,
      oldest_pending_at: undefined,
      max_concurrency: 5,
      rate_limit: 100,
      rate_window_ms: 60000,
    },
  ]);
  server.on("GET /api/v1/workers", 200, [
    {
      id: "w-1",
      hostname: "mbp",
      queues: '["emails.send","reports.build"]',
      last_heartbeat: "2026-01-01T11:59:57Z",
      started_at: "2026-01-01T11:00:00Z",
      active: 2,
      sdk: "corvo-typescript",
      sdk_version: "0.4.0",
      slots: 10,
    },
  ]);
  server.on("GET /api/v1/cluster/status", 200, {
    mode: "cluster",
    state: "Leader",
    status: "healthy",
    leader_id: "node-1",
    node_id: "node-1",
    applied_index: "1234",
    term: 2,
    raft_nosync: false,
    live_jobs: 1251,
    state_bytes: 17_000_000,
    memory_used_bytes: 3_145_728,
    memory_limit_bytes: 12_582_912,
    nodes: [{ id: "node-1", address: "127.0.0.1:9000", voter: true }],
  });
  for (const id of [jobA, jobB]) {
    server.on(
      `GET /api/v1/jobs/${id}`,
      200,
      `{"id":"${id}","queue":"emails.send","state":"dead","payload":{"n":1.0,"html":"\\u003cb\\u003e"},"fence":18446744073709551615}\n`,
    );
    const words = {
      retry: "retried",
      cancel: "cancelling",
      hold: "held",
      approve: "pending",
      reject: "dead",
      move: "moved",
    };
    for (const [verb, status] of Object.entries(words)) server.on(`POST /api/v1/jobs/${id}/${verb}`, 200, { status });
    server.on(`DELETE /api/v1/jobs/${id}`, 200, { status: "deleted" });
    server.on(`POST /api/v1/ack/${id}`, 200, { status: "ok" });
    server.on(`POST /api/v1/fail/${id}`, 200, {
      status: "retrying",
      next_attempt_at: "2026-01-01T12:00:05Z",
      attempts_remaining: 1,
    });
  }
  for (const queue of ["emails.send", "reports.build", "emails.test"]) {
    const words = {
      pause: "paused",
      resume: "resumed",
      drain: "draining",
      clear: "cleared",
      concurrency: "ok",
      depth: "ok",
      throttle: "ok",
    };
    for (const [verb, status] of Object.entries(words))
      server.on(`POST /api/v1/queues/${queue}/${verb}`, 200, { status });
    server.on(`DELETE /api/v1/queues/${queue}/throttle`, 200, { status: "ok" });
    server.on(`DELETE /api/v1/queues/${queue}`, 200, { status: "deleted" });
  }
  server.onCall("POST /api/v1/queues/emails.send/drain", (_seen, response) => {
    server.on("GET /api/v1/queues", 200, [{ ...queueRow, paused: true, active: 0 }]);
    response.writeHead(200).end('{"status":"draining"}\n');
  });
  server.on("GET /api/v1/info", 200, { server_version: "0.4.0", api_version: "0.3.0", features: ["flow"] });
  addSearchResponses(server);
  server.on("GET /api/v1/schedules", 200, { schedules: [] });
  server.on("GET /api/v1/budgets", 200, []);
  server.on("POST /api/v1/budgets", 200, {}).on("DELETE /api/v1/budgets/global/*", 200, { status: "deleted" });
}

const hook = "wh_18a3f7c2e41b9a000000000c41";
const events = [1, 2, 3].map((seq) => ({
  at_ns: 1767268800000000000,
  job_id: jobA,
  queue: "emails.send",
  seq,
  type: ["enqueued", "started", "failed"][seq - 1],
  index: 10 + seq,
  attempt: seq > 1 ? 1 : undefined,
  worker_id: seq > 1 ? "w-1" : undefined,
  reason: seq === 3 ? "SMTP 535 auth failed" : undefined,
}));

function addEventResponses(server: FakeServer): void {
  const list = { events, next_after_seq: 3, first_seq: 1, last_seq: 3 };
  server.on("GET /api/v1/cluster/events", 200, list);
  server.onCall("GET /api/v1/events?from=now", (_seen, response) => {
    response.writeHead(200, { "Content-Type": "text/event-stream" });
    response.write(":keepalive\n\n");
    for (const event of events)
      response.write(`id: ${event.seq}\nevent: ${event.type}\ndata: ${JSON.stringify(event)}\n\n`);
  });
  server.on(`GET /api/v1/jobs/${jobA}/explain`, 200, {
    job_id: jobA,
    queue: "emails.send",
    state: "pending",
    summary: "queue emails.send is paused by ada at 2026-01-01T11:00:00Z",
    reasons: [
      {
        code: "queue_paused",
        message: "queue emails.send is paused by ada at 2026-01-01T11:00:00Z",
        name: "emails.send",
        actor: "ada",
        remedy: { action: "resume_queue", name: "emails.send" },
      },
      { code: "in_line", message: "3 other jobs are before it in queue emails.send", current: 3 },
    ],
    place: 4,
    pending: 1204,
    log_index: 99,
  });
  server.on("POST /api/v1/webhooks", 200, { status: "ok", id: hook });
  server.on(`POST /api/v1/webhooks/${hook}/redeliver`, 200, { status: "ok", redelivered: 1 });
}

function addAccessResponses(server: FakeServer): void {
  const hash = "0".repeat(64);
  server.on("GET /api/v1/auth/keys", 200, [
    {
      key_hash: hash,
      name: "mail-worker",
      namespace: "default",
      role: "worker",
      queue_scope: "emails.*",
      enabled: true,
      created_at: "2026-01-01T00:00:00Z",
    },
    {
      key_hash: "1".repeat(64),
      name: "old",
      namespace: "acme",
      role: "admin",
      enabled: false,
      created_at: "2025-01-01T00:00:00Z",
      expires_at: "2027-01-01T00:00:00Z",
    },
  ]);
  server.on("POST /api/v1/auth/keys", 200, { status: "ok", api_key: "corvo_secret", key_hash: hash });
  server.on("DELETE /api/v1/auth/keys", 200, { status: "deleted" });
  server.on("GET /api/v1/auth/roles", 200, [
    {
      name: "pauser",
      permissions: [{ resource: "queues", actions: ["pause", "resume"] }],
      created_at: "2026-01-01T00:00:00Z",
    },
  ]);
  server.on("POST /api/v1/auth/roles", 200, { status: "ok" });
  server.on("GET /api/v1/namespaces", 200, [
    { name: "acme", created_at: "2026-01-01T00:00:00Z", rate_limit: { write_rps: 100 } },
    { name: "default", created_at: "1970-01-01T00:00:00Z" },
  ]);
  server.on("GET /api/v1/namespaces/acme/rate-limit", 200, { using_defaults: false, write_rps: 100 });
  server.on("PUT /api/v1/namespaces/acme/rate-limit", 200, { status: "updated" });
  server.on("GET /api/v1/auth/status", 200, { admin_password_set: false, open: false });
  server.on("GET /api/v1/auth/whoami", 200, {
    principal: "ada",
    credential: "key",
    role: "operator",
    roles: ["pauser"],
    namespace: "acme",
    queue_scope: "emails.*",
    open: false,
    capabilities: [
      {
        method: "/corvo.v1.JobService/CancelJob",
        rest: "POST /api/v1/jobs/{job_id}/cancel",
        permission: "jobs:cancel",
        allowed: true,
      },
      {
        method: "/corvo.v1.AuthService/SetApiKey",
        rest: "POST /api/v1/auth/keys",
        permission: "auth:write",
        allowed: false,
      },
      ...["jobs:read", "jobs:retry", "queues:read", "queues:pause", "queues:resume"].map((permission) => ({
        method: `/x/${permission}`,
        permission,
        allowed: true,
      })),
    ],
  });
  server.on("GET /api/v1/audit-logs", 200, {
    audit_logs: [
      {
        id: 7,
        namespace: "default",
        principal: "ada",
        role: "operator",
        method: "POST",
        path: "/api/v1/queues/emails.send/pause",
        status_code: 200,
        created_at: "2026-01-01T11:00:00.000Z",
      },
    ],
    total: 1,
    limit: 100,
    offset: 0,
  });
}

const summary = {
  queue: "emails.send",
  state: "dead",
  payload: {},
  priority: 2,
  attempt: 3,
  max_retries: 3,
  created_at: "2026-01-01T11:00:00Z",
};

function addSearchResponses(server: FakeServer): void {
  const jobs = [jobA, jobB].map((id) => ({ id, ...summary }));
  server.on("POST /api/v1/jobs/search", 200, { jobs, total: 2, has_more: false, duration_ms: 1 });
  const groups = [{ queue: "emails.send", state: "dead", count: 2 }];
  server.on("POST /api/v1/jobs/bulk/preview", 200, {
    count: 2,
    eligible: 2,
    token: "plan_1",
    groups,
    sample: [jobA, jobB],
  });
  server.on("POST /api/v1/jobs/bulk", 200, { affected: 2, errors: 0, duration_ms: 12 });
  server.on("GET /api/v1/errors", 200, { groups: [], total: 0 });
  server.on("GET /api/v1/bulk/bulk_1", 200, {
    id: "bulk_1",
    status: "completed",
    action: "delete",
    total: 2,
    processed: 2,
    affected: 2,
    errors: 0,
  });
}
