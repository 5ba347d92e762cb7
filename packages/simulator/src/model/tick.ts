// What the passing of time does in the model.

import { forgetBreakers, forgettings } from "./breakers.js";
import { budgetDue, foldBuckets, nextFoldMs, releaseDue } from "./budgets.js";
import { bulkTaskDueMs, forgetBulkTask } from "./bulk.js";
import type { Outcome } from "./command.js";
import { failAttempt } from "./end-attempt.js";
import { timeoutOf } from "./grant.js";
import { groupOf } from "./groups.js";
import { scheduleDue, scheduleDueMs } from "./schedules.js";
import type { Job, State } from "./state.js";
import { stopTimers } from "./stopping.js";
import { dependentsOf, ended } from "./workflows.js";

/**
 * Fires the timers that are due, in the order of their times. At the same time, leases expire first, then delayed jobs
 * become pending, and then jobs expire. A delayed job is due exactly at its time, while a lease or job expires one
 * millisecond after it.
 */
export function tick(state: State): void {
  for (;;) {
    const next = timers(state)
      .filter((timer) => firesMs(timer) <= state.nowMs)
      .sort(inOrder)[0];
    if (!next) return tickOthers(state);
    const { job, kind } = next;
    if (kind === "expiry") {
      const error = "job expired";
      state.noteFailure(job, "expired", error);
      state.die(job, error);
    } else if (kind === "lease") endLease(state, job);
    else promote(state, job);
  }
}

/** Fails the jobs that still wait for a dependency that was deleted or purged, unless they are held. */
export function failDependents(state: State, { dependency: jobId = "" }: { dependency?: string }): Outcome {
  const error = `The job depends on job ${jobId}, which was deleted or purged. Enqueue the job again without that dependency.`;
  for (const job of dependentsOf(state, jobId)) {
    if (ended(job) || job.state === "held") continue;
    state.noteFailure(job, "dependency_missing", error);
    state.die(job, error);
  }
  return { kind: "silent" };
}

/** Fails an attempt because its lease has expired or its grace period is over. */
function endLease(state: State, job: Job): void {
  job.leaseLost = true;
  if (job.leaseEndsServingMs! >= (job.stop?.untilMs ?? Infinity)) {
    failAttempt(state, job, "time_limit", timeoutOf(job).error, "");
    return;
  }
  const expiredBefore = job.suspicion !== undefined;
  const attemptsLeft = failAttempt(state, job, "lease_expired", "lease expired: the worker stopped responding", "");
  if (job.state !== "held") job.suspicion = expiredBefore || attemptsLeft === 1 ? "isolated" : "suspect";
}

/** A job that is due becomes the last of its priority, or the first if it is isolated. */
function promote(state: State, job: Job): void {
  state.makePending(job, job.suspicion === "isolated" ? "first" : "last");
}

/**
 * Fires the timers of everything else, starting with the requests to stop. If two are due at the same time, the older object goes first.
 */
function tickOthers(state: State): void {
  foldBuckets(state);
  forgetBreakers(state);
  if (state.swept.every((job) => groupOf(job) === undefined)) state.groupsDestroyedMs = undefined;
  for (;;) {
    const [next] = [stopTimers(state), moments(state)].flatMap((timers) =>
      timers.filter(({ atMs }) => atMs <= state.nowMs).sort((a, b) => a.atMs - b.atMs || a.made - b.made),
    );
    if (!next) return;
    next.come();
  }
}

interface Moment {
  atMs: number;
  made: number;
  come: () => void;
}

function moments(state: State): Moment[] {
  return [
    ...state.budgets.map((budget) => ({
      atMs: budget.dueMs ?? Infinity,
      made: budget.made,
      come: () => budgetDue(state, budget),
    })),
    ...[...state.schedules.values()].map((one) => ({
      atMs: scheduleDueMs(state, one),
      made: one.made,
      come: () => scheduleDue(state, one),
    })),
    ...state.bulkTasks.map((task) => ({
      atMs: bulkTaskDueMs(state, task),
      made: task.made,
      come: () => forgetBulkTask(state, task),
    })),
    { atMs: state.releaseMs ?? Infinity, made: state.releaseMade, come: () => releaseDue(state) },
  ];
}

/** Returns the log time of the next tick that changes something. */
export function nextTickMs(state: State): number {
  return Math.min(
    ...timers(state).map(firesMs),
    nextFoldMs(state),
    state.groupsDestroyedMs ?? Infinity,
    ...[...stopTimers(state), ...moments(state), ...forgettings(state)].map(({ atMs }) => atMs),
  );
}

interface Timer {
  atMs: number;
  kind: (typeof kinds)[number];
  job: Job;
}

const kinds = ["lease", "due", "expiry"] as const;

function timers(state: State): Timer[] {
  const all: Timer[] = [];
  for (const job of state.jobs.values()) {
    if (job.leaseEndsServingMs !== undefined)
      all.push({ atMs: job.leaseEndsServingMs + state.pausedMs, kind: "lease", job });
    if (job.dueMs !== undefined && job.state !== "held") all.push({ atMs: job.dueMs, kind: "due", job });
    if (job.expireMs !== undefined && !job.expiryOver && ["pending", "scheduled", "held"].includes(job.state))
      all.push({ atMs: job.expireMs, kind: "expiry", job });
  }
  return all;
}

/** Returns the log time of the first tick that fires a timer. */
function firesMs({ atMs, kind }: Timer): number {
  return kind === "due" ? atMs : atMs + 1;
}

function inOrder(a: Timer, b: Timer): number {
  const byKind = kinds.indexOf(a.kind) - kinds.indexOf(b.kind);
  return a.atMs - b.atMs || byKind || (a.kind === "lease" ? a.job.fence - b.job.fence : a.job.seq - b.job.seq);
}
