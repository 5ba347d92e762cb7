// Removes the steps that a retry or a revision runs again. `selection.ts` decides which steps those are.

import { putRaw, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import type { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import {
  encodeStepRecord,
  StepRecordReader,
  StepRecordTag,
  UnreadSignalReader,
} from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind, StepState, WaitTrigger } from "@corvo/gen/corvo/v1/step_pb.js";
import { quoted, type Refusal, refuse } from "@corvo/protocol";
import type { Revision } from "../../core/hooks.js";
import { archivedOwnedRecords } from "../../core/owned-records.js";
import type { State } from "../../core/state.js";
import { replaceField, textOf } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";
import { isReference, parseReference } from "../../core/tables/value-reference.js";
import { referencesOfOwnedRecord, releaseValues } from "../../core/values.js";
import { totalsOf } from "../../lifecycle/ancestors.js";
import { addHold, holdLater, holdsOf } from "../../lifecycle/holds.js";
import type { RetryOptions } from "../../lifecycle/job-commands.js";
import { endSuspension } from "../../lifecycle/suspension.js";
import { alignChildLater, cancelOpenSteps } from "./calls.js";
import { cancellingRefusal, findCancellation, forgetInterruption, startCancelling } from "./cancellation.js";
import { clearCarryOvers, forgetDeadlines, renewKey, reviveCarryOvers } from "./carry-over.js";
import { optionsOfRevival, reopenCall } from "./continuation.js";
import { reopenFunction } from "./functions.js";
import {
  addSignal,
  changeStep,
  findStep,
  insertStep,
  nameOf,
  readStep,
  removeSignal,
  timestampMs,
  versionOf,
  workOfRow,
} from "./records.js";
import { holdForRetry, holdForRevision } from "./repetition.js";
import { forgetRollback, giveUpBlockingChildren } from "./rollback.js";
import {
  hasUndosLeft,
  isUnfinishedWithUndo,
  rollbackRetryRefusal,
  startsOver,
  stepsToUndo,
} from "./rollback-records.js";
import {
  continuesChild,
  hasChild,
  hasLostWinner,
  isCompletedFunction,
  keepsOutdatedChild,
  noSuchStep,
  renewsCancelledKey,
  repeatsSettledFailure,
  type Selection,
  selectContinued,
  selectFrom,
  selectNewKeys,
  selectRepeated,
  selectUnhandledFailures,
  staysCancelling,
} from "./selection.js";
import {
  findOrAddRun,
  findRun,
  type Run,
  type Step,
  signalsOf,
  signalTable,
  startEpoch,
  stepsOf,
  stepTable,
  unlink,
  usesSteps,
} from "./tables.js";
import { abandonedUndos, callContinuedBesideUndo, describeUndos, recordsOf } from "./unfinished-undos.js";

const record = new StepRecordReader();
const unread = new UnreadSignalReader();

export function revisionRefusal(s: State, row: number, revision: Revision): Refusal | undefined {
  const { hasNewInput, fromStep, fromStart, keepSteps } = revision;
  const run = findRun(s, row);
  // A job that is held instead of dying can start over once it has rolled back.
  const hasRolledBack = run?.journal.hasRollback && startsOver(revision) && !hasUndosLeft(recordsOf(s, row));
  const refusal = hasRolledBack ? undefined : cancellingRefusal(s, row, revision);
  if (refusal !== undefined) return refusal;
  if (fromStep !== "" && !findStep(run, fromStep)) return noSuchStep(s.jobId(row), fromStep);
  const ofRollback = hasRolledBack ? rollbackRetryRefusal(s.jobId(row), recordsOf(s, row), revision) : undefined;
  if (ofRollback !== undefined) return ofRollback;
  const undoRefusal = run && (abandonedUndoRefusal(run, revision) ?? lostUndoRefusal(run, revision));
  if (undoRefusal !== undefined) return undoRefusal;
  if (!hasNewInput || fromStart || !run?.journal.steps) return undefined;
  if (fromStep !== "" || keepSteps) return keptCallRefusal(run, fromStep);
  const message = `Job "${s.jobId(row)}" has recorded steps, which may depend on its old payload or checkpoint. Choose which steps run again with "from_step" or "from_start", or set "keep_steps".`;
  return refuse("REQUIRED", message, { field: "from_step" });
}

/** Rejects a revision that repeats a step before its undo has run, because the record with the key to undo would be lost. */
function lostUndoRefusal(run: Run, { fromStep, fromStart }: Revision): Refusal | undefined {
  if (fromStep === "" && !fromStart) return undefined;
  const steps = recordsOf(run.s, run.row);
  const isRepeated = selectRepeated(steps, { fromStep, fromStart, keepSteps: false });
  const calls = steps.flatMap((bytes) => (record.read(bytes).blocksRollback ? nameOf(record) : []));
  const lost = [...stepsToUndo(steps), ...calls].find((name) => isRepeated(readStep(findStep(run, name)!)));
  if (lost === undefined) return undefined;
  const message = `Job "${run.s.jobId(run.row)}" would repeat step ${quoted(lost)} without having undone it. Choose a later step, or roll the job back by cancelling it and then approving it.`;
  return refuse("WRONG_STATE", message, { field: "from_step" });
}

/** A job that is held instead of dying must not start over either while one of its undos is unfinished. */
function abandonedUndoRefusal({ s, row, journal }: Run, { fromStep, fromStart }: Revision): Refusal | undefined {
  const hasFailed = holdsOf(s, row).some(({ kind }) => kind === HoldKind.FAILED_SEQUENCE);
  if (!hasFailed || (fromStep === "" && !fromStart)) return undefined;
  const steps = stepsOf(s, journal).map(({ bytes }) => bytes);
  const undos = abandonedUndos(steps, selectRepeated(steps, { fromStep, fromStart, keepSteps: false }), fromStep);
  if (undos.length === 0) return undefined;
  const message = `Job "${s.jobId(row)}" may not have undone its earlier work, because ${describeUndos(undos)}. Approve the job to let it continue, or reject it and then choose the steps of a retry.`;
  return refuse("WRONG_STATE", message, { field: "from_step" });
}

/** A job with new input cannot keep a child that is still working on the old input, or that may have got it approved. */
function keptCallRefusal({ s, row, journal }: Run, fromStep: string): Refusal | undefined {
  const steps = stepsOf(s, journal).map(({ bytes }) => bytes);
  const isRepeated = fromStep === "" ? () => false : selectFrom(steps, fromStep);
  const mayContinue = selectUnhandledFailures(steps);
  const hasApproval = totalsOf(s, row)?.hasApproval;
  for (const bytes of steps) {
    const r = record.read(bytes);
    const isOpen = r.state === StepState.OPEN || mayContinue(r);
    if (r.kind !== StepKind.CALL || isRepeated(r) || !(isOpen || hasApproval)) continue;
    const problem = isOpen ? "has not finished its work on" : "may have got an approval for";
    const message = `The child job of step ${quoted(nameOf(r))} ${problem} the old payload or checkpoint. Run that step again with "from_step" or "from_start", or reject the job and enqueue a new one.`;
    return refuse("WRONG_STATE", message, { field: "from_step" });
  }
  return undefined;
}

/**
 * Gives a retried job the steps that it keeps, and reopens the calls that continue their children. The signals that the
 * other steps had taken become unread again.
 */
export function reviveSteps(s: State, row: number, job: ArchivedJobReader, queue: Queue): void {
  if (job.jobFlags === 0) return;
  const steps = archivedOwnedRecords(stepTable, job);
  const options = optionsOfRevival(s, job, queue);
  const isRepeated = selectRepeated(steps, options);
  const isContinued = selectContinued(job, steps, options);
  const removed = job.jobFlags & usesSteps ? restoreSteps(findOrAddRun(s, row), job, steps, options) : [];
  const runsAgain: Selection = (r) => isRepeated(r) || isContinued(r);
  const hold = holdForRetry(s, row, removed, {
    hasCompleted: job.state === JobState.completed,
    changesCourse: repeatsSettledFailure(steps, isRepeated) || renewsCancelledKey(steps, runsAgain, options),
    overtakenCall: callContinuedBesideUndo(steps, isRepeated, isContinued),
    hasOutdatedChild: keepsOutdatedChild(steps, options),
  });
  if (hold !== undefined) holdLater(s, row, hold);
}

/** Returns the records that the job has lost. */
function restoreSteps(run: Run, job: ArchivedJobReader, steps: Uint8Array[], options: RetryOptions): Uint8Array[] {
  const { s, row } = run;
  const isRepeated = selectRepeated(steps, options);
  const isContinued = selectContinued(job, steps, options);
  reviveCarryOvers(run, job, steps, isRepeated, isContinued, options);
  const removed: Uint8Array[] = [];
  const continued: Step[] = [];
  for (const bytes of steps) {
    const r = record.read(bytes);
    const isKept = !isContinued(r) && !isRepeated(r);
    if (isKept || continuesChild(r, isRepeated, options) || (isUnfinishedWithUndo(r) && !startsOver(options))) {
      run.journal.version = versionOf(r);
      const isFinal = isKept && job.state === JobState.completed;
      const step = insertStep(run, nameOf(r), isFinal ? asFinal(bytes) : bytes);
      if (!isKept) continued.push(step);
      continue;
    }
    removed.push(bytes);
    const result = bytes.subarray(r.resultJsonStart, r.resultJsonEnd);
    if (r.trigger === WaitTrigger.SIGNAL) returnSignal(run, r);
    else if (isReference(result)) releaseValues(s, row, [parseReference(result)]);
  }
  for (const bytes of archivedOwnedRecords(signalTable, job)) restoreSignal(run, bytes);
  forgetInterruption(run, run.journal.version + 1);
  if (options.force && !startsOver(options)) giveUpBlockingChildren(run);
  for (const step of continued) reopen(run, step);
  if (staysCancelling(job, steps, options)) startCancelling(run);
  for (const call of continued) if (!call.isCancelling && !call.isDormant) alignChildLater(run, call);
  return removed;
}

/**
 * If an operator repeats the last step of a shipped order and it fails, the order must not be refunded. This returns a record
 * that has no undo, and to which newer code cannot add one.
 */
function asFinal(bytes: Uint8Array): Uint8Array {
  const { undoVersion, finishedVersion } = record.read(bytes);
  const rest = replaceField(bytes, StepRecordTag.undoKey, "");
  const w = new Writer(rest.length + 16);
  putRaw(w, rest, 0, rest.length);
  if (undoVersion === 0) encodeStepRecord(w, { undoVersion: finishedVersion });
  return w.view();
}

function reopen(run: Run, step: Step): void {
  if (step.kind === StepKind.RUN) reopenFunction(run, step);
  else reopenCall(run, step);
}

/** Lets a job that was held instead of dying repeat the same steps as a retry. It would otherwise replay its failure. */
export function removeUnhandledFailures(s: State, row: number): void {
  const run = findRun(s, row);
  const hold = run && holdForRetry(s, row, repeatSteps(run, selectUnhandledFailures, hasChild));
  if (run !== undefined && findCancellation(run) !== undefined) startCancelling(run);
  if (hold !== undefined) addHold(s, row, hold);
}

/** Removes the steps that a reviewer wants to run again. New input also voids all questions and their answers. */
export function reviseSteps(s: State, row: number, { hasNewInput, fromStep, fromStart }: Revision): void {
  const run = findRun(s, row);
  if (run === undefined) return;
  if (fromStep !== "" || fromStart) forgetDeadlines(run);
  const steps = stepsOf(s, run.journal).map(({ bytes }) => bytes);
  const isChosen = fromStep === "" ? () => fromStart : selectFrom(steps, fromStep);
  const isRepeated: Selection = (r) => isChosen(r) || (hasNewInput && r.questionEnd > 0);
  const getsNewKey = selectNewKeys(steps, { fromStep, fromStart, keepSteps: false });
  const removed = repeatSteps(run, () => isRepeated, undefined, getsNewKey);
  const hold = holdForRevision(s, row, removed);
  if (hold !== undefined) addHold(s, row, hold);
}

/**
 * Removes some steps of a held job, together with the waits that depend on them, and returns their records. The steps that
 * `continues` accepts are reopened instead. The job is then no longer suspended.
 */
export function repeatSteps(
  run: Run,
  select: typeof selectUnhandledFailures,
  continues: Selection = () => false,
  getsNewKey: Selection = isCompletedFunction,
): Uint8Array[] {
  const { s, row } = run;
  const steps = stepsOf(s, run.journal);
  s.work.archivedBytes += steps.length * workOfRow;
  const isRepeated = select(steps.map(({ bytes }) => bytes));
  const undone = new Set<string>();
  const repeated = steps.filter((step) => {
    const r = readStep(step);
    const waitsInVain = step.isOpen && step.load().steps.some((name) => undone.has(name));
    return (isRepeated(r) || hasLostWinner(r, undone) || waitsInVain) && undone.add(nameOf(r));
  });
  if (repeated.length === 0) return [];
  const continued = repeated.filter((step) => continues(readStep(step)));
  const removed = repeated.filter((step) => !continues(readStep(step)));
  const records = removed.map(({ bytes }) => bytes);
  endSuspension(s, row);
  cancelOpenSteps(run, removed);
  returnSignals(run, removed);
  for (const step of removed) if (getsNewKey(readStep(step))) renewKey(run, nameOf(readStep(step)));
  removeSteps(run, removed);
  forgetInterruption(run, run.journal.version + 1);
  for (const step of continued) reopen(run, step);
  return records;
}

/** Makes the signals that these steps have taken unread again, ahead of the other unread signals. */
export function returnSignals(run: Run, steps: Step[]): void {
  const later = signalsOf(run.s, run.journal);
  for (const step of steps) {
    const r = record.read(step.bytes);
    if (r.trigger !== WaitTrigger.SIGNAL) continue;
    returnSignal(run, r);
    changeStep(run, step, { resultJson: "" }); // The value now belongs to the signal.
  }
  for (const signal of later) {
    const { bytes } = signal;
    removeSignal(run, signal);
    restoreSignal(run, bytes);
  }
}

export function restoreSignal(run: Run, bytes: Uint8Array): void {
  const r = unread.read(bytes);
  const sentMs = timestampMs(bytes, r.sentAtStart, r.sentAtEnd);
  addSignal(run, textOf(bytes, r.nameStart, r.nameEnd), bytes.subarray(r.valueJsonStart, r.valueJsonEnd), sentMs);
}

function returnSignal(run: Run, r: StepRecordReader): void {
  const { buf } = r;
  const value = buf.subarray(r.resultJsonStart, r.resultJsonEnd);
  const sentMs = timestampMs(buf, r.finishedAtStart, r.finishedAtEnd);
  addSignal(run, textOf(buf, r.triggerNameStart, r.triggerNameEnd), value, sentMs);
}

/** Removes all steps of a running job, so that it can use their names again. It keeps the unread signals. */
export function clearSteps(run: Run): void {
  cancelOpenSteps(run);
  clearCarryOvers(run);
  forgetInterruption(run);
  removeSteps(run, stepsOf(run.s, run.journal));
}

/** Removes finished steps, and invalidates the job's cursors. */
function removeSteps(run: Run, steps: Step[]): void {
  const { s, row, journal } = run;
  for (const step of steps) {
    if (step.kind === StepKind.ROLLBACK) forgetRollback(run);
    releaseValues(s, row, referencesOfOwnedRecord(stepTable, step));
    journal.lastStep = unlink(s, stepTable, journal.lastStep, step);
    journal.size -= step.size;
    journal.steps--;
    step.remove();
  }
  journal.version = stepTable.bySerial(s, journal.lastStep)?.version ?? 0;
  startEpoch(s, journal);
}
