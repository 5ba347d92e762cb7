import { JobDocumentReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { textOf } from "../state/command.js";
import type { State } from "../state/state.js";
import type { JobRecord } from "./records.js";

/** What the response to a fetch does not say of an active job. */
export type LeaseRecord = Pick<
  JobRecord,
  "priority" | "callbackUrl" | "startedMs" | "leaseExpiresMs" | "failuresTotal"
>;

const request = new EnqueueRequestReader();
const document = new JobDocumentReader();

export function leaseRecord({ jobs, arena, pausedMs }: State, row: number): LeaseRecord {
  const r = request.read(arena.view(jobs.request(row)));
  return {
    priority: jobs.priority(row),
    callbackUrl: textOf(r.buf, r.callbackUrlStart, r.callbackUrlEnd),
    startedMs: jobs.startedMs(row),
    leaseExpiresMs: jobs.dueMs(row) + pausedMs,
    failuresTotal: jobs.document(row) === 0 ? 0 : document.read(arena.view(jobs.document(row))).failuresTotal,
  };
}
