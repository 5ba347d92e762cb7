// Durable steps in the model: their records, what finishes them, and when a suspended job resumes. `step-verbs.ts` has
// the commands. Nothing is indexed, so every rule looks through all of a job's steps.

import { charge, chargeStep, reservedBy } from "./budgets.js";
import {
  cancellingCalls,
  cancelWithJob,
  handledAt,
  hasUndoneSteps,
  isFailedUndo,
  isJobCancelled,
  isUndoing,
  noteFinished,
  requestCancellation,
  setbackVersion,
  startCancelling,
  staysCancelling,
  waitsForChild,
  withdrawCancellation,
} from "./cancellation.js";
import type { CommandOf, StepRecord, StepsRecord } from "./command.js";
import { originOf, reopenStep } from "./continuation.js";
import { isQuestion, noteIntervention, questionHold } from "./holds.js";
import {
  blocksRollback,
  callsThatMayAct,
  callsThatMayRollBack,
  hasCallerWithUndo,
  hasUndoneItsWork,
  hasUndosLeft,
  isPartOfRollback,
  isRollbackUnfinished,
  isUndo,
  isWithdrawn,
  markBlocking,
  markChildHasUndos,
  markChildUndone,
  mayLeaveUndos,
  requireUndo,
  rollbackOf,
  skipNeedlessUndo,
} from "./rollback.js";
import type { Job, State } from "./state.js";
import { overtakenCalls, unfinishedUndos } from "./unfinished-undos.js";
import { ended, type JobOutcome } from "./workflows.js";

export interface Signal {
  name: string;
  value: string;
  sentMs: number;
}

export interface Step extends StepRecord {
  /** See `State.made`. */
  made: number;
  /** The version of the job's steps at this step's latest change. */
  version: number;
  createdVersion: number;
  /** The fencing token of the lease under which a failure of the step's function was last reported. */
  settledFence?: number;
  /** The fencing token of the lease under which the worker has said that the step's function is running. */
  begunFence?: number;
  /** The error of a call's child that could not undo its steps. */
  childError?: string;
  /** Set for an open call whose child has finished or is gone. A lease of the job asks the leader to continue it. */
  dormant?: "until leased" | "requested";
  /** Whether a rollback has reopened the call, and not a retry. */
  onlyChecksChild?: boolean;
}

export const isOpen = (step: Step): boolean => step.state === "open";
export const isOpenQuestion = (step: Step): boolean => isOpen(step) && step.question !== "";
export const findStep = (job: Job, name: string): Step | undefined => job.steps.find((step) => step.name === name);

/** Changes a step, which increases the version of the job's steps. */
export function changeStep(state: State, job: Job, step: Step, change: Partial<Step> = {}): void {
  const { errorReason, childError } = step;
  const keepsOutcome = isOpen(step) && step.finishedVersion > 0 && rollbackOf(job);
  Object.assign(step, change, { version: ++job.stepsVersion });
  if (isOpen(step)) return;
  if (keepsOutcome) {
    Object.assign(step, { errorReason, childError, childCheckedVersion: step.version, dormant: undefined });
    step.state = isJobCancelled(step) ? "cancelled" : "failed";
  } else Object.assign(step, { finishedAtMs: state.nowMs, finishedVersion: step.version, dormant: undefined });
}

export const inOrderOfChange = (steps: Step[]): Step[] => steps.toSorted((a, b) => a.version - b.version);

/** Finishes a step and the waits for it, and resumes the job if it has been waiting for that. */
export function finishStep(state: State, job: Job, step: Step, outcome: Partial<Step>): void {
  changeStep(state, job, step, { state: "completed", ...outcome });
  noteFinished(job, step);
  const finished = [step.name];
  for (const triggerName of finished)
    for (const wait of job.steps.filter((one) => isOpen(one) && one.steps.includes(triggerName))) {
      if (isJobCancelled(step) && waitsForChild(job, wait)) continue;
      const trigger = isLate(state, wait) ? { trigger: "timeout" } : { trigger: "step", triggerName };
      changeStep(state, job, wait, isJobCancelled(step) ? outcome : { state: "completed", ...trigger });
      noteFinished(job, wait);
      finished.push(wait.name);
    }
  skipNeedlessUndo(state, job, step);
  if (!step.inserted) job.attemptsBefore = job.attempt - (job.state === "active" ? 1 : 0);
  updateSuspension(state, job);
}

export function hasAttemptsLeft(job: Job, { failures, maxAttempts }: Pick<Step, "failures" | "maxAttempts">): boolean {
  const isOverJobLimit = job.attempt - job.attemptsBefore >= Math.max(maxAttempts, job.maxRetries);
  return failures < (maxAttempts || job.maxRetries) && !isOverJobLimit;
}

/** Counts a failing attempt for the functions that were running, and returns how many attempts the job has in total. */
export function interruptFunctions(state: State, job: Job): number {
  const open = job.steps.filter((step) => step.kind === "run" && isOpen(step));
  const running = open.filter(({ begunFence }) => begunFence === job.fence).sort((a, b) => a.made - b.made);
  for (const step of running) Object.assign(step, { failures: step.failures + 1, errorReason: "INTERRUPTED" });
  const failed = running.filter((step) => !hasAttemptsLeft(job, step));
  for (const step of running) {
    if (failed.includes(step)) chargeStep(state, job, step, undefined);
    changeStep(state, job, step, { state: failed.includes(step) ? "failed" : "open" });
  }
  if (failed.some(({ inserted }) => !inserted)) job.attemptsBefore = job.attempt;
  return Math.max(job.maxRetries, ...open.map((step) => (isOpen(step) ? step.maxAttempts : 1)));
}

/** Fails the functions with a single attempt that a release has cut short. */
export function failSingleAttempts(state: State, job: Job): void {
  const running = job.steps.filter((step) => step.kind === "run" && isOpen(step) && step.begunFence === job.fence);
  for (const step of running.sort((a, b) => a.made - b.made)) {
    if ((step.maxAttempts || job.maxRetries) > 1) continue;
    chargeStep(state, job, step, undefined);
    finishStep(state, job, step, { state: "failed", failures: step.failures + 1, errorReason: "INTERRUPTED" });
  }
}

/** Reports whether a wait's deadline has come. It can then only time out, even if there has been no tick yet. */
export function isLate(state: State, { deadlineMs = Infinity }: Step): boolean {
  return deadlineMs <= state.nowMs;
}

export function receiveSignal(state: State, job: Job, step: Step, signal: Signal): void {
  finishStep(state, job, step, { trigger: "signal", triggerName: signal.name, result: signal.value });
}

/** Gives a suspended job the state that its steps call for. A job that an operator holds stays held. */
export function updateSuspension(state: State, job: Job): void {
  if (!job.suspension) return;
  const { steps, count } = job.suspension;
  const isOver = steps.filter((step) => !isOpen(step)).length >= count;
  const calls = isOver ? cancellingCalls(job) : [];
  if (calls.length > 0) {
    job.suspension = { steps: calls, count: calls.length };
    return updateSuspension(state, job);
  }
  if (isOver) job.suspension = undefined;
  const question = isOver ? undefined : job.steps.find((step) => steps.includes(step) && isOpenQuestion(step));
  job.holds = [...job.holds.filter((one) => !isQuestion(one)), ...(question ? [questionHold(question)] : [])];
  if (job.holds.length > 0) job.state = "held";
  else if (isOver) state.makePending(job);
  else job.state = "scheduled";
}

/** Charges the whole reservations of a job whose lease has ended. */
export function forfeitReservations(state: State, job: Job): void {
  const reserved = reservedBy([job]);
  if (reserved === 0) return;
  charge(state, job, { costUsd: reserved / 1e9 }, false, true);
  job.agentCostNanos += reserved;
  for (const step of inOrderOfChange(job.steps).filter(({ reservedNanos }) => reservedNanos > 0))
    changeStep(state, job, step, {
      costNanos: step.costNanos + step.reservedNanos,
      reservedNanos: 0,
      costEstimated: true,
    });
}

/** Cancels a job's open steps, and at the end of the command their children, unless these are detached. */
export function closeSteps(state: State, job: Job, among = job.steps): void {
  job.suspension = undefined;
  for (const step of inOrderOfChange(among).filter(isOpen)) {
    changeStep(state, job, step, { state: "cancelled" });
    if (!(step.uncancellable && job.cancellation && !job.isForced)) alignChild(state, job, step);
  }
}

/** Makes a call's child agree with the call at the end of the command. */
export function alignChild(state: State, job: Job, step: Step): void {
  if (!step.childJobId || step.detached) return;
  const force = job.isForced;
  state.endings.push(() => {
    const child = state.jobs.get(step.childJobId);
    if (!child || ended(child)) return;
    const letsAttemptFinish = child.state === "active" && hasCallerWithUndo(state, child);
    const reason = rollbackOf(job) ? "its parent is rolling back" : "its parent is being cancelled";
    if (!isOpen(step) || !job.steps.includes(step))
      requestCancellation(state, child, { reason: "its parent no longer waits for it", force, letsAttemptFinish });
    else if (job.cancellation?.calls.includes(step)) requestCancellation(state, child, { reason, letsAttemptFinish });
    else withdrawCancellation(state, child);
  });
}

const wasLeftOpen = (step: Step): boolean => step.state === "cancelled" && step.errorReason !== "STEP_CANCELLED";

/** Writes the outcome of a child into the step that called it, unless that step has finished. */
export function reportToParent(state: State, child: Job, outcome: JobOutcome, result: string, error = ""): void {
  const isBelowUndo = hasCallerWithUndo(state, child);
  if (outcome !== "succeeded" && (child.isForced || isBelowUndo))
    for (const call of isBelowUndo
      ? callsThatMayAct(state, child)
      : callsThatMayRollBack(state, child, child.hadUndo === true))
      markBlocking(child, call);
  const wasUndoing = outcome === "failed" && isUndoing(child);
  const wasRollingBack = outcome === "failed" && isRollbackUnfinished(child);
  const hasSkippedUndos = outcome !== "succeeded" && hasUndosLeft(child);
  const childUndoUnfinished = hasSkippedUndos || (outcome !== "deleted" && unfinishedUndos(child).length > 0);
  const childHasUndos = child.steps.some((one) =>
    outcome === "succeeded"
      ? one.childHasUndos || one.undoKey || one.blocksRollback
      : one.childHasUndos && !one.undoKey,
  );
  const [caller, call] = originOf(state, child) ?? [];
  if (caller && call && hasSkippedUndos && (isOpen(call) || isWithdrawn(call)) && !call.detached)
    markBlocking(caller, call);
  else if (child.call && childUndoUnfinished && !(call && isOpen(call)) && !child.hasReportedUndos)
    noteIntervention(state, child);
  child.hasReportedUndos = false;
  const leavesUndos = outcome === "succeeded" && mayLeaveUndos(state, child);
  if (caller && call && (isOpen(call) || isWithdrawn(call)) && (childHasUndos || leavesUndos))
    markChildHasUndos(caller, call);
  const childUndone = outcome !== "succeeded" && !call?.detached && hasUndoneItsWork(child);
  if (caller && call && !isOpen(call) && isWithdrawn(call) && childUndone) markChildUndone(caller, call, true);
  const errorReason = { failed: "CHILD_DEAD", cancelled: "CHILD_CANCELLED", deleted: "CHILD_DELETED" }[
    outcome as string
  ];
  state.endings.push(() => {
    const parent = state.jobs.get(child.parentId);
    const step = parent?.steps.find((one) => one.childJobId === child.id && isOpen(one));
    if (!parent || !step) return;
    step.childUndoUnfinished = childUndoUnfinished;
    step.blocksRollback = hasSkippedUndos && !step.detached;
    const isUndoFailure = wasRollingBack || (wasUndoing && parent.cancellation?.calls.includes(step));
    step.childUndone = childUndone && !isUndoFailure;
    if (outcome === "cancelled" && parent.cancellation?.calls.includes(step)) cancelWithJob(state, parent, step);
    else if (isUndoFailure) {
      const childError = error.slice(0, 1024) || "The child job is dead.";
      finishStep(state, parent, step, {
        state: "failed",
        errorReason: "CHILD_UNDO_FAILED",
        childError,
        childUndoUnfinished: true,
        blocksRollback: !step.detached,
      });
    } else finishStep(state, parent, step, errorReason ? { state: "failed", errorReason } : { result });
    if (rollbackOf(parent)) requireUndo(state, parent, step);
  });
}

export function follows(later: Step, earlier: Step): boolean {
  const version = earlier.state === "completed" ? earlier.finishedVersion : earlier.handledVersion;
  return version > 0 && version <= later.afterVersion;
}

/** Reports whether a step started after the job had handled all the failures that it ever handled. */
export const followsAllHandled = (job: Job, step: Step): boolean =>
  handledSteps(job).every((other) => follows(step, other));

/** Of the steps that a cancellation has ended, only the first to be handled counts. */
const handledSteps = (job: Job): Step[] =>
  job.steps.filter((one) => one.handledVersion > 0 && (!isJobCancelled(one) || one.handledVersion === handledAt(job)));

export const isUnhandledFailure = (job: Job, step: Step): boolean =>
  (step.state === "failed" && followsAllHandled(job, step)) || isFailedUndo(step);

/** Reports whether a finished job has completed or compensated, so that a plain retry is rejected. */
export function needsFromStep(job: Job): boolean {
  if (rollbackOf(job)) return false;
  if (job.state === "completed") return job.steps.length > 0;
  if (job.state === "dead" && job.steps.some(isFailedUndo)) return false;
  if (job.state === "cancelled" && hasUndoneSteps(job)) return true;
  if (job.failedFence !== job.fence) return false;
  const later = job.steps.filter((step) => followsAllHandled(job, step));
  const last = inOrderOfChange(handledSteps(job)).at(-1);
  if (!last || later.length === 0 || later.some((step) => step.state === "failed" || wasLeftOpen(step))) return false;
  if (isJobCancelled(last)) return job.steps.some((step) => step.state === "failed" && step.handledVersion === 0);
  const isCancelledLater = (step: Step): boolean => isJobCancelled(step) && step.finishedVersion > last.handledVersion;
  return job.state === "dead" || !job.steps.some(isCancelledLater);
}

type RetryOptions = Partial<{
  fromStep: string;
  fromStart: boolean;
  keepSteps: boolean;
  force: boolean;
  rollsBack: boolean;
}>;

/** Selects the steps that a retry repeats, and the cancelled ones that it continues. */
function selectSteps(
  job: Job,
  { fromStep = "", fromStart = false, keepSteps = false, force = false, rollsBack = false }: RetryOptions,
) {
  const from = findStep(job, fromStep);
  const isRepeated = (step: Step): boolean => {
    if (rollsBack) return false;
    if (rollbackOf(job) && !from && !fromStart)
      return (isUndo(step) && step.state === "failed") || (blocksRollback(step) && !force);
    // A race is decided again if its winner runs again.
    if (fromStart || (step.trigger === "step" && isRepeated(findStep(job, step.triggerName)!))) return true;
    if (from) return step === from || (!keepSteps && (follows(step, from) || isPartOfRollback(step)));
    return isUnhandledFailure(job, step);
  };
  const isCancelling = !rollsBack && staysCancelling(job, from, fromStart, keepSteps);
  const isContinued = (step: Step): boolean =>
    isCancelling || rollsBack
      ? (wasLeftOpen(step) && !isJobCancelled(step) && !(force && rollbackOf(job) && blocksRollback(step))) ||
        (!rollsBack && !rollbackOf(job) && isFailedUndo(step))
      : wasLeftOpen(step);
  const runsAgain = (step: Step): boolean => isRepeated(step) || isContinued(step);
  return { from, isCancelling, isRepeated, isContinued, runsAgain };
}

/** Reports whether a retry from a step repeats a setback and the work after it, but keeps work from before it. */
export function keepsUndoneWork(job: Job, options: RetryOptions): boolean {
  const { from, runsAgain } = selectSteps(job, options);
  const work = job.steps.filter(({ kind, state }) => state === "completed" && (kind === "run" || kind === "call"));
  const setbacks = (from ? job.steps.filter(runsAgain) : [])
    .map(setbackVersion)
    .filter((version) => work.some((one) => runsAgain(one) && !isUndo(one) && one.afterVersion >= version));
  return work.some((one) => !runsAgain(one) && one.finishedVersion < Math.max(...setbacks));
}

/**
 * Removes the steps that a retry of a finished job runs again, except that a call continues its child unless the operator
 * has asked for a new one. The signals that they had taken become unread. It returns what may need a reviewer.
 */
export function rewindSteps(state: State, job: Job, options: RetryOptions) {
  const { fromStart = false, keepSteps = false, force = false } = options;
  const { from, isCancelling, isRepeated, isContinued, runsAgain } = selectSteps(job, options);
  const isUnfinishedCall = ({ childJobId, state }: Step): boolean => childJobId !== "" && state !== "completed";
  const continuesUndo = rollbackOf(job) ? blocksRollback : isFailedUndo;
  const startsOver = (fromStart || from !== undefined) && !keepSteps;
  const losesKey = (step: Step): boolean =>
    startsOver && step.kind === "run" && step.state === "cancelled" && runsAgain(step) && mayBeVoided(job, step);
  const runsUndo = !rollbackOf(job) && unfinishedUndos(job).some(runsAgain);
  const precedesSetbacks = ({ createdVersion }: Step): boolean =>
    job.steps.every((one) => createdVersion < (setbackVersion(one) || Infinity));
  const risks = {
    overtakenCall: overtakenCalls(job).find(
      (call) => runsUndo && precedesSetbacks(call) && isContinued(call) && !isRepeated(call),
    )?.name,
    changesCourse: job.steps.some(
      (one) =>
        losesKey(one) ||
        (one.state === "failed" &&
          isRepeated(one) &&
          !followsAllHandled(job, one) &&
          !continuesUndo(one) &&
          !isUndo(one)),
    ),
    hasOutdatedChild: keepSteps && job.steps.some((one) => from && isUnfinishedCall(one) && follows(one, from)),
  };
  if (from || fromStart) job.keptDeadlines.clear();
  const cancelled = job.steps.filter((step) => isContinued(step) && !isRepeated(step));
  for (const { kind, name, question, deadlineMs } of cancelled)
    if (kind === "wait" && !question && deadlineMs) job.keptDeadlines.set(name, deadlineMs);
  const undone = inOrderOfChange(job.steps).filter((step) => isRepeated(step) || cancelled.includes(step));
  const isReplaced = (step: Step): boolean => isRepeated(step) && (fromStart || (from !== undefined && !keepSteps));
  const keepsUndo = (step: Step): boolean => step.undoKey !== "" && step.state !== "completed" && !startsOver;
  const continued = undone.filter((step) => (isUnfinishedCall(step) && !isReplaced(step)) || keepsUndo(step));
  removeSteps(
    job,
    undone.filter((step) => !continued.includes(step)),
    startsOver,
  );
  for (const call of force && !startsOver ? inOrderOfChange(job.steps).filter(blocksRollback) : []) {
    call.childCheckedVersion = call.version = ++job.stepsVersion;
    call.blocksRollback = call.childUndoUnfinished = false;
    call.childUndone = true;
    call.errorReason ||= "JOB_CANCELLED";
  }
  for (const call of continued) reopenStep(state, job, call);
  if (job.state === "completed")
    for (const step of job.steps)
      if (!continued.includes(step))
        Object.assign(step, { undoKey: "", undoVersion: step.undoVersion || step.finishedVersion });
  if (ended(job)) {
    job.hadUndo = job.steps.some(({ undoKey }) => undoKey);
    for (const step of job.steps) step.begunFence = 0;
  }
  job.cancellation = undefined;
  if (isCancelling) startCancelling(state, job);
  const isWanted = (call: Step): boolean => !call.dormant && !job.cancellation?.calls.includes(call);
  if (ended(job)) for (const call of continued.filter(isWanted)) alignChild(state, job, call);
  return risks;
}

/** Removes the steps that a reviewer has chosen, all questions if the job gets new input, and what waits for either. */
export function reviseSteps(
  state: State,
  job: Job,
  { payload, checkpoint, fromStep = "", fromStart }: CommandOf<"revise">,
): void {
  const from = findStep(job, fromStep);
  const isRemoved = (step: Step): boolean => {
    const needed = isOpen(step) ? step.steps : step.trigger === "step" ? [step.triggerName] : [];
    if (fromStart || needed.some((name) => isRemoved(findStep(job, name)!))) return true;
    if (step.question && (payload || checkpoint)) return true;
    return step === from || (from !== undefined && (follows(step, from) || isPartOfRollback(step)));
  };
  if (from || fromStart) job.keptDeadlines.clear();
  const removed = inOrderOfChange(job.steps).filter(isRemoved);
  if (removed.length === 0) return;
  closeSteps(state, job, removed);
  if (removed.some(isPartOfRollback)) job.cancellation = undefined;
  job.holds = job.holds.filter((one) => !isQuestion(one));
  removeSteps(job, removed, Boolean(from || fromStart));
}

/** Reports whether a rollback covers a failed or cancelled step, or the handler has gone on after it. */
function mayBeVoided(job: Job, { name, undoKey, errorReason, finishedVersion }: Step): boolean {
  if (rollbackOf(job) && (undoKey || isUndo({ name }))) return true;
  const version = errorReason === "STEP_CANCELLED" ? "createdVersion" : "handledVersion";
  return job.steps.some((one) => one[version] > finishedVersion);
}

export function removeSteps(job: Job, removed: Step[], startsOver = false): void {
  const renewed = removed.filter((step) => step.state === "completed" || (startsOver && mayBeVoided(job, step)));
  const isUndone = startsOver && rollbackOf(job) !== undefined;
  job.steps = job.steps.filter((step) => !removed.includes(step));
  job.stepsVersion = Math.max(0, ...job.steps.map(({ version }) => version));
  job.uncertainBefore &&= Math.min(job.uncertainBefore, job.stepsVersion + 1);
  for (const { name, kind, undoKey } of renewed)
    if (kind === "run" || (isUndone && undoKey)) {
      job.generations[name] = (job.generations[name] ?? 0) + 1;
      job.keptDeadlines.delete(name);
    }
  const waits = removed.filter(({ trigger }) => trigger === "signal");
  job.signals.unshift(
    ...waits.map((wait) => ({ name: wait.triggerName, value: wait.result, sentMs: wait.finishedAtMs! })),
  );
}

export function stepsRecord({ steps, signals, generations }: Job): StepsRecord {
  return {
    generations,
    steps: steps.map(
      ({
        made: _made,
        version: _version,
        createdVersion: _createdVersion,
        settledFence: _settledFence,
        begunFence: _begunFence,
        dormant: _dormant,
        onlyChecksChild: _onlyChecksChild,
        childError: _childError,
        ...record
      }) => record,
    ),
    unreadSignals: signals.map(({ name, value }) => ({ name, value })),
  };
}
