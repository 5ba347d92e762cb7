// The steps that may have failed to undo earlier work, in the model.

import { isJobCancelled, setbackVersion } from "./cancellation.js";
import type { Job } from "./state.js";
import { findStep, follows, type Step } from "./steps.js";

export function unfinishedUndos(job: Job): Step[] {
  return job.steps.filter((step) => {
    if (step.kind !== "run" && step.kind !== "call") return false;
    if (step.state === "completed" || isJobCancelled(step) || (step.detached && step.state !== "failed")) return false;
    const setbacks = job.steps.filter((one) => setbackVersion(one) > 0);
    return step.childUndoUnfinished || step.uncancellable || setbacks.some((one) => follows(step, one));
  });
}

/** Reports whether starting over would lose the record of an unfinished undo. */
export function abandonsUndo(job: Job, { fromStep = "", fromStart = false }): boolean {
  const from = findStep(job, fromStep);
  return unfinishedUndos(job).some(
    (step) => fromStart || (step === from ? step.childUndoUnfinished : from && follows(step, from)),
  );
}

/** Returns the error that a job gets when it fails for good. */
export function finalError(job: Job, error: string): string {
  const names = unfinishedUndos(job)
    .filter(({ name }) => !error.includes(`"${name}"`))
    .map(({ name, childJobId, childUndoUnfinished }) =>
      childUndoUnfinished ? `a step of the child job ${childJobId} (step "${name}")` : `step "${name}"`,
    );
  if (names.length === 0) return error;
  if (names.length > 10) names.splice(10, Infinity, `${names.length - 10} more`);
  return `Some work may not have been undone, because ${names.join(" and ")} did not complete. The job's error was: ${error}`;
}
