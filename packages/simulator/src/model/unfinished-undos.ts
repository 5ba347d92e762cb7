// The steps that may have failed to undo earlier work, in the model.

import { isJobCancelled, setbackVersion } from "./cancellation.js";
import { errorAfterRollback, isUndo } from "./rollback.js";
import type { Job } from "./state.js";
import { findStep, follows, type Step } from "./steps.js";

export function unfinishedUndos(job: Job): Step[] {
  return job.steps.filter((step) => {
    if (step.childUndoUnfinished) return true;
    if (step.undoKey || isUndo(step)) return false;
    if (step.kind !== "run" && step.kind !== "call") return false;
    if (step.state === "completed" || isJobCancelled(step) || (step.detached && step.state !== "failed")) return false;
    const setbacks = job.steps.filter((one) => setbackVersion(one) > 0);
    return step.uncancellable || setbacks.some((one) => follows(step, one));
  });
}

/** Reports whether starting over would lose the record of an unfinished undo. */
export function abandonsUndo(job: Job, { fromStep = "", fromStart = false }): boolean {
  const from = findStep(job, fromStep);
  return unfinishedUndos(job).some(
    (step) => fromStart || (step === from ? step.childUndoUnfinished : from && follows(step, from)),
  );
}

/** Returns the calls whose children may have acted after the handler had gone on from a failure. */
export function overtakenCalls(job: Job): Step[] {
  const handled = Math.max(0, ...job.steps.map((one) => (one.state === "failed" ? one.handledVersion : 0)));
  return job.steps
    .filter((one) => !one.undoKey)
    .filter((one) => one.childJobId && !one.detached && one.createdVersion <= handled && !isJobCancelled(one))
    .filter((one) => (one.state === "completed" ? one.finishedVersion > handled : one.state !== "failed"));
}

export function replacesOvertakenChild(job: Job, { fromStep = "", fromStart = false }): boolean {
  const from = findStep(job, fromStep);
  return overtakenCalls(job).some((call) => fromStart || call === from || (from && follows(call, from)));
}

/** Returns the error that a job gets when it fails for good. */
export function finalError(job: Job, reported: string): string {
  const error = errorAfterRollback(job, reported);
  const names = unfinishedUndos(job)
    .filter(({ name }) => !error.includes(`"${name}"`))
    .map(({ name, childJobId, childUndoUnfinished }) =>
      childUndoUnfinished ? `a step of the child job ${childJobId} (step "${name}")` : `step "${name}"`,
    );
  if (names.length > 10) names.splice(10, Infinity, `${names.length - 10} more`);
  const [call] = overtakenCalls(job);
  let warning =
    names.length > 0 ? `Some work may not have been undone, because ${names.join(" and ")} did not complete. ` : "";
  if (call)
    warning += `The handler went on from a failure without waiting for the child job of step "${call.name}", which may therefore have acted after an undo. Check what that child has done, and wait for all children before you undo their work. `;
  return warning ? `${warning}The job's error was: ${error}` : error;
}
