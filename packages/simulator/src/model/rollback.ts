// Declared undos in the model, and the rollback that runs them when a job would end as dead or cancelled.

import { chargeStep } from "./budgets.js";
import { endsWithChild, isJobCancelled, startCancelling, unhandled } from "./cancellation.js";
import type { Outcome, StepWrite } from "./command.js";
import { reopenStep } from "./continuation.js";
import type { Job, State } from "./state.js";
import { addStep } from "./step-verbs.js";
import {
  alignChild,
  changeStep,
  findStep,
  finishStep,
  follows,
  inOrderOfChange,
  isOpen,
  type Step,
  updateSuspension,
} from "./steps.js";
import { ended } from "./workflows.js";

export const rollbackOf = (job: Job): Step | undefined => findStep(job, "~rollback");
export const isUndo = ({ name }: { name: string }): boolean => name.endsWith("~undo");
export const isPartOfRollback = (step: Step): boolean => step.kind === "rollback" || isUndo(step);
export const blocksRollback = (step: Step): boolean => step.blocksRollback && !isOpen(step);
export const isWithdrawn = (step: Step): boolean => step.errorReason === "STEP_CANCELLED";

/** Returns the steps that have yet to be undone, latest first. */
export const stepsToUndo = (job: Job): Step[] =>
  job.steps
    .filter(
      ({ name, undoKey, childUndone }) =>
        undoKey && !childUndone && findStep(job, `${name}~undo`)?.state !== "completed",
    )
    .reverse();

export const hasUndosLeft = (job: Job): boolean =>
  stepsToUndo(job).length > 0 || job.steps.some((one) => one.blocksRollback);
export const isRollbackUnfinished = (job: Job): boolean => rollbackOf(job) !== undefined && hasUndosLeft(job);

/** Reports whether a child that has not completed leaves nothing for its call's undo to reverse. */
export function hasUndoneItsWork(child: Job): boolean {
  const work = child.steps.filter(({ kind, childJobId }) => kind === "run" || childJobId);
  if (work.length === 0 || hasUndosLeft(child)) return false;
  return work.some(({ undoKey }) => undoKey)
    ? work.every(({ undoKey, childHasUndos }) => undoKey || !childHasUndos)
    : work.every(({ childUndone }) => childUndone);
}

/** Records the undo of a call as completed if its child has been undone. */
export function skipNeedlessUndo(state: State, job: Job, call: Step): void {
  const name = `${call.name}~undo`;
  const isNeedless = call.undoKey && call.childUndone && !call.blocksRollback && !isOpen(call);
  if (!isNeedless || !rollbackOf(job) || findStep(job, name)) return;
  const record = addStep(state, job, { name, afterVersion: 0, inserted: true });
  changeStep(state, job, record, { kind: "run", state: "completed", childUndone: true });
}

export function markChildUndone(job: Job, call: Step, childUndone: boolean): void {
  if (call.childUndone === childUndone) return;
  Object.assign(call, { childUndone, version: ++job.stepsVersion });
  if (!isOpen(call)) call.childCheckedVersion = call.version;
}

export const onlyDeclaresUndo = ({ undoKey, begin, call, reserveUsd }: StepWrite): boolean =>
  Boolean(undoKey) && !begin && !call && !reserveUsd;

/** Gives a step its undo, unless the step has never started. */
export function declareUndo(state: State, job: Job, { name, undoKey }: StepWrite): void {
  const step = findStep(job, name);
  if (!undoKey || !step || step.undoVersion) return;
  const mayHaveRun = step.begunFence || step.failures > 0 || step.state === "completed" || isWithdrawn(step);
  if (!(step.kind === "run" ? mayHaveRun : step.childJobId)) return;
  step.undoKey = undoKey;
  step.undoVersion = step.version = ++job.stepsVersion;
  job.hadUndo = true;
  skipNeedlessUndo(state, job, step);
}

/** Makes a rollback need an undo for a call whose completed child has undos. */
export function requireUndo(state: State, job: Job, { name, childHasUndos, childJobId }: Step): void {
  if (childHasUndos && job.hadUndo) declareUndo(state, job, { name, afterVersion: 0, undoKey: childJobId });
}

/** Returns the reason for which the rules of undos reject a write. */
export function undoWriteError(job: Job, write: StepWrite): string | undefined {
  const step = findStep(job, write.name);
  if (onlyDeclaresUndo(write)) return step && (step.kind === "run" || endsWithChild(step)) ? undefined : "STEP_CHANGED";
  if (!rollbackOf(job)) return isUndo(write) ? "INVALID_VALUE" : undefined;
  const isFunction = write.begin || write.run || write.reserveUsd || write.settle;
  if (!isFunction || !job.steps.some((one) => one.undoKey && `${one.name}~undo` === write.name)) return "STEP_CHANGED";
  return !job.cancellation!.hasStartedUndos && job.steps.some(blocksRollback) ? "INVALID_VALUE" : undefined;
}

export function rollbackAckRefusal(job: Job): Outcome | undefined {
  const message = `Job "${job.id}" is rolling back, so it cannot complete. Run its undos, and then fail it with "final".`;
  return rollbackOf(job) && { kind: "refused", code: "failed_precondition", reason: "WRONG_STATE", message };
}

/** Starts a running job's rollback if it needs one, and reports whether it did. A cancelled job has no `error`. */
export function startRollback(state: State, job: Job, error?: string): boolean {
  const isBetweenUndos = hasCallerWithUndo(state, job) && callsThatMayAct(state, job).length > 0;
  if (rollbackOf(job) || (!job.steps.some(({ undoKey }) => undoKey) && !isBetweenUndos)) return false;
  job.resumes = true;
  addRollback(state, job, hasFailedOnlyForChildren(job) ? undefined : error);
  return true;
}

function hasFailedOnlyForChildren(job: Job): boolean {
  const cancellation = unhandled(job);
  if (!cancellation || cancellation.allowance > 0 || cancellation.renewals > 0) return false;
  if (job.steps.some((step) => step.kind === "run" && isOpen(step) && !step.undoKey)) return false;
  if (cancellation.protectedSteps.some((step) => step.state !== "completed")) return false;
  if (job.failedFence !== job.fence || job.steps.some((step) => step.inserted && isJobCancelled(step))) return false;
  const unseen = job.steps.filter((step) => step.handledVersion === 0);
  const lost = unseen.filter((step) => blocksRollback(step) || (step.errorReason === "CHILD_DELETED" && step.undoKey));
  return lost.length > 0 && unseen.every((step) => step.state !== "failed" || lost.includes(step));
}

export function callsThatMayRollBack(state: State, job: Job, orChildren = true): Step[] {
  return inOrderOfChange(job.steps).filter((step) => {
    const child = (isOpen(step) || isWithdrawn(step)) && endsWithChild(step) && state.jobs.get(step.childJobId);
    return child && !ended(child) && (child.hadUndo || (orChildren && child.steps.some(endsWithChild)));
  });
}

/**
 * Returns the calls whose children can act after they were cancelled. A job that was deleted with its queue may have lost
 * children in the same way, so it also counts the calls whose children it can no longer ask.
 */
export function callsThatMayAct(state: State, job: Job): Step[] {
  return inOrderOfChange(job.steps).filter((step) => {
    if (!(isOpen(step) || isWithdrawn(step)) || !endsWithChild(step)) return false;
    const child = state.unreported.get(step.childJobId) ?? state.jobs.get(step.childJobId);
    const isGone = state.tombstones.has(step.childJobId) || (isOpen(step) && (!child || ended(child)));
    if (state.unreported.has(job.id) && isGone) return true;
    return child && !ended(child) && (child.state === "active" || child.steps.length > 0 || child.hadUndo);
  });
}

export function mayLeaveUndos(state: State, job: Job): boolean {
  const children = callsThatMayRollBack(state, job).map(({ childJobId }) => state.jobs.get(childJobId)!);
  return children.some((child) => child.hadUndo || mayLeaveUndos(state, child));
}

export function markBlocking(job: Job, call: Step): void {
  Object.assign(call, { blocksRollback: true, version: ++job.stepsVersion });
  if (!isOpen(call)) Object.assign(call, { childUndoUnfinished: true, childCheckedVersion: call.version });
}

export function markChildHasUndos(job: Job, call: Step): void {
  if (call.childHasUndos || call.detached) return;
  Object.assign(call, { childHasUndos: true, version: ++job.stepsVersion });
  if (!isOpen(call)) call.childCheckedVersion = call.version;
}

export function addRollback(state: State, job: Job, error?: string, isRetry = false): void {
  const steps = inOrderOfChange(job.steps);
  const record = addStep(state, job, { name: "~rollback", afterVersion: 0, inserted: true });
  changeStep(state, job, record, { kind: "rollback", state: "completed" });
  job.rollbackError = error === "" ? "The job failed without an error message." : error;
  for (const step of steps.toReversed()) {
    if (!isOpen(step) || step.kind === "call") continue;
    chargeStep(state, job, step, undefined);
    finishStep(state, job, step, { state: "cancelled", errorReason: "STEP_CANCELLED" });
  }
  for (const step of steps)
    if (step.childJobId && !step.detached && (isWithdrawn(step) || blocksRollback(step))) {
      reopenStep(state, job, step);
      step.onlyChecksChild = !isRetry;
    }
  for (const step of steps) requireUndo(state, job, step);
  startCancelling(state, job);
}

/** Returns a running job to its queue if it has to roll back before it ends as cancelled, and reports whether it did. */
export function rollBackCancelled(state: State, job: Job): boolean {
  if (!startRollback(state, job)) return false;
  job.attemptsBefore = --job.attempt;
  state.endLease(job);
  state.makePending(job, "first");
  return true;
}

export const callsBeforeUndos = (job: Job): Step[] =>
  job.cancellation?.hasStartedUndos
    ? []
    : inOrderOfChange(job.steps).filter((one) => isOpen(one) && endsWithChild(one));

/** Cancels the children of a job that is rolling back, and suspends the job for them at the end of the command. */
export function stopChildren(state: State, job: Job): void {
  for (const step of inOrderOfChange(job.steps)) skipNeedlessUndo(state, job, step);
  job.cancellation!.calls = callsBeforeUndos(job).filter((call) => !call.uncancellable);
  for (const call of job.cancellation!.calls) alignChild(state, job, call);
  state.endings.push(() => {
    const steps = callsBeforeUndos(job);
    if (steps.length === 0 || (job.state !== "pending" && job.state !== "retrying")) return;
    state.leaveLine(job);
    job.dueMs = undefined;
    job.suspension = { steps, count: steps.length };
    for (const step of job.steps) step.dormant &&= "requested";
    updateSuspension(state, job);
  });
}

/** Reports whether a job was called, directly or through others, by an unfinished job with an undo. */
export function hasCallerWithUndo(state: State, job: Job): boolean {
  const parent = state.jobs.get(job.parentId);
  if (!parent || ended(parent) || !parent.steps.some((one) => one.childJobId === job.id && !one.detached)) return false;
  return parent.hadUndo || hasCallerWithUndo(state, parent);
}

/** Returns the error with which a job dies, given that of its last attempt. */
export function errorAfterRollback(job: Job, error: string): string {
  const names = stepsToUndo(job).map(({ name }) => `"${name}"`);
  if (names.length === 0) return rollbackOf(job) ? (job.rollbackError ?? "The job was cancelled.") : error;
  if (names.length > 10) names.splice(10, Infinity, `${names.length - 10} more`);
  const left = names.length === 1 ? `step ${names[0]} has` : `the steps ${names.join(", ")} have`;
  const [next] = stepsToUndo(job);
  const remedy =
    next.undoKey === next.childJobId
      ? `The child job of step ${names[0]} has completed, so it does not run its own undos. Give that call an undo, even one that does nothing`
      : "Fix the cause";
  const advice = rollbackOf(job)
    ? `The rollback has stopped, so ${left} not been undone. ${remedy}, and retry the job to continue the rollback.`
    : `The job has ended without a rollback, so ${left} not been undone. To roll it back, pause its queue, retry and cancel the job, and resume the queue. If the job is then held, approve it. If it has stopped the rollback of its parent, retry the parent instead.`;
  return error ? `${advice} The last error was: ${error}` : advice;
}

/** Reports whether a job's undos let it run again. It can continue its rollback, or repeat all that was undone or stopped. */
export function undosAllowRetry(
  job: Job,
  { fromStep = "", fromStart = false, keepSteps = false, force = false },
): boolean {
  const rollback = rollbackOf(job);
  if (force && !fromStart && !fromStep) return rollback !== undefined && job.steps.some(blocksRollback);
  if (!fromStart && (!fromStep || keepSteps)) return !rollback || (isRollbackUnfinished(job) && !fromStep);
  const from = findStep(job, fromStep)!;
  const mustUndo = (step: Step): boolean =>
    job.state === "cancelled" ? fromStart || step === from || follows(step, from) : job.state === "dead";
  if (!force && stepsToUndo(job).some((step) => rollback || mustUndo(step))) return false;
  if (!rollback || fromStart) return true;
  const wasStopped = (step: Step) =>
    step.state === "cancelled" && (step.childJobId || step.finishedVersion > rollback.createdVersion);
  return job.steps.every(
    (one) => one === from || follows(one, from) || isUndo(one) || !(one.undoKey || wasStopped(one)),
  );
}
