import { budgetDue, foldBuckets, nextFoldMs, releaseDue } from "./budgets.js";
import { bulkTaskDueMs, forgetBulkTask } from "./bulk.js";
import { failAttempt } from "./end-attempt.js";
import { scheduleDue, scheduleDueMs } from "./schedules.js";
import type { Job, State } from "./state.js";

/**
 * Effects of time in the order of their times, however late the tick is. At the same time, leases end first, then due
 * jobs are promoted, then old jobs expire; leases are sorted by fence, others by age. Timers are never early: a lease or
 * an expiry ends after its time, a due job is due at its time.
 */
export function tick(state: State): void {
  for (;;) {
    const next = timers(state)
      .filter((timer) => firesMs(timer) <= state.nowMs)
      .sort(inOrder)[0];
    if (!next) return tickOthers(state);
    const { job, kind } = next;
    if (kind === "expiry") {
      state.noteFailure(job, "job expired", "");
      state.die(job, "job expired");
    } else if (kind === "lease") endLease(state, job);
    else promote(state, job);
  }
}

/** An expired lease is a failed attempt. The timeout of an agent's iteration may have ended it. */
function endLease(state: State, job: Job): void {
  job.leaseLost = true;
  if (job.leaseEndsServingMs! >= (job.iterationEndsServingMs ?? Infinity)) {
    failAttempt(state, job, `iteration_timeout exceeded (${job.agent?.iterationTimeout})`, "");
    return;
  }
  const expiredBefore = job.suspicion !== undefined;
  const attemptsLeft = failAttempt(state, job, "lease expired: the worker stopped responding", "");
  job.suspicion = expiredBefore || attemptsLeft === 1 ? "isolated" : "suspect";
}

/** A job that is due becomes the last of its priority, or the first if it is isolated. */
function promote(state: State, job: Job): void {
  state.makePending(job);
  const line = state.queue(job.queue).lines[job.priority];
  if (job.suspicion === "isolated") line.unshift(line.pop()!);
}

/** Handles other timers after those of jobs, in the order of their times; at the same time the older object first. */
function tickOthers(state: State): void {
  foldBuckets(state);
  for (;;) {
    const next = moments(state)
      .filter(({ atMs }) => atMs <= state.nowMs)
      .sort((a, b) => a.atMs - b.atMs || a.made - b.made)[0];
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
      atMs: bulkTaskDueMs(task),
      made: task.made,
      come: () => forgetBulkTask(state, task),
    })),
    { atMs: state.releaseMs ?? Infinity, made: state.releaseMade, come: () => releaseDue(state) },
  ];
}

/** Log time of the next tick that changes something. */
export function nextTickMs(state: State): number {
  return Math.min(...timers(state).map(firesMs), nextFoldMs(state), ...moments(state).map(({ atMs }) => atMs));
}

interface Timer {
  /** Time of the timer, in log time. */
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

/** Log time of the first tick that handles it. */
function firesMs({ atMs, kind }: Timer): number {
  return kind === "due" ? atMs : atMs + 1;
}

function inOrder(a: Timer, b: Timer): number {
  const byKind = kinds.indexOf(a.kind) - kinds.indexOf(b.kind);
  return a.atMs - b.atMs || byKind || (a.kind === "lease" ? a.job.fence - b.job.fence : a.job.seq - b.job.seq);
}
