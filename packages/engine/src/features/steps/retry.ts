// Removes the steps that a retry or a revision runs again. `selection.ts` decides which steps those are.

import type { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { StepRecordReader, UnreadSignalReader } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind, StepState, WaitTrigger } from "@corvo/gen/corvo/v1/step_pb.js";
import { quoted, type Refusal, refuse } from "@corvo/protocol";
import { readDocument } from "../../core/document.js";
import type { Revision } from "../../core/hooks.js";
import { archivedOwnedRecords } from "../../core/owned-records.js";
import { findJob, tenantOfJob } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { textOf } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import { isReference, parseReference } from "../../core/tables/value-reference.js";
import { tenantOf } from "../../core/tenant.js";
import { referencesOfOwnedRecord, releaseValues } from "../../core/values.js";
import { addHold, descendantHold, holdLater } from "../../lifecycle/holds.js";
import { descendantsOf } from "../../lifecycle/inheritance.js";
import { retryOptions } from "../../lifecycle/job-commands.js";
import { endSuspension } from "../../lifecycle/suspension.js";
import { cancelOpenSteps, wasMovedOutOfReach } from "./calls.js";
import { clearCarryOvers, forgetDeadlines, renewKey, reviveCarryOvers, whyReviewNewKeys } from "./carry-over.js";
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
import { hasLostWinner, noSuchStep, selectFrom, selectRepeated, selectUnhandledFailures } from "./selection.js";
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

const duplicatesChild = "the job would call a child job again, although the earlier one has not finished";

const record = new StepRecordReader();
const unread = new UnreadSignalReader();

export function revisionRefusal(s: State, row: number, revision: Revision): Refusal | undefined {
  const { hasNewInput, fromStep, fromStart, keepSteps } = revision;
  const run = findRun(s, row);
  if (fromStep !== "" && !findStep(run, fromStep)) return noSuchStep(s.jobId(row), fromStep);
  if (!hasNewInput || fromStart || !run?.journal.steps) return undefined;
  if (fromStep !== "" || keepSteps) return keptCallRefusal(run, fromStep);
  const message = `Job "${s.jobId(row)}" has recorded steps, which may depend on its old payload or checkpoint. Choose which steps run again with "from_step" or "from_start", or set "keep_steps".`;
  return refuse("REQUIRED", message, { field: "from_step" });
}

/** A job with new input cannot keep a child that is still working on the old input, or that may have got it approved. */
function keptCallRefusal({ s, row, journal }: Run, fromStep: string): Refusal | undefined {
  const steps = stepsOf(s, journal).map(({ bytes }) => bytes);
  const isRepeated = fromStep === "" ? () => false : selectFrom(steps, fromStep);
  const { approvals } = descendantsOf(s, row);
  for (const bytes of steps) {
    const r = record.read(bytes);
    const isOpen = r.state === StepState.OPEN;
    if (r.kind !== StepKind.CALL || isRepeated(r) || !(isOpen || approvals > 0)) continue;
    const problem = isOpen ? "is still working on" : "may have got an approval for";
    const message = `The child job of step ${quoted(nameOf(r))} ${problem} the old payload or checkpoint. Run that step again with "from_step" or "from_start", or reject the job and enqueue a new one.`;
    return refuse("WRONG_STATE", message, { field: "from_step" });
  }
  return undefined;
}

/** Gives a retried job the steps that it keeps. The signals that the other steps had taken become unread again. */
export function reviveSteps(s: State, row: number, job: ArchivedJobReader): void {
  if ((job.jobFlags & usesSteps) === 0) return;
  const steps = archivedOwnedRecords(stepTable, job);
  const isRepeated = selectRepeated(steps, retryOptions(s.command));
  const run = findOrAddRun(s, row);
  reviveCarryOvers(run, job, steps, isRepeated, retryOptions(s.command));
  const removed = new Set<string>();
  for (const bytes of steps) {
    const r = record.read(bytes);
    if (r.state !== StepState.CANCELLED && !isRepeated(r) && !hasLostWinner(r, removed)) {
      run.journal.version = versionOf(r);
      insertStep(run, nameOf(r), bytes);
      continue;
    }
    removed.add(nameOf(r));
    const result = bytes.subarray(r.resultJsonStart, r.resultJsonEnd);
    if (r.trigger === WaitTrigger.SIGNAL) returnSignal(run, r);
    else if (isReference(result)) releaseValues(s, row, [parseReference(result)]);
  }
  for (const bytes of archivedOwnedRecords(signalTable, job)) restoreSignal(run, bytes);
  const reason =
    whyReviewRetry(run, steps, removed, job.state === JobState.completed) ?? whyReviewNewKeys(run, steps, isRepeated);
  if (reason !== undefined) holdLater(s, row, { kind: HoldKind.REPETITION, reason });
}

/**
 * Returns why a retry needs a reviewer's consent. An approval covers its work only once, even if a child has asked for
 * it. A call that runs again starts a new child, so it repeats whatever the old child has done or is still doing.
 */
function whyReviewRetry(
  { s, row }: Run,
  steps: Uint8Array[],
  removed: ReadonlySet<string>,
  hasCompleted: boolean,
): string | undefined {
  const { approvals } = descendantsOf(s, row);
  const document = readDocument(s, row);
  // A checkpoint can remember an answer whose step is gone.
  let keepsApproval = document.checkpointJsonEnd > document.checkpointJsonStart && approvals + document.approvals > 0;
  let repeatsWork = hasCompleted;
  for (const bytes of steps) {
    const r = record.read(bytes);
    const isCall = r.kind === StepKind.CALL;
    if (!removed.has(nameOf(r))) keepsApproval ||= r.approved || (isCall && approvals > 0);
    else if (isCall && !r.detached && findJob(s, bytes, r.childJobIdStart, r.childJobIdEnd, tenantOfJob(s, row)) >= 0)
      return duplicatesChild;
    else repeatsWork ||= isCall || r.state === StepState.COMPLETED;
  }
  return keepsApproval && repeatsWork ? "the job may repeat work without asking for approval again" : undefined;
}

/** Lets a job that was held instead of dying repeat the same steps as a retry. It would otherwise replay its failure. */
export function removeUnhandledFailures(s: State, row: number): void {
  const run = findRun(s, row);
  if (run === undefined) return;
  const steps = stepsOf(s, run.journal).map(({ bytes }) => bytes);
  const reason = whyReviewRetry(run, steps, repeatSteps(run, false, selectUnhandledFailures), false);
  // `repeatSteps` has already held the job for an unfinished child.
  if (reason !== undefined && reason !== duplicatesChild) addHold(s, row, { kind: HoldKind.REPETITION, reason });
}

/** Removes the steps that a reviewer wants to run again. New input also voids all questions and their answers. */
export function reviseSteps(s: State, row: number, { hasNewInput, fromStep, fromStart }: Revision): void {
  const run = findRun(s, row);
  if (run === undefined) return;
  if (fromStep !== "" || fromStart) forgetDeadlines(run);
  repeatSteps(run, hasNewInput, (steps) => {
    const isChosen = fromStep === "" ? () => fromStart : selectFrom(steps, fromStep);
    return (r) => isChosen(r) || (hasNewInput && r.questionEnd > 0);
  });
}

/**
 * Removes some steps of a held job, together with the waits that depend on them, and returns their names. The job is then
 * no longer suspended.
 */
function repeatSteps(run: Run, hasNewInput: boolean, select: typeof selectUnhandledFailures): ReadonlySet<string> {
  const { s, row } = run;
  const steps = stepsOf(s, run.journal);
  s.work.archivedBytes += steps.length * workOfRow;
  const isRepeated = select(steps.map(({ bytes }) => bytes));
  const removed = new Set<string>();
  const repeated = steps.filter((step) => {
    const r = readStep(step);
    const waitsInVain = step.isOpen && step.load().steps.some((name) => removed.has(name));
    return (isRepeated(r) || hasLostWinner(r, removed) || waitsInVain) && removed.add(nameOf(r));
  });
  if (repeated.length === 0) return removed;
  endSuspension(s, row);
  const calls = repeated.filter((step) => readStep(step).kind === StepKind.CALL);
  const hold = calls.length > 0 ? descendantHold(s, row) : undefined;
  if (hold !== undefined) addHold(s, row, hold);
  if (calls.some((call) => childSurvives(s, call)))
    addHold(s, row, { kind: HoldKind.REPETITION, reason: duplicatesChild });
  cancelOpenSteps(run, repeated, hasNewInput);
  returnSignals(run, repeated);
  for (const step of repeated) renewKey(run, readStep(step));
  removeSteps(run, repeated);
  return removed;
}

/** Reports whether a child that is not detached keeps running when its step is removed, because it was retried or moved. */
function childSurvives(s: State, call: Step): boolean {
  const { buf, detached, childJobIdStart, childJobIdEnd } = readStep(call);
  const child = detached ? -1 : findJob(s, buf, childJobIdStart, childJobIdEnd, tenantOf(call.namespace));
  return child >= 0 && (!call.isOpen || wasMovedOutOfReach(s, child, s.tenant));
}

/** Makes the signals that these steps have taken unread again, ahead of the other unread signals. */
function returnSignals(run: Run, steps: Step[]): void {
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

function restoreSignal(run: Run, bytes: Uint8Array): void {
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
  removeSteps(run, stepsOf(run.s, run.journal));
}

/** Removes finished steps, and invalidates the job's cursors. */
function removeSteps({ s, row, journal }: Run, steps: Step[]): void {
  for (const step of steps) {
    releaseValues(s, row, referencesOfOwnedRecord(stepTable, step));
    journal.lastStep = unlink(s, stepTable, journal.lastStep, step);
    journal.size -= step.size;
    journal.steps--;
    step.remove();
  }
  journal.version = stepTable.bySerial(s, journal.lastStep)?.version ?? 0;
  startEpoch(s, journal);
}
