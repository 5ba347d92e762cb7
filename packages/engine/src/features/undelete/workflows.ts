// A workflow is copied at one moment, and comes back in one command. Its jobs therefore agree with each other, and only
// their links in memory have to be made again. A job without a parent or children counts as a workflow of one job.

import { UndoState } from "@corvo/gen/corvo/v1/step_pb.js";
import { isVisible, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { addContinuation, findChild } from "../steps/continuation.js";
import { awaitEarlyUndo } from "../steps/early-undos.js";
import { advanceSoon } from "../steps/ending.js";
import { cancelStep, isSuspended } from "../steps/outcomes.js";
import { findParent } from "../steps/pins.js";
import { awaitChildren } from "../steps/retry.js";
import { stopChildren } from "../steps/stopping.js";
import { endingOf, findRun, openStepsOf, type Run, stepsOf } from "../steps/tables.js";
import { currentUndo, requestedUndo } from "../steps/undos.js";
import { indexAwaitedSteps } from "../steps/waiting.js";

/** Returns the rows of all unfinished jobs in a job's workflow, each after its parent. */
export function workflowOf(s: State, row: number): number[] {
  const parent = findParent(s, row);
  if (parent !== undefined && childrenOf(parent).includes(row)) return workflowOf(s, parent.row);
  const rows = [row];
  for (const one of rows) {
    const run = findRun(s, one);
    if (run !== undefined) rows.push(...childrenOf(run));
  }
  return rows;
}

/** Returns the rows of the children and of the undo job that still have to report to a job. */
function childrenOf(run: Run): number[] {
  const { s } = run;
  const rows = stepsOf(run).flatMap((step) => (step.hasChild && !step.isDormant ? liveJobRow(s, step.childSeq) : []));
  const undo = currentUndo(run)?.load();
  if (undo?.state === UndoState.STARTED) rows.push(findChild(run, undo.jobId));
  return rows.filter((row) => row >= 0 && isVisible(s, row));
}

/** Connects a job with its children, after all jobs of its workflow have come back. */
export function rejoinWorkflow(s: State, row: number): void {
  const run = findRun(s, row);
  if (run === undefined) return;
  awaitChildren(run);
  if (isSuspended(run)) indexAwaitedSteps(run, openStepsOf(run));
  if (endingOf(run) === 0) {
    awaitEarlyUndo(run);
    if (requestedUndo(run) !== undefined) advanceSoon(run);
    return;
  }
  for (const step of openStepsOf(run)) cancelStep(run, step);
  stopChildren(run, { undoAnyway: run.journal.load().ignoresPins });
  if (currentUndo(run)?.load().state === UndoState.STARTED) {
    run.journal.children++;
    addContinuation(run, 0);
  }
  advanceSoon(run);
}
