// Changes of jobs that have not started, in the model.

import type { CommandOf, Outcome } from "./command.js";
import { newHoldId } from "./holds.js";
import { reprioritize } from "./operator-verbs.js";
import { idempotencyLock, type Job, lockName, priorityOf, type State } from "./state.js";

const wrongState: Outcome = { kind: "refused", code: "failed_precondition", reason: "WRONG_STATE" };

export function changeJob(state: State, command: CommandOf<"changeJob">): Outcome {
  const { scheduledAtMs, delayMs, priority, payload } = command;
  const job = findJob(state, command);
  if (!job) return { kind: "refused", code: "not_found", reason: "NOT_FOUND" };
  if (job.startedMs !== undefined || !["pending", "scheduled", "held"].includes(job.state)) return wrongState;
  if (payload && (job.holdIds.length > 0 || job.flow?.sequence?.mode === "collect")) return wrongState;

  job.changedIndex = state.index;
  if (payload) job.payload = payload;
  if (priority && priorityOf(priority) !== job.priority) reprioritize(state, job, priority);
  if (scheduledAtMs !== undefined) setTime(state, job, Math.ceil(scheduledAtMs), false);
  if (delayMs !== undefined) setTime(state, job, state.nowMs + delayMs, delayMs > 0);
  if (job.state === "held") for (const hold of job.holds) hold.id = newHoldId(state, job);
  return { kind: "done", status: job.state, fields: { jobId: job.id } };
}

/** The model forgets a released key, so programs use only the keys of unfinished jobs. */
function findJob(state: State, { jobId, idempotencyKey, queue, uniqueKey }: CommandOf<"changeJob">): Job | undefined {
  const prefix = state.namespace && `${state.namespace}::`;
  const lock = uniqueKey ? lockName(queue, uniqueKey) : idempotencyLock(prefix, idempotencyKey);
  return state.jobs.get(jobId || (state.holder(lock) ?? ""));
}

function setTime(state: State, job: Job, atMs: number, delayed: boolean): void {
  const dueMs = Math.max(atMs, state.nowMs);
  if (dueMs === state.nowMs && job.state === "pending") return;
  Object.assign(job, { dueMs, delayed });
  if (job.expireMs !== undefined) job.expireMs = dueMs + job.expireAfterMs!;
  if (job.state === "held") return;
  if (dueMs === state.nowMs) return state.makePending(job);
  state.leaveLine(job);
  job.state = "scheduled";
}
