import { aFetchedJob, aJob, aQueue } from "./given.js";
import type { Row, World } from "./row.js";
import { bulkTaskRows } from "./rows-bulk-tasks.js";
import { deliveryRows } from "./rows-deliveries.js";
import { flowRows } from "./rows-flow.js";
import { jobControlRows } from "./rows-job-control.js";
import { liveRows } from "./rows-live.js";
import { patternRows } from "./rows-patterns.js";
import { scheduleRows } from "./rows-schedules.js";
import { workflowRows } from "./rows-workflows.js";
import { int, listOf, listWith, text, time } from "./shape.js";

const aWorker = async (world: World) => {
  const { queue } = await aJob(world);
  await world.rest.post("fetch", { queues: [queue], worker_id: queue });
  return { worker: queue };
};

const aFailure = async (world: World) => {
  const { queue, id } = await aFetchedJob(world);
  await world.rest.post(`fail/${id}`, { error: "SMTP 535" });
  return { queue, id };
};

/** The routes that Corvo 0.3 did not have. */
export const oursRows: readonly Row[] = [
  { method: "GET", path: "//livez", cases: [{ what: "alive", status: 200, answers: { status: "ok" } }] },
  { method: "GET", path: "//readyz", cases: [{ what: "ready", status: 200, answers: { status: "ok" } }] },
  {
    method: "POST",
    path: "/admin/forget-keys",
    cases: [{ what: "no key is that old", body: { older_than: "48h" }, status: 200, answers: { keys: 0 } }],
  },
  {
    method: "POST",
    path: "/admin/purge",
    cases: [
      { what: "nothing has expired", status: 200, answers: { completed: 0, dead: 0, cancelled: 0 } },
      {
        what: "not a duration",
        body: { older_than: "soon" },
        status: 400,
        error: /Invalid older_than: use a duration/,
      },
    ],
  },
  {
    method: "POST",
    path: "/admin/missing-jobs",
    cases: [
      { what: "an unknown job", body: { jobs: [{ job_id: `job_${"0".repeat(26)}`, state: "held" }] }, status: 200 },
      { what: "a malformed ID", body: { jobs: [{ job_id: "job_0", state: "held" }] }, status: 400, error: /job_id/ },
      {
        what: "an unknown state",
        body: { jobs: [{ job_id: `job_${"0".repeat(26)}`, state: "done" }] },
        status: 400,
        error: /state.*completed/,
      },
      {
        what: "no state",
        body: { jobs: [{ job_id: `job_${"0".repeat(26)}` }] },
        status: 400,
        error: /state.*completed/,
      },
    ],
  },
  {
    method: "POST",
    path: "/admin/undelete",
    cases: [
      { what: "no copies", body: {}, status: 200, answers: { handled: 0, jobs: [] } },
      { what: "a damaged copy", body: { copies: ["AAAAAQAAAAAKAA=="] }, status: 400, error: /is damaged/ },
    ],
  },
  {
    method: "POST",
    path: "/cluster/nodes/{name}/drain",
    cases: [{ what: "the only node", at: "/cluster/nodes/node-1/drain", status: 409, code: "WRONG_STATE" }],
  },
  {
    method: "DELETE",
    path: "/cluster/nodes/{name}/drain",
    cases: [{ what: "the only node", at: "/cluster/nodes/node-1/drain", status: 409, code: "WRONG_STATE" }],
  },
  {
    method: "POST",
    path: "/cluster/transfer",
    cases: [{ what: "from the only node", status: 409, code: "WRONG_STATE" }],
  },
  {
    method: "DELETE",
    path: "/cluster/nodes/{name}",
    cases: [{ what: "the only node", at: "/cluster/nodes/node-1", status: 409, code: "WRONG_STATE" }],
  },
  ...jobControlRows,
  ...workflowRows,
  ...liveRows,
  ...scheduleRows,
  ...deliveryRows,
  ...bulkTaskRows,
  ...flowRows,
  ...patternRows,
  {
    method: "POST",
    path: "/queues/{name}/depth",
    cases: [
      {
        what: "a limit",
        given: aQueue,
        at: "/queues/{queue}/depth",
        body: { max: 5 },
        status: 200,
        answers: { status: text },
      },
    ],
  },
  ...Object.entries({ quiet: "quiet", stop: "stopping", resume: "resumed" }).map(
    ([order, status]): Row => ({
      method: "POST",
      path: `/workers/{id}/${order}`,
      cases: [
        {
          what: "unknown",
          at: `/workers/nobody/${order}`,
          body: {},
          status: 404,
          code: "NOT_FOUND",
          error: /^worker "nobody" not found$/,
        },
        {
          what: "a listed one",
          given: aWorker,
          at: `/workers/{worker}/${order}`,
          body: {},
          status: 200,
          answers: { status },
        },
      ],
    }),
  ),
  {
    method: "GET",
    path: "/errors",
    cases: [
      {
        what: "groups",
        given: aFailure,
        status: 200,
        answers: { groups: listWith({ queue: "{queue}", words: text, sample: "SMTP 535", failures: 1 }), total: int },
      },
    ],
  },
  {
    method: "GET",
    path: "/stats",
    cases: [
      {
        what: "counters of a queue",
        given: aJob,
        at: "/stats?queue={queue}",
        status: 200,
        answers: {
          points: listWith({ at: time, seconds: int, enqueued: 1, started: 0, completed: 0, failed: 0 }),
          bounds_ms: listOf(int),
          oldest_pending_ms: int,
        },
      },
    ],
  },
  {
    method: "POST",
    path: "/auth/keys",
    cases: [
      {
        what: "a first key that is no admin's",
        body: { name: "ci", role: "worker" },
        status: 400,
        code: "AUTH_ERROR",
        error: /^The first enabled key turns on authentication, so role must be "admin"\. /,
      },
      {
        what: "a first key of a namespace",
        body: { name: "ci", role: "admin", namespace: "acme" },
        status: 400,
        code: "AUTH_ERROR",
        error: /so namespace must be "default"\. /,
      },
    ],
  },
  {
    method: "GET",
    path: "/auth/whoami",
    cases: [{ what: "anonymous on an open server", status: 200, answers: { role: "admin" } }],
  },
];
