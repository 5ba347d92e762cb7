// A cancellation that the handler can catch. The job stays unfinished, and its steps get the outcome `JOB_CANCELLED` until
// the handler reports that it has received one of them. Its later steps undo its work, and run as usual. The reasons for
// the rules are in ARCHITECTURE.md, under "Cancelling steps".

import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import type { StepRecordInit } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { type Refusal, refuse } from "@corvo/protocol";
import { defer } from "../../core/command.js";
import { readDocument, updateFacts } from "../../core/document.js";
import type { CancelRequest, Revision } from "../../core/hooks.js";
import { makePending } from "../../core/lists.js";
import { liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { encodeUtf8, numericKey } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { JobState } from "../../core/tables/job-table.js";
import { workOfSkippedRow } from "../../core/wait-links.js";
import { cancellingFlag, rollBackCancelled } from "../../lifecycle/cancellation.js";
import { cancelJob } from "../../lifecycle/finish.js";
import { holdsOf, mayCancel, removeHold } from "../../lifecycle/holds.js";
import { bringForward } from "../../lifecycle/job-commands.js";
import { interruptWorker, revokeLease } from "../../lifecycle/leases.js";
import { resume, suspendedFlag } from "../../lifecycle/suspension.js";
import { alignChildLater, type Call } from "./calls.js";
import { keepDeadline, takeDeadlineMs } from "./carry-over.js";
import { type CostWrite, chargeExecution, isReported, type Spending, saveOpenStep } from "./costs.js";
import { finishStep, isAwaited } from "./finish.js";
import { hasAttemptsLeft, type Outcome } from "./functions.js";
import { listening } from "./listeners.js";
import { addStep, findStep, readStep, toTimestamp, workOfRow } from "./records.js";
import { repeatSteps } from "./retry.js";
import { continueRollback, hasRolledBackCancellation } from "./rollback.js";
import { hasUndosLeft, isUnfinishedWithUndo, stepsToUndo } from "./rollback-records.js";
import { hasChild, isJobCancelled, type Selection } from "./selection.js";
import { hasWaitedInVain, setbackVersion } from "./setbacks.js";
import {
  type Cancellation,
  cancellationTable,
  findOrAddRun,
  findRun,
  type Run,
  type Step,
  stepsOf,
  stepTable,
} from "./tables.js";
import { recordsOf } from "./unfinished-undos.js";
import type { Wait } from "./waits.js";

/** After the request, at most this many further failures protect the steps that follow them. */
const renewalsMax = 3;

export function findCancellation({ s, row, journal }: Run): Cancellation | undefined {
  if (!s.jobs.hasFlag(row, cancellingFlag)) return undefined;
  return cancellationTable.find(s, journal.namespace, numericKey(s.jobs.seq(row)));
}

/** Returns a job's cancellation, unless its handler has already gone on from it. */
export function findUnhandled(run: Run): Cancellation | undefined {
  const cancellation = findCancellation(run);
  return cancellation?.handledVersion === 0 ? cancellation : undefined;
}

export function allSteps({ s, journal }: Run): Step[] {
  s.work.archivedBytes += journal.steps * workOfRow;
  return stepsOf(s, journal);
}

const isWait = ({ kind }: Step): boolean => kind === StepKind.WAIT || kind === StepKind.QUESTION;
export const endsWithChild = (step: Step): boolean => step.kind === StepKind.CALL && !readStep(step).detached;

/** Reports whether an open step is a call that ends with its child, or a race that such a child can still win. */
export const waitsForChild = (step: Step): boolean => endsWithChild(step) || step.openChildren > 0;

/** Counts the steps with these names that are open calls and end with their child. */
export function countOpenChildren(run: Run, names: string[]): number {
  return names.map((name) => findStep(run, name)).filter((step) => step?.isOpen && endsWithChild(step)).length;
}

/** Returns true if the job's handler gets to undo its steps. Otherwise the caller cancels the job at once. */
export function deferCancellation(s: State, row: number, request: CancelRequest): true | undefined {
  const run = request.letsAttemptFinish ? findOrAddRun(s, row) : findRun(s, row);
  if (run === undefined) return undefined;
  if (request.force) {
    run.journal.isForced = true;
    return undefined;
  }
  // A job that is held instead of dying has already shown its handler the failure.
  const hasFailed = holdsOf(s, row).some(({ kind }) => kind === HoldKind.FAILED_SEQUENCE) && mayCancel(s, row);
  if (run.journal.hasRollback) return !hasFailed || hasUndosLeft(recordsOf(s, row)) || undefined;
  if (s.jobs.hasFlag(row, cancellingFlag)) return !request.isOverBudget || isAboutToReceive(run) || rollBackNow(run);
  if ((run.journal.steps === 0 && !request.letsAttemptFinish) || hasFailed) return undefined;
  const reason = request.reason === undefined ? undefined : encodeUtf8(request.reason);
  if (reason !== undefined) updateFacts(s, row, { releaseReason: reason });
  const wasSuspended = s.jobs.hasFlag(row, suspendedFlag);
  startCancelling(run);
  if (wasSuspended) shortenSuspension(run);
  else runSoon(run);
  s.emitJobEvent(EventType.cancelling, row);
  if (reason !== undefined) s.events.setReason(reason);
  return true;
}

/** Takes a running job from its worker and starts its rollback, if it has undos. */
function rollBackNow({ s, row }: Run): true | undefined {
  if (s.jobs.state(row) !== JobState.active || stepsToUndo(recordsOf(s, row)).length === 0) return undefined;
  revokeLease(s, row);
  rollBackCancelled(s, row);
  return true;
}

/** Makes a job cancelling. After a retry, the records say how far the cancellation had come. */
export function startCancelling(run: Run): void {
  const { s, row, journal } = run;
  if (journal.hasRollback) return continueRollback(run);
  const steps = allSteps(run);
  const cancelled = steps.filter((step) => isJobCancelled(readStep(step)));
  const handledVersion = cancelled.reduce((min, step) => Math.min(min, readStep(step).handledVersion || min), Infinity);
  const cancellation = cancellationTable.findOrAdd(s, journal.namespace, numericKey(s.jobs.seq(row)));
  Object.assign(cancellation, {
    version: journal.version,
    fence: s.jobs.fence(row),
    isRaised: cancelled.length > 0,
    handledVersion: handledVersion === Infinity ? 0 : handledVersion,
    renewals: 0,
  });
  s.jobs.setFlag(row, cancellingFlag);
  findProtectedSteps(cancellation, steps);
  const doomed = steps.filter((step) => step.isOpen && readStep(step).createdVersion < handledVersion);
  for (const call of doomed.filter((step) => endsWithChild(step) && !step.isProtected)) {
    call.isCancelling = true;
    alignChildLater(run, call);
  }
  if (doomed.some(({ kind }) => kind === StepKind.QUESTION)) cancelWaits(run, cancellation);
}

/** Goes through the job's history as if it had been cancelling all along. */
function findProtectedSteps(cancellation: Cancellation, steps: Step[]): void {
  const history = steps.flatMap((step) => {
    const r = readStep(step);
    const created = { step, version: r.createdVersion, isSetback: false };
    const version = setbackVersion(r);
    return version === 0 ? created : [created, { step, version, isSetback: true }];
  });
  cancellation.allowance = 0;
  let count = 0;
  for (const { step, version, isSetback } of history.sort((a, b) => a.version - b.version))
    if (isSetback) allowSteps(cancellation, count, version);
    else {
      count++;
      useAllowance(cancellation, step);
    }
}

/** Protects enough steps after a handled failure, or a wait in vain, to undo each earlier step. */
function allowSteps(cancellation: Cancellation, stepCount: number, version: number): void {
  if (cancellation.allowance === 0) cancellation.protectedAfter = version;
  cancellation.allowance = stepCount + 1;
}

function isAllowed({ allowance, protectedAfter }: Cancellation, afterVersion: number): boolean {
  return allowance > 0 && afterVersion >= protectedAfter;
}

function useAllowance(cancellation: Cancellation, step: Step): void {
  if (isWait(step)) cancellation.allowance = 0;
  const { afterVersion, uncancellable } = readStep(step);
  const isCovered = isAllowed(cancellation, afterVersion);
  if (isCovered) cancellation.allowance--;
  step.isProtected = isCovered || uncancellable;
}

/** Lets a job that is not suspended learn of its cancellation as soon as its holds allow. */
function runSoon({ s, row }: Run): void {
  const state = s.jobs.state(row);
  if (state === JobState.active) return interruptWorker(s, row);
  if (state === JobState.pending) return;
  // Like a question, a reservation belongs to one step. If that step still runs, it asks again and the hold returns.
  for (const hold of holdsOf(s, row)) if (hold.kind === HoldKind.RESERVATION) removeHold(s, row, hold);
  if (holdsOf(s, row).length > 0) {
    s.jobs.touch(row);
    return s.jobs.setDueMs(row, 0);
  }
  makePending(s, row);
  s.emitJobEvent(EventType.promoted, row);
}

/** Keeps a cancelling job from being suspended for anything but its children. */
export function shortenSuspension(run: Run): void {
  const { s, row, journal } = run;
  const cancellation = findUnhandled(run);
  if (cancellation === undefined || !s.jobs.hasFlag(row, suspendedFlag)) return;
  const children = allSteps(run).filter((step) => isAwaited(run, step) && waitsForChild(step)).length;
  if (children > 0) journal.needed = Math.min(journal.needed, children);
  else cancelWaits(run, cancellation);
}

export const jobCancelled = (): StepRecordInit => ({
  state: StepState.CANCELLED,
  errorReason: "JOB_CANCELLED",
  error: "The job was cancelled.",
});

/** Cancels the open steps that are neither functions nor waiting for a child. */
function cancelWaits(run: Run, cancellation: Cancellation): void {
  const waits = allSteps(run).filter((step) => step.isOpen && step.kind !== StepKind.RUN && !waitsForChild(step));
  cancellation.isRaised = true;
  for (const wait of waits) if (wait.isOpen) finishStep(run, wait, jobCancelled());
}

/** Gives an open step of a cancelling job the outcome `JOB_CANCELLED`. */
export function cancelWithJob(run: Run, step: Step, fields?: StepRecordInit): void {
  const cancellation = findCancellation(run)!;
  if (!cancellation.isRaised) cancelWaits(run, cancellation);
  if (step.isOpen) finishStep(run, step, { ...jobCancelled(), ...fields });
}

/** The fields of a `StepWrite` that starts or ends a step. */
interface Write extends CostWrite {
  kind: StepKind;
  verb?: string;
  outcome?: Outcome;
  wait?: Wait;
  call?: Call;
}

/** Records a step as cancelled, or else calls `apply` to write it as usual. `open` is its record, if it has one. */
export function writeUnlessCancelled(
  run: Run,
  write: Write,
  open: Step | undefined,
  spending: Spending,
  apply: () => void,
): void {
  const cancellation = findUnhandled(run);
  if (cancellation === undefined) return apply();
  if (mayProceed(run, cancellation, write, open)) apply();
  else recordAsCancelled(run, write, open, spending);
  const added = open === undefined ? findStep(run, write.name) : undefined;
  if (added !== undefined) useAllowance(cancellation, added);
}

function mayProceed(run: Run, cancellation: Cancellation, write: Write, open?: Step): boolean {
  const { s, row } = run;
  const { afterVersion, outcome } = write;
  if (write.wait !== undefined) return write.wait.steps.some((name) => mayWinRace(findStep(run, name)!));
  if (write.uncancellable) return true;
  if (write.inserted && hasUnreachedWork(run, afterVersion, open)) return true;
  if (open ? open.isProtected : isAllowed(cancellation, afterVersion)) return true;
  if (write.call !== undefined) return false;
  if (outcome !== undefined) return !outcome.isRetryable || getsAnotherAttempt(run, cancellation, write, open);
  if (open !== undefined && readStep(open).failures > 0) return true;
  const isStarting = write.verb === "begin" || write.reserveUsd > 0;
  const isResent = open?.begunFence === s.jobs.fence(row);
  return !isStarting || isResent || afterVersion < readDocument(s, row).uncertainBefore;
}

/** A handler must learn of a child that completes in spite of the cancellation, or it would refund an order that has shipped. */
function mayWinRace(step: Step): boolean {
  return endsWithChild(step) && !isJobCancelled(readStep(step));
}

/**
 * A function that has failed may have had its effect, or its request may still be on its way. One more attempt with the
 * same key usually settles that before the handler undoes the step.
 */
function getsAnotherAttempt(run: Run, { fence }: Cancellation, write: Write, open: Step | undefined): boolean {
  if (isReported(run, open)) return true;
  const { failures, maxAttempts } = open ? readStep(open) : { failures: 0, maxAttempts: 0 };
  const wasThatAttempt = failures > 0 && run.s.jobs.fence(run.row) > fence;
  return !wasThatAttempt && hasAttemptsLeft(run, failures + 1, write.maxAttempts || maxAttempts);
}

/**
 * Reports whether a handler that is at this position has yet to reach a step that it may have to undo. The end of the replay
 * cannot serve as that point, because a replay never ends if new code has removed the job's last step.
 */
function hasUnreachedWork({ s, journal }: Run, position: number, own: Step | undefined): boolean {
  let step = stepTable.bySerial(s, journal.lastStep);
  for (; step !== undefined && step.version > position; step = stepTable.bySerial(s, step.prev)) {
    s.work.archivedBytes += workOfSkippedRow;
    const r = readStep(step);
    if (isWait(step) || r.createdVersion <= position || step.serial === own?.serial) continue;
    if (!isJobCancelled(r)) return true;
    // A cancelled function may have run, and a detached child goes on. Any other child has undone its own steps.
    if (hasChild(r) ? r.detached : step.kind === StepKind.RUN && !r.inserted) return true;
    if (!hasChild(r) && r.afterVersion <= position) return false; // A parallel step has already been cancelled here.
  }
  return false;
}

/** The record has all that a replay compares with its own call. */
function recordAsCancelled(run: Run, write: Write, open: Step | undefined, spending: Spending): void {
  const { name, kind, afterVersion, outcome, wait, call } = write;
  if (kind === StepKind.RUN) {
    const isNews = outcome !== undefined && !isReported(run, open);
    const cost = isNews ? chargeExecution(run, open, write.usage, spending) : {};
    return cancelWithJob(run, open ?? saveOpenStep(run, write, open, {}), cost);
  }
  const keptMs = wait === undefined ? 0 : takeDeadlineMs(run, name);
  const fields = wait
    ? {
        signals: wait.signals,
        steps: wait.steps,
        question: wait.question,
        deadline: keptMs ? toTimestamp(keptMs) : undefined,
      }
    : { detached: call!.detached, fingerprint: call!.fingerprint };
  cancelWithJob(run, addStep(run, name, { kind, afterVersion, ...fields }));
}

/** Call this when a failed or cancelled step has been marked as handled. */
export function noteHandled(run: Run, step: Step): void {
  const cancellation = findUnhandled(run);
  if (cancellation === undefined) return;
  const { version, steps } = run.journal;
  if (isJobCancelled(readStep(step))) cancellation.handledVersion = version;
  else if (cancellation.allowance <= steps && cancellation.renewals < renewalsMax) {
    cancellation.renewals++;
    allowSteps(cancellation, steps, version);
  }
}

/**
 * Call this when an open step has finished. A race stays open only for its children, so its timeout protects nothing.
 * No other wait starts after the request, so this cannot delay a cancellation for ever.
 */
export function noteFinished(run: Run, step: Step): void {
  const cancellation = findUnhandled(run);
  if (cancellation !== undefined && readStep(step).stepsCount === 0 && hasWaitedInVain(readStep(step)))
    allowSteps(cancellation, run.journal.steps, run.journal.version);
}

/** Reports whether a call's child goes on although its parent ends as the result of a plain cancellation. */
export function outlastsCancellation({ s, row, journal }: Run, step: Step): boolean {
  return s.jobs.hasFlag(row, cancellingFlag) && !journal.isForced && readStep(step).uncancellable;
}

/** Reports whether a job only finishes its running functions before it receives its cancellation, and is not yet undoing anything. */
function isAboutToReceive(run: Run): boolean {
  if (findUnhandled(run)?.allowance !== 0) return false;
  return !listening(run, "attempt").some((step) => step.isProtected || readStep(step).inserted);
}

/** Remembers which functions the execution that is being interrupted could have started. */
export function noteInterruption(s: State, row: number): void {
  const run = findRun(s, row);
  // A worker that got the job while it was cancelling has asked before each function.
  if (!run?.journal.steps || (findCancellation(run)?.fence ?? Infinity) < s.jobs.fence(row)) return;
  updateFacts(s, row, { uncertainBefore: run.journal.version + 1 });
}

/** Call this when an execution has run every function that it could reach, or with a lower version when steps are removed. */
export function forgetInterruption({ s, row }: Run, uncertainBefore = 0): void {
  if (readDocument(s, row).uncertainBefore > uncertainBefore) updateFacts(s, row, { uncertainBefore });
}

/** Cancels a cancelling job at the end of the command if it has no steps by then, because it has nothing to undo. */
export function cancelIfWithoutSteps(s: State, row: number): void {
  const seq = s.jobs.seq(row);
  const run = (): void => {
    if (liveJobRow(s, seq) === row && findRun(s, row)!.journal.steps === 0) cancelJob(s, row);
  };
  if (s.jobs.hasFlag(row, cancellingFlag)) defer(s, { namespace: s.queueOfJob(row).namespace, run });
}

/** A job whose handler has failed ends as cancelled only if nothing has gone wrong that somebody should look at. */
export function isCancellationDone(s: State, row: number, hasFailed: boolean): boolean {
  const run = findRun(s, row)!;
  if (run.journal.hasRollback) return hasRolledBackCancellation(run);
  const { isRaised, version, handledVersion } = findCancellation(run)!;
  if (!isRaised || !hasFailed) return isRaised;
  const steps = allSteps(run);
  const later = steps.filter((step) => handledVersion > 0 && readStep(step).createdVersion > handledVersion);
  // A step is marked as handled just before the next one starts, so that one could not be recorded.
  if (handledVersion > 0 && later.length === 0) return false;
  const isUnfinished = (step: Step): boolean =>
    readStep(step).state === StepState.FAILED || (step.isOpen && step.kind === StepKind.RUN);
  const isNewFailure = (step: Step): boolean => {
    const r = readStep(step);
    return r.state === StepState.FAILED && r.handledVersion === 0 && r.finishedVersion > version;
  };
  return !later.some(isUnfinished) && !steps.some(isNewFailure);
}

/** Lets a child continue whose parent waits for it again, unless its handler has begun to undo its steps. */
export function withdrawCancellation(s: State, row: number): void {
  const run = findRun(s, row);
  const cancellation = run && findUnhandled(run);
  if (run === undefined || cancellation === undefined) return;
  const { isRaised } = cancellation;
  // An open race may have missed a step that was cancelled, so it starts again too.
  const isRepeated: Selection = (r) => isJobCancelled(r) || (r.state === StepState.OPEN && r.stepsCount > 0);
  cancellation.remove();
  s.jobs.clearFlag(row, cancellingFlag);
  for (const step of allSteps(run)) {
    if (step.isCancelling) alignChildLater(run, step);
    step.isCancelling = false;
    if (isRaised && isRepeated(readStep(step))) keepDeadline(run, readStep(step));
  }
  if (s.jobs.state(row) === JobState.active) {
    // The handler may already have received the cancellation, so it has to start again.
    if (isRaised) bringForward(s, row);
    else interruptWorker(s, row);
  } else if (s.jobs.hasFlag(row, suspendedFlag)) resume(s, row);
  if (isRaised)
    repeatSteps(
      run,
      () => isRepeated,
      (r) => hasChild(r) || isUnfinishedWithUndo(r),
    );
  s.emitJobEvent(EventType.retried, row);
  s.events.setReason(encodeUtf8("its parent waits for it again"));
}

/** The handler can undo only the steps that it still has, and needs the input with which it ran them. */
export function cancellingRefusal(s: State, row: number, revision: Revision): Refusal | undefined {
  const { hasNewInput, fromStep, fromStart } = revision;
  if (!s.jobs.hasFlag(row, cancellingFlag) || (!hasNewInput && fromStep === "" && !fromStart)) return undefined;
  const message = `Job "${s.jobId(row)}" is being cancelled or rolled back, so its input and its steps cannot change. Approve it to let it undo its steps, or reject it.`;
  return refuse("WRONG_STATE", message);
}
