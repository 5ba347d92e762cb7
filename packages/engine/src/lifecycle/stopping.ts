// Requests to stop a running handler. The server cannot stop a handler itself, so a lease ends only when its worker
// reports an outcome, stops renewing it, or overruns its grace period. Each request is a row of `stopRequests`.
//
// A time limit is a request that takes effect later, and leaves its job active. A cancellation, a hold, a retry and a
// delete change the job at once, and revoke its lease. The row then stands for that lease, even if the job is gone: it
// counts against the queue's concurrency, keeps what features have given to it, and parks the job.

import { create } from "@bufbuild/protobuf";
import { RevokedLeaseSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { StopCause } from "@corvo/gen/corvo/v1/worker_pb.js";
import { formatJobId, limits } from "@corvo/protocol";
import { updateFacts } from "../core/document.js";
import { defineFeature, jobFlag, onTimer, perEngine } from "../core/feature.js";
import { always } from "../core/hooks.js";
import { behindOwnLease, park, timesParked, unpark } from "../core/lists.js";
import { formatTime, type Reason, ReasonCode } from "../core/reasons.js";
import { canAccess, findJobById, isVisible, liveJobRow } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { defineTable, type RowIn } from "../core/table.js";
import { numericKey, textOf } from "../core/tables/bytes.js";
import { sameBytes } from "../core/tables/hash-index.js";
import { ensure } from "../core/tables/invariant.js";
import { JobState } from "../core/tables/job-table.js";
import { interruptWorker, type LeaseClaim, timeLimitOf } from "./leases.js";

/** The job is active, and has a row for its time limit. */
const hasDeadline = jobFlag(28);

/**
 * A job has at most one row. Times are in serving time: the request holds from `fromMs`, and the grace period ends at
 * `untilMs`. Only a revoked lease has a value and the other columns. `queue` is the serial of the queue that it ran in.
 */
const stopRequests = defineTable({
  kind: 63,
  owner: "namespace",
  servingTimers: true,
  value: RevokedLeaseSchema,
  numbers: ["seq", "fromMs", "untilMs", "createdMs", "queue", "fence", "expiresMs"],
  integers: ["cause", "attempt", "leaseMs"],
  flags: ["isRevoked"],
});
export type StopRequest = RowIn<typeof stopRequests>;

/** Finds rows by `seq` alone, because the namespace of a deleted job is unknown. */
const bySeq = perEngine(() => new Map<number, StopRequest>());

export const stopping = defineFeature({
  tables: [stopRequests],
  jobFlags: [hasDeadline],
  parkingCounters: [behindOwnLease],
  timers: [onTimer(stopRequests, fireTimer)],
  hooks: {
    leaseEnded(s, row) {
      s.jobs.clearFlag(row, hasDeadline);
      const request = bySeq(s).get(s.jobs.seq(row));
      if (request !== undefined) removeRequest(s, request);
    },
    revived(s, row) {
      if (revokedLeaseOf(s, s.jobs.seq(row)) !== undefined) park(s, row, behindOwnLease);
    },
    explainJob({ s, row }, reasons) {
      const lease = revokedLeaseOf(s, s.jobs.seq(row));
      if (lease !== undefined) reasons.push(explainRevokedLease(s, lease, "The job's previous attempt"));
    },
    restored: rebuildIndex,
    check: checkRequests,
  },
});

/** Reports whether a handler may be running this job, which can also have finished or been deleted. */
export function hasLease(s: State, seq: number): boolean {
  const row = liveJobRow(s, seq);
  return (row !== -1 && s.jobs.state(row) === JobState.active) || revokedLeaseOf(s, seq) !== undefined;
}

export function revokedLeaseOf(s: State, seq: number): StopRequest | undefined {
  const request = bySeq(s).get(seq);
  return request?.isRevoked ? request : undefined;
}

export function revokedLeases(s: State): StopRequest[] {
  return [...stopRequests.rows(s)].filter((request) => request.isRevoked);
}

/** Returns `TIME_LIMIT` if an active job has reached its time limit, and otherwise `UNSPECIFIED`. */
export function stopCauseOf(s: State, row: number): StopCause {
  const fromMs = timeLimitRequest(s, row)?.fromMs ?? Infinity;
  return fromMs <= s.servingMs ? StopCause.TIME_LIMIT : StopCause.UNSPECIFIED;
}

/** Returns the serving time at which an active job's lease ends whatever its heartbeats say, or Infinity. */
export function graceEndsMs(s: State, row: number): number {
  return timeLimitRequest(s, row)?.untilMs ?? Infinity;
}

function timeLimitRequest(s: State, row: number): StopRequest | undefined {
  return s.jobs.hasFlag(row, hasDeadline) ? bySeq(s).get(s.jobs.seq(row)) : undefined;
}

/** Starts the time limit of a job that has just been given its worker. Like leases, it is paused during an outage. */
export function startTimeLimit(s: State, row: number): void {
  const limit = timeLimitOf(s, row);
  if (limit === undefined) return;
  const request = addRequest(s, row, s.servingMs + limit.ms);
  s.jobs.setFlag(row, hasDeadline);
  s.jobs.setDueMs(row, Math.min(s.jobs.dueMs(row), request.untilMs));
  request.dueMs = request.fromMs;
}

/**
 * Takes a job from its worker, whose lease goes on until the handler has stopped. Call it before you change the job's
 * state. It does nothing unless the job is active.
 */
export function revokeLease(s: State, row: number, cause: StopCause): void {
  const { jobs } = s;
  if (jobs.state(row) !== JobState.active || !isVisible(s, row)) return;
  interruptWorker(s, row);
  if (s.job(row).document.leaseLost === 0) updateFacts(s, row, { leaseLost: 1 });
  const queue = s.queueOfJob(row);
  const lease = timeLimitRequest(s, row) ?? addRequest(s, row, s.servingMs);
  // The grace period may already be running, because of the time limit.
  lease.untilMs -= Math.max(0, lease.fromMs - s.servingMs);
  lease.isRevoked = true;
  lease.cause = cause;
  lease.createdMs = jobs.createdMs(row);
  lease.queue = queue.serial;
  lease.fence = jobs.fence(row);
  lease.attempt = jobs.attempt(row);
  lease.leaseMs = jobs.leaseMs(row);
  renewRevokedLease(lease, jobs.dueMs(row));
  queue.revokedLeases++;
  jobs.clearFlag(row, hasDeadline);
  park(s, row, behindOwnLease);
  const kept = create(RevokedLeaseSchema, { workerId: s.workers.byNumber[jobs.worker(row)]?.id });
  s.hooks.leaseRevoked.each(always, s, row, kept);
  lease.save(kept);
}

/** Lets a revoked lease last until this serving time, but not beyond its grace period. */
export function renewRevokedLease(lease: StopRequest, expiresMs: number): void {
  lease.expiresMs = Math.min(expiresMs, lease.untilMs);
  lease.dueMs = lease.expiresMs + 1;
}

/** Finds the revoked lease that a request refers to. */
export function findRevokedLease(
  s: State,
  jobId: Uint8Array,
  claim: LeaseClaim,
  workerStart = 0,
  workerEnd = 0,
): StopRequest | undefined {
  s.foundSeq = 0;
  findJobById(s, jobId);
  const lease = revokedLeaseOf(s, s.foundSeq);
  if (lease?.createdMs !== s.foundCreatedMs || !isClaimed(lease, claim, workerStart, workerEnd)) return undefined;
  const queue = s.queueBySerial(lease.queue);
  return queue !== undefined && canAccess(s.tenant, queue) ? lease : undefined;
}

/** Compares like `isStaleLease`. A request that names no lease means this one, because the job cannot have a newer one. */
function isClaimed(lease: StopRequest, claim: LeaseClaim, workerStart: number, workerEnd: number): boolean {
  if (claim.fence !== 0) return claim.fence === lease.fence;
  if (claim.attempt !== 0 && claim.attempt !== lease.attempt) return false;
  const hasOwnId = claim.workerIdEnd > claim.workerIdStart;
  const [start, end] = hasOwnId ? [claim.workerIdStart, claim.workerIdEnd] : [workerStart, workerEnd];
  const { workerId } = lease.load();
  return start === end || sameBytes(workerId, 0, workerId.length, claim.buf, start, end);
}

/**
 * Call this before you reject the outcome of a job that is not active. The handler has stopped, so its revoked lease
 * ends. No other rejected request changes anything, and a dry run must still get the error.
 */
export function endReportedLease(
  s: State,
  report: LeaseClaim & { jobIdBytes: Uint8Array },
  workerStart = 0,
  workerEnd = 0,
): void {
  const lease = findRevokedLease(s, report.jobIdBytes, report, workerStart, workerEnd);
  if (lease !== undefined && s.guard === undefined) endRevokedLease(s, lease);
}

function endRevokedLease(s: State, lease: StopRequest): void {
  const { seq } = lease;
  const kept = lease.load();
  const queue = s.queueBySerial(lease.queue);
  removeRequest(s, lease);
  if (queue !== undefined) {
    queue.revokedLeases--;
    if (queue.pending > 0) s.wake(queue);
  }
  const row = liveJobRow(s, seq);
  if (row !== -1) {
    unpark(s, row, behindOwnLease);
    s.hooks.leaseEnded.each(s.jobs.flags(row), s, row);
  }
  s.hooks.revokedLeaseEnded.each(always, s, seq, kept);
}

/** Describes a revoked lease for a job that waits for it. `whose` begins the sentence. */
export function explainRevokedLease(s: State, lease: StopRequest, whose: string): Reason {
  const worker = textOf(lease.load().workerId);
  const untilMs = lease.untilMs + s.pausedMs;
  return {
    code: ReasonCode.handlerStopping,
    message: `${whose} has been asked to stop, and is still running${worker && ` on worker ${worker}`}. Its lease ends by ${formatTime(untilMs)}.`,
    untilMs,
    jobIds: [formatJobId(lease.createdMs, lease.seq)],
    workers: worker === "" ? [] : [worker],
  };
}

function addRequest(s: State, row: number, fromMs: number): StopRequest {
  const seq = s.jobs.seq(row);
  const request = stopRequests.add(s, s.queueOfJob(row).namespace, numericKey(seq));
  request.seq = seq;
  request.fromMs = fromMs;
  request.untilMs = fromMs + (s.workers.byNumber[s.jobs.worker(row)]?.stopGraceMs ?? limits.stopGraceMsDefault);
  bySeq(s).set(seq, request);
  return request;
}

function removeRequest(s: State, request: StopRequest): void {
  const { seq } = request;
  request.remove();
  bySeq(s).delete(seq);
}

function fireTimer(s: State, request: StopRequest): void {
  const row = liveJobRow(s, request.seq);
  if (request.isRevoked) endRevokedLease(s, request);
  else if (row !== -1) interruptWorker(s, row);
}

function rebuildIndex(s: State): void {
  bySeq(s).clear();
  for (const queue of s.queues.bySerial.values()) queue.revokedLeases = 0;
  for (const request of stopRequests.rows(s)) {
    bySeq(s).set(request.seq, request);
    const queue = s.queueBySerial(request.queue);
    if (queue !== undefined) queue.revokedLeases++;
  }
}

function checkRequests(s: State): void {
  const { jobs } = s;
  ensure(bySeq(s).size === stopRequests.count(s), "a job has two requests to stop");
  for (const request of stopRequests.rows(s)) {
    const row = liveJobRow(s, request.seq);
    const isActive = row !== -1 && jobs.state(row) === JobState.active;
    ensure(request.isRevoked !== isActive, `the request to stop job ${request.seq} does not fit its state`);
    ensure(!request.isRevoked || request.dueMs !== 0, `the revoked lease of job ${request.seq} will never end`);
  }
  for (let row = 0; row < jobs.rows; row++) {
    if (jobs.state(row) === 0) continue;
    const isRevoked = revokedLeaseOf(s, jobs.seq(row)) !== undefined;
    ensure(timesParked(s, row, behindOwnLease) === Number(isRevoked), `row ${row} disagrees with its revoked lease`);
  }
}
