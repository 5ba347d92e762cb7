// The sample data of `corvo seed demo`, as a sequence of steps that each demonstrate one feature.

import type { Seeder } from "./seeder.js";

type Step = (seeder: Seeder, count: number) => Promise<readonly string[]>;

const queues = ["emails.send", "reports.generate", "agents.research"];
const priorities = ["normal", "normal", "high", "normal", "critical"];
const usage = (i: number) => ({
  input_tokens: 400 + 37 * i,
  output_tokens: 90 + 11 * i,
  cache_read_tokens: 120 * (i % 4),
  cache_creation_tokens: 40 * (i % 3),
  model: i % 3 === 0 ? "large-1" : "small-1",
  provider: "example",
  cost_usd: 0.002 + 0.0005 * (i % 7),
});
const inMs = (seeder: Seeder, ms: number): string => new Date(seeder.nowMs + ms).toISOString();

const budgets: Step = async (seeder) => {
  await seeder.call("setBudget", { scope: "global", target: "*", daily_usd: 25, on_exceed: "alert_only" });
  await seeder.call("setBudget", {
    scope: "queue",
    target: "agents.seed",
    daily_usd: 10,
    per_job_usd: 1.25,
    on_exceed: "hold",
  });
  return [];
};

/** Adds most of the jobs. They go to three queues, and four out of five are completed immediately. */
const ordinary: Step = async (seeder, count) => {
  const ids: string[] = [];
  for (let i = 0; i < count; i++) {
    const queue = queues[i % queues.length];
    const id = await seeder.enqueue({
      queue,
      payload: { n: i, to: `user${i}@example.com`, template: i % 2 ? "welcome" : "receipt" },
      priority: priorities[i % priorities.length],
      tags: { tenant: i % 2 ? "acme" : "globex", kind: "demo" },
      ...(i % 8 === 0 ? { retry_backoff: "exponential", retry_base_delay: "2s", retry_max_delay: "5m" } : {}),
      ...(i % 10 === 0 ? { expire_after: "24h" } : {}),
    });
    ids.push(id);
    if (i % 5 === 0) continue;
    const job = await seeder.fetch(queue);
    if (job) await seeder.ack(job, { result: { ok: true, n: i }, usage: usage(i) });
  }
  return ids;
};

const failing: Step = async (seeder) => {
  const ids: string[] = [];
  for (let i = 0; i < 6; i++) {
    // Critical, so that the queue returns no other job instead and this one dies.
    const broken = {
      queue: "emails.send",
      payload: { to: `broken${i}@example.com` },
      max_retries: 0,
      priority: "critical",
      tags: { tenant: "acme" },
    };
    ids.push(await seeder.enqueue(broken));
    const job = await seeder.fetch("emails.send");
    const error = i % 2 ? `SMTP 535 auth failed for user${i}@example.com` : `connect ECONNREFUSED 10.0.0.${i}:25`;
    if (job) await seeder.call("fail", { job_id: job.id, error, backtrace: "at send (mail.ts:41)", fence: job.fence });
  }
  return ids;
};

const scheduled: Step = async (seeder) => {
  const ids: string[] = [];
  for (let i = 0; i < 5; i++)
    ids.push(
      await seeder.enqueue({
        queue: "reports.generate",
        payload: { report: i },
        scheduled_at: inMs(seeder, (10 + i) * 60_000),
      }),
    );
  return ids;
};

const unique: Step = async (seeder) => {
  const ids: string[] = [];
  for (let i = 0; i < 3; i++)
    ids.push(
      await seeder.enqueue({
        queue: "emails.send",
        payload: { to: "dedup@example.com" },
        unique_key: "email:dedup@example.com",
      }),
    );
  return [...new Set(ids)];
};

const chain: Step = async (seeder) => {
  const id = await seeder.enqueue({
    queue: "pipeline.ingest",
    payload: { file: "orders.csv" },
    chain: {
      steps: [
        { queue: "pipeline.ingest" },
        { queue: "pipeline.transform", payload: { format: "parquet" } },
        { queue: "pipeline.load" },
      ],
      on_failure: { queue: "pipeline.alert" },
      on_exit: { queue: "pipeline.cleanup" },
    },
  });
  const job = await seeder.fetch("pipeline.ingest");
  if (job) await seeder.ack(job, { result: { rows: 1200 } });
  return [id];
};

const dependent: Step = async (seeder) => {
  const parents = [
    await seeder.enqueue({ queue: "reports.generate", payload: { part: 1 } }),
    await seeder.enqueue({ queue: "reports.generate", payload: { part: 2 } }),
  ];
  return [
    ...parents,
    await seeder.enqueue({ queue: "reports.generate", payload: { part: "all" }, depends_on: parents }),
  ];
};

const family: Step = async (seeder) => {
  const parent = await seeder.enqueue({ queue: "agents.research", payload: { question: "what is a queue?" } });
  return [
    parent,
    await seeder.enqueue({ queue: "tools.fetch", payload: { url: "https://example.com" }, parent_id: parent }),
  ];
};

const batch: Step = async (seeder) => {
  const response = await seeder.call("enqueueBatch", {
    jobs: [1, 2, 3, 4].map((n) => ({ queue: "thumbnails", payload: { image: `${n}.png` } })),
    batch: { callback_queue: "thumbnails.done", callback_payload: { album: "demo" } },
  });
  for (let i = 0; i < 2; i++) {
    const job = await seeder.fetch("thumbnails");
    if (job) await seeder.ack(job, { result: { width: 64 } });
  }
  return response.job_ids ?? [];
};

const approvals: Step = async (seeder) => {
  await seeder.call(
    "setApprovalPolicy",
    {
      name: "spending needs a person",
      queue: "agents.research",
      tag_key: "requires_approval",
      tag_value: "true",
      mode: "all",
    },
    true,
  );
  const id = await seeder.enqueue({
    queue: "agents.research",
    payload: { task: "buy" },
    tags: { requires_approval: "true" },
    agent: { max_iterations: 5 },
  });
  await seeder.call(
    "setWebhook",
    { url: "https://example.com/hooks/corvo", events: ["completed", "failed"], enabled: false, secret: "demo" },
    true,
  );
  return [id];
};

const held: Step = async (seeder) => {
  const id = await seeder.enqueue({ queue: "agents.research", payload: { task: "publish the report" } });
  await seeder.call("holdJob", { job_id: id });
  return [id, await asking(seeder)];
};

/** An agent that has worked for a while and asks a person before it acts. */
async function asking(seeder: Seeder): Promise<string> {
  const queue = "agents.outreach";
  const payload = { goal: "tell customers about their renewal" };
  const id = await seeder.enqueue({ queue, payload, agent: { max_iterations: 8, max_cost_usd: 2 } });
  for (let round = 1; round <= 4; round++) {
    const job = await seeder.fetch(queue);
    if (!job) break;
    const cost = { ...usage(round), cost_usd: 0.05 * round };
    if (round < 4)
      await seeder.ack(job, { agent_status: "continue", checkpoint: { did: did[round - 1] }, usage: cost });
    else
      await seeder.ack(job, {
        agent_status: "hold",
        hold_reason: "send 42 emails to customers",
        result: wish,
        usage: cost,
      });
  }
  return id;
}

const did = ["searched the CRM", "chose the customers that renew in January", "wrote 42 drafts"];

const wish = {
  tool: "send_email",
  times: 42,
  args: {
    to: "lena.park@globex.example and 41 more",
    subject: "Your plan renews on 1 January",
    body: "Hello Lena, your Team plan renews on 1 January at the same price. If you want to change the number of seats, reply before 28 December and we do it for you.",
  },
};

const agent: Step = async (seeder) => {
  const id = await seeder.enqueue({
    queue: "agents.seed",
    payload: { goal: "summarise the inbox" },
    agent: { max_iterations: 8, max_cost_usd: 2, iteration_timeout: "2m" },
  });
  for (let round = 1; round <= 3; round++) {
    const job = await seeder.fetch("agents.seed");
    if (!job) break;
    await seeder.ack(job, {
      agent_status: round < 3 ? "continue" : "done",
      checkpoint: { round, read: round * 12 },
      result: { round },
      usage: usage(round),
    });
  }
  return [id];
};

const guarded: Step = async (seeder) => {
  const id = await seeder.enqueue({ queue: "agents.seed", payload: { goal: "one try" }, agent: { max_iterations: 1 } });
  const job = await seeder.fetch("agents.seed");
  if (job) await seeder.ack(job, { agent_status: "continue", checkpoint: { round: 1 } });
  return [id];
};

/** A long lease with progress, as a worker would report. */
const active: Step = async (seeder) => {
  await seeder.enqueue({ queue: "videos.encode", payload: { file: "talk.mp4" } });
  const job = await seeder.fetch("videos.encode", 3600);
  if (!job) return [];
  await seeder.call("heartbeat", {
    jobs: { [job.id]: { progress: { percent: 40 }, checkpoint: { frame: 7200 }, fence: job.fence } },
  });
  return [job.id];
};

const retrying: Step = async (seeder) => {
  await seeder.enqueue({
    queue: "webhooks.out",
    payload: { order: 7 },
    retry_base_delay: "30m",
    retry_max_delay: "2h",
  });
  const job = await seeder.fetch("webhooks.out");
  if (!job) return [];
  await seeder.call("fail", { job_id: job.id, error: "HTTP 503 from example.com", fence: job.fence });
  return [job.id];
};

const cancelled: Step = async (seeder) => {
  const id = await seeder.enqueue({ queue: "emails.send", payload: { to: "nobody@example.com" } });
  await seeder.call("cancelJob", { job_id: id });
  return [id];
};

const schedules: Step = async (seeder) => {
  const nightly = {
    cron: "0 2 * * *",
    timezone: "Europe/Berlin",
    job: { queue: "reports.generate", payload: { kind: "nightly" } },
  };
  await seeder.call("putSchedule", { name: "nightly-report", ...nightly }, true);
  await seeder.call(
    "putSchedule",
    { name: "health-check", cron: "@every 5m", overlap: "skip", job: { queue: "health.check", payload: {} } },
    true,
  );
  return [];
};

/**
 * Three customers share one queue. Acme has a backlog and is at its concurrency limit, Globex is on a larger plan, and
 * Initech's key is paused.
 */
const limits: Step = async (seeder) => {
  const queue = summaryQueue;
  await seeder.call("putLimit", { name: "tenant", queues: [queue], concurrency: 2 });
  await seeder.call("putLimit", { name: "tokens", queues: [queue], rate: 90_000, period_ms: 60_000, burst: 30_000 });
  await seeder.call("setLimitKey", { name: "tenant", key: "globex", concurrency: 5 });
  await seeder.call("pauseLimitKey", { name: "tenant", key: "initech", duration_ms: 3_600_000 });
  await seeder.call("setGroupWeight", { name: queue, group: "globex", weight: 3 });
  await seeder.call("setGroupDepthLimit", { name: queue, max: 10_000 });
  await seeder.call("setAgeing", { name: queue, ageing_ms: 30_000 });
  const jobs = Object.entries({ acme: 24, globex: 3, initech: 6 }).flatMap(([tenant, count]) =>
    Array.from({ length: count }, (_, n) => summaryJob(tenant, n)),
  );
  const { job_ids: ids = [] } = await seeder.call("enqueueBatch", { jobs });
  // If the jobs of an earlier run still hold all keys, a fetch would wait for an hour.
  if ((await seeder.call("getDemand", { queues: [queue] })).runnable) await seeder.fetch(queue, 3600, 5);
  return ids;
};

export const summaryQueue = "documents.summarize";

/** Returns a job that summarizes a customer's document with a language model, within the limits of the step above. */
export function summaryJob(tenant: string, n: number) {
  const uses = [
    { name: "tenant", key: tenant },
    { name: "tokens", cost: 800 + 150 * (n % 7) },
  ];
  const flow = { group: tenant, limits: uses };
  return { queue: summaryQueue, payload: { document: n }, flow, time_limit_ms: 3_600_000 };
}

/** An order whose steps must run in order waits behind a step that failed, and three edits are debounced into one job. */
const sequences: Step = async (seeder) => {
  const ids: string[] = [];
  for (const step of ["reserve", "charge", "ship"])
    ids.push(
      await seeder.enqueue({
        queue: "orders.process",
        payload: { order: 1042, step },
        retry_base_delay: "20m",
        retry_max_delay: "2h",
        flow: { sequence: { key: "order-1042", hold_on_failure: true } },
      }),
    );
  const job = await seeder.fetch("orders.process");
  if (job) await seeder.call("fail", { job_id: job.id, error: "the warehouse did not respond", fence: job.fence });
  for (const revision of [1, 2, 3])
    ids.push(
      await seeder.enqueue({
        queue: "documents.reindex",
        payload: { document: 7, revision },
        delay_ms: 600_000,
        flow: { sequence: { key: "document-7", mode: "replace" } },
      }),
    );
  return [...new Set(ids)];
};

/** Adds a job with durable steps, child jobs and output, and leaves it waiting for a signal. */
const workflow: Step = async (seeder) => {
  const id = await seeder.enqueue({ queue: "orders.fulfil", payload: { order: 1042 } });
  const job = await seeder.fetch("orders.fulfil", 30);
  if (job === undefined) return [id];
  const lease = { job_id: job.id, fence: job.fence };
  let cursor: string | undefined;
  const record = async (update: object): Promise<void> => {
    const { results } = await seeder.call("writeSteps", { updates: [{ ...lease, cursor, ...update }] });
    cursor = results?.[0].cursor;
  };
  const undo = (queue: string) => ({ queue, payload: { order: 1042 } });
  const log = {
    kind: "log",
    level: "info",
    step: "charge-card",
    text: "Charging $89.90 to the card ending in 4242",
  } as const;
  await record({ start: [{ name: "reserve-stock", kind: "run", undo: undo("stock.release") }] });
  await record({
    finish: [{ name: "reserve-stock", run: 1, result: { items: 3 } }],
    start: [{ name: "charge-card", kind: "run", undo: undo("payments.refund") }],
  });
  await seeder.call("appendOutput", { chunks: [{ ...lease, entries: [log] }] });
  const parcels = [0, 1, 2].map((parcel) => ({
    name: `pack/${parcel}/call`,
    branch: `pack/${parcel}/`,
    kind: "call",
    child: { queue: "orders.pack", payload: { parcel } },
  }));
  await record({
    finish: [{ name: "charge-card", run: 1, result: { charge: "ch_81f2" } }],
    start: [{ name: "pack", kind: "group" }, ...parcels],
  });
  for (const _ of parcels) {
    const child = await seeder.fetch("orders.pack");
    if (child) await seeder.ack(child, { result: { packed: true } });
  }
  // An empty update returns the cursor at which the children have finished.
  await record({});
  const wait = { signals: ["delivered"], timeout_ms: 3 * 86_400_000 };
  await record({ start: [{ name: "delivery", kind: "wait", wait }], suspend: {} });
  return [id];
};

/** Gives some queues a concurrency limit, a rate limit or a pause. */
const settings: Step = async (seeder) => {
  await seeder.call("setConcurrency", { name: "videos.encode", max: 2 });
  await seeder.call("setThrottle", { name: "webhooks.out", rate: 100, window_ms: 60_000 });
  await seeder.enqueue({ queue: "maintenance", payload: { task: "vacuum" } });
  await seeder.call("pauseQueue", { name: "maintenance" });
  return [];
};

/** The steps in the order in which they run. The summary shows their names. */
export const steps: Readonly<Record<string, Step>> = {
  budgets,
  ordinary,
  failing,
  scheduled,
  unique,
  chain,
  dependent,
  approvals,
  held,
  agent,
  guarded,
  family,
  workflow,
  batch,
  active,
  retrying,
  cancelled,
  schedules,
  limits,
  sequences,
  settings,
};
