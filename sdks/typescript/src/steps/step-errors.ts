// The errors that calls throw, and what an error means when it ends a branch or the handler.

import type { StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";
import { FailureReasonSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { recognizeInAllCopies } from "../core/copies.js";
import { CorvoError } from "../core/errors.js";
import { enumWord } from "../gen/conversions.js";
import type { FailureReason } from "../jobs/job-records.js";
import { Outcome } from "../jobs/outcome.js";

/**
 * The error of a call that has failed for good. If you do not catch it, the job rolls back, unless the reason is
 * `exhausted`. Running out of attempts undoes nothing, and leaves the job parked or dead until you retry it.
 */
export class StepFailed extends CorvoError {
  static {
    recognizeInAllCopies(StepFailed, "StepFailed");
  }

  /** Why the call has failed. A child that has ended through a decision passes on its reason, and `job` is its ID. */
  declare readonly reason: FailureReason;
  /** The full name of the step. */
  readonly step: string;
  /** The message of the original error, or the note of a rejection. The error object itself is not stored. */
  readonly error: string;
  /** The step's idempotency key. Use it to void an action whose outcome you do not know, for example after a timeout. */
  readonly key: string;

  /** @internal */
  constructor(record: Pick<StepRecord, "name" | "error" | "note" | "reason" | "key" | "childJobId">) {
    const reason = enumWord(FailureReasonSchema, record.reason);
    super(`Step "${record.name}" failed: ${record.error || reason}`, {
      code: "aborted",
      reason,
      job: record.childJobId || undefined,
    });
    this.name = "StepFailed";
    this.step = record.name;
    this.error = record.note || record.error;
    this.key = record.key;
  }
}

/**
 * The error of a call when this run of the handler is over, because the job has to wait, was cancelled, or is leaving
 * this worker. Let it propagate. If you catch it, later calls throw it too, and the handler's result is ignored.
 *
 * `reason` is `SUSPENDED` if the job has to wait, and otherwise `INTERRUPTED`.
 */
export class Interrupted extends CorvoError {
  static {
    recognizeInAllCopies(Interrupted, "Interrupted");
  }

  /** @internal */
  constructor(isSuspended: boolean) {
    const what = isSuspended ? "The job has left this worker to wait for a step" : "This run of the handler is over";
    super(`${what}. Rethrow this error, and catch only StepFailed.`, {
      code: "aborted",
      reason: isSuspended ? "SUSPENDED" : "INTERRUPTED",
    });
    this.name = "Interrupted";
  }
}

/** A misuse of steps, which parks the job. The handler never sees it. */
export class Mistake extends CorvoError {
  constructor(reason: "OVERLAPPING_CALLS" | "CALL_NOT_AWAITED" | "DUPLICATE_STEP" | "INVALID_STEP", message: string) {
    super(`${reason}: ${message}`, { code: "invalid_argument", reason });
  }
}

/** The job's records do not fit this worker's code, so the job is handed back. The handler never sees it. */
export class Misfit extends CorvoError {
  constructor(reason: "HISTORY_CHANGED" | "STEP_CHANGED", message: string) {
    super(`${reason}: ${message}`, { code: "failed_precondition", reason });
  }
}

/** Returns an error that fails the attempt without the handler seeing it. */
export function replayError(reason: "HISTORY_CHANGED" | "BRANCH_BLOCKED", message: string) {
  return new CorvoError(`${reason}: ${message}`, { code: "failed_precondition", reason });
}

/**
 * Returns the first `StepFailed` or outcome among an error and its causes. The error counts as that. A retry counts as
 * its own cause, because no further attempt can change a `StepFailed`.
 */
export function meaningOf(thrown: unknown): StepFailed | Outcome | undefined {
  const seen = new Set<unknown>();
  let retry: Outcome | undefined;
  for (let error = thrown; error instanceof Object && !seen.has(error); error = (error as Error).cause) {
    if (error instanceof Outcome && error.ending.kind === "retry") retry ??= error;
    else if (error instanceof StepFailed || error instanceof Outcome) return error;
    seen.add(error);
  }
  return retry;
}

/** The failed steps of all branches, by the error that their group has thrown. */
const failedStepsOfGroups = new WeakMap<Error, string[]>();

/** Returns the names of the failed steps that an error stands for, which a retry of the job opens again. */
export function failedStepsOf(thrown: unknown): string[] {
  const meaning = meaningOf(thrown);
  if (!meaning) return [];
  return (
    failedStepsOfGroups.get(meaning) ?? (meaning instanceof StepFailed ? [meaning.step] : failedStepsOf(meaning.cause))
  );
}

/** Chooses what a group throws, which is the first error with the lowest rank. */
export function errorOfGroup(errors: readonly unknown[]): unknown {
  const chosen = errors.reduce((best, error) => (rankOf(error) < rankOf(best) ? error : best));
  const meaning = meaningOf(chosen);
  if (meaning) failedStepsOfGroups.set(meaning, [...new Set(errors.flatMap(failedStepsOf))]);
  return chosen;
}

/** True if an error is neither a failed step nor a decision, so that it may not come again in the next attempt. */
export const isOrdinary = (thrown: unknown): boolean => rankOf(thrown) === 0;

/** An ordinary error comes before a decision, and that before `exhausted`. A success must hide none of them. */
function rankOf(thrown: unknown): number {
  const meaning = meaningOf(thrown);
  if (meaning instanceof StepFailed) return meaning.reason === "exhausted" ? 2 : 1;
  const kind = meaning?.ending.kind;
  if (kind === "done" || kind === "continue" || kind === "hold") return 3;
  return kind === "discard" || kind === "cancel" ? 1 : 0;
}
