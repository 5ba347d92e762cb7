// The wording for where a workflow stands, and for why a job has failed or was cancelled.
import { CancelCause, FailureKind, JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { count, exact } from "./numbers.js";
import { isFinished } from "./states.js";

interface Undos {
  state: JobState;
  undoCount: number;
  undoneCount: number;
}

/** Says how far a rollback has come, like `1 of 2 undone` or `rolled back`. It is empty if there has been none. */
export function rollbackText({ state, undoCount, undoneCount }: Undos): string {
  if (undoCount === 0 || (undoneCount === 0 && state !== JobState.ROLLING_BACK)) return "";
  if (undoneCount === undoCount && isFinished(state) && state !== JobState.COMPLETED) return "rolled back";
  return `${exact(undoneCount)} of ${exact(undoCount)} undone`;
}

/** Says how many jobs have failed for good, like `2 jobs are dead and 1 workflow is parked`. It is empty for none. */
export function failedText(dead: bigint, parked: bigint): string {
  const part = (jobs: bigint, noun: string, state: string): string[] =>
    jobs === 0n ? [] : [`${count(jobs, noun)} ${jobs === 1n ? "is" : "are"} ${state}`];
  return [...part(dead, "job", "dead"), ...part(parked, "workflow", "parked")].join(" and ");
}

/** What has caused a failure. A handler's own error needs no such words. */
export const failureWords: Partial<Record<FailureKind, string>> = {
  [FailureKind.LEASE_EXPIRED]: "Lease expired",
  [FailureKind.TIME_LIMIT]: "Time limit reached",
  [FailureKind.EXPIRED]: "Expired before it ran",
  [FailureKind.DAMAGED]: "Damaged on disk",
  [FailureKind.DEPENDENCY_MISSING]: "Dependency missing",
  [FailureKind.REJECTED]: "Rejected by a reviewer",
  [FailureKind.STEP_MISTAKE]: "Parked by a rule of steps",
  [FailureKind.ROLLBACK_BLOCKED]: "Rollback blocked",
  [FailureKind.NOT_DELETED]: "Not deleted in time",
};

/** Completes the words "Cancelled by …". */
export const cancelWords: Partial<Record<CancelCause, string>> = {
  [CancelCause.REQUEST]: "a client or an operator",
  [CancelCause.HANDLER]: "its own handler",
  [CancelCause.REPLACED]: "a newer job that replaced it",
  [CancelCause.BUDGET]: "its per-job budget",
  [CancelCause.PARENT]: "its parent",
  [CancelCause.DEADLOCK]: "a deadlock with its parent",
};
