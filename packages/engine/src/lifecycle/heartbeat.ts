// Extends leases, and stores the progress, checkpoints and usage that running jobs report.

import { beginMessage, endMessage, putBool, putBytes, putText, putUint32 } from "@corvo/gen/corvo/fast/runtime.js";
import {
  type CommitRequestReader,
  HeartbeatJobResponseTag,
  HeartbeatJobUpdateReader,
  HeartbeatRequestReader,
  HeartbeatResponseTag,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { StopCause } from "@corvo/gen/corvo/v1/worker_pb.js";
import { limits, type Refusal } from "@corvo/protocol";
import { type Command, hasWrittenEnough, listTooLong } from "../core/command.js";
import { changeDocument, DocumentEdit, growthRefusal, isLowOnDisk } from "../core/document.js";
import { always } from "../core/hooks.js";
import { eventDataBytesMax } from "../core/limits.js";
import { findClaimedJob, findJobById, liveJobRow, notFound } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { equalBytes, noBytes, putTimestampField, textOf } from "../core/tables/bytes.js";
import { EventType } from "../core/tables/event-types.js";
import { JobState } from "../core/tables/job-table.js";
import { Hashed } from "../core/tables/rolling-hash.js";
import { isStaleLease } from "./leases.js";
import { findRevokedLease, graceEndsMs, renewRevokedLease, stopCauseOf } from "./stopping.js";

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
  const r = c.read(new HeartbeatRequestReader());
  if (r.jobsCount > limits.itemsMax) return listTooLong("jobs", r.jobsCount);
  const updates = updatesIn(r);
  const refusal = reportsRefusal(s, updates);
  if (refusal !== undefined) return refusal;
  let isRecorded = false;
  let earliestMs = Infinity;
  for (const [i, { id, update }] of updates.entries()) {
    if (i > 0 && hasWrittenEnough(s)) {
      s.work.stoppedAfter = i;
      break;
    }
    const row = findClaimedJob(s, id);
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
      renewLease(s, row, update.leaseDuration * 1000, update);
      if (update.hasStreamDelta) s.hooks.textStreamed.each(always, s, row, update.streamDeltaBytes);
      if (!isRecorded) {
        recordHeartbeat(s, row);
        if (r.hasWorker) recordVersion(s, row, r.worker.versionBytes);
      }
      isRecorded = true;
      overBudget = update.hasUsage && recordUsage(s, row, update.usageBytes);
      endsMs = leaseEndsMs(s, overBudget ? liveJobRow(s, seq) : row);
    }
    const revoked = reason === "" ? undefined : findRevokedLease(s, id, update);
    if (revoked !== undefined) {
      renewRevokedLease(revoked, s.servingMs + renewalMs(update.leaseDuration * 1000, revoked.leaseMs));
      stop = revoked.cause;
      endsMs = revoked.expiresMs + s.pausedMs;
    }
    if (endsMs > 0) earliestMs = Math.min(earliestMs, endsMs);
    if (s.needsResponse) answer(s, row, id, { reason, stop, overBudget, endsMs });
  }
  if (s.needsResponse && earliestMs < Infinity)
    putTimestampField(s.out, HeartbeatResponseTag.leaseExpiresAt, earliestMs);
  return undefined;
}

/** Returns the entries of the map `jobs`, in their order. */
function updatesIn(r: HeartbeatRequestReader) {
  return Array.from({ length: r.jobsCount }, (_, i) => ({
    id: r.buf.subarray(r.jobsKeyStart[i], r.jobsKeyEnd[i]),
    update: new HeartbeatJobUpdateReader().read(r.buf, r.jobsValueStart[i], r.jobsValueEnd[i]),
  }));
}

function reportsRefusal(s: State, updates: ReturnType<typeof updatesIn>): Refusal | undefined {
  for (const { id, update } of updates) {
    if (s.freeBytes === Infinity && !isLowOnDisk(s) && !update.hasUsage) continue;
    const row = findJobById(s, id);
    if (row < 0 || s.jobs.state(row) !== JobState.active || isStaleLease(s, row, update)) continue;
    const refusal = checkpointRefusal(s, row, update);
    if (refusal !== undefined) return { ...refusal, field: `jobs["${textOf(id)}"].${refusal.field}` };
    if (!update.hasUsage) continue;
    const notAdmitted = s.hooks.admitUsage.first(always, s, row);
    if (notAdmitted !== undefined) return notAdmitted;
  }
  return undefined;
}

/** What a heartbeat reports about a job. A commit with `keep` reports the same, apart from the progress. */
type Report = HeartbeatJobUpdateReader | CommitRequestReader;

/** Returns an error if there is no room for the reported checkpoint. */
export function checkpointRefusal(s: State, row: number, update: Report): Refusal | undefined {
  return growthRefusal(s, row, "checkpoint", update.checkpointJsonBytes.length);
}

/** Returns how long a renewed lease lasts. By default that is as long as at the fetch, and at least `leaseMsMin`. */
function renewalMs(askedMs: number, fetchedMs: number): number {
  return askedMs > 0 ? Math.min(askedMs, limits.leaseMsMax) : Math.max(leaseMsMin, fetchedMs);
}

/** Renews a job's lease, but not beyond the grace period after its time limit, and stores the reported data. */
export function renewLease(s: State, row: number, leaseMs: number, update: Report): void {
  const { jobs } = s;
  const dueMs = Math.min(s.servingMs + renewalMs(leaseMs, jobs.leaseMs(row)), graceEndsMs(s, row));
  jobs.keep(row);
  jobs.setDueMs(row, dueMs);
  s.leases.move(row, dueMs, jobs.fence(row));
  s.hash.mix(Hashed.leaseExtended, jobs.seq(row), dueMs);
  const change = new DocumentEdit();
  const progress = "progressJsonBytes" in update ? update.progressJsonBytes : noBytes;
  // Progress is only for display, so it is dropped if there is no room for it.
  if (progress.length > 0 && growthRefusal(s, row, "progress", progress.length) === undefined) {
    s.hooks.progressReported.each(always, s, row, progress);
    change.progress = progress;
  }
  if (update.hasCheckpointJson) change.checkpoint = update.checkpointJsonBytes;
  changeDocument(s, row, change);
  if (change.progress === undefined) return;
  s.emitJobEvent(EventType.progress, row, s.queueOfJob(row));
  if (progress.length <= eventDataBytesMax) s.events.setData(progress.slice());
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
function recordVersion(s: State, row: number, version: Uint8Array): void {
  const worker = s.workers.byNumber[s.jobs.worker(row)];
  if (worker !== undefined && !equalBytes(worker.version, version)) worker.version = version.slice();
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
  id: Uint8Array,
  { reason, stop, overBudget, endsMs }: { reason: string; stop: StopCause; overBudget: boolean; endsMs: number },
): void {
  const { out: w } = s;
  const entry = beginMessage(w, HeartbeatResponseTag.jobs, 60);
  putBytes(w, 10, id);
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
export function recordUsage(s: State, row: number, usage: Uint8Array): boolean {
  return s.hooks.recordUsage.first(always, s, row, usage) === true;
}
