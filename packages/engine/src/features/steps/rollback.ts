// A job whose steps have undos does not end when it fails for good or is cancelled. It rolls back first: its waits and
// children are stopped, and a worker then runs the undos. Meanwhile the job counts as cancelling, with a cancellation that
// its handler has already handled. The reasons for the rules are in ARCHITECTURE.md, under "Rolling back steps".

import { StepKind, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { quoted, type Refusal, refuse, rollbackName, undoSuffix } from "@corvo/protocol";
import { defer } from "../../core/command.js";
import { readDocument } from "../../core/document.js";
import type { RollbackStart } from "../../core/hooks.js";
import { isVisible, liveJobRow, notFound } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { numericKey } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { JobState } from "../../core/tables/job-table.js";
import { resumesAttempt } from "../../core/tables/queues.js";
import { cancellingFlag } from "../../lifecycle/cancellation.js";
import { suspendedFlag } from "../../lifecycle/suspension.js";
import { alignChildLater, hasCallerWithUndo } from "./calls.js";
import { allSteps, endsWithChild, findCancellation, findUnhandled } from "./cancellation.js";
import { childIdOf, findChild, reopenCall, requestContinuation } from "./continuation.js";
import { chargeExecution } from "./costs.js";
import { awaitSteps, finishStep, resumeOrWait } from "./finish.js";
import { addStep, changeStep, findStep, hasUndo, nameOf, readStep } from "./records.js";
import { blocksRollback, isRollbackUnfinished } from "./rollback-records.js";
import { hasChild, hasDeletedChild, isJobCancelled, isWithdrawn } from "./selection.js";
import { cancellationTable, findRun, type Run, type Step, stepsOf } from "./tables.js";

/** Records that a step has an undo, unless the step has never started. */
export function declareUndo(run: Run, name: string, undoKey: string): void {
  const step = findStep(run, name);
  if (step === undefined) return;
  const r = readStep(step);
  const mayHaveRun = step.begunFence > 0 || r.failures > 0 || r.state === StepState.COMPLETED || isWithdrawn(r);
  if (r.undoVersion > 0 || !(step.kind === StepKind.RUN ? mayHaveRun : hasChild(r))) return;
  changeStep(run, step, { undoKey, undoVersion: run.journal.version + 1 });
  skipNeedlessUndo(run, step);
}

/** If a call's child has been undone, this records the call's undo as completed, so that no worker reverses that work again. */
export function skipNeedlessUndo(run: Run, call: Step): void {
  if (!run.journal.hasRollback || call.isOpen) return;
  const r = readStep(call);
  if (!r.childUndone || !hasUndo(r) || r.blocksRollback) return;
  const name = nameOf(r) + undoSuffix;
  if (findStep(run, name) === undefined)
    addStep(run, name, { kind: StepKind.RUN, state: StepState.COMPLETED, inserted: true, childUndone: true });
}

/**
 * A completed child does not roll back with its parent. If its call has no undo, the rollback must stop there instead of leaving
 * that work silently. The child's ID as the key shows that the handler has not declared this undo. A job without any
 * undo leaves this to its parent.
 */
export function requireUndo(run: Run, call: Step): void {
  const { hasRollback, hadUndo } = run.journal;
  if (hasRollback && hadUndo && readStep(call).childHasUndos) declareUndo(run, nameOf(readStep(call)), childIdOf(call));
}

/** Starts the rollback of a running job that needs one. `error` is why it has failed, and is undefined if it was cancelled. */
export function startRollback(s: State, row: number, error: Uint8Array | undefined): RollbackStart | undefined {
  const run = findRun(s, row);
  if (run === undefined) return undefined;
  if (run.journal.hasRollback) return "under way";
  const hasOwnUndos = run.journal.hadUndo && allSteps(run).some((step) => hasUndo(readStep(step)));
  // A job without undos rolls back too if an ancestor's undos must wait for its children.
  if (!hasOwnUndos && !(isBetweenUndoAndChild(run) && callsOfChildren(run, mayStillAct).length > 0)) return undefined;
  s.jobs.setFlag(row, resumesAttempt);
  addRollback(run, { error: hasFailedOnlyForChildren(run) ? undefined : error });
  return "started";
}

/**
 * Reports whether a cancelling job has children that were deleted or have undos left, and its steps show no other problem.
 * After its rollback, such a job must end as cancelled, or an operator would start it again along with the dead jobs.
 *
 * A handler can also clean up with ordinary steps, such as a refund in a `catch` block. The rollback does not run those
 * steps, so the job must end as dead if its cleanup may be unfinished.
 */
function hasFailedOnlyForChildren(run: Run): boolean {
  const cancellation = findUnhandled(run);
  // A handler that has gone on after an error may have been interrupted in its cleanup.
  if (cancellation === undefined || cancellation.allowance > 0 || cancellation.renewals > 0) return false;
  // A handler that has lost its lease may not have reached its cleanup.
  if (readDocument(run.s, run.row).failedFence !== run.s.jobs.fence(run.row)) return false;
  const steps = allSteps(run);
  const isLostChild = (step: Step): boolean => {
    const r = readStep(step);
    return !step.isOpen && r.handledVersion === 0 && (blocksRollback(r) || (hasDeletedChild(r) && hasUndo(r)));
  };
  const needsAttention = (step: Step): boolean => {
    const r = readStep(step);
    if (step.isProtected && r.state !== StepState.COMPLETED) return true; // It may be part of the cleanup.
    if (r.inserted && isJobCancelled(r)) return true; // A new step may have kept the handler from its cleanup.
    if (step.isOpen) return step.kind === StepKind.RUN && !hasUndo(r);
    return r.state === StepState.FAILED && r.handledVersion === 0 && !isLostChild(step);
  };
  return steps.some(isLostChild) && !steps.some(needsAttention);
}

const mayHaveUnfinishedChild = (step: Step): boolean =>
  endsWithChild(step) && (step.isOpen || isWithdrawn(readStep(step)));

function isBetweenUndoAndChild(run: Run): boolean {
  return stepsOf(run.s, run.journal).some(mayHaveUnfinishedChild) && hasCallerWithUndo(run.s, run.row);
}

/** Tests an unfinished child. */
type ChildTest = (s: State, row: number) => boolean;

const hasUndos: ChildTest = (s, row) => findRun(s, row)?.journal.hadUndo === true;

function mayLeadToUndos(s: State, row: number): boolean {
  const child = findRun(s, row);
  return child !== undefined && (child.journal.hadUndo || allSteps(child).some(endsWithChild));
}

/** A child that is running or has steps can act after it was cancelled. Any other child ends at once. */
const mayStillAct: ChildTest = (s, row) =>
  s.jobs.state(row) === JobState.active || (findRun(s, row)?.journal.steps ?? 0) > 0 || hasUndos(s, row);

/** Returns the calls whose unfinished children pass a test. */
function callsOfChildren(run: Run, test: ChildTest): Step[] {
  const { s, row } = run;
  return allSteps(run).filter((step) => {
    if (!mayHaveUnfinishedChild(step)) return false;
    const childRow = findChild(run, step);
    // A child that is deleted together with its parent can no longer be asked.
    if (childRow < 0 && (step.isOpen || childRow === notFound) && !isVisible(s, row)) return test !== hasUndos;
    // A child whose queue has just been cleared is no longer found by its ID, but has yet to report its deletion.
    const known = childRow === notFound ? liveJobRow(s, step.childSeq) : childRow;
    return known >= 0 && test(s, known);
  });
}

/** Reports whether one of a job's unfinished descendants has an undo. */
export function mayLeaveUndos(run: Run): boolean {
  const runs = new Map([[run.row, run]]);
  for (const one of runs.values())
    for (const call of stepsOf(run.s, one.journal).filter(mayHaveUnfinishedChild)) {
      const row = findChild(run, call);
      const child = row < 0 ? undefined : findRun(run.s, row);
      if (child?.journal.hadUndo) return true;
      if (child !== undefined) runs.set(row, child);
    }
  return false;
}

/** Call this when a job ends without completing. An ancestor's rollback must not pass the children that it has not waited for. */
export function noteAbandonedChildren(run: Run): void {
  const isBelowUndo = isBetweenUndoAndChild(run);
  if (!isBelowUndo && !run.journal.isForced) return;
  const test = isBelowUndo ? mayStillAct : run.journal.hadUndo ? mayLeadToUndos : hasUndos;
  for (const call of callsOfChildren(run, test)) markBlocking(run, call);
}

/** Records that a call's child has undos left, without changing the call's outcome. */
export function markBlocking(run: Run, call: Step): void {
  const ifFinished = !call.isOpen && { childUndoUnfinished: true, childCheckedVersion: run.journal.version + 1 };
  changeStep(run, call, { blocksRollback: true, ...ifFinished });
}

/** Records that a call's child has completed work that it would have undone after a failure. */
export function markChildHasUndos(run: Run, call: Step): void {
  const { childHasUndos, detached } = readStep(call);
  if (childHasUndos || detached) return;
  changeStep(run, call, { childHasUndos: true, ...(!call.isOpen && { childCheckedVersion: run.journal.version + 1 }) });
}

/** Records that a call's child has rolled back, or that this is no longer true because the child is running again. */
export function markChildUndone(run: Run, call: Step, childUndone: boolean): void {
  if (readStep(call).childUndone === childUndone) return;
  changeStep(run, call, { childUndone, ...(!call.isOpen && { childCheckedVersion: run.journal.version + 1 }) });
}

/** Records that a job is rolling back, and stops its steps. With `isRetry`, its children run the undos that they have left. */
export function addRollback(run: Run, { error, isRetry }: { error?: Uint8Array; isRetry?: boolean }): void {
  const steps = allSteps(run);
  addStep(run, rollbackName, {
    kind: StepKind.ROLLBACK,
    state: StepState.COMPLETED,
    inserted: true,
    error: error?.length === 0 ? "The job failed without an error message." : error,
  });
  const stopped = { state: StepState.CANCELLED, errorReason: "STEP_CANCELLED", error: "The job was rolled back." };
  // A race starts after its steps, so it is stopped before one of them could win it.
  for (const step of steps.toReversed())
    if (step.isOpen && step.kind !== StepKind.CALL)
      finishStep(run, step, { ...stopped, ...chargeExecution(run, step, undefined, {}) });
  // A child that the handler has given up may still be running or may have completed, and one with undos left may have run them.
  for (const step of steps) {
    const r = readStep(step);
    if (step.isOpen || !hasChild(r) || r.detached || !(isWithdrawn(r) || blocksRollback(r))) continue;
    reopenCall(run, step);
    step.onlyChecksChild = step.isDormant && !isRetry;
  }
  for (const step of steps) requireUndo(run, step);
  continueRollback(run);
}

/** Cancels the job's children, and suspends the job for them at the end of the command. A retry comes here too. */
export function continueRollback(run: Run): void {
  const { s, row, journal } = run;
  const seq = s.jobs.seq(row);
  for (const step of allSteps(run)) skipNeedlessUndo(run, step);
  const cancellation = cancellationTable.findOrAdd(s, journal.namespace, numericKey(seq));
  Object.assign(cancellation, { isRaised: true, handledVersion: journal.version, hasStartedUndos: false });
  s.jobs.setFlag(row, cancellingFlag);
  for (const call of callsBeforeUndos(run)) {
    call.isCancelling = !readStep(call).uncancellable;
    if (call.isCancelling) alignChildLater(run, call);
  }
  const awaitChildren = (): void => {
    const state = liveJobRow(s, seq) === row && s.jobs.state(row);
    const calls = state === JobState.pending || state === JobState.retrying ? callsBeforeUndos(run) : [];
    if (calls.length === 0) return;
    s.emitJobEvent(EventType.suspended, row);
    s.jobs.setFlag(row, suspendedFlag);
    requestContinuation(s, row);
    awaitSteps(run, calls, calls.length);
    resumeOrWait(run);
  };
  defer(s, { namespace: journal.namespace, run: awaitChildren });
}

/** Call this when an operator says that the work of the job's children has been undone in another way. */
export function giveUpBlockingChildren(run: Run): void {
  for (const step of allSteps(run))
    if (blocksRollback(readStep(step)))
      changeStep(run, step, {
        // No later retry reopens a call that has a reason for its cancellation.
        errorReason: step.load().errorReason || "JOB_CANCELLED",
        blocksRollback: false,
        childUndoUnfinished: false,
        childUndone: true,
        childCheckedVersion: run.journal.version + 1,
      });
}

/** Call this when a revision removes the record of a job's rollback. */
export function forgetRollback(run: Run): void {
  findCancellation(run)?.remove();
  run.s.jobs.clearFlag(run.row, cancellingFlag);
  run.journal.hasRollback = false;
  for (const step of allSteps(run)) step.isCancelling = false;
}

/** Returns the calls that must finish before the first undo starts. */
export function callsBeforeUndos(run: Run): Step[] {
  if (findCancellation(run)?.hasStartedUndos) return [];
  return allSteps(run).filter((step) => step.isOpen && endsWithChild(step));
}

/** Returns an error unless a write is for an undo exactly if the job is rolling back, and that undo may run. */
export function rollbackWriteRefusal(run: Run | undefined, name: string, isFunction: boolean): Refusal | undefined {
  const isUndo = name.endsWith(undoSuffix);
  if (!run?.journal.hasRollback) {
    if (!isUndo && name !== rollbackName) return undefined;
    const message = `"${rollbackName}" and names that end with "${undoSuffix}" are reserved. Choose another name.`;
    return refuse("INVALID_VALUE", message);
  }
  const undone = isUndo && isFunction ? findStep(run, name.slice(0, -undoSuffix.length)) : undefined;
  if (undone === undefined || !hasUndo(readStep(undone)))
    return refuse("STEP_CHANGED", "the job is rolling back, so only the undos of its steps can run.");
  if (findCancellation(run)?.hasStartedUndos) return undefined;
  const failed = allSteps(run).find((step) => !step.isOpen && blocksRollback(readStep(step)));
  if (failed === undefined) return undefined;
  const message = `it cannot run before the child job ${childIdOf(failed)} of step ${quoted(nameOf(readStep(failed)))} has undone its steps. A retry of this job lets the child do that. If the child no longer exists or cannot be retried, undo its work in another way, delete it, and retry this job with "force" (--force). The undo of its call will then not run.`;
  return refuse("INVALID_VALUE", message);
}

export function rollbackAckRefusal(s: State, row: number): Refusal | undefined {
  if (!findRun(s, row)?.journal.hasRollback) return undefined;
  const message = `Job "${s.jobId(row)}" is rolling back, so it cannot complete. Run its undos, and then fail it with "final".`;
  return refuse("WRONG_STATE", message);
}

/** Reports whether a rollback has undone everything, and a cancellation was its cause. */
export function hasRolledBackCancellation(run: Run): boolean {
  const { errorStart, errorEnd } = readStep(findStep(run, rollbackName)!);
  const steps = allSteps(run);
  if (errorEnd > errorStart || steps.some((step) => readStep(step).childUndoUnfinished)) return false;
  return !isRollbackUnfinished(steps.map(({ bytes }) => bytes));
}
