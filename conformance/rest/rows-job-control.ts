import { aDeadJob, aFetchedJob, aJob } from "./given.js";
import type { Row } from "./row.js";
import { anything } from "./shape.js";

/** Not in Corvo v0.3: giving back, explaining and changing one job. */
export const jobControlRows: readonly Row[] = [
  {
    method: "POST",
    path: "/release/{job_id}",
    cases: [
      {
        what: "given back",
        given: aFetchedJob,
        at: "/release/{id}",
        body: {},
        status: 200,
        answers: { status: "released" },
      },
      {
        what: "snoozed",
        given: aFetchedJob,
        at: "/release/{id}",
        body: { delay_ms: 60_000, reason: "not paid yet" },
        status: 200,
        answers: { status: "released" },
      },
      {
        what: "no longer needed",
        given: aFetchedJob,
        at: "/release/{id}",
        body: { cancel: true },
        status: 200,
        answers: { status: "cancelled" },
      },
      {
        what: "both",
        given: aFetchedJob,
        at: "/release/{id}",
        body: { cancel: true, delay_ms: 1 },
        status: 400,
        code: "VALIDATION_ERROR",
        error: 'The field "delay_ms" cannot be combined with "cancel". Remove one of the two fields.',
      },
    ],
  },
  {
    method: "GET",
    path: "/jobs/{id}/explain",
    cases: [{ what: "why it is not running", given: aJob, status: 200, answers: { reasons: anything } }],
  },
  {
    method: "POST",
    path: "/jobs/{id}/priority",
    cases: [{ what: "changed", given: aJob, body: { priority: "high" }, status: 200, answers: { status: "changed" } }],
  },
  {
    method: "POST",
    path: "/jobs/{id}/requeue",
    cases: [
      { what: "dead", given: aDeadJob, body: {}, status: 200, answers: { status: "requeued" } },
      { what: "not dead", given: aJob, body: {}, status: 409, code: "REQUEUE_ERROR", error: /./ },
    ],
  },
];
