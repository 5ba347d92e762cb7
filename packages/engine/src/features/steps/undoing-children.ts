// A cancellation covers a whole family, so a job is not `cancelled` while one of its children has yet to undo its steps.
// The job waits for such a child even if its handler does not, both before it undoes its own steps and before it ends. It
// is dead if the child has died.

import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import { quoted } from "@corvo/protocol";
import type { State } from "../../core/state.js";
import { encodeUtf8 } from "../../core/tables/bytes.js";
import { allSteps, endsWithChild, findCancellation, findUnhandled } from "./cancellation.js";
import { nameOf, readStep } from "./records.js";
import { hasChild, isFailedUndo, isJobCancelled } from "./selection.js";
import { findRun, type Run, type Step } from "./tables.js";
import { suspendRun } from "./write.js";

/**
 * Reports whether a job has begun to undo its steps after a cancellation, so that a retry can only go on with that. A job
 * that a retry could complete does not count, because its parent may have undone what that work needs.
 */
export function isUndoing(s: State, row: number): boolean {
  const run = findRun(s, row);
  const cancellation = run && findCancellation(run);
  if (run === undefined || cancellation === undefined) return false;
  if (run.journal.hasRollback) return false;
  return allSteps(run).some(
    (step) => isFailedUndo(readStep(step)) || (cancellation.isRaised && readStep(step).handledVersion > 0),
  );
}

/** Returns the calls that must finish before a handler may undo its steps, because their children may still complete. */
export function cancellingCalls(run: Run): Step[] {
  const cancellation = findUnhandled(run);
  if (cancellation === undefined) return [];
  return outstandingCalls(allSteps(run)).filter(({ isCancelling }) => isCancelling || cancellation.isRaised);
}

/** A child that is not being cancelled may be a refund, so the job waits for it too, unless it has lost a race. */
function outstandingCalls(steps: Step[]): Step[] {
  const races = steps.filter((step) => !step.isOpen && readStep(step).stepsCount > 0);
  const losers = new Set(races.flatMap((race) => race.load().steps));
  return steps.filter((step) => {
    if (!step.isOpen || !endsWithChild(step)) return false;
    return step.isCancelling || readStep(step).uncancellable || !losers.has(nameOf(readStep(step)));
  });
}

/**
 * A step that new code has added before a call can receive the cancellation outside of the `try` block that would undo that call.
 * The server cannot let the step run instead, because a step that follows a removed call looks the same.
 */
function describeUnreachedCall(steps: Step[]): Uint8Array | undefined {
  const cancelled = steps.filter((step) => isJobCancelled(readStep(step)));
  const added = cancelled.find((step) => step.kind === StepKind.RUN && readStep(step).inserted)?.load();
  const call =
    added && cancelled.find((step) => hasChild(readStep(step)) && readStep(step).createdVersion > added.afterVersion);
  if (added === undefined || call === undefined) return undefined;
  return encodeUtf8(
    `The cancellation stopped the handler at the new step ${quoted(added.name)}, so it has not undone step ${quoted(nameOf(readStep(call)))}. If there is something to undo, move the new step into the same try block, and retry the job.`,
  );
}

/** Suspends a cancelling job whose handler has ended before its children, or returns why a child's work may not have been undone. */
export function awaitUndoingChildren(s: State, row: number): "suspended" | Uint8Array | undefined {
  const run = findRun(s, row)!;
  if (run.journal.hasRollback) return undefined;
  const steps = allSteps(run);
  const failed = steps.find((step) => isFailedUndo(readStep(step)));
  if (failed === undefined && !findCancellation(run)!.isRaised) return undefined;
  const calls = outstandingCalls(steps);
  if (calls.length > 0) {
    suspendRun(run, calls);
    return "suspended";
  }
  if (failed === undefined) return findUnhandled(run) && describeUnreachedCall(steps);
  const { name, error } = failed.load();
  return encodeUtf8(
    `The child job of step ${quoted(name)} could not undo its steps. Retry this job to continue it. Its error was: ${error}`,
  );
}
