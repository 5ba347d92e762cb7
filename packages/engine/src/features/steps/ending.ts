// How a workflow ends. Only a decision starts a rollback, and whatever else keeps a job from going on parks it.
//
// Once a job has begun to end, it starts no more steps and needs no worker. `advance` waits until its lease has ended, then
// until its children have, then runs its undos one at a time, and finishes the job. A job that its handler completes has
// passed the check in `loose-ends.ts` before.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { HoldListSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { type Hold, HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { UndoState } from "@corvo/gen/corvo/v1/step_pb.js";
import { AckRequestReader, encodeUndoing, UndoingReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { FailureReason, StopCause, UndoingSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { commandFlags, quoted, type Refusal, refuse } from "@corvo/protocol";
import { defer } from "../../core/command.js";
import { changeDocument, DocumentEdit, shortenFailure, updateFacts } from "../../core/document.js";
import { noteIfEncoded } from "../../core/encoded-jobs.js";
import { always, type CancelRequest, type End } from "../../core/hooks.js";
import { assign, enter, leave } from "../../core/lists.js";
import type { State } from "../../core/state.js";
import { decode, encode, encodeUtf8, noBytes, textOf } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { type FinishedState, JobState, Suspicion } from "../../core/tables/job-table.js";
import { resumesAttempt } from "../../core/tables/queues.js";
import { needsValue, storeAsValue } from "../../core/values.js";
import { documentEdit, encodeOutcome } from "../../lifecycle/ack.js";
import { cancellingFlag } from "../../lifecycle/cancellation.js";
import { lastError, lastFailure } from "../../lifecycle/explain.js";
import { recordFailure } from "../../lifecycle/fail.js";
import { finish } from "../../lifecycle/finish.js";
import { holdJob, holdsOf, removeHold } from "../../lifecycle/holds.js";
import { Inheritance } from "../../lifecycle/inheritance.js";
import { keyOfCause } from "../../lifecycle/stable-keys.js";
import { countRun } from "../../lifecycle/statistics.js";
import { hasLease, revokeLease } from "../../lifecycle/stopping.js";
import { endSuspension, isWorkflow, parkedFlag } from "../../lifecycle/suspension.js";
import { enqueueFor, type Report } from "./children.js";
import { addContinuation, requestContinuations, undoContinuationOf } from "./continuation.js";
import { undoDeadlock } from "./deadlocks.js";
import { advanceEarlyUndos } from "./early-undos.js";
import { detachChildren } from "./leftover-children.js";
import { cancelStep, isSuspended } from "./outcomes.js";
import { hasUndos, pinOf, reportToAncestors } from "./pins.js";
import { findStep, moveCursor, readStep } from "./records.js";
import { isWorthParking } from "./retry.js";
import { mayEndNow, stopChildren } from "./stopping.js";
import {
  endingOf,
  findRun,
  findRunBySeq,
  openStepsOf,
  type Run,
  type Step,
  stepsOf,
  type Undo,
  updateWorkflow,
} from "./tables.js";
import { currentUndo, describeUndo, hasLargeResult, setUndoState } from "./undos.js";

/** Decides what becomes of a workflow that its handler or a reviewer has ended. */
export function deferEnd(s: State, row: number, { state, change, failedSteps = [] }: End): true | undefined {
  const run = findRun(s, row);
  if (run === undefined || !isWorkflow(s, row)) return undefined;
  const { reason } = change;
  const isEnding = endingOf(run) !== 0;
  if (state === JobState.completed && !isEnding) {
    detachChildren(run);
    if (run.journal.children === 0) return undefined;
  }
  if (state === JobState.completed) keepAck(run, change, isEnding);
  change.report = undefined;
  if (change.failure) shortenFailure(s, row, change);
  s.jobs.touch(row);
  changeDocument(s, row, change);
  if (s.jobs.state(row) === JobState.active) moveTo(run, JobState.waiting);
  if (!isEnding) updateWorkflow(run, { reason, failedSteps: [...failedSteps] });
  const isUndecided = reason === 0 || (reason === FailureReason.EXHAUSTED && isWorthParking(run, failedSteps));
  if (isEnding) advance(run);
  else if (state === JobState.dead && isUndecided) park(run);
  else if (state !== JobState.completed && hasUndos(run) && pinOf(run) !== "") parkForPin(run);
  else {
    beginEnding(run, state, false);
    advance(run);
  }
  return true;
}

/** Stores what an ack has reported. Its result counts only if the job is still going to complete. */
function keepAck(run: Run, change: DocumentEdit, isCancelled: boolean): void {
  if (isCancelled) change.dropResult();
  else updateWorkflow(run, { ack: encodeOutcome(change.ack!) });
}

/** Accepts or rejects the cancellation of a workflow. With `force`, the caller finishes the job at once. */
export function deferCancellation(s: State, row: number, request: CancelRequest): true | Refusal | undefined {
  const run = findRun(s, row);
  if (run === undefined || !isWorkflow(s, row)) return undefined;
  if (request.force) {
    run.journal.isForced = true;
    returnHolds(run);
    return undefined;
  }
  const [id, ending] = [s.jobId(row), endingOf(run)];
  const undoAnyway = request.undoAnyway || run.journal.load().ignoresPins;
  if (ending === JobState.completed)
    return refuse(
      "WRONG_STATE",
      `Job "${id}" cannot be cancelled, because it completes as soon as its children have ended.`,
    );
  if (pinOf(run) !== "" && !undoAnyway) {
    const message = `Job "${id}" cannot be cancelled, because the irreversible step ${quoted(pinOf(run))} has started. Use "undo_anyway" (--undo-anyway) to roll it back all the same, or "force" (--force) to stop it and leave its work in place.`;
    return refuse("WRONG_STATE", message);
  }
  if (ending !== JobState.cancelled) {
    const releaseReason = encodeUtf8(request.reason ?? "");
    updateFacts(s, row, { releaseReason, cancelCause: request.cause });
    s.emitJobEvent(EventType.cancelling, row);
    s.events.setReason(releaseReason);
  }
  beginEnding(run, JobState.cancelled, undoAnyway);
  advance(run);
  return true;
}

function beginEnding(run: Run, ending: FinishedState, undoAnyway: boolean): void {
  const { s, row } = run;
  // A job that a failed undo has parked stays parked.
  if (endingOf(run) === 0) endParking(run);
  updateFacts(s, row, { ending });
  if (undoAnyway) updateWorkflow(run, { ignoresPins: true });
  if (ending !== JobState.completed) s.jobs.setFlag(row, cancellingFlag);
  if (isSuspended(run)) endSuspension(s, row);
  moveCursor(run);
  for (const step of openStepsOf(run)) if (!step.isRunning) cancelStep(run, step);
  stopChildren(run, { undoAnyway });
  requestContinuations(run);
}

/** Takes back the beginning of a job's end. The job must not have run an undo. */
export function stopEnding(run: Run): void {
  updateFacts(run.s, run.row, { ending: 0, cancelCause: 0 });
  run.s.jobs.clearFlag(run.row, cancellingFlag);
  run.journal.hasAnnouncedRollback = false;
}

/** Calls `advance` at the end of the command, or in a later entry if this one has ended enough jobs. */
export function advanceSoon({ s, journal: { namespace, seq } }: Run): void {
  const advanceNow = (): void => {
    const run = findRunBySeq(s, seq);
    if (run === undefined) return;
    if (run.journal.children > 0 || mayEndNow(s, run.row)) advance(run);
    else {
      if (endingOf(run) !== 0 && s.jobs.state(run.row) !== JobState.active) rest(run);
      run.journal.dueMs = Math.max(1, s.logTimeMs);
    }
  };
  defer(s, { namespace, run: advanceNow });
}

/** Takes a job that has begun to end as far as it can go now. It is safe to call this at any time. */
function advance(run: Run): void {
  const { s, row, journal } = run;
  const ending = endingOf(run) as FinishedState | 0;
  if (ending === 0) return advanceEarlyUndos(run);
  if (s.jobs.state(row) === JobState.active) return;
  const isAlone = journal.children === 0 && !awaitsLease(run);
  const undo = isAlone && ending !== JobState.completed ? currentUndo(run) : undefined;
  if (isAlone && undo === undefined) return conclude(run, ending);
  // A pinned child that could not be cancelled may have handed over undos since.
  if (undo !== undefined && pinOf(run) !== "" && !journal.load().ignoresPins) {
    stopEnding(run);
    return parkForPin(run);
  }
  if (rest(run) === JobState.rollingBack && undo !== undefined) runUndo(run, undo);
}

/** Reports whether a worker may still be running a job, or one of its children or undo jobs that has finished. */
export function awaitsLease(run: Run): boolean {
  const { s, journal } = run;
  const hasChildOnWorker = (step: Step): boolean =>
    step.childSeq !== 0 && hasLease(s, step.childSeq) && !readStep(step).detached;
  return hasLease(s, journal.seq) || stepsOf(run).some(hasChildOnWorker);
}

/** The holds with which a person pauses a rollback. The others only keep a handler from running. */
const pausingHolds = [HoldKind.OPERATOR, HoldKind.UNDELETED];

/** Gives a job that is parked or ending the state for that, unless a hold pauses it. Returns its state. */
export function rest(run: Run): number {
  const { s, row, journal } = run;
  const idle = holdsOf(s, row).filter(({ kind }) => !pausingHolds.includes(kind));
  for (const hold of idle) removeHold(s, row, hold, "rejected");
  if (idle.length > 0) updateWorkflow(run, { holds: [...idle, ...journal.load().holds] });
  if (holdsOf(s, row).length > 0) return JobState.held;
  if (s.jobs.state(row) === JobState.held) requestContinuations(run);
  const ofEnding = endingOf(run) === JobState.completed ? JobState.waiting : JobState.rollingBack;
  const state = s.jobs.hasFlag(row, parkedFlag) ? JobState.parked : ofEnding;
  if (s.jobs.state(row) !== state) moveTo(run, state);
  if (state === JobState.rollingBack && !journal.hasAnnouncedRollback) {
    journal.hasAnnouncedRollback = true;
    s.emitJobEvent(EventType.rollingBack, row);
  }
  return state;
}

/** Gives a job that is about to finish the holds that `rest` has set aside, so that they apply again after a retry. */
function returnHolds(run: Run): void {
  const holds = [...holdsOf(run.s, run.row), ...run.journal.load().holds];
  updateWorkflow(run, { holds: [] });
  updateFacts(run.s, run.row, { holds: encode(HoldListSchema, { holds }) });
}

function moveTo({ s, row }: Run, state: number): void {
  const queue = leave(s, row);
  if (s.jobs.state(row) === JobState.active) countRun(s, row, queue);
  assign(s, row, 0);
  s.jobs.setSuspicion(row, Suspicion.none);
  s.jobs.setDueMs(row, 0);
  s.jobs.clearFlag(row, resumesAttempt);
  enter(s, row, queue, state);
}

/** Starts the job of an undo. It takes the leader to bring a large result, or to let a job that has failed run again. */
export function runUndo(run: Run, undo: Undo): void {
  const stored = undo.load();
  if (stored.jobId === "" && !hasLargeResult(stored)) return enqueueUndo(run, undo);
  if (stored.jobId === "" && !stored.requested) updateWorkflow(run, { hasUndone: true });
  setUndoState(run, undo, UndoState.STARTED);
  run.journal.children++;
  addContinuation(run, 0);
}

/** `result` is the content of the undo's value, if it has one. The job keeps a large one on disk, like a payload. */
export function enqueueUndo(run: Run, undo: Undo, result: Uint8Array = noBytes): void {
  const { s, row, journal } = run;
  const { holder, request, undoing, requested } = undo.load();
  const w = new Writer(64);
  const isLarge = needsValue(result, 0, result.length);
  encodeUndoing(w, { jobId: s.jobId(row), completed: result.length > 0, resultJson: isLarge ? noBytes : result });
  const facts = { parentStep: encodeUtf8(holder), undoing: Buffer.concat([w.view(), undoing]) };
  const deadlock = undoDeadlock(run, request);
  const key = keyOfCause("undo", decode(UndoingSchema, undoing).key);
  const job = deadlock ? -1 : enqueueFor(run, new Inheritance(s, row), request, key, facts);
  if (job === -1) return failUndo(run, undo, `could not be enqueued. ${deadlock ?? "Its tags may be too large."}`);
  // A small result is a part of `undoing`.
  noteIfEncoded(s, job, isLarge ? result : new UndoingReader().read(facts.undoing).resultJsonBytes);
  if (isLarge) updateFacts(s, job, { undoingResultJson: storeAsValue(s, job, result) });
  journal.children++;
  findStep(run, holder)!.childSeq = s.jobs.seq(job);
  // A job can go on after an undo that it has asked for.
  if (!requested) updateWorkflow(run, { hasUndone: true });
  setUndoState(run, undo, UndoState.STARTED, s.jobId(job));
}

export function undoJobEnded(run: Run, jobId: string, { state, text }: Report): void {
  const undo = currentUndo(run);
  if (undo?.load().jobId !== jobId || undo.load().state !== UndoState.STARTED) return;
  undoContinuationOf(run)?.remove();
  run.journal.children--;
  if (state !== JobState.completed) {
    const how = state === 0 ? "was deleted." : state === JobState.dead ? `is dead: ${textOf(text)}` : "was cancelled.";
    return failUndo(run, undo, how);
  }
  setUndoState(run, undo, UndoState.COMPLETED);
  reportToAncestors(run);
  advanceSoon(run);
}

function failUndo(run: Run, undo: Undo, how: string): void {
  setUndoState(run, undo, UndoState.FAILED);
  const what = endingOf(run) === 0 ? "job" : "rollback";
  const error = `The ${what} has stopped, because the undo job of step ${quoted(describeUndo(undo.load()).step)} ${how}`;
  interruptAndPark(run, error, FailureKind.ROLLBACK_BLOCKED);
}

function conclude(run: Run, state: FinishedState): void {
  const { s, row, journal } = run;
  const { reason, ack, holds: resting } = journal.load();
  const holds = [...holdsOf(s, row), ...resting];
  const hasHold = (kind: HoldKind): boolean => holds.some((hold: Hold) => hold.kind === kind);
  const hasFailed = state === JobState.dead && !hasHold(HoldKind.REJECTED);
  const hold = hasFailed ? s.hooks.holdFailedJob.first(s.jobs.flags(row), s, row) : undefined;
  if (hold !== undefined) {
    if (!holdsOf(s, row).some(({ kind }) => kind === hold.kind)) holdJob(s, row, hold);
    return;
  }
  updateWorkflow(run, { ack: noBytes });
  returnHolds(run);
  const isCompleted = state === JobState.completed;
  const change = isCompleted
    ? documentEdit(new AckRequestReader().read(ack), commandFlags.absentResult)
    : new DocumentEdit();
  if (state === JobState.dead) Object.assign(change, { reason, error: encodeUtf8(lastError(s, row)) });
  const failure = hasFailed ? lastFailure(s, row) : undefined;
  if (failure !== undefined) s.hooks.jobDied.each(always, s, s.queueOfJob(row), failure);
  const releaseReason = s.job(row).document.releaseReasonBytes.slice();
  finish(s, row, state, change);
  if (state === JobState.cancelled) s.events.setReason(releaseReason);
}

/** Parks a job whose latest failure says why. */
function park(run: Run): void {
  const { s, row } = run;
  if (isSuspended(run)) endSuspension(s, row);
  s.jobs.setFlag(row, parkedFlag);
  rest(run);
  s.emitJobEvent(EventType.parked, row);
  s.events.setReason(encodeUtf8(lastError(s, row)));
}

/** Lets a job go on. If its latest failure only says that its rollback is blocked, the one before is the latest again. */
export function endParking({ s, row }: Run): void {
  const dropsFailure = s.jobs.hasFlag(row, parkedFlag) && lastFailure(s, row)?.kind === FailureKind.ROLLBACK_BLOCKED;
  s.jobs.touch(row);
  s.jobs.clearFlag(row, parkedFlag);
  changeDocument(s, row, Object.assign(new DocumentEdit(), { dropsFailure }));
}

export function parkWithError(run: Run, error: string, kind: FailureKind): void {
  const { s, row } = run;
  const { jobs } = s;
  const worker = s.workers.byNumber[jobs.worker(row)];
  const failure = {
    failure: true,
    kind,
    error: encodeUtf8(error),
    attempt: jobs.attempt(row),
    atMs: s.logTimeMs,
    // A mistake ends an attempt, whereas a rollback is blocked after the last one has ended.
    startedMs: kind === FailureKind.STEP_MISTAKE ? jobs.startedMs(row) : 0,
    worker,
  };
  const change = Object.assign(new DocumentEdit(), failure);
  jobs.touch(row);
  jobs.setFailedMs(row, s.logTimeMs);
  changeDocument(s, row, change);
  recordFailure(s, row, change);
  park(run);
}

/** Parks a job that a worker may be running, for a cause that the worker does not know. */
export function interruptAndPark(run: Run, error: string, kind: FailureKind): void {
  revokeLease(run.s, run.row, StopCause.HELD);
  parkWithError(run, error, kind);
}

function parkForPin(run: Run): void {
  const error = `The job has given up, but was not rolled back, because the irreversible step ${quoted(pinOf(run))} has started. Retry the job, or cancel it with --undo-anyway or --force.`;
  parkWithError(run, error, FailureKind.ROLLBACK_BLOCKED);
}
