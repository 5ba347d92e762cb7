import { aDeadJob, aJob, ghost, twoTagged } from "./given.js";
import type { Row, World } from "./row.js";
import { int, matches, maybe, number, time } from "./shape.js";

async function aBulkTask(world: World) {
  const { queue } = await twoTagged(world);
  const { json } = await world.rest.post("jobs/bulk", { action: "delete", filter: { queue }, async: true });
  return { queue, task: String(json?.bulk_operation_id ?? "bulk_missing") };
}

/** The routes that apply one action to many jobs. */
export const bulkRows: readonly Row[] = [
  {
    method: "POST",
    path: "/jobs/bulk",
    cases: [
      {
        what: "by ids",
        given: twoTagged,
        body: { action: "cancel", job_ids: ["{id}", ghost] },
        status: 200,
        answers: { affected: 1, errors: 0, duration_ms: number },
      },
      {
        what: "by filter",
        given: twoTagged,
        body: { action: "hold", filter: { queue: "{queue}" } },
        status: 200,
        answers: { affected: 2, errors: 0 },
      },
      {
        what: "move",
        given: twoTagged,
        body: { action: "move", job_ids: ["{id}"], move_to_queue: "{queue}.b" },
        status: 200,
        answers: { affected: 1 },
      },
      {
        what: "change_priority",
        given: twoTagged,
        body: { action: "change_priority", job_ids: ["{id}"], priority: "high" },
        status: 200,
        answers: { affected: 1 },
      },
      {
        what: "requeue",
        given: aDeadJob,
        body: { action: "requeue", job_ids: ["{id}"] },
        status: 200,
        answers: { affected: 1 },
      },
      { what: "no ids and no filter", body: { action: "retry" }, status: 200, answers: { affected: 0 } },
      {
        what: "in the background",
        given: twoTagged,
        body: { action: "delete", filter: { queue: "{queue}" }, async: true },
        status: 202,
        answers: {
          bulk_operation_id: matches(/^bulk_/),
          status: "queued",
          estimated_total: int,
          progress_url: matches(/^\/api\/v1\/bulk\/bulk_.*\/progress$/),
        },
      },
      {
        what: "no action",
        body: { job_ids: [ghost] },
        status: 400,
        code: "VALIDATION_ERROR",
        error: "action is required",
      },
      {
        what: "an unknown action",
        given: aJob,
        body: { action: "explode", job_ids: ["{id}"] },
        status: 400,
        code: "BULK_ERROR",
        error: 'unknown bulk action: "explode"',
      },
      {
        what: "move without target",
        given: aJob,
        body: { action: "move", job_ids: ["{id}"] },
        status: 400,
        code: "BULK_ERROR",
        error: "move_to_queue is required for move action",
      },
      {
        what: "change_priority without priority",
        given: aJob,
        body: { action: "change_priority", job_ids: ["{id}"] },
        status: 400,
        code: "BULK_ERROR",
        error: "priority is required for change_priority action",
      },
    ],
  },
  {
    method: "GET",
    path: "/bulk/{id}",
    cases: [
      {
        what: "a task",
        given: aBulkTask,
        at: "/bulk/{task}",
        status: 200,
        answers: {
          id: "{task}",
          status: matches(/^(queued|running|completed)$/),
          action: "delete",
          total: int,
          processed: int,
          affected: int,
          errors: int,
          created_at: time,
          updated_at: time,
          finished_at: maybe(time),
        },
      },
      { what: "unknown", at: "/bulk/bulk_none", status: 404, code: "NOT_FOUND", error: /not found/ },
    ],
  },
  {
    method: "GET",
    path: "/bulk/{id}/progress",
    cases: [
      {
        what: "events until the end",
        given: aBulkTask,
        at: "/bulk/{task}/progress",
        stream: true,
        status: 200,
        headersHave: { "content-type": /^text\/event-stream/ },
        answers: "event: bulk.async.",
      },
    ],
  },
];
