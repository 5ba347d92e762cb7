// Extends leases, and stores the progress, checkpoints and usage that running jobs report.

import { beginMessage, endMessage, putBool, putRange, putText, putUint32 } from "@corvo/gen/corvo/fast/runtime.js";
import {
  HeartbeatJobResponseTag,
  HeartbeatJobUpdateReader,
  HeartbeatRequestReader,
  HeartbeatResponseTag,
  WorkerFactsReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { StopCause } from "@corvo/gen/corvo/v1/worker_pb.js";
import { limits, type Refusal } from "@corvo/protocol";
import { type Command, hasWrittenEnough, listTooLong } from "../core/command.js";
import { changeDocument, edit, growthRefusal, isLowOnDisk } from "../core/document.js";
import { always } from "../core/hooks.js";
import { eventDataBytesMax } from "../core/limits.js";
import { findClaimedJob, findJob, liveJobRow, notFound } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { putTimestampField, textOf } from "../core/tables/bytes.js";
import { EventType } from "../core/tables/event-types.js";
import { sameBytes } from "../core/tables/hash-index.js";
import { JobState } from "../core/tables/job-table.js";
import { Hashed } from "../core/tables/rolling-hash.js";
import { isStaleLease } from "./leases.js";
import { findRevokedLease, graceEndsMs, renewRevokedLease, stopCauseOf } from "./stopping.js";

const reader = new HeartbeatRequestReader();
const update = new HeartbeatJobUpdateReader();
const worker = new WorkerFactsReader();

/** A heartbeat without a duration extends the lease by at least this much. Clients of Corvo 0.3 rely on it. */
const leaseMsMin = 60_000;

/**
 * Renews the leases of the reported jobs, stores their progress and checkpoints, and records their usage. For a job
 * that the worker no longer holds, the response says `cancel` and gives the reason. It also says `cancel` for a lease
 * whose handler is asked to stop, which is still renewed.
 *
 * The whole heartbeat is rejected if there is no memory for a checkpoint, or if its usage needs too much work (see
 * `tagWorkMax`). A heartbeat with a lot of data can stop early (see `remainderOf`).
 */
export function heartbeat(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  if (r.jobsCount > limits.itemsMax) return listTooLong("jobs", r.jobsCount);
  const refusal = reportsRefusal(s, r);
  if (refusal !== undefined) return refusal;
  let isRecorded = false;
  let earliestMs = Infinity;
  for (let i = 0; i < r.jobsCount; i++) {
    if (i > 0 && hasWrittenEnough(s)) {
      s.work.stoppedAfter = i;
      break;
    }
    const row = findClaimedJob(s, r.buf, r.jobsKeyStart[i], r.jobsKeyEnd[i]);
    update.read(r.buf, r.jobsValueStart[i], r.jobsValueEnd[i]);
    let reason = "";
    let overBudget = false;
    let endsMs = 0;
    let stop = StopCause.UNSPECIFIED;
    if (row === notFound) reason = "not_found";
    else if (row < 0 || s.jobs.state(row) !== JobState.active) reason = "not_active";
    else if (isStaleLease(s, row, update)) {
      reason = "stale_fence";
      s.measured.staleFences++;
    } else {
      const seq = s.jobs.seq(row);
      stop = stopCauseOf(s, row);
      renewLease(s, row, r.buf, update, update.leaseDuration * 1000);
      if (update.streamDeltaEnd > update.streamDeltaStart)
        s.hooks.textStreamed.each(always, s, row, r.buf.subarray(update.streamDeltaStart, update.streamDeltaEnd));
      if (!isRecorded) {
        recordHeartbeat(s, row);
        if (r.hasWorker) recordVersion(s, row, worker.read(r.buf, r.workerStart, r.workerEnd));
      }
      isRecorded = true;
      overBudget = update.hasUsage && recordUsage(s, row, r.buf, update);
      endsMs = leaseEndsMs(s, overBudget ? liveJobRow(s, seq) : row);
    }
    const revoked = reason === "" ? undefined : findRevokedLease(s, r.jobsKeyStart[i], r.jobsKeyEnd[i], update);
    if (revoked !== undefined) {
      renewRevokedLease(revoked, s.servingMs + renewalMs(update.leaseDuration * 1000, revoked.leaseMs));
      stop = revoked.cause;
      endsMs = revoked.expiresMs + s.pausedMs;
    }
    if (endsMs > 0) earliestMs = Math.min(earliestMs, endsMs);
    if (s.needsResponse) answer(s, row, r.buf, r.jobsKeyStart[i], r.jobsKeyEnd[i], reason, stop, overBudget, endsMs);
  }
  if (s.needsResponse && earliestMs < Infinity)
    putTimestampField(s.out, HeartbeatResponseTag.leaseExpiresAt, earliestMs);
  return undefined;
}

function reportsRefusal(s: State, r: HeartbeatRequestReader): Refusal | undefined {
  for (let i = 0; i < r.jobsCount; i++) {
    update.read(r.buf, r.jobsValueStart[i], r.jobsValueEnd[i]);
    if (s.freeBytes === Infinity && !isLowOnDisk(s) && !update.hasUsage) continue;
    const row = findJob(s, r.buf, r.jobsKeyStart[i], r.jobsKeyEnd[i]);
    if (row < 0 || s.jobs.state(row) !== JobState.active || isStaleLease(s, row, update)) continue;
    const refusal = checkpointRefusal(s, row, update);
    if (refusal !== undefined) {
      const id = textOf(r.buf, r.jobsKeyStart[i], r.jobsKeyEnd[i]);
      return { ...refusal, field: `jobs["${id}"].${refusal.field}` };
    }
    if (!update.hasUsage) continue;
    const notAdmitted = s.hooks.admitUsage.first(always, s, row);
    if (notAdmitted !== undefined) return notAdmitted;
  }
  return undefined;
}

/** What a heartbeat reports about a job. A commit with `keep` reports the same. All ranges refer to one buffer. */
export interface ProgressReport {
  progressJsonStart: number;
  progressJsonEnd: number;
  checkpointJsonStart: number;
  checkpointJsonEnd: number;
  usageStart: number;
  usageEnd: number;
}

/** Returns an error if there is no room for the reported checkpoint. */
export function checkpointRefusal(s: State, row: number, update: ProgressReport): Refusal | undefined {
  return growthRefusal(s, row, "checkpoint", update.checkpointJsonEnd - update.checkpointJsonStart);
}

/** Returns how long a renewed lease lasts. By default that is as long as at the fetch, and at least `leaseMsMin`. */
function renewalMs(askedMs: number, fetchedMs: number): number {
  return askedMs > 0 ? Math.min(askedMs, limits.leaseMsMax) : Math.max(leaseMsMin, fetchedMs);
}

/** Renews a job's lease, but not beyond the grace period after its time limit, and stores the reported data. */
export function renewLease(s: State, row: number, buf: Uint8Array, update: ProgressReport, leaseMs: number): void {
  const { jobs } = s;
  const dueMs = Math.min(s.servingMs + renewalMs(leaseMs, jobs.leaseMs(row)), graceEndsMs(s, row));
  jobs.keep(row);
  jobs.setDueMs(row, dueMs);
  s.leases.move(row, dueMs, jobs.fence(row));
  s.hash.mix(Hashed.leaseExtended, jobs.seq(row), dueMs);
  const change = edit.clear(buf);
  // Progress is only for display, so it is dropped if there is no room for it.
  const progressBytes = update.progressJsonEnd - update.progressJsonStart;
  if (progressBytes > 0 && growthRefusal(s, row, "progress", progressBytes) === undefined) {
    s.hooks.progressReported.each(always, s, row, buf.subarray(update.progressJsonStart, update.progressJsonEnd));
    change.progressStart = update.progressJsonStart;
    change.progressEnd = update.progressJsonEnd;
  }
  if (update.checkpointJsonEnd > update.checkpointJsonStart) {
    change.checkpointStart = update.checkpointJsonStart;
    change.checkpointEnd = update.checkpointJsonEnd;
  }
  changeDocument(s, row, change);
  if (change.progressEnd === 0) return;
  s.emitJobEvent(EventType.progress, row, s.queues.of(jobs.queue(row)));
  if (change.progressEnd - change.progressStart <= eventDataBytesMax)
    s.events.setData(buf.slice(change.progressStart, change.progressEnd));
}

/** Records that the worker that holds this job has just been seen. */
export function recordHeartbeat(s: State, row: number): void {
  const number = s.jobs.worker(row);
  if (number === 0) return;
  const worker = s.workers.byNumber[number]!;
  s.touchWorker(worker);
  s.workers.heard(worker, s.logTimeMs);
}

/** Stores the worker's application version, which is recorded with failed attempts. */
function recordVersion(s: State, row: number, { buf, versionStart, versionEnd }: WorkerFactsReader): void {
  const worker = s.workers.byNumber[s.jobs.worker(row)];
  if (worker === undefined || sameBytes(worker.version, 0, worker.version.length, buf, versionStart, versionEnd))
    return;
  worker.version = buf.slice(versionStart, versionEnd);
}

/**
 * Returns when the lease will expire by the server's clock if there is no outage, or 0 if the job is no longer leased.
 */
function leaseEndsMs(s: State, row: number): number {
  return row >= 0 && s.jobs.state(row) === JobState.active ? s.jobs.dueMs(row) + s.pausedMs : 0;
}

function answer(
  s: State,
  row: number,
  buf: Uint8Array,
  keyStart: number,
  keyEnd: number,
  reason: string,
  stop: StopCause,
  overBudget: boolean,
  endsMs: number,
): void {
  const { out: w } = s;
  const entry = beginMessage(w, HeartbeatResponseTag.jobs, 60);
  putRange(w, 10, buf, keyStart, keyEnd);
  const value = beginMessage(w, 18, 20);
  putText(w, HeartbeatJobResponseTag.status, reason === "" && stop === StopCause.UNSPECIFIED ? "ok" : "cancel");
  if (stop !== StopCause.UNSPECIFIED) putUint32(w, HeartbeatJobResponseTag.stop, stop);
  if (reason !== "") putText(w, HeartbeatJobResponseTag.reason, reason);
  if (overBudget) putBool(w, HeartbeatJobResponseTag.budgetExceeded, true);
  if (endsMs > 0) putTimestampField(w, HeartbeatJobResponseTag.leaseExpiresAt, endsMs);
  if (endsMs > 0 && row >= 0 && s.jobs.flags(row) !== 0) s.hooks.describeRenewal.each(s.jobs.flags(row), s, row, w);
  endMessage(w, value);
  endMessage(w, entry);
}

/** Passes reported usage to the features. Returns true if the job is over budget, in which case it may have been stopped. */
export function recordUsage(s: State, row: number, buf: Uint8Array, update: ProgressReport): boolean {
  return s.hooks.recordUsage.first(always, s, row, buf.subarray(update.usageStart, update.usageEnd)) === true;
}
