// Undos that run outside of a rollback. A step that has run out of attempts may have acted, and only the handler knows
// whether it relies on that. It therefore undoes such a step or keeps it, and otherwise a person does so with a retry.
//
// These undos run one at a time, like those of a rollback, and one that fails parks the job in the same way.

import { StepKind, StepState, UndoState } from "@corvo/gen/corvo/v1/step_pb.js";
import { FailureReason } from "@corvo/gen/corvo/v1/worker_pb.js";
import { parkedFlag } from "../../lifecycle/suspension.js";
import { addContinuation } from "./continuation.js";
import { advanceSoon, runUndo } from "./ending.js";
import { wakeToEnd } from "./loose-ends.js";
import { finishStep } from "./outcomes.js";
import { reportToAncestors } from "./pins.js";
import { changeStep, findStep, nameOf, readStep, type StepFields } from "./records.js";
import { openStepsOf, type Run, type Step, stepsOf, type Undo, undosOf } from "./tables.js";
import { changeUndo, requestedUndo, setUndoState, undosHeldBy } from "./undos.js";

/** Returns the step that has the undos of a failed one. For a wait, that is the step that has started its child. */
export function holderOf(run: Run, failed: Step): Step {
  const { child } = readStep(failed);
  return child === "" ? failed : findStep(run, child)!;
}

function undosOfFailure(run: Run, failed: Step): Undo[] {
  return undosHeldBy(run, nameOf(holderOf(run, failed))).filter(({ isSettled }) => !isSettled);
}

/** Returns the undos of the steps that have run out of attempts, and that nobody has undone or kept. */
export function undecidedUndos(run: Run): Undo[] {
  if (run.journal.lastUndo === 0) return [];
  const exhausted = stepsOf(run).filter((step) => readStep(step).reason === FailureReason.EXHAUSTED);
  return exhausted.flatMap((step) => undosOfFailure(run, step)).filter((undo) => !undo.load().kept);
}

export function markUndecided(run: Run, undo: Undo): void {
  changeUndo(run, undo, { undecided: true });
}

function decide(run: Run, undo: Undo, choice: "undo" | "keep"): void {
  if (undo.load().requested) return;
  changeUndo(run, undo, { undecided: false, requested: choice === "undo", kept: choice === "keep" });
  if (choice === "undo") changeStep(run, findStep(run, undo.load().holder)!, { isUndone: true });
}

/** Applies a handler's decision about some failed steps. */
export function decideSteps(run: Run, names: string[], choice: "undo" | "keep"): void {
  for (const name of names) for (const undo of undosOfFailure(run, findStep(run, name)!)) decide(run, undo, choice);
  if (choice === "undo" && names.length > 0) advanceSoon(run);
}

/** Returns the outcome of a wait that undoes or keeps steps, once nothing is left to do for it. */
export function outcomeOfDecision(run: Run, wait: Step): StepFields | undefined {
  const { undoStepsCount, keepStepsCount } = readStep(wait);
  if (undoStepsCount + keepStepsCount === 0) return undefined;
  const isDone = wait.load().undoSteps.every((name) => undosOfFailure(run, findStep(run, name)!).length === 0);
  return isDone ? { state: StepState.COMPLETED } : undefined;
}

/** Takes the undos of a job that is not ending as far as they can go now. It is safe to call this at any time. */
export function advanceEarlyUndos(run: Run): void {
  const { s, row, journal } = run;
  if (s.level < 2 || journal.lastUndo === 0) return;
  for (const wait of openStepsOf(run).filter(({ kind }) => kind === StepKind.WAIT)) {
    const outcome = outcomeOfDecision(run, wait);
    if (outcome !== undefined) finishStep(run, wait, outcome);
  }
  const undo = requestedUndo(run);
  if (undo === undefined) return wakeToEnd(run);
  const { state } = undo.load();
  if (state === UndoState.RECORDED || (state === UndoState.FAILED && !s.jobs.hasFlag(row, parkedFlag)))
    runUndo(run, undo);
}

/** Returns the undos that have parked a job that is not ending: one that has failed, or those that are undecided. */
export function undosThatPark(run: Run): Undo[] {
  const requested = requestedUndo(run);
  if (requested?.load().state === UndoState.FAILED) return [requested];
  return run.s.level >= 2 ? undosOf(run).filter((undo) => undo.load().undecided) : [];
}

/** Applies the decision of a person who retries a parked job. */
export function retryEarlyUndos(run: Run, skipsUndo: boolean): void {
  for (const undo of undosThatPark(run)) {
    if (!undo.load().requested) decide(run, undo, skipsUndo ? "keep" : "undo");
    else if (skipsUndo) setUndoState(run, undo, UndoState.SKIPPED);
  }
  if (skipsUndo) reportToAncestors(run);
}

/** Lets the undos of a job that was retried go on. What is still undecided parks the job again at its end. */
export function reopenEarlyUndos(run: Run): void {
  if (run.s.level < 2 || run.journal.lastUndo === 0) return;
  for (const undo of undosOf(run)) if (undo.load().undecided) changeUndo(run, undo, { undecided: false });
  advanceSoon(run);
}

/** Makes a job that has a row again wait for the undo job that it had started. */
export function awaitEarlyUndo(run: Run): void {
  if (requestedUndo(run)?.load().state !== UndoState.STARTED) return;
  run.journal.children++;
  addContinuation(run, 0);
}
