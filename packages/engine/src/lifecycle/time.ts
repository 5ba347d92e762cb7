// What the passing of time does to jobs. The engine has no clock: the leader logs a tick when `nextTimerMs` has come, and
// records in the log when its system clock was set.

import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { isWorkSpent } from "../core/command.js";
import { DocumentEdit } from "../core/document.js";
import { always } from "../core/hooks.js";
import { tickJobsMax } from "../core/limits.js";
import { enterFirst, leave, makePending } from "../core/lists.js";
import { isVisible } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { encodeUtf8 } from "../core/tables/bytes.js";
import { EventType } from "../core/tables/event-types.js";
import { JobState, Suspicion } from "../core/tables/job-table.js";
import { Hashed } from "../core/tables/rolling-hash.js";
import { failAttempt } from "./fail.js";
import { endJob } from "./finish.js";
import { interruptWorker, timeLimitOf } from "./leases.js";
import { failAsNotDeleted, receivedOverSqs } from "./sqs-leases.js";
import { graceEndsMs } from "./stopping.js";
import { isInParkedWorkflow } from "./suspension.js";

const leaseText = encodeUtf8("lease expired: the worker stopped responding");
const expiredText = encodeUtf8("job expired");

/**
 * Fires the timers that are due, in the order of their times. An expired lease fails its attempt, a delayed job becomes
 * pending, and an expired job dies. Timers with the same time fire in that order. The timers of the features' rows come
 * last.
 *
 * One tick handles at most `tickJobsMax` timers, and fewer if the jobs are large. `nextTimerMs` shows whether there are
 * more.
 */
export function tick(s: State): void {
  let left = tickJobsMax;
  for (; left > 0 && !isWorkSpent(s); left--) {
    const leaseMs = s.leases.nextMs < s.servingMs ? s.leases.nextMs + s.pausedMs : Infinity;
    const dueMs = s.due.nextMs <= s.logTimeMs ? s.due.nextMs : Infinity;
    const expiryMs = s.expiries.nextMs < s.logTimeMs ? s.expiries.nextMs : Infinity;
    if (Math.min(leaseMs, dueMs, expiryMs) === Infinity) break;
    if (leaseMs <= dueMs && leaseMs <= expiryMs) endLease(s, s.leases.next);
    else if (dueMs <= expiryMs) promote(s, s.due.next);
    else expire(s, s.expiries.next);
  }
  const { due, servingDue } = s.entities;
  for (; left > 0 && !isWorkSpent(s); left--) {
    const at = servingDue.nextMs <= s.servingMs ? servingDue.next : due.nextMs <= s.logTimeMs ? due.next : -1;
    if (at === -1) break;
    const handle = s.registry.timers.get(s.entities.kind(at));
    s.entities.setDue(at, 0);
    if (handle === undefined) s.entities.remove(at);
    else handle(s, at);
  }
}

function promote(s: State, row: number): void {
  if (!isVisible(s, row)) {
    s.jobs.keep(row);
    return s.due.remove(row);
  }
  const queue = s.queues.of(s.jobs.queue(row));
  // An isolated job may be postponed many times. It must not wait for the whole backlog each time.
  if (s.jobs.suspicion(row) === Suspicion.isolated) enterFirst(s, row, leave(s, row));
  else makePending(s, row);
  s.emitJobEvent(EventType.promoted, row, queue);
}

/** Fails an attempt because the worker sent no heartbeat in time, or has overrun the grace period after a time limit. */
function endLease(s: State, row: number): void {
  const { jobs } = s;
  if (!isVisible(s, row)) {
    jobs.keep(row);
    return s.leases.remove(row);
  }
  const isOverLimit = jobs.dueMs(row) >= graceEndsMs(s, row);
  const timedOut = isOverLimit ? timeLimitOf(s, row)?.error : undefined;
  if (timedOut === undefined && jobs.hasFlag(row, receivedOverSqs)) return failAsNotDeleted(s, row);
  if (timedOut === undefined) {
    const queue = s.queues.of(jobs.queue(row));
    const totals = s.measured.of(queue);
    if (totals !== undefined) totals.leaseExpiries++;
    s.emitJobEvent(EventType.reclaimed, row, queue);
    const worker = s.workers.byNumber[jobs.worker(row)];
    if (worker !== undefined) s.events.setAttempt(jobs.attempt(row), worker);
  }
  const text = timedOut === undefined ? leaseText : encodeUtf8(timedOut);
  const change = new DocumentEdit();
  change.error = text;
  change.kind = timedOut === undefined ? FailureKind.LEASE_EXPIRED : FailureKind.TIME_LIMIT;
  interruptWorker(s, row);
  failAttempt(s, row, change, { leaseLost: true });
}

function expire(s: State, row: number): void {
  const { jobs } = s;
  jobs.keep(row);
  if (!isVisible(s, row)) return s.expiries.remove(row);
  // Nobody can tell how long a parked workflow waits for a person, so its children lose their expiry.
  if (isInParkedWorkflow(s, row)) {
    s.expiries.remove(row);
    return jobs.setExpireMs(row, -jobs.expireMs(row));
  }
  s.emitJobEvent(EventType.expired, row);
  failWaitingJob(s, row, FailureKind.EXPIRED, expiredText);
}

/** Makes a job dead while it is not running. */
export function failWaitingJob(s: State, row: number, kind: FailureKind, error: Uint8Array): void {
  const { jobs } = s;
  jobs.keep(row);
  const change = new DocumentEdit();
  change.failure = true;
  change.kind = kind;
  change.attempt = jobs.attempt(row);
  change.atMs = s.logTimeMs;
  change.error = error;
  jobs.setFailedMs(row, s.logTimeMs);
  endJob(s, row, { state: JobState.dead, change });
}

/** Returns the log time at which the next tick is needed, or Infinity. */
export function nextTimerMs(s: State): number {
  if (s.garbage.rows > 0) return s.logTimeMs;
  const servingMs = Math.min(s.leases.nextMs + 1, s.entities.servingDue.nextMs);
  return Math.min(servingMs + s.pausedMs, s.due.nextMs, s.expiries.nextMs + 1, s.entities.due.nextMs);
}

/**
 * Shifts log time after the leader's clock was set by `ms`. Running durations keep their remaining length: back-offs,
 * delays, expiry and rate limits. Points in time, such as `scheduled_at`, schedules and the days of budgets, follow the
 * new clock.
 */
export function stepClock(s: State, ms: number): void {
  s.hash.mix(Hashed.clockStep, Math.abs(ms), ms < 0 ? 1 : 0);
  s.logTimeMs += ms;
  s.putBackMs += Math.max(0, -ms);
  s.pausedMs += ms; // This keeps serving time unchanged.
  moveJobs(s, ms);

  s.counters.move(ms);
  s.archive.deletedSinceMs = moved(s.archive.deletedSinceMs, ms);
  for (const queue of s.queues.bySerial.values()) {
    s.touchQueue(queue);
    queue.moveTimes(ms);
  }
  for (const worker of s.workers.byNumber) {
    if (worker === undefined) continue;
    s.touchWorker(worker);
    worker.lastSeenMs = moved(worker.lastSeenMs, ms);
    worker.startedMs = moved(worker.startedMs, ms);
  }
  for (const table of s.registry.tables)
    for (const row of table.spec.relativeTimers ? table.rows(s) : [])
      if (row.dueMs !== 0) row.dueMs = moved(row.dueMs, ms);
  s.hooks.clockStepped.each(always, s, ms);
}

/**
 * Shifts a time, unless it is 0, which means "not set". Other times stay above 0, even if a clock that has lost its
 * battery jumps to 1970.
 */
function moved(atMs: number, ms: number): number {
  return atMs === 0 ? 0 : Math.max(1, atMs + ms);
}

function moveJobs(s: State, ms: number): void {
  const { jobs } = s;
  for (let row = 0; row < jobs.rows; row++) {
    const state = jobs.state(row);
    if (state === 0) continue;
    if (state === JobState.pending && jobs.expireMs(row) <= 0) jobs.keep(row);
    else jobs.touch(row);
    if (jobs.expireMs(row) > 0) {
      // If a job is scheduled for a point in time, its expiry counts from that time.
      const dueMs = jobs.dueMs(row);
      const byMs = dueMs > s.logTimeMs - ms && !isDelayed(s, row) ? Math.max(0, s.logTimeMs - dueMs) : ms;
      jobs.setExpireMs(row, moved(jobs.expireMs(row), byMs));
    }
    if (state === JobState.active) jobs.setStartedMs(row, moved(jobs.startedMs(row), ms));
    // These due times measure durations: a back-off, a delay, or how long a job has been pending.
    else if (
      state === JobState.retrying ||
      state === JobState.pending ||
      (jobs.waitsForTime(row) && isDelayed(s, row)) ||
      (state === JobState.held && jobs.dueMs(row) !== 0 && (jobs.failedMs(row) !== 0 || isDelayed(s, row)))
    )
      jobs.setDueMs(row, moved(jobs.dueMs(row), ms));
  }
  s.due.reorder((row) => jobs.dueMs(row));
  s.expiries.reorder((row) => jobs.expireMs(row));
}

/**
 * Reports whether a job waits for a duration instead of a point in time. A job that has run can only have been snoozed.
 */
function isDelayed(s: State, row: number): boolean {
  return s.jobs.startedMs(row) !== 0 || s.job(row).request.delayMs > 0;
}
