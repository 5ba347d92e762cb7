// Fencing. Every lease has a fencing token, so that a worker that has lost its lease cannot change the job.
// `stopping.ts` has the leases whose handlers have been asked to stop.

import { type Refusal, refuse } from "@corvo/protocol";
import { readDocument } from "../core/document.js";
import { always, type Reports } from "../core/hooks.js";
import type { State } from "../core/state.js";
import { noBytes } from "../core/tables/bytes.js";
import { sameBytes } from "../core/tables/hash-index.js";

/** The fields with which a request such as `AckRequest` or `FailRequest` identifies a lease. */
export interface LeaseClaim {
  buf: Uint8Array;
  fence: number;
  attempt: number;
  workerIdStart: number;
  workerIdEnd: number;
}

/** Returns the claim of a request that names its lease only by the fencing token. */
export function fenceClaim(fence: number): LeaseClaim {
  return { buf: noBytes, fence, attempt: 0, workerIdStart: 0, workerIdEnd: 0 };
}

/**
 * Reports whether a request refers to a lease that is no longer current. The fencing token decides. Without a token,
 * the attempt and the worker ID are compared, where `workerStart` and `workerEnd` locate the frame's worker ID. A
 * request with none of these means the current lease, unless an earlier worker may still be running the job.
 */
export function isStaleLease(s: State, row: number, claim: LeaseClaim, workerStart = 0, workerEnd = 0): boolean {
  const { jobs } = s;
  if (claim.fence !== 0) return claim.fence !== jobs.fence(row);
  if (claim.attempt !== 0 && claim.attempt !== jobs.attempt(row)) return true;
  if (claim.workerIdEnd > claim.workerIdStart)
    return !heldBy(s, row, claim.buf, claim.workerIdStart, claim.workerIdEnd);
  if (workerEnd > workerStart) return !heldBy(s, row, claim.buf, workerStart, workerEnd);
  return claim.attempt === 0 && readDocument(s, row).leaseLost !== 0;
}

function heldBy(s: State, row: number, buf: Uint8Array, start: number, end: number): boolean {
  const number = s.jobs.worker(row);
  if (number === 0) return false;
  const { name, idBytes } = s.workers.byNumber[number]!;
  return sameBytes(name, 0, idBytes, buf, start, end);
}

/** Returns the error for a request whose lease is no longer current. */
export function staleFence(s: State, id: string, claim: LeaseClaim): Refusal {
  s.measured.staleFences++;
  const given = claim.fence !== 0 || claim.attempt !== 0 || claim.workerIdEnd > claim.workerIdStart;
  const message = given
    ? `Your lease on job ${id} is no longer valid, because the job has been fetched again. Stop working on it.`
    : `Job ${id} was fetched again after an earlier lease was lost, so the request must say which lease it means. Send the field "fence", or both "worker_id" and "attempt".`;
  return refuse("STALE_FENCE", message, given ? undefined : { field: "fence" });
}

/** Applies what a lease holder reports to the job's limits, or returns an error. Call it after all other checks. */
export function applyReports(s: State, row: number, reports: Reports): Refusal | undefined {
  if (reports.limitsCount === 0) return undefined;
  const refusal = s.hooks.admitReports.first(always, s, row, reports);
  if (refusal === undefined) s.hooks.recordReports.each(always, s, row, reports);
  return refusal;
}

/** Has the server tell a job's worker to send a heartbeat, which has news. Call it while the job is still assigned to the worker. */
export function interruptWorker(s: State, row: number): void {
  s.change();
  const worker = s.workers.byNumber[s.jobs.worker(row)];
  if (worker !== undefined) s.interrupted.add(worker);
}

/** Returns the shortest of the time limits that the features give a job's attempts. */
export function timeLimitOf(s: State, row: number): { ms: number; error: string } | undefined {
  let shortest: ReturnType<typeof timeLimitOf>;
  for (const { mask, run } of s.hooks.timeLimit.entries) {
    const limit = s.jobs.hasFlag(row, mask) ? run(s, row) : undefined;
    if (limit !== undefined && limit.ms < (shortest?.ms ?? Infinity)) shortest = limit;
  }
  return shortest;
}
