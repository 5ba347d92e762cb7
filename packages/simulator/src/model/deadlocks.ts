// Who waits for whom in the model. Unlike the engine, it follows every link, and has neither shortcuts nor a limit.

import type { Outcome } from "./command.js";
import { awaitsLease, sequenceOf } from "./sequences.js";
import type { Job, State } from "./state.js";
import { ended } from "./workflows.js";

export const deadlock: Outcome = { kind: "refused", code: "failed_precondition", reason: "DEADLOCK" };

/** Returns the IDs of an unfinished job's unmet dependencies. */
function neededIds(job: Job): string[] {
  return job.dependsOn.filter((id) => !job.met.has(id));
}

/** Returns the unfinished jobs with these IDs and all that they wait for, as if the job `without` did not exist. */
function reachedFrom(state: State, ids: string[], without?: Job): Job[] {
  const reached: Job[] = [];
  for (const pending = [...ids]; pending.length > 0;) {
    const job = state.jobs.get(pending.pop()!);
    if (!job || ended(job) || job === without || reached.includes(job)) continue;
    reached.push(job);
    pending.push(...awaitedIds(state, job));
  }
  return reached;
}

function awaitedIds(state: State, job: Job): string[] {
  const sequence = sequenceOf(state, job);
  return [...neededIds(job), ...sequence.slice(0, Math.max(0, sequence.indexOf(job))).map(({ id }) => id)];
}

/** Reports whether any of these jobs waits for `job`, or would do so once that has been retried. */
function leadsTo(state: State, ids: string[], job: Job): boolean {
  return reachedFrom(state, ids, job).some((other) => neededIds(other).includes(job.id));
}

/** Returns the first job that waits for `job` in the sequence that it has in a queue. */
export function firstWaiter(state: State, job: Job, queue = job.queue): Job | undefined {
  return sequenceOf(state, { ...job, queue }).find((other) => leadsTo(state, [other.id], job));
}

/** A retried job can go ahead of a job that has not started, but it must wait for its own dependencies. */
export function retryWouldDeadlock(state: State, job: Job): boolean {
  if (firstWaiter(state, job)?.startedMs !== undefined) return true;
  return job.startedMs === undefined && leadsTo(state, job.dependsOn, job);
}

/** Moves a job that has just joined its sequence directly ahead of another job. */
export function goAhead(state: State, job: Job, other: Job): void {
  state.sequenced.splice(state.sequenced.indexOf(other), 0, state.sequenced.pop()!);
  job.isBehind = sequenceOf(state, job)[0] !== job || awaitsLease(state, job);
  other.isBehind = true;
}

/** Returns a job that waits for itself. Every cycle passes through a sequence. */
export function findDeadlockedJob(state: State): Job | undefined {
  return state.sequenced.find((job) => reachedFrom(state, awaitedIds(state, job)).includes(job));
}
