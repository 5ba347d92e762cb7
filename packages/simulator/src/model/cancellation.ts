// Cancellations that a handler can catch, in the model.

import type { StepWrite } from "./command.js";
import { reopenStep } from "./continuation.js";
import { endHold, isBudgetHold } from "./holds.js";
import { cancelJob } from "./operator-verbs.js";
import { hasUndosLeft, rollBackCancelled, rollbackOf, stepsToUndo, stopChildren } from "./rollback.js";
import type { Job, State } from "./state.js";
import { suspend } from "./step-verbs.js";
import {
  alignChild,
  finishStep,
  hasAttemptsLeft,
  inOrderOfChange,
  isOpen,
  removeSteps,
  type Step,
  updateSuspension,
} from "./steps.js";
import { ended } from "./workflows.js";

export interface Cancellation {
  /** The version of the job's steps, and the fencing token of its latest lease, at the request. */
  version: number;
  fence: number;
  /** The calls whose children are cancelled too. */
  calls: Step[];
  /** The steps that may be undoing a failure. `allowance` more of them may follow the version `protectedAfter`. */
  protectedSteps: Step[];
  allowance: number;
  protectedAfter: number;
  renewals: number;
  /** Whether a rollback has stopped waiting for children. */
  hasStartedUndos?: boolean;
}

export const isJobCancelled = (step: Step): boolean => step.errorReason === "JOB_CANCELLED";
export const endsWithChild = (step: Step): boolean => step.kind === "call" && !step.detached;
const jobCancelled = { state: "cancelled", errorReason: "JOB_CANCELLED" };

/** Returns the version at which the handler went on from its cancellation, or Infinity. */
export const handledAt = (job: Job): number =>
  Math.min(...job.steps.filter(isJobCancelled).map(({ handledVersion }) => handledVersion || Infinity));
const undoingSteps = (job: Job): Step[] => job.steps.filter((step) => step.createdVersion > handledAt(job));
export const unhandled = (job: Job): Cancellation | undefined =>
  handledAt(job) === Infinity && !rollbackOf(job) ? job.cancellation : undefined;

export const waitsForChild = (job: Job, step: Step): boolean =>
  endsWithChild(step) || job.steps.some((one) => step.steps.includes(one.name) && isOpen(one) && endsWithChild(one));

/** Returns the calls that must finish before the handler may undo its steps. */
export const cancellingCalls = (job: Job): Step[] =>
  outstandingCalls(job).filter((call) => unhandled(job) && (isCancelledToo(job, call) || hasReceivedCancellation(job)));

export const isCancelledToo = (job: Job, call: Step): boolean => job.cancellation?.calls.includes(call) === true;

function outstandingCalls(job: Job): Step[] {
  const hasLostRace = ({ name }: Step) => job.steps.some((race) => !isOpen(race) && race.steps.includes(name));
  return inOrderOfChange(job.steps)
    .filter((call) => isOpen(call) && endsWithChild(call))
    .filter((call) => isCancelledToo(job, call) || call.uncancellable || !hasLostRace(call));
}

export const allowsCancel = (one: Job["holds"][number]): boolean =>
  one.kind === "question" || one.kind === "failed_sequence" || isBudgetHold(one);

export function requestCancellation(
  state: State,
  job: Job,
  { reason = "", force = false, isOverBudget = false, letsAttemptFinish = false },
): void {
  const hasFailed = job.holds.some(({ kind }) => kind === "failed_sequence") && job.holds.every(allowsCancel);
  if (job.cancellation && !force) {
    const hasUndos = rollbackOf(job) ? hasUndosLeft(job) : stepsToUndo(job).length > 0;
    if (rollbackOf(job) ? hasUndos || !hasFailed : !isOverBudget || isAboutToReceive(job)) return;
    if (hasUndos) {
      noteInterruption(job);
      job.leaseLost = true;
      rollBackCancelled(state, job);
      return;
    }
  }
  if (reason) job.releaseReason = reason;
  if (force || job.cancellation || (job.steps.length === 0 && !letsAttemptFinish) || hasFailed) {
    job.isForced = force;
    cancelJob(state, job);
    job.isForced = false;
    return;
  }
  const wasSuspended = job.suspension !== undefined;
  startCancelling(state, job);
  if (wasSuspended) return shortenSuspension(state, job);
  if (job.state === "active" || job.state === "pending") return;
  job.dueMs = undefined;
  const reservation = job.holds.find(({ kind }) => kind === "reservation");
  if (reservation) endHold(state, job, reservation);
  if (job.holds.length === 0) state.makePending(job);
}

/** Cancels a cancelling job at the end of the command if it has no steps by then. */
export function cancelIfWithoutSteps(state: State, job: Job): void {
  if (!job.cancellation) return;
  state.endings.push(() => {
    if (state.jobs.has(job.id) && !ended(job) && job.steps.length === 0) cancelJob(state, job);
  });
}

export function startCancelling(state: State, job: Job): void {
  const cancellation: Cancellation = {
    version: job.stepsVersion,
    fence: job.fence,
    calls: [],
    protectedSteps: [],
    allowance: 0,
    protectedAfter: 0,
    renewals: 0,
  };
  job.cancellation = cancellation;
  if (rollbackOf(job)) return stopChildren(state, job);
  for (let version = 1; version <= job.stepsVersion; version++)
    for (const step of job.steps) {
      if (step.createdVersion === version) useAllowance(cancellation, step);
      const earlier = job.steps.filter((one) => one.createdVersion < version);
      if (setbackVersion(step) === version) allow(cancellation, earlier.length, version);
    }
  const doomed = inOrderOfChange(job.steps).filter((step) => isOpen(step) && step.createdVersion < handledAt(job));
  cancellation.calls = doomed.filter((step) => endsWithChild(step) && !cancellation.protectedSteps.includes(step));
  for (const call of cancellation.calls) alignChild(state, job, call);
  if (doomed.some(({ kind }) => kind === "question")) cancelWaits(state, job);
}

export const setbackVersion = (step: Step): number =>
  hasWaitedInVain(step) ? step.finishedVersion : step.handledVersion;

function hasWaitedInVain({ kind, state, trigger, approved, signals, steps }: Step): boolean {
  if (kind === "question") return state === "completed" && !approved;
  return trigger === "timeout" && signals.length + steps.length > 0;
}

export function noteFinished(job: Job, step: Step): void {
  const cancellation = unhandled(job);
  if (cancellation && step.steps.length === 0 && hasWaitedInVain(step))
    allow(cancellation, job.steps.length, job.stepsVersion);
}

function allow(cancellation: Cancellation, stepCount: number, version: number): void {
  if (cancellation.allowance === 0) cancellation.protectedAfter = version;
  cancellation.allowance = stepCount + 1;
}

function useAllowance(cancellation: Cancellation, step: Step): void {
  if (step.kind === "wait" || step.kind === "question") cancellation.allowance = 0;
  if (step.uncancellable) cancellation.protectedSteps.push(step);
  if (cancellation.allowance === 0 || step.afterVersion < cancellation.protectedAfter) return;
  cancellation.allowance--;
  cancellation.protectedSteps.push(step);
}

export function shortenSuspension(state: State, job: Job): void {
  const { suspension } = job;
  if (!suspension || !unhandled(job)) return;
  const finished = suspension.steps.filter((step) => !isOpen(step)).length;
  const children = suspension.steps.filter((step) => isOpen(step) && waitsForChild(job, step)).length;
  if (children > 0) suspension.count = Math.min(suspension.count, finished + children);
  else cancelWaits(state, job);
}

function cancelWaits(state: State, job: Job): void {
  const waits = inOrderOfChange(job.steps).filter(
    (one) => isOpen(one) && one.kind !== "run" && !waitsForChild(job, one),
  );
  for (const wait of waits) if (isOpen(wait)) finishStep(state, job, wait, jobCancelled);
}

export function cancelWithJob(state: State, job: Job, step: Step): void {
  if (!job.steps.some(isJobCancelled) && !rollbackOf(job)) cancelWaits(state, job);
  if (isOpen(step)) finishStep(state, job, step, jobCancelled);
}

/** Reports whether a write that starts or ends a step gets the outcome `JOB_CANCELLED` instead. */
export function isRefused(job: Job, write: StepWrite, open: Step | undefined): boolean {
  const cancellation = unhandled(job);
  if (!cancellation) return false;
  const rivals = job.steps.filter((one) => write.wait?.steps?.includes(one.name) && !isJobCancelled(one));
  if (write.wait) return !rivals.some(endsWithChild);
  const { protectedSteps, allowance, protectedAfter } = cancellation;
  if (write.uncancellable) return false;
  if (write.inserted && hasUnreachedWork(job, write.afterVersion, open)) return false;
  if (open ? protectedSteps.includes(open) : allowance > 0 && write.afterVersion >= protectedAfter) return false;
  if (write.call) return true;
  const failures = open?.failures ?? 0;
  if (write.run?.retryable) {
    if (open?.settledFence === job.fence && open.reservedNanos === 0) return false;
    const next = { failures: failures + 1, maxAttempts: write.maxAttempts || (open?.maxAttempts ?? 0) };
    return (failures > 0 && job.fence > cancellation.fence) || !hasAttemptsLeft(job, next);
  }
  if (failures > 0) return false;
  if (!write.begin && !write.reserveUsd) return false;
  return open?.begunFence !== job.fence && write.afterVersion >= (job.uncertainBefore ?? 0);
}

/** Reports whether a handler at this position has yet to reach a step that it may have to undo. */
function hasUnreachedWork(job: Job, position: number, own: Step | undefined): boolean {
  const isWork = (one: Step): boolean =>
    !isJobCancelled(one) || (one.childJobId ? Boolean(one.detached) : one.kind === "run" && !one.inserted);
  const decisive = inOrderOfChange(job.steps)
    .filter((one) => one !== own && (one.kind === "run" || one.kind === "call") && one.createdVersion > position)
    .findLast((one) => isWork(one) || (!one.childJobId && one.afterVersion <= position));
  return decisive !== undefined && isWork(decisive);
}

export function noteNewStep(job: Job, step: Step | undefined): void {
  const cancellation = unhandled(job);
  if (cancellation && step) useAllowance(cancellation, step);
}

export function noteHandled(job: Job): void {
  const cancellation = unhandled(job);
  if (!cancellation || cancellation.allowance > job.steps.length || cancellation.renewals === 3) return;
  cancellation.renewals++;
  allow(cancellation, job.steps.length, job.stepsVersion);
}

function isAboutToReceive(job: Job): boolean {
  const cancellation = unhandled(job);
  const running = job.steps.filter((step) => step.kind === "run" && isOpen(step));
  return (
    cancellation?.allowance === 0 && !running.some((one) => one.inserted || cancellation.protectedSteps.includes(one))
  );
}

/** Call this before a lease ends whose worker may be in the middle of a function. */
export function noteInterruption(job: Job): void {
  if (job.state === "active" && job.steps.length > 0 && (job.cancellation?.fence ?? Infinity) >= job.fence)
    job.uncertainBefore = job.stepsVersion + 1;
}

export const hasReceivedCancellation = (job: Job): boolean =>
  job.cancellation !== undefined && job.steps.some(isJobCancelled);

export const isFailedUndo = (step: Step): boolean =>
  step.childUndoUnfinished && step.errorReason === "CHILD_UNDO_FAILED";

/** Reports whether a retry could only let a job go on undoing its steps. */
export const isUndoing = (job: Job): boolean =>
  job.cancellation !== undefined &&
  !rollbackOf(job) &&
  job.steps.some((step) => isFailedUndo(step) || (hasReceivedCancellation(job) && step.handledVersion > 0));

/** Suspends a job whose handler has ended before its cancelled children, or returns the error of one that has died. */
export function awaitUndoingChildren(state: State, job: Job): "suspended" | { error: string } | undefined {
  const failed = inOrderOfChange(job.steps).find(isFailedUndo);
  if (!job.cancellation || rollbackOf(job) || !(failed || hasReceivedCancellation(job))) return undefined;
  const steps = outstandingCalls(job).map(({ name }) => name);
  if (steps.length > 0) {
    suspend(state, job, { steps, count: steps.length });
    return "suspended";
  }
  const cancelled = inOrderOfChange(job.steps).filter(isJobCancelled);
  const added = cancelled.find((step) => step.kind === "run" && step.inserted);
  const call = cancelled.find((step) => added && step.childJobId && step.createdVersion > added.afterVersion);
  if (!failed && added && call && unhandled(job))
    return {
      error: `The cancellation stopped the handler at the new step "${added.name}", so it has not undone step "${call.name}". If there is something to undo, move the new step into the same try block, and retry the job.`,
    };
  return (
    failed && {
      error: `The child job of step ${JSON.stringify(failed.name)} could not undo its steps. Retry this job to continue it. Its error was: ${failed.childError}`,
    }
  );
}

/** Reports whether a job whose handler has failed for good ends as cancelled, and not as dead. */
export function failsAsCancelled(job: Job): boolean {
  if (rollbackOf(job))
    return !job.rollbackError && !hasUndosLeft(job) && !job.steps.some((one) => one.childUndoUnfinished);
  if (!hasReceivedCancellation(job)) return false;
  const later = undoingSteps(job);
  if (handledAt(job) < Infinity && later.length === 0) return false;
  if (later.some((step) => step.state === "failed" || (step.kind === "run" && isOpen(step)))) return false;
  const { version } = job.cancellation!;
  return !job.steps.some((one) => one.state === "failed" && one.handledVersion === 0 && one.finishedVersion > version);
}

export const hasUndoneSteps = (job: Job): boolean => undoingSteps(job).length > 0;

/** Reports whether a retry lets a finished job go on with its cancellation. */
export function staysCancelling(job: Job, from: Step | undefined, fromStart: boolean, keepSteps: boolean): boolean {
  if (rollbackOf(job)) return !fromStart && (!from || keepSteps);
  if (!job.cancellation || fromStart || (job.state !== "dead" && job.state !== "held" && !hasUndoneSteps(job)))
    return false;
  return !from || (keepSteps ? !isJobCancelled(from) : undoingSteps(job).includes(from));
}

/** Lets a child continue whose parent waits for it again. */
export function withdrawCancellation(state: State, job: Job): void {
  const cancellation = unhandled(job);
  if (!cancellation) return;
  job.cancellation = undefined;
  for (const call of inOrderOfChange(cancellation.calls)) alignChild(state, job, call);
  if (job.suspension) job.suspension.count = 0;
  updateSuspension(state, job);
  if (!job.steps.some(isJobCancelled)) return;
  const cancelled = inOrderOfChange(job.steps).filter(
    (one) => isJobCancelled(one) || (isOpen(one) && one.steps.length > 0),
  );
  for (const { kind, name, deadlineMs } of cancelled)
    if (kind === "wait" && deadlineMs) job.keptDeadlines.set(name, deadlineMs);
  if (job.state === "active") {
    noteInterruption(job);
    job.leaseLost = true;
    state.makePending(job);
  }
  removeSteps(
    job,
    cancelled.filter((one) => !one.childJobId && !one.undoKey),
  );
  for (const step of cancelled.filter((one) => one.childJobId || one.undoKey)) reopenStep(state, job, step);
}
