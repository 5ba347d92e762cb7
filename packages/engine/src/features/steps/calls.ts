// Steps that enqueue a child job. The child knows its parent's ID and the step's name, and its outcome finishes that step.
// When the parent finishes first, its open steps and their children are cancelled.

import { beginMessage, endMessage, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import type { StepRecordInit } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import {
  EnqueueBatchRequestReader,
  EnqueueBatchRequestTag,
  EnqueueRequestReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { formatJobId, isRefusal, limits, quoted, type Refusal, refuse } from "@corvo/protocol";
import { defer } from "../../core/command.js";
import { type DocumentEdit, readDocument, updateFacts } from "../../core/document.js";
import { perEntry } from "../../core/feature.js";
import { writtenBytesMax } from "../../core/limits.js";
import { canAccess, findJob, findQueue, isVisible, liveJobRow, tenantOfJob } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { cutText, encodeUtf8, noBytes, textOf } from "../../core/tables/bytes.js";
import { type FinishedState, JobState } from "../../core/tables/job-table.js";
import type { Tenant } from "../../core/tenant.js";
import { storeValue } from "../../core/values.js";
import { noteIntervention } from "../../lifecycle/ancestors.js";
import { requestCancellation } from "../../lifecycle/cancellation.js";
import { markStartedWorkflow } from "../../lifecycle/clear.js";
import { EnqueueOutcome, insertPrevalidated } from "../../lifecycle/enqueue.js";
import { checkJobs } from "../../lifecycle/enqueue-list.js";
import { textBytes } from "../../lifecycle/fetch.js";
import { cancelJob } from "../../lifecycle/finish.js";
import { Inheritance } from "../../lifecycle/inheritance.js";
import { cancelWithJob, outlastsCancellation, withdrawCancellation } from "./cancellation.js";
import type { CostWrite } from "./costs.js";
import { failIfDeadlocked } from "./deadlocks.js";
import { finishStep } from "./finish.js";
import { stopListening } from "./listeners.js";
import { addStep, changeStep, countedSize, findStep, hasRoom, hasUndo, readStep, workOfRow } from "./records.js";
import { markBlocking, markChildHasUndos, markChildUndone, mayLeaveUndos, requireUndo } from "./rollback.js";
import { hasUndoneItsWork, hasUndosLeft, isRollbackUnfinished } from "./rollback-records.js";
import { isWithdrawn } from "./selection.js";
import { findJournal, findRun, orphanTable, type Run, type Step, stepsOf, stepTable, usesSteps } from "./tables.js";
import { isUndoing } from "./undoing-children.js";
import { recordsOf, unfinishedUndos } from "./unfinished-undos.js";

export interface Call {
  /** The child's encoded `EnqueueRequest`. */
  job: Uint8Array;
  detached: boolean;
  fingerprint: string;
}

const w = new Writer(4096);
const request = new EnqueueRequestReader();
const list = new EnqueueBatchRequestReader();

/** Returns why a job cannot enqueue all of these children, which are listed by the names of their steps. */
export function callsRefusal(s: State, row: number, calls: ReadonlyMap<string, Call>): Refusal | undefined {
  if (calls.size === 0) return undefined;
  const inheritance = new Inheritance(s, row);
  const tooLarge = inheritance.sizeRefusal(calls.size, "steps");
  if (tooLarge !== undefined) return tooLarge;
  w.reset();
  for (const [name, call] of calls) {
    const at = beginMessage(w, EnqueueBatchRequestTag.jobs, call.job.length);
    const problem = inheritance.putChild(w, call.job);
    if (problem !== undefined)
      return refuse("INVALID_VALUE", `Step ${quoted(name)}: ${problem}`, { field: "call.job.tags_json" });
    endMessage(w, at);
  }
  // Features count the jobs of one list per command, and the lists of earlier updates have been added or rejected by now.
  s.commandValues.length = 0;
  // A full queue accepts children, because their waiting parents may be what fills it.
  const checked = checkJobs(s, list.read(w.view()), true);
  if (!isRefusal(checked)) return undefined;
  const names = [...calls.keys()];
  return {
    ...checked,
    message: checked.message.replace(/^job (\d+)/, (_, i) => `Step ${quoted(names[i])}`),
    field: checked.field?.replace(/^jobs\[\d+\]/, "call.job").replace(/\.$/, ""),
  };
}

/** Records a new call, and enqueues its child, which `callsRefusal` has accepted. */
export function startCall(run: Run, write: CostWrite, call: Call, inheritance: Inheritance): void {
  const { name, afterVersion, inserted, uncancellable } = write;
  const { s } = run;
  inheritance.putChild(w.reset(), call.job);
  const child = insertPrevalidated(s, request.read(w.view()));
  const childJobId = isRefusal(child) ? "" : formatJobId(child.createdMs, child.seq);
  const { detached, fingerprint } = call;
  const fields = { afterVersion, inserted, uncancellable, childJobId, detached, fingerprint };
  const step = addStep(run, name, { kind: StepKind.CALL, ...fields });
  // Validation rejects the options that lead here, but a bad log entry must not leave the parent waiting.
  if (isRefusal(child) || child.outcome > EnqueueOutcome.scheduled)
    return finishStep(run, step, failed("CHILD_DELETED", "The child job was not enqueued."));
  step.childSeq = child.seq;
  const childRow = liveJobRow(s, child.seq);
  s.jobs.setFlag(childRow, usesSteps);
  markStartedWorkflow(s, childRow);
  updateFacts(s, childRow, { parentStep: encodeUtf8(name), detached: Number(call.detached) });
  inheritance.adopt(childRow);
  // A new child can only wait for its sequence. It stays the call's child, so a retry of the parent continues it.
  if (s.jobs.waits(childRow) > 0 && failIfDeadlocked(run, step))
    cancelJob(s, childRow, "it would have waited for its own parent");
}

export function failed(errorReason: string, error: string | Uint8Array): StepRecordInit {
  return { state: StepState.FAILED, errorReason, error };
}

/** Returns the open step that will get a job's outcome, if there is one. */
export function findCall(s: State, child: number): Step | undefined {
  const step = findOrigin(s, child);
  return step?.isOpen ? step : undefined;
}

/** Returns the step that has enqueued a job, if its parent is unfinished. */
function findOrigin(s: State, child: number): Step | undefined {
  const d = readDocument(s, child);
  if (d.parentStepEnd === 0) return undefined;
  const { buf, parentIdStart, parentIdEnd } = s.readRequest(child, request);
  const parent = findJob(s, buf, parentIdStart, parentIdEnd, tenantOfJob(s, child));
  const step = parent < 0 ? undefined : findStep(findRun(s, parent), textOf(d.buf, d.parentStepStart, d.parentStepEnd));
  // After a retry of the parent from a step, a step with the same name can have another child.
  return step?.childSeq === s.jobs.seq(child) ? step : undefined;
}

/** Passes the outcome of a job that is finishing, or being deleted, to the step that enqueued it, if there is one. */
export function reportToParent(
  s: State,
  row: number,
  state: FinishedState | 0,
  change: DocumentEdit | undefined,
): void {
  const call = findOrigin(s, row);
  if (call === undefined || !(call.isOpen || isWithdrawn(readStep(call)))) return noteUnreportedUndos(s, row, state);
  const steps = recordsOf(s, row);
  const undos = undosOfChild(call, state, steps);
  if (!call.isOpen && !undos.blocksRollback) noteUnreportedUndos(s, row, state);
  // This matters even if the handler has given up the call, or if the parent ends in the same command.
  if (undos.blocksRollback) markBlocking(findRun(s, liveJobRow(s, call.jobSeq))!, call);
  const childHasUndos = stepsOf(s, findJournal(s, row)).some((step) => {
    const r = readStep(step);
    if (state !== JobState.completed) return r.childHasUndos && !hasUndo(r);
    return r.childHasUndos || hasUndo(r) || r.blocksRollback;
  });
  // A grandchild that outlives the job can still complete, and then has no parent to tell.
  const own = state === JobState.completed ? findRun(s, row) : undefined;
  const leavesUndos = own !== undefined && mayLeaveUndos(own);
  if (childHasUndos || leavesUndos) markChildHasUndos(findRun(s, liveJobRow(s, call.jobSeq))!, call);
  if (!call.isOpen) {
    // The child may have been purged by the time that its parent rolls back.
    if (undos.childUndone) markChildUndone(findRun(s, liveJobRow(s, call.jobSeq))!, call, true);
    return;
  }
  const { serial } = call;
  const seq = s.jobs.seq(row);
  const text = change === undefined ? noBytes : resultOrError(state, change);
  const wasUndoing = state === JobState.dead && isUndoing(s, row);
  const wasRollingBack = state === JobState.dead && isRollbackUnfinished(steps);
  const finishCall = (): void => {
    const step = stepTable.bySerial(s, serial);
    if (step === undefined) return; // The parent has finished in the same command.
    const run = findRun(s, liveJobRow(s, step.jobSeq))!;
    if (state === JobState.cancelled && step.isCancelling) cancelWithJob(run, step, undos);
    else if (wasRollingBack || (wasUndoing && step.isCancelling))
      finishStep(run, step, { ...outcomeOfChild(run, state, text), ...failedUndo(step) });
    else finishStep(run, step, { ...outcomeOfChild(run, state, text), ...undos });
    requireUndo(run, step);
  };
  defer(s, { namespace: tenantOfJob(s, row).namespace, bytes: text.length + workOfRow, rank: seq, run: finishCall });
}

/** No call will say what this child has left to undo, so its ancestors need a reviewer before they replace it. */
function noteUnreportedUndos(s: State, row: number, state: number): void {
  if (readDocument(s, row).parentStepEnd === 0 || findJournal(s, row)?.hasReportedUndos) return;
  if (mayHaveWorkToUndo(state, recordsOf(s, row))) noteIntervention(s, row);
}

function mayHaveWorkToUndo(state: number, steps: Uint8Array[]): boolean {
  return (state !== JobState.completed && hasUndosLeft(steps)) || (state !== 0 && unfinishedUndos(steps).length > 0);
}

/** Returns the fields of a call that say what its child, which has ended with these records, has and has not undone. */
export function undosOfChild(call: Step, state: number, steps: Uint8Array[]): StepRecordInit {
  const mustUndo = state !== JobState.completed && !readStep(call).detached;
  return {
    childUndoUnfinished: mayHaveWorkToUndo(state, steps),
    blocksRollback: mustUndo && hasUndosLeft(steps),
    childUndone: mustUndo && hasUndoneItsWork(steps),
  };
}

export function failedUndo(call: Step): StepRecordInit {
  return { errorReason: "CHILD_UNDO_FAILED", childUndoUnfinished: true, blocksRollback: !readStep(call).detached };
}

/** The child keeps its whole error, and the step gets this much of it. */
const errorBytesMax = 1024;

/** Returns a part of the current command, which stays valid until the command's deferred work has run. */
function resultOrError(state: number, change: DocumentEdit): Uint8Array {
  const { source } = change;
  if (state === JobState.completed) return source.subarray(change.resultStart, change.resultEnd);
  const error = change.error ?? source.subarray(change.errorStart, change.errorEnd);
  return error.subarray(0, cutText(error, 0, error.length, errorBytesMax));
}

export function outcomeOfChild(run: Run, state: FinishedState | 0, text: Uint8Array): StepRecordInit {
  if (state === 0) return failed("CHILD_DELETED", "The child job was deleted.");
  if (state === JobState.cancelled) return failed("CHILD_CANCELLED", "The child job was cancelled.");
  const fits = hasRoom(run, countedSize(text.length));
  if (state === JobState.dead) return failed("CHILD_DEAD", fits && text.length > 0 ? text : "The child job is dead.");
  if (fits || text.length === 0) return { state: StepState.COMPLETED, resultJson: storeValue(run.s, run.row, text) };
  return failed("TOO_LARGE", `With the child's result, the job's steps would exceed ${limits.stepsBytesMax} bytes.`);
}

/** Cancels a job's open steps. Their children follow at the end of the command, unless they are detached. */
export function cancelOpenSteps(run: Run, among = stepsOf(run.s, run.journal)): void {
  const { s, journal } = run;
  s.work.archivedBytes += (journal.steps + journal.signals) * workOfRow;
  for (const step of among) {
    if (!step.isOpen) continue;
    stopListening(run, step);
    changeStep(run, step, { state: StepState.CANCELLED });
    if (!outlastsCancellation(run, step)) alignChildLater(run, step);
  }
}

/** Runs `alignChild` at the end of the command, if the step has a child that is not detached. */
export function alignChildLater({ s, journal }: Run, step: Step): void {
  const { tenant } = s;
  const { isForced } = journal;
  const { childSeq, namespace } = step;
  if (childSeq !== 0 && !readStep(step).detached)
    defer(s, { namespace, rank: childSeq, run: () => alignNowOrLater(s, childSeq, tenant, isForced) });
}

/** A tree of children can have any size, so one entry cancels only this much of it, and leaves the rest to timers. */
const cancelBudget = perEntry(() => ({ jobs: 1000, bytes: writtenBytesMax }));

function alignNowOrLater(s: State, seq: number, caller: Tenant, force: boolean): void {
  const row = liveJobRow(s, seq);
  if (row === -1 || wasMovedOutOfReach(s, row, caller)) return;
  if (caller.inScope !== undefined) s.tenant = caller; // The same then applies to the child's own children.
  const budget = cancelBudget(s);
  const journal = findJournal(s, row);
  budget.bytes -= textBytes(s, row) + (journal ? journal.size + journal.steps * workOfRow : 0);
  if (budget.jobs-- > 0 && budget.bytes > 0) return alignChild(s, seq, force);
  Object.assign(orphanTable.add(s, s.tenant.namespace, ""), { seq, force, dueMs: Math.max(1, s.logTimeMs) });
}

/** A parent controls its children in any queue, unless an operator has moved them out of the caller's queue scope. */
function wasMovedOutOfReach(s: State, row: number, caller: Tenant): boolean {
  if (caller.inScope === undefined || canAccess(caller, s.queueOfJob(row))) return false;
  const { buf, queueStart, queueEnd } = s.readRequest(row, request);
  return findQueue(s, buf, queueStart, queueEnd, tenantOfJob(s, row)) !== s.queueOfJob(row);
}

/** Reports whether a job was called, directly or through others, by an unfinished job with an undo. */
export function hasCallerWithUndo(s: State, row: number): boolean {
  for (let call = findOrigin(s, row); call !== undefined && !readStep(call).detached; ) {
    const caller = liveJobRow(s, call.jobSeq);
    if (findJournal(s, caller)!.hadUndo) return true;
    s.work.archivedBytes += workOfRow;
    call = findOrigin(s, caller);
  }
  return false;
}

const parentReasons = {
  gone: "its parent no longer waits for it",
  rollingBack: "its parent is rolling back",
  cancelling: "its parent is being cancelled",
};

/** Reports whether a job's cancellation came from its parent, and not from somebody who has cancelled the job itself. */
export function isCancelledByParent(s: State, row: number): boolean {
  const { buf, releaseReasonStart, releaseReasonEnd } = readDocument(s, row);
  return Object.values(parentReasons).includes(textOf(buf, releaseReasonStart, releaseReasonEnd));
}

/** Cancels a child whose call has ended or is being cancelled, and lets one continue whose call has been reopened. */
export function alignChild(s: State, seq: number, force: boolean): void {
  const row = liveJobRow(s, seq);
  if (row === -1 || !isVisible(s, row)) return;
  const call = findOrigin(s, row);
  // A handler that has only lost its lease could still act after an ancestor's undo.
  const letsAttemptFinish = s.jobs.state(row) === JobState.active && hasCallerWithUndo(s, row);
  if (!call?.isOpen) requestCancellation(s, row, { reason: parentReasons.gone, force, letsAttemptFinish });
  else if (call.isCancelling) {
    const { hasRollback } = findJournal(s, liveJobRow(s, call.jobSeq))!;
    const reason = hasRollback ? parentReasons.rollingBack : parentReasons.cancelling;
    requestCancellation(s, row, { reason, letsAttemptFinish });
  } else withdrawCancellation(s, row);
}
