// Copies a job's steps, and connects a job that comes back with its parent and its children.
//
// Jobs come back in the order of their IDs, so a parent comes before its children, and is held until the last of them has
// arrived. A call whose child has finished meanwhile, as it does when the deletion cancels it, continues like after a retry.

import type { CopiedColumns, JobCopy } from "@corvo/gen/corvo/internal/v1/job_copy_pb.js";
import type { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { StepCarryOverSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { StepKind, StepRecordSchema, WaitTrigger } from "@corvo/gen/corvo/v1/step_pb.js";
import { defer } from "../../core/command.js";
import { perCommand } from "../../core/feature.js";
import { archivedOwnedRecords } from "../../core/owned-records.js";
import { findJob, liveJobRow, notFound } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { decode, encodeUtf8, numericKey, textOf } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import { withoutIntervention } from "../../lifecycle/ancestors.js";
import { cancellingFlag } from "../../lifecycle/cancellation.js";
import { resume, suspendedFlag } from "../../lifecycle/suspension.js";
import { alignChildLater, isCancelledByParent } from "../steps/calls.js";
import { allSteps, cancelIfWithoutSteps, findCancellation } from "../steps/cancellation.js";
import { awaitChildAgain, childIdOf, originOf } from "../steps/continuation.js";
import { failLaterIfDeadlocked } from "../steps/deadlocks.js";
import { listenAgain } from "../steps/listeners.js";
import { changeStep, insertStep, nameOf, readStep } from "../steps/records.js";
import { restoreSignal } from "../steps/retry.js";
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
import { findHold, holdFor, release } from "./holds.js";

/** The columns that cannot be derived from the records. Copies have only their values, so add new names at the end. */
const journalColumns = ["suspension", "needed", "hasUncheckedCost", "hadUndo"] as const;
const stepColumns = [
  ...["version", "dueMs", "childSeq", "suspension", "settledFence", "begunFence", "openChildren"],
  ...["onlyChecksChild", "isCancelling", "isProtected", "childHasUndos"],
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
    endDormancy(run, call);
    if (findHold(s, run.row, "missingChildren") && --run.journal.needed <= 0) release(s, run.row, "missingChildren");
  }
  if (run && call?.isOpen && !findHold(s, run.row, "orphaned")) adopt(run, call);
  else if (!isDetached) holdFor(s, row, "orphaned");
}

function joinChildren(run: Run): void {
  const { s, row, journal } = run;
  let missing = 0;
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
  if (missing === 0) return void release(s, row, "missingChildren");
  journal.needed = missing; // The job cannot be suspended while it has this hold, so the column is free.
  withoutIntervention(s, row, () => holdFor(s, row, "missingChildren"));
}

/** Undoes what the absence of its parent has done to the unfinished child of an open call. */
function adopt(run: Run, call: Step): void {
  const { s, row } = run;
  failLaterIfDeadlocked(run, call);
  if (findHold(s, row, "outdated") || findHold(s, row, "orphaned")) return;
  const { childSeq, namespace } = call;
  const child = liveJobRow(s, childSeq);
  const adoptGrandchildren = (): void => {
    const ofChild = liveJobRow(s, childSeq) === child ? findRun(s, child) : undefined;
    for (const step of ofChild ? allSteps(ofChild) : [])
      if (step.isOpen && step.kind === StepKind.CALL && !step.isDormant && liveJobRow(s, step.childSeq) !== -1)
        adopt(ofChild!, step);
  };
  if (release(s, child, "orphaned")) defer(s, { namespace, run: adoptGrandchildren });
  if (call.isCancelling || isCancelledByParent(s, child)) alignChildLater(run, call);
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
