// The commands with which operators manage jobs and queues, in the model.

import { joinFamily } from "./ancestors.js";
import { releaseSoon } from "./budgets.js";
import type { CommandOf, JobState, JobVerb, Outcome, QueueVerb } from "./command.js";
import { jobVerbs, queueVerbs } from "./command.js";
import { deadlock, firstWaiter, goAhead, retryWouldDeadlock } from "./deadlocks.js";
import { groupOf, groupRecords, joinGroup } from "./groups.js";
import { type Hold, hold, isBudgetHold, needsDecision, restoreHolds } from "./holds.js";
import { joinLimits, unknownLimit } from "./limits.js";
import { matches } from "./patterns.js";
import { freed } from "./schedules.js";
import { joinSequence, leaveSequence } from "./sequences.js";
import type { Handlers } from "./state.js";
import { idempotencyLock, type Job, priorityOf, type State } from "./state.js";
import { revokeLease } from "./stopping.js";
import { ended, revived } from "./workflows.js";

export const operatorCommands: Handlers = {
  ...Object.fromEntries(jobVerbs.map((verb) => [verb, jobVerb])),
  ...Object.fromEntries(queueVerbs.map((verb) => [verb, queueVerb])),
  clearQueue,
  pauseQueues,
  resumeQueues,
  clearQueues,
  destroyQueues,
  move,
  changePriority,
  setConcurrency,
  setThrottle,
};

type PlainVerb = Exclude<JobVerb, "approve" | "reject">;

/** Says despite which holds a command treats a held job like a scheduled one. */
const despite: Partial<Record<PlainVerb, (one: Hold) => boolean>> = {
  cancel: (one) => one.kind === "failed_sequence" || isBudgetHold(one),
  hold: (one) => !needsDecision(one),
};

/** The states in which each command is allowed. */
const from: Record<PlainVerb, readonly JobState[]> = {
  retry: ["dead", "cancelled", "completed", "scheduled", "retrying", "active"],
  requeue: ["dead"],
  cancel: ["pending", "active", "scheduled", "retrying"],
  hold: ["pending", "active", "scheduled", "retrying"],
  delete: ["pending", "active", "held", "completed", "retrying", "dead", "cancelled", "scheduled"],
};

function jobVerb(state: State, command: CommandOf<PlainVerb>): Outcome {
  const job = state.jobs.get(command.jobId);
  if (!job)
    return {
      kind: "refused",
      code: "not_found",
      reason: "NOT_FOUND",
      message: refusalText(command.verb, command.jobId, undefined),
    };
  const { verb, ifState = [] } = command;
  if ((ifState.length > 0 || (verb === "retry" && job.state === "active")) && !ifState.includes(job.state))
    return { kind: "refused", code: "failed_precondition", reason: "WRONG_STATE" };
  const isFree = job.state === "held" && job.holds.every((one) => despite[verb]?.(one));
  if (!from[verb].includes(isFree ? "scheduled" : job.state)) {
    return {
      kind: "refused",
      code: "failed_precondition",
      reason: "WRONG_STATE",
      message: refusalText(command.verb, command.jobId, job.state),
    };
  }
  if (!ended(job) || verb === "delete") return { kind: "done", status: steps[verb](state, job) };
  return retryFinishedJob(state, job, command);
}

function retryFinishedJob(state: State, job: Job, command: CommandOf<PlainVerb>): Outcome {
  const holders = [job.lock, idempotencyLock(job.queue, job.idempotencyKey)].map((lock) => state.holder(lock));
  if (holders.some((holder) => holder && holder !== job.id))
    return { kind: "refused", code: "already_exists", reason: "ALREADY_EXISTS", message: undefined };
  const unknown = unknownLimit(state, job);
  if (unknown) return unknown;
  if (retryWouldDeadlock(state, job)) return deadlock;
  joinLimits(state, job);
  joinFamily(state, job, job.endedMs);
  return { kind: "done", status: steps[command.verb](state, job) };
}

/** Returns the error message that clients of Corvo 0.3 expect, if there is one. */
function refusalText(verb: JobVerb, jobId: string, state: JobState | undefined): string | undefined {
  if (verb === "requeue") return undefined;
  if (verb === "hold") return `job "${jobId}" not found or cannot be held from current state`;
  if (state === undefined) return `job "${jobId}" not found`;
  return `job "${jobId}" cannot be ${verb === "retry" ? "retried" : "cancelled"} from state "${state}"`;
}

const steps: Record<PlainVerb, (state: State, job: Job) => string> = {
  /** A finished job restarts at attempt 0. A waiting or stuck one only runs earlier. */
  retry(state, job) {
    if (ended(job)) {
      job.attempt = job.attemptsBefore = 0;
      if (job.state === "completed") job.checkpoint = job.firstCheckpoint;
      runAgain(state, job);
    } else {
      revokeLease(state, job, "retried");
      if (job.expireMs !== undefined && !job.expiryOver) job.expireMs = state.nowMs + job.expireAfterMs!;
      state.makePending(job);
    }
    return "retried";
  },
  /** The attempts are not reset, so the job is dead again after its next failure. */
  requeue(state, job) {
    job.attemptsBefore = 0;
    runAgain(state, job);
    return "requeued";
  },
  /** The name of the worker is kept, because it may still be running the job. */
  cancel(state, job) {
    const wasActive = job.state === "active";
    cancelJob(state, job);
    return wasActive ? "cancelling" : "cancelled";
  },
  hold(state, job) {
    revokeLease(state, job, "held");
    hold(state, job, { kind: "operator", reason: "" });
    return "held";
  },
  delete(state, job) {
    revokeLease(state, job, "deleted");
    state.remove(job);
    return "deleted";
  },
};

export function cancelJob(state: State, job: Job, reason = ""): void {
  if (reason) job.releaseReason = reason;
  state.stopReviewing(job);
  revokeLease(state, job, "cancelled");
  state.leaveLine(job);
  job.state = "cancelled";
  job.leaseEndsServingMs = job.dueMs = undefined;
  job.cancelledMs = state.nowMs;
  state.ended(job, "cancelled");
}

function runAgain(state: State, job: Job): void {
  const waiter = firstWaiter(state, job);
  revived(state, job);
  joinGroup(state, job);
  joinSequence(state, job);
  if (waiter) goAhead(state, job, waiter);
  // The keys of a queue are removed with it, so a job that was moved to another queue has none any more.
  if (job.lock && state.queues.has(JSON.parse(job.lock)[0] as string)) state.locks.set(job.lock, { jobId: job.id });
  state.takeIdempotencyKey(job);
  job.failedMs = job.completedMs = job.cancelledMs = undefined;
  job.expiryOver = false;
  job.expireMs = job.expireAfterMs === undefined ? undefined : state.nowMs + job.expireAfterMs;
  state.makePending(job);
  restoreHolds(state, job);
}

/** Changes the priority of a pending or scheduled job. A pending job goes behind the other jobs of its new priority. */
function changePriority(state: State, command: CommandOf<"changePriority">): Outcome {
  const job = state.jobs.get(command.jobId);
  if (!job) return { kind: "refused", code: "not_found", reason: "NOT_FOUND" };
  if (job.state !== "pending" && job.state !== "scheduled")
    return { kind: "refused", code: "failed_precondition", reason: "WRONG_STATE" };
  reprioritize(state, job, command.priority);
  return { kind: "done", status: "changed" };
}

export function reprioritize(state: State, job: Job, priority: string): void {
  state.leaveLine(job);
  job.priority = priorityOf(priority);
  job.priorityText = ["critical", "high", "normal"][job.priority] ?? `${job.priority}`;
  if (job.state === "pending") state.makePending(job);
}

/** Moves a job to another queue without changing its state. A pending job goes to the end of the line. */
function move(state: State, command: CommandOf<"move">): Outcome {
  const job = state.jobs.get(command.jobId);
  if (!job)
    return { kind: "refused", code: "not_found", reason: "NOT_FOUND", message: `job "${command.jobId}" not found` };
  const leavesQueue = !ended(job) && job.queue !== command.queue;
  if (job.state === "active" && (groupOf(job) !== undefined || job.flow?.sequence))
    return { kind: "refused", code: "failed_precondition", reason: "WRONG_STATE" };
  const unknown = !ended(job) && unknownLimit(state, { queue: command.queue, flow: job.flow });
  if (unknown) return unknown;
  if (leavesQueue && firstWaiter(state, job, command.queue)) return deadlock;
  state.leaveLine(job);
  job.takesMerges = false;
  job.movedIndex = state.index;
  if (leavesQueue) {
    freed(state, job);
    leaveSequence(state, job);
  }
  job.queue = state.queue(command.queue).name;
  if (leavesQueue && job.uses.length === 0) joinLimits(state, job);
  if (leavesQueue) {
    joinGroup(state, job);
    joinSequence(state, job);
  }
  if (job.state === "pending") state.makePending(job);
  if (state.budgetHeld.includes(job) || (!ended(job) && job.hasDescendants && state.budgetHeld.length > 0))
    releaseSoon(state);
  return { kind: "done", status: "moved" };
}

function queueVerb(state: State, command: CommandOf<QueueVerb>): Outcome {
  if (command.verb === "resumeQueue" && state.queues.has(command.name) && state.isPausedByPattern(command.name))
    return stillPausedError;
  return { kind: "done", status: queueSteps[command.verb](state, command.name) };
}

const queueSteps: Record<QueueVerb, (state: State, name: string) => string> = {
  pauseQueue(state, name) {
    state.queue(name).paused = true;
    return "paused";
  },
  resumeQueue(state, name) {
    const queue = state.queues.get(name);
    if (queue) queue.paused = false;
    return "resumed";
  },
  drainQueue(state, name) {
    state.queue(name).paused = true;
    return "draining";
  },
  destroyQueue(state, name) {
    const queue = state.queues.get(name);
    if (queue && groupRecords(state, queue).length > 0) state.groupsDestroyedMs ??= state.nowMs;
    for (const job of [...state.jobs.values()]) if (job.queue === name) state.remove(job, true);
    for (const lock of state.locks.keys()) if (JSON.parse(lock)[0] === name) state.locks.delete(lock);
    state.queues.delete(name);
    return "deleted";
  },
  removeThrottle(state, name) {
    const queue = state.queues.get(name);
    if (queue) Object.assign(queue, { rateLimit: 0, rateWindowMs: 0, grantsMs: [] });
    return "ok";
  },
};

function clearQueue(state: State, command: CommandOf<"clearQueue">): Outcome {
  return clear(state, [command.name], command, "cleared");
}

/**
 * A token has the sequence number of the newest job, a log index, a time, and the numbers of all jobs and of the
 * scheduled jobs that a dry run has counted. The model knows only tokens whose time is in the future.
 */
function clear(
  state: State,
  names: readonly string[],
  { keepDelayed, token }: { keepDelayed?: boolean; token?: string },
  status: string,
  more = {},
): Outcome {
  const [lastSeq, index, , counted, delayed] = token ? token.split("-").map(Number) : Array(5).fill(Infinity);
  const waiting = names.flatMap((name) => state.jobsOf(name, "pending", "scheduled"));
  const known = waiting.filter((job) => job.seq <= lastSeq && (job.movedIndex ?? 0) <= index);
  const deleted = known.filter((job) => !(keepDelayed && job.state === "scheduled"));
  const scheduled = deleted.filter((job) => job.state === "scheduled");
  if (deleted.length > counted || scheduled.length > delayed)
    return { kind: "refused", code: "failed_precondition", reason: "SCOPE_CHANGED" };
  for (const job of deleted) state.remove(job, true);
  return { kind: "done", status, fields: { ...more, kept: waiting.length - deleted.length, deleted: deleted.length } };
}

const stillPausedError: Outcome = { kind: "refused", code: "failed_precondition", reason: "WRONG_STATE" };

function matching(state: State, pattern: string): string[] {
  return [...state.queues.keys()].filter((name) => matches({ pattern, namespace: state.namespace }, name));
}

function pauseQueues(state: State, { pattern }: CommandOf<"pauseQueues">): Outcome {
  state.pausedPatterns.set(`${state.namespace} ${pattern}`, { pattern, namespace: state.namespace });
  return { kind: "done", status: "", fields: { matched: matching(state, pattern).length } };
}

function resumeQueues(state: State, { pattern }: CommandOf<"resumeQueues">): Outcome {
  const wasPaused = state.pausedPatterns.delete(`${state.namespace} ${pattern}`);
  const names = matching(state, pattern);
  const stillPaused = names.filter((name) => state.queue(name).paused || state.isPausedByPattern(name)).length;
  if (!wasPaused && stillPaused > 0) return stillPausedError;
  return { kind: "done", status: "", fields: { matched: names.length, stillPaused } };
}

function clearQueues(state: State, command: CommandOf<"clearQueues">): Outcome {
  const names = matching(state, command.pattern);
  return clear(state, names, command, "", { matched: names.length });
}

function destroyQueues(state: State, { pattern }: CommandOf<"destroyQueues">): Outcome {
  const names = matching(state, pattern);
  for (const name of names) queueSteps.destroyQueue(state, name);
  return { kind: "done", status: "", fields: { matched: names.length } };
}

function setConcurrency(state: State, command: CommandOf<"setConcurrency">): Outcome {
  state.queue(command.name).maxConcurrency = Math.max(0, command.max);
  return { kind: "done", status: "ok" };
}

/** Sets a rate limit. Leases within the old window count towards the new limit. */
function setThrottle(state: State, command: CommandOf<"setThrottle">): Outcome {
  const queue = state.queue(command.name);
  queue.grantsMs = queue.grantsMs.filter((at) => at >= state.nowMs - queue.rateWindowMs);
  queue.rateLimit = command.rate;
  queue.rateWindowMs = command.windowMs;
  return { kind: "done", status: "ok" };
}
