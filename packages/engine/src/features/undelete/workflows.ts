// Copies a job's steps, and connects a job that comes back with its parent and its children.
//
// Jobs come back in the order of their IDs, so a parent comes before its children, and is held until the last of them has
// arrived. A call whose child has finished meanwhile, as it does when the deletion cancels it, continues like after a retry.

import type { CopiedColumns, JobCopy } from "@corvo/gen/corvo/internal/v1/job_copy_pb.js";
import type { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { StepCarryOverSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { UndeleteCause } from "@corvo/gen/corvo/v1/hold_pb.js";
import { StepKind, StepRecordSchema, StepState, WaitTrigger } from "@corvo/gen/corvo/v1/step_pb.js";
import { Verb } from "@corvo/protocol";
import { defer } from "../../core/command.js";
import { readDocument } from "../../core/document.js";
import { perCommand } from "../../core/feature.js";
import { archivedOwnedRecords } from "../../core/owned-records.js";
import { findJob, liveJobRow, notFound, visibleJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { decode, encodeUtf8, numericKey, textOf } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";
import { withoutIntervention } from "../../lifecycle/ancestors.js";
import { cancellingFlag } from "../../lifecycle/cancellation.js";
import { holdLater } from "../../lifecycle/holds.js";
import { resume, suspendedFlag } from "../../lifecycle/suspension.js";
import { alignChildLater, isCancelledByParent } from "../steps/calls.js";
import { allSteps, cancelIfWithoutSteps, findCancellation } from "../steps/cancellation.js";
import { awaitChildAgain, childIdOf, originOf } from "../steps/continuation.js";
import { failLaterIfDeadlocked } from "../steps/deadlocks.js";
import { listenAgain } from "../steps/listeners.js";
import { changeStep, insertStep, nameOf, readStep } from "../steps/records.js";
import { restoreSignal } from "../steps/retry.js";
import { markChildUndone } from "../steps/rollback.js";
import {
  cancellationTable,
  carryOverTable,
  endDormancy,
  findOrAddRun,
  findRun,
  keyOf,
  link,
  type Run,
  type Step,
  signalTable,
  stepsOf,
  stepTable,
} from "../steps/tables.js";
import { indexAwaitedSteps } from "../steps/waiting.js";
import { findHold, holdFor, holdWith, release } from "./holds.js";

/** The columns that cannot be derived from the records. Copies have only their values, so add new names at the end. */
const journalColumns = ["suspension", "needed", "hasUncheckedCost", "hadUndo"] as const;
const stepColumns = [
  ...["version", "dueMs", "childSeq", "suspension", "settledFence", "begunFence", "openChildren"],
  ...["onlyChecksChild", "isCancelling", "isProtected"],
] as const;
const cancellationColumns = [
  ...["fence", "version", "handledVersion", "protectedAfter", "allowance", "renewals", "isRaised", "hasStartedUndos"],
] as const;

type Columns<Name extends string> = Record<Name, number | boolean>;

function copyColumns<Name extends string>(row: Columns<NoInfer<Name>>, names: readonly Name[]) {
  return { values: names.map((name) => Number(row[name])) };
}

function setColumns<Name extends string>(row: Columns<NoInfer<Name>>, names: readonly Name[], copied: CopiedColumns) {
  for (const [i, value] of copied.values.entries())
    row[names[i]] = typeof row[names[i]] === "boolean" ? value !== 0 : value;
}

export function copyWorkflow(s: State, row: number) {
  const run = findRun(s, row);
  if (run === undefined) return undefined;
  const cancellation = findCancellation(run);
  return {
    journal: copyColumns(run.journal, journalColumns),
    steps: stepsOf(s, run.journal).map((step) => copyColumns(step, stepColumns)),
    cancellation: cancellation && copyColumns(cancellation, cancellationColumns),
  };
}

/** Gives a job, which is back in its queue, the steps and signals of its copy. */
export function restoreWorkflow(s: State, row: number, copy: JobCopy, job: ArchivedJobReader): void {
  if (copy.journal === undefined) return;
  const run = findOrAddRun(s, row);
  const { journal } = run;
  setColumns(journal, journalColumns, copy.journal);
  const steps = archivedOwnedRecords(stepTable, job).map((bytes, i) => {
    const record = decode(StepRecordSchema, bytes);
    const step = insertStep(run, record.name, bytes);
    setColumns(step, stepColumns, copy.steps[i]);
    journal.version = step.version;
    if (step.isOpen) listenAgain(run, step, record);
    return step;
  });
  // The copy's cost already includes these reservations.
  for (const step of steps)
    if (step.isOpen && readStep(step).reservedUsd > 0) changeStep(run, step, { reservedUsd: 0, costEstimated: true });
  for (const bytes of archivedOwnedRecords(signalTable, job)) restoreSignal(run, bytes);
  for (const bytes of archivedOwnedRecords(carryOverTable, job)) {
    const added = carryOverTable.add(s, journal.namespace, keyOf(run, decode(StepCarryOverSchema, bytes).name), bytes);
    journal.lastCarryOver = link(s, carryOverTable, journal.lastCarryOver, added);
  }
  if (copy.cancellation !== undefined)
    setColumns(
      cancellationTable.add(s, journal.namespace, numericKey(job.seq)),
      cancellationColumns,
      copy.cancellation,
    );
  if (s.jobs.hasFlag(row, suspendedFlag)) indexAwaitedSteps(run);
  cancelIfWithoutSteps(s, row);
}

/** Connects a job that has come back with its relatives. The holds for its own reasons must be in place. */
export function rejoinWorkflow(s: State, row: number, job: ArchivedJobReader): void {
  joinParent(s, row, job);
  const run = findRun(s, row);
  if (run !== undefined) joinChildren(run);
}

function joinParent(s: State, row: number, job: ArchivedJobReader): void {
  const origin = originOf(s, job, s.queueOfJob(row));
  if (origin === undefined) return;
  const { run, call, isDetached } = origin;
  if (run && call && canForgetDeletion(run, call)) awaitChildAgain(run, call);
  if (run && call?.isDormant) {
    call.childSeq = job.seq;
    countReturnedChild(s, job, s.queueOfJob(row));
    endDormancy(run, call);
    markChildUndone(run, call, false);
  }
  if (run && call?.isOpen && !findHold(s, run.row, UndeleteCause.ORPHANED)) adopt(run, call);
  else if (!isDetached) holdFor(s, row, UndeleteCause.ORPHANED);
}

function joinChildren(run: Run): void {
  const { s, row, journal } = run;
  let missing = 0;
  markStoppedCalls(s, row);
  for (const call of allSteps(run)) {
    if (canForgetDeletion(run, call)) awaitChildAgain(run, call);
    if (!call.isOpen || call.kind !== StepKind.CALL) continue;
    const id = encodeUtf8(childIdOf(call));
    const child = findJob(s, id, 0, id.length);
    if (child === notFound) missing++;
    if (child >= 0) adopt(run, call);
    else if (!call.isDormant) journal.dormant++;
    call.isDormant = child < 0;
    // After a restore, another job can have the child's sequence number.
    if (child < 0 && liveJobRow(s, call.childSeq) !== -1) call.childSeq = 0;
  }
  // Dormant calls continue with the job's next lease. Its handler then suspends it again.
  if (journal.dormant > 0 && s.jobs.hasFlag(row, suspendedFlag)) resume(s, row);
  if (missing === 0) return void release(s, row, UndeleteCause.MISSING_CHILDREN);
  missingChildren.findOrAdd(s, journal.namespace, numericKey(s.jobs.seq(row))).count = missing;
  withoutIntervention(s, row, () => holdFor(s, row, UndeleteCause.MISSING_CHILDREN));
}

/** Undoes what the absence of its parent has done to the unfinished child of an open call. */
function adopt(run: Run, call: Step): void {
  const { s, row } = run;
  failLaterIfDeadlocked(run, call);
  if (findHold(s, row, UndeleteCause.OUTDATED) || findHold(s, row, UndeleteCause.ORPHANED)) return;
  const child = liveJobRow(s, call.childSeq);
  release(s, child, UndeleteCause.ORPHANED);
  if (s.jobs.hasFlag(child, cancellingFlag)) markStoppedCalls(s, child);
  if (call.isCancelling || (s.jobs.hasFlag(child, cancellingFlag) && isCancelledByParent(s, child)))
    alignChildLater(run, call);
}

/** Lets the unfinished children of a job continue at the end of the command, because one of the job's holds has ended. */
export function adoptChildrenLater(s: State, row: number): void {
  const seq = s.jobs.seq(row);
  const adoptAll = (): void => {
    const run = liveJobRow(s, seq) === row ? findRun(s, row) : undefined;
    for (const step of run ? allSteps(run) : [])
      if (step.isOpen && !step.isDormant && visibleJobRow(s, s.tenant, step.childSeq) !== -1) adopt(run!, step);
  };
  defer(s, { namespace: s.queueOfJob(row).namespace, run: adoptAll });
}

/** Ends the hold of a parent if this job, finished or not, is the last of its deleted children to come back. */
export function countReturnedChild(s: State, job: ArchivedJobReader, queue: Queue): void {
  const { run, call } = originOf(s, job, queue) ?? {};
  if (!run || !call?.isDormant || !findHold(s, run.row, UndeleteCause.MISSING_CHILDREN)) return;
  const missing = findMissingChildren(s, run.row);
  if (missing !== undefined && --missing.count > 0) return;
  missing?.remove();
  release(s, run.row, UndeleteCause.MISSING_CHILDREN);
}

/** One row for each job that came back before some of its children. The key is the job's sequence number. */
export const missingChildren = defineTable({ kind: 44, owner: "namespace", integers: ["count"] });

export function findMissingChildren(s: State, row: number): RowIn<typeof missingChildren> | undefined {
  if (missingChildren.count(s) === 0) return undefined;
  return missingChildren.find(s, s.queueOfJob(row).namespace, numericKey(s.jobs.seq(row)));
}

/** Reports whether a job has come back waiting for children that have finished, or that are rolling back without being asked to. */
export function hasStoppedChildren(s: State, row: number): boolean {
  const run = findRun(s, row);
  if (run === undefined || findHold(s, row, UndeleteCause.MISSING_CHILDREN)) return false;
  return allSteps(run).some((call) => {
    if (!call.isOpen || call.kind !== StepKind.CALL) return false;
    if (call.isDormant) return true;
    const child = liveJobRow(s, call.childSeq);
    return !call.isCancelling && child !== -1 && findRun(s, child)?.journal.hasRollback;
  });
}

/** Marks the calls below a job whose children have finished, because a deletion cancels descendants at every depth. */
function markStoppedCalls(s: State, row: number): void {
  const rows = new Set([row]);
  for (const one of rows) {
    const run = findRun(s, one);
    for (const call of run ? allSteps(run) : []) {
      // A retry that continues a failed call is an operator's own decision.
      if (call.kind !== StepKind.CALL || readStep(call).state === StepState.FAILED) continue;
      const id = encodeUtf8(childIdOf(call));
      const child = findJob(s, id, 0, id.length);
      if (child < 0) call.wasUndeleted = true;
      else if (s.jobs.hasFlag(child, cancellingFlag)) rows.add(child);
    }
  }
}

/** Nobody has asked to retry a child that its undeleted parent continues, so it is held unless it was only waiting. */
export function holdStoppedChild(s: State, row: number, job: ArchivedJobReader, queue: Queue): void {
  const { run, call } = originOf(s, job, queue) ?? {};
  if (!call?.wasUndeleted) return;
  call.wasUndeleted = false;
  markStoppedCalls(s, row);
  const wasWaiting = job.state === JobState.cancelled && isCancelledByParent(s, row) && !readDocument(s, row).leaseLost;
  if (s.command.verb === Verb.CONTINUE_CALL && !wasWaiting && !run!.journal.hasRollback)
    holdLater(s, row, holdWith(UndeleteCause.STOPPED_CHILD));
}

/** What the handlers of jobs have acted on, by sequence number. One command can bring back hundreds of a job's children. */
const reactions = perCommand(() => new Map<number, ReturnType<typeof reactionsOf>>());

function reactionsOf(run: Run) {
  const found = { handledVersion: 0, winners: new Set<string>() };
  for (const step of allSteps(run)) {
    const r = readStep(step);
    found.handledVersion = Math.max(found.handledVersion, r.handledVersion);
    if (r.trigger === WaitTrigger.STEP) found.winners.add(textOf(r.buf, r.triggerNameStart, r.triggerNameEnd));
  }
  return found;
}

/** Reports whether a call has failed because its child was deleted, and the parent has not acted on any failure since. */
function canForgetDeletion(run: Run, call: Step): boolean {
  const { s, row } = run;
  const { buf, errorReasonStart, errorReasonEnd, finishedVersion } = readStep(call);
  if (call.kind !== StepKind.CALL || textOf(buf, errorReasonStart, errorReasonEnd) !== "CHILD_DELETED") return false;
  if (s.jobs.state(row) === JobState.active || s.jobs.hasFlag(row, cancellingFlag)) return false;
  if (!reactions(s).has(call.jobSeq)) reactions(s).set(call.jobSeq, reactionsOf(run));
  const { handledVersion, winners } = reactions(s).get(call.jobSeq)!;
  return handledVersion < finishedVersion && !winners.has(nameOf(readStep(call)));
}
