import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { dayOf } from "./budget/budgets.js";
import { dayMs } from "./budget/ledger.js";
import { clockPutBack } from "./schedule/schedule.js";
import type { State } from "./state/state.js";
import { EntityKind } from "./tables/entities.js";
import { JobState } from "./tables/job-table.js";
import { Hashed } from "./tables/rolling-hash.js";

const request = new EnqueueRequestReader();

/**
 * The leader's clock was set by `ms`, and log time changes with it. Remaining durations stay the same: leases,
 * back-off, delays, expiry, unique keys, remembered requests, throttle windows. Points in time follow the clock: scheduled
 * jobs, schedules, days.
 */
export function stepClock(s: State, ms: number): void {
  s.hash.mix(Hashed.clockStep, Math.abs(ms), ms < 0 ? 1 : 0);
  s.logTimeMs += ms;
  s.putBackMs += Math.max(0, -ms);
  s.pausedMs += ms; // serving time, which leases use, continues
  moveJobs(s, ms);
  s.locks.move(ms);
  s.remembered.move(ms);
  s.counters.move(ms);
  for (const queue of s.queues.bySerial.values()) {
    s.touchQueue(queue);
    queue.moveTimes(ms);
  }
  for (const worker of s.workers.byNumber) {
    if (worker === undefined) continue;
    s.touchWorker(worker);
    worker.heardMs = moved(worker.heardMs, ms);
    worker.startedMs = moved(worker.startedMs, ms);
  }
  moveEntities(s, ms);
}

/** A clock that lost its battery shows 1970, but times stay above 0, because 0 means none. */
function moved(atMs: number, ms: number): number {
  return Math.max(1, atMs + ms);
}

function moveJobs(s: State, ms: number): void {
  const { jobs } = s;
  for (let row = 0; row < jobs.rows; row++) {
    const state = jobs.state(row);
    if (state === 0) continue;
    if (state === JobState.pending && jobs.expireMs(row) <= 0) jobs.keep(row);
    else jobs.touch(row);
    if (jobs.expireMs(row) > 0) {
      // The expiry of a job whose time is to come counts from that time.
      const dueMs = jobs.dueMs(row);
      const byMs = dueMs > s.logTimeMs - ms && !isDelayed(s, row) ? Math.max(0, s.logTimeMs - dueMs) : ms;
      jobs.setExpireMs(row, moved(jobs.expireMs(row), byMs));
    }
    if (state === JobState.active) jobs.setStartedMs(row, moved(jobs.startedMs(row), ms));
    // For a pending job: since when it is pending. A held one may have waited for its retry.
    else if (
      state === JobState.retrying ||
      state === JobState.pending ||
      (state === JobState.scheduled && isDelayed(s, row)) ||
      (state === JobState.held && jobs.dueMs(row) !== 0 && (jobs.failedMs(row) !== 0 || isDelayed(s, row)))
    )
      jobs.setDueMs(row, moved(jobs.dueMs(row), ms));
  }
  s.due.reorder((row) => jobs.dueMs(row));
  s.expiries.reorder((row) => jobs.expireMs(row));
}

/** True for a job that waits for a delay and not for a point in time: only a snooze makes a job wait that has run. */
function isDelayed({ jobs, arena }: State, row: number): boolean {
  if (jobs.startedMs(row) !== 0) return true;
  const address = jobs.request(row);
  const start = arena.start(address);
  return request.read(arena.memory(address), start, start + arena.length(address)).delayMs > 0;
}

function moveEntities(s: State, ms: number): void {
  const { entities: e } = s;
  for (const kind of [EntityKind.workerOrder, EntityKind.bulkTask]) {
    for (let row = e.first(kind); row !== -1; row = e.following(row))
      if (e.dueMs(row) !== 0) e.setDue(row, moved(e.dueMs(row), ms));
  }
  if (ms > 0) return; // the times of the others will be reached, or have passed
  for (let row = e.first(EntityKind.setting); row !== -1; row = e.following(row))
    if (e.dueMs(row) !== 0) e.setDue(row, moved(e.dueMs(row), ms));
  for (let row = e.first(EntityKind.budget); row !== -1; row = e.following(row))
    if (e.dueMs(row) !== 0) e.setDue(row, (dayOf(s.logTimeMs) + 1) * dayMs);
  for (let row = e.first(EntityKind.schedule); row !== -1; row = e.following(row)) clockPutBack(s, row);
}
