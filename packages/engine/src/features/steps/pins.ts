// What a workflow has to know about its descendants before it ends: whether one has passed a point of no return, and whether
// cancelling them would run an undo. Each job tells its parent when either changes, so no decision has to search a tree.

import { FailureReason } from "@corvo/gen/corvo/v1/worker_pb.js";
import { updateFacts } from "../../core/document.js";
import { findJobById, tenantOfJob } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { changeStep, childIdOf, enqueuesChild, findStep, nameOf, readStep, readStepFacts } from "./records.js";
import { findRun, type Run, type Step, stepsOf, workOfRow } from "./tables.js";

/** Returns the workflow that has enqueued a child or an undo job, if it is unfinished. */
export function findParent(s: State, row: number): Run | undefined {
  const job = s.job(row);
  if (!job.document.hasParentStep) return undefined;
  const parent = findJobById(s, job.request.parentIdBytes, tenantOfJob(s, row));
  return parent < 0 ? undefined : findRun(s, parent);
}

/** Returns the `seq` of the workflow that has enqueued a job, even if that workflow is gone, or 0 if there is none. */
export function parentSeqOf(s: State, row: number): number {
  const job = s.job(row);
  if (!job.document.hasParentStep) return 0;
  s.foundSeq = 0;
  findJobById(s, job.request.parentIdBytes);
  return s.foundSeq;
}

/** The step that has enqueued a child, and that step's job. */
export interface Origin {
  run: Run;
  step: Step;
  isDetached: boolean;
}

/** Returns undefined if the job is no child, or if its parent has finished or begun another iteration. */
export function findOrigin(s: State, row: number): Origin | undefined {
  const run = findParent(s, row);
  if (run === undefined) return undefined;
  const { parentStepText, detached } = s.job(row).document;
  const step = findStep(run, parentStepText);
  const isOrigin = step !== undefined && enqueuesChild(step) && childIdOf(step) === s.jobId(row);
  return isOrigin ? { run, step, isDetached: detached !== 0 } : undefined;
}

/** Returns the name of the irreversible step that pins a job, or an empty string. */
export function pinOf({ s, row }: Run): string {
  return s.job(row).document.pointOfNoReturnText;
}

/** Reports whether a rollback would run an undo, either of the job itself or of a descendant that it cancels. */
export function hasUndos({ s, row, journal }: Run): boolean {
  const { undoCount, undoneCount } = s.job(row).document;
  return undoCount > undoneCount || journal.childrenWithUndos > 0;
}

export function addPin(run: Run, name: string): void {
  if (pinOf(run) === "") updateFacts(run.s, run.row, { pointOfNoReturn: name });
}

/** Derives a job's pin from all its steps, and tells its ancestors. */
export function reviewPins(run: Run): void {
  findPinAgain(run);
  reportToAncestors(run);
}

function findPinAgain(run: Run): void {
  const pin = stepsOf(run).map(pinOfStep).find(Boolean) ?? "";
  if (pin !== pinOf(run)) updateFacts(run.s, run.row, { pointOfNoReturn: pin });
}

/** A function that discards says that nothing has happened. */
export function pinOfStep(step: Step): string {
  const { irreversible, reason } = readStep(step);
  if (irreversible) return reason === FailureReason.DISCARDED ? "" : nameOf(step);
  return readStepFacts(step).childPin;
}

/** Call this when a job may have got or lost its pin or its undos. It stops at the first ancestor that knows already. */
export function reportToAncestors(run: Run): void {
  for (let child: Run | undefined = run; child !== undefined;) {
    const origin = findOrigin(run.s, child.row);
    if (origin === undefined || origin.isDetached || !origin.step.hasChild) return;
    run.s.work.archivedBytes += workOfRow;
    child = noteChild(origin.run, origin.step, pinForAncestors(child), hasUndos(child)) ? origin.run : undefined;
  }
}

export function pinForAncestors(run: Run): string {
  return pinOf(run) || (run.journal.byteLength === 0 ? "" : run.journal.load().earlierPin);
}

/** Stores what is true of a step's child, and reports whether that was news. */
export function noteChild(run: Run, step: Step, pin: string, childHasUndos: boolean): boolean {
  const isPinNews = (pin === "") !== (pinOfStep(step) === "");
  const isUndoNews = childHasUndos !== step.childHasUndos;
  if (isUndoNews) {
    step.childHasUndos = childHasUndos;
    run.journal.childrenWithUndos += childHasUndos ? 1 : -1;
  }
  if (isPinNews) {
    changeStep(run, step, { childPin: pin });
    if (pin === "") findPinAgain(run);
    else addPin(run, pin);
  }
  return isPinNews || isUndoNews;
}
