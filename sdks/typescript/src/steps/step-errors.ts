// The errors with which a step call halts its execution, and what the worker then reports about the attempt.
import { StepAction, type StepRecord } from "@corvo/gen/corvo/v1/step_pb.js";
import { CorvoError, isAboutContent, isLeaseLost } from "../core/errors.js";
import type { Verdict } from "../jobs/outcome.js";
import { describe } from "./failure.js";

/** The error of an update that the server has rejected, with the action that it asks for. */
export class Rejection extends CorvoError {
  constructor(
    error: CorvoError,
    readonly action: StepAction,
    retryAfterMs: number,
  ) {
    super(error.message, { ...error, retryAfterMs: retryAfterMs || undefined });
  }
}

/** Errors of the SDK, of a proxy and of whole requests have no action from the server, so their code decides. */
export function actionOf(error: CorvoError): StepAction {
  if (error instanceof Rejection) return error.action;
  if (isLeaseLost(error)) return StepAction.LEASE_LOST;
  if (error.retryAfterMs !== undefined) return StepAction.SNOOZE;
  if (error.reason === "TOO_LARGE") return StepAction.FAIL_STEP;
  return isAboutContent(error) ? StepAction.DISCARD : StepAction.FAIL;
}

/** Returns what to report after an error in a step call, as opposed to an error in a step's function. */
export function verdictOnCallError(name: string, cause: unknown): Verdict {
  const error = cause instanceof CorvoError ? cause : misuse("INVALID_VALUE", describe(cause).error);
  const message = `${error.reason} in step "${String(name).slice(0, 255)}": ${error.message}`;
  const action = actionOf(error);
  if (action === StepAction.SNOOZE) return { call: "release", how: { delayMs: error.retryAfterMs, reason: message } };
  const final = action === StepAction.DISCARD || action === StepAction.FAIL_STEP;
  return { call: "fail", thrown: new CorvoError(message, { ...error, cause }), how: { final } };
}

export function misuse(reason: string, message: string): CorvoError {
  return new CorvoError(message, { code: "invalid_argument", reason });
}

/** Returns the error for a record that does not fit the handler's current code. */
export function stepChanged(
  difference: string,
  remedy = "Give the step a new name, restore the old code, or retry the job from this step.",
): CorvoError {
  return new CorvoError(`${difference} ${remedy}`, { code: "failed_precondition", reason: "STEP_CHANGED" });
}

/** Returns the error for a step of a branch that the handler has not waited for. `ending` is what the handler has thrown. */
export function branchAbandoned(wasSkipped: boolean, ending: unknown): CorvoError {
  const problem = wasSkipped ? "The step did not run" : "The step's branch did not finish";
  const cause = ending instanceof Error ? ` The handler's error was: ${ending.message}` : "";
  return misuse(
    "BRANCH_ABANDONED",
    `${problem}, because Promise.all stopped waiting after an error in another branch. Some work may not have been undone. Wait for all branches with Promise.allSettled.${cause}`,
  );
}

/** Returns the error for a wait whose signal has gone to an earlier wait, which the handler no longer awaits. */
export function signalMissed({ name, triggerName }: StepRecord): CorvoError {
  return misuse(
    "SIGNAL_MISSED",
    `The signal "${triggerName}" went to the earlier wait "${name}", which the handler had left behind, for example in Promise.race. Wait with job.first or timeoutMs instead. To give this job its signal, retry it from the step "${name}".`,
  );
}
