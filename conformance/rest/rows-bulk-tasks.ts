import { aJob } from "./given.js";
import type { Row, World } from "./row.js";
import { listWith, text } from "./shape.js";

const aTask = async (world: World) => {
  const { id } = await aJob(world);
  const { json } = await world.rest.post("jobs/bulk", { action: "cancel", job_ids: [id], async: true });
  return { id, task: String(json?.bulk_operation_id ?? "missing") };
};

/** The server's clock stands still, so this task never gets to its last job. */
const aSlowTask = async (world: World) => {
  const job_ids = [(await aJob(world)).id, (await aJob(world)).id];
  const { json } = await world.rest.post("jobs/bulk", { action: "cancel", job_ids, spread_ms: 3_600_000 });
  return { task: String(json.bulk_operation_id) };
};

/** Not in Corvo v0.3: a look at what a bulk operation would change, and its tasks. */
export const bulkTaskRows: readonly Row[] = [
  {
    method: "POST",
    path: "/jobs/bulk/preview",
    cases: [
      {
        what: "a count and a token",
        given: aJob,
        body: { action: "cancel", filter: { queue: "{queue}" } },
        status: 200,
        answers: { count: 1, token: text },
      },
    ],
  },
  {
    method: "GET",
    path: "/bulk",
    cases: [
      {
        what: "all of them",
        given: aTask,
        status: 200,
        answers: listWith({ id: "{task}", action: "cancel", total: 1 }),
      },
    ],
  },
  {
    method: "GET",
    path: "/bulk/{id}/items",
    cases: [
      {
        what: "its jobs",
        given: aTask,
        at: "/bulk/{task}/items",
        status: 200,
        answers: { items: listWith({ job_id: "{id}" }) },
      },
      { what: "unknown", at: "/bulk/bulk_none/items", status: 404, code: "NOT_FOUND", error: /not found/ },
    ],
  },
  {
    method: "POST",
    path: "/bulk/{id}/cancel",
    cases: [
      {
        what: "running",
        given: aSlowTask,
        at: "/bulk/{task}/cancel",
        body: {},
        status: 200,
        answers: { status: "cancelled" },
      },
      { what: "unknown", at: "/bulk/bulk_none/cancel", body: {}, status: 404, code: "NOT_FOUND", error: /not found/ },
    ],
  },
];
