// Connects a job that comes back with its parent and its children. Its steps have come back with its record.
//
// Jobs come back in the order of their IDs, so a parent comes before its children, and is held until the last of them has
// arrived. A child that has finished meanwhile, as it does when the deletion cancels it, continues like after a retry.

import { type ArchivedJobReader, JobDocumentReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { UndeleteCause } from "@corvo/gen/corvo/v1/hold_pb.js";
import { CancelCause } from "@corvo/gen/corvo/v1/job_pb.js";
import { StepKind, UndoState } from "@corvo/gen/corvo/v1/step_pb.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { formatJobId, Verb } from "@corvo/protocol";
import { defer } from "../../core/command.js";
import { readDocument } from "../../core/document.js";
import { findJob, liveJobRow, notFound, visibleJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { numericKey, textOf } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";
import { tenantOf } from "../../core/tenant.js";
import { holdLater } from "../../lifecycle/holds.js";
import { addContinuation, attachChild, awaitChild, findChild } from "../steps/continuation.js";
import { advanceSoon, rest } from "../steps/ending.js";
import { cancelStep, isSuspended } from "../steps/outcomes.js";
import { findOrigin, findParent } from "../steps/pins.js";
import { childIdOf, findStep, readStep, readStepFacts } from "../steps/records.js";
import { awaitChildren, forgetChildOutcome, reopenStep } from "../steps/retry.js";
import { stopChildren, stopSoon } from "../steps/stopping.js";
import { endingOf, findRun, findRunBySeq, openStepsOf, type Run, type Step, stepsOf } from "../steps/tables.js";
import { currentUndo } from "../steps/undos.js";
import { indexAwaitedSteps } from "../steps/waiting.js";
import { findHold, holdFor, holdWith, release } from "./holds.js";

/** Connects a job that has come back with its relatives. The holds for its own reasons must be in place. */
export function rejoinWorkflow(s: State, row: number, job: ArchivedJobReader): void {
  joinParent(s, row, job);
  const run = findRun(s, row);
  if (run === undefined) return;
  for (const step of stepsOf(run)) forgetDeletion(run, step);
  awaitChildren(run);
  markStoppedChildren(run);
  joinChildren(run);
  if (isSuspended(run)) indexAwaitedSteps(run, openStepsOf(run));
  if (endingOf(run) === 0) return;
  for (const step of openStepsOf(run)) cancelStep(run, step);
  stopChildren(run, { undoAnyway: run.journal.load().ignoresPins });
  const undo = currentUndo(run)?.load();
  if (undo?.state === UndoState.STARTED) {
    run.journal.children++;
    addContinuation(run, 0);
  }
  if (s.jobs.state(row) !== JobState.held) rest(run);
  advanceSoon(run);
}

function joinParent(s: State, row: number, job: ArchivedJobReader): void {
  const { parentStepEnd, detached, undoingEnd } = readDocument(s, row);
  if (parentStepEnd === 0) return;
  const origin = findOrigin(s, row);
  if (origin !== undefined) {
    countReturnedChild(s, job, s.queueOfJob(row));
    if (origin.step.isDormant) attachChild(origin.run, origin.step, row);
    else forgetDeletion(origin.run, origin.step);
    if (origin.step.hasChild && !detached && endingOf(origin.run) !== 0) {
      origin.step.hasStoppedChild = true;
      stopSoon(origin.run, job.seq, {});
    }
  }
  const parent = findParent(s, row);
  const undo = undoingEnd > 0 && parent ? currentUndo(parent)?.load() : undefined;
  const isNeeded = origin?.step.hasChild || (undo?.jobId === s.jobId(row) && undo.state === UndoState.STARTED);
  if (!detached && (!isNeeded || findHold(s, parent!.row, UndeleteCause.ORPHANED)))
    holdFor(s, row, UndeleteCause.ORPHANED);
}

function joinChildren(run: Run): void {
  const { s, row, journal } = run;
  adoptChildren(run);
  const missing = stepsOf(run).filter((step) => step.isDormant && findChild(run, childIdOf(step)) === notFound).length;
  if (missing === 0) return void release(s, row, UndeleteCause.MISSING_CHILDREN);
  missingChildren.findOrAdd(s, journal.namespace, numericKey(journal.seq)).count = missing;
  holdFor(s, row, UndeleteCause.MISSING_CHILDREN);
}

/** Ends the holds that the absence of a job has given its children, unless the job may not be needed itself. */
function adoptChildren(run: Run): void {
  const { s, row } = run;
  if (findHold(s, row, UndeleteCause.OUTDATED) || findHold(s, row, UndeleteCause.ORPHANED)) return;
  for (const step of stepsOf(run))
    if (step.hasChild && !step.isDormant && visibleJobRow(s, s.tenant, step.childSeq) !== -1)
      release(s, liveJobRow(s, step.childSeq), UndeleteCause.ORPHANED);
}

/** Lets the unfinished children of a job continue at the end of the command, because one of the job's holds has ended. */
export function adoptChildrenLater(s: State, row: number): void {
  const seq = s.jobs.seq(row);
  const adopt = (): void => {
    const run = findRunBySeq(s, seq);
    if (run !== undefined) adoptChildren(run);
  };
  defer(s, { namespace: s.queueOfJob(row).namespace, run: adopt });
}

/** Ends the hold of a parent if this job, finished or not, is the last of its deleted children to come back. */
export function countReturnedChild(s: State, job: ArchivedJobReader, queue: Queue): void {
  const { buf, parentStepStart, parentStepEnd } = new JobDocumentReader().read(
    job.buf,
    job.documentStart,
    job.documentEnd,
  );
  const { parentIdStart, parentIdEnd } = new EnqueueRequestReader().read(buf, job.requestStart, job.requestEnd);
  const parent = parentStepEnd === 0 ? -1 : findJob(s, buf, parentIdStart, parentIdEnd, tenantOf(queue.namespace));
  const step = parent < 0 ? undefined : findStep(findRun(s, parent), textOf(buf, parentStepStart, parentStepEnd));
  if (!step?.isDormant || childIdOf(step) !== formatJobId(job.createdMs, job.seq)) return;
  const missing = findMissingChildren(s, parent);
  if (missing !== undefined && --missing.count > 0) return;
  missing?.remove();
  release(s, parent, UndeleteCause.MISSING_CHILDREN);
}

/** One row for each job that came back before some of its children. The key is the job's sequence number. */
export const missingChildren = defineTable({ kind: 44, owner: "namespace", integers: ["count"] });

export function findMissingChildren(s: State, row: number): RowIn<typeof missingChildren> | undefined {
  if (missingChildren.count(s) === 0) return undefined;
  return missingChildren.find(s, s.queueOfJob(row).namespace, numericKey(s.jobs.seq(row)));
}

/** Reports whether a job has come back waiting for children that have finished or are rolling back. */
export function hasStoppedChildren(s: State, row: number): boolean {
  const run = findRun(s, row);
  if (run === undefined || endingOf(run) !== 0 || findHold(s, row, UndeleteCause.MISSING_CHILDREN)) return false;
  return stepsOf(run).some(({ isDormant, hasStoppedChild }) => isDormant || hasStoppedChild);
}

function markStoppedChildren(run: Run): void {
  for (const step of stepsOf(run)) if (step.isDormant || step.hasStoppedChild) step.wasUndeleted = true;
}

/** Nobody has asked to retry a child that its undeleted parent continues, so it is held unless it was only waiting. */
export function holdStoppedChild(s: State, row: number, job: ArchivedJobReader): void {
  const step = s.command.verb === Verb.CONTINUE_CALL ? findOrigin(s, row)?.step : undefined;
  if (!step?.wasUndeleted) return;
  step.wasUndeleted = false;
  const run = findRun(s, row);
  if (run !== undefined) markStoppedChildren(run);
  const { cancelCause, leaseLost } = new JobDocumentReader().read(job.buf, job.documentStart, job.documentEnd);
  const wasWaiting = job.state === JobState.cancelled && cancelCause === CancelCause.PARENT && !leaseLost;
  if (!wasWaiting) holdLater(s, row, holdWith(UndeleteCause.STOPPED_CHILD));
}

/** Lets a step wait for its child again if that child was deleted, and no handler can have seen the failure. */
function forgetDeletion(run: Run, step: Step): void {
  const { s, row } = run;
  const { childWasDeleted, childEndedMs } = readStepFacts(step);
  if (!childWasDeleted || endingOf(run) !== 0 || s.jobs.state(row) === JobState.active) return;
  if (s.jobs.startedMs(row) >= childEndedMs) return;
  const { name } = step.load();
  const failures =
    step.kind === StepKind.CALL
      ? [step]
      : stepsOf(run).filter((wait) => wait.kind === StepKind.WAIT && wait.load().child === name);
  forgetChildOutcome(run, step);
  awaitChild(run, step, !readStep(step).detached);
  for (const failure of failures) reopenStep(run, failure, false);
  if (isSuspended(run)) indexAwaitedSteps(run, openStepsOf(run));
}
