// How a call keeps its child in the model, when either the parent or the child is retried.

import { cancelWithJob, handledAt, isFailedUndo, staysCancelling } from "./cancellation.js";
import type { CommandOf, Outcome } from "./command.js";
import { deadlock, failIfDeadlocked } from "./deadlocks.js";
import { retryFinishedJob } from "./operator-verbs.js";
import {
  addRollback,
  hasUndoneItsWork,
  hasUndosLeft,
  isRollbackUnfinished,
  isWithdrawn,
  markChildHasUndos,
  markChildUndone,
  requireUndo,
  rollbackOf,
} from "./rollback.js";
import type { Job, State } from "./state.js";
import { alignChild, changeStep, findStep, finishStep, followsAllHandled, isOpen, type Step } from "./steps.js";
import { unfinishedUndos } from "./unfinished-undos.js";
import { ended } from "./workflows.js";

/** Makes a failed or cancelled call wait for its child again, or lets such a function run again. */
export function reopenStep(state: State, job: Job, step: Step): void {
  const child = state.jobs.get(step.childJobId);
  const dormant = step.childJobId && (!child || ended(child)) ? "until leased" : undefined;
  step.onlyChecksChild = false;
  if (child) child.hasReportedUndos = false;
  if (step.finishedVersion < (rollbackOf(job)?.createdVersion ?? 0) && !isWithdrawn(step))
    changeStep(state, job, step, { state: "open", dormant });
  else
    changeStep(state, job, step, {
      inserted: step.inserted || isFailedUndo(step),
      state: "open",
      errorReason: "",
      childUndoUnfinished: false,
      finishedVersion: 0,
      handledVersion: 0,
      receivedVersion: 0,
      failures: 0,
      finishedAtMs: undefined,
      dormant,
    });
  if (!dormant) markChildUndone(job, step, false);
  if (step.kind === "run") step.made = ++state.made;
  else if (!dormant) state.endings.push(() => failIfDeadlocked(state, job, step));
}

/** Returns the calls that the leader has to continue. */
export function callsToContinue({ jobs }: State): CommandOf<"continueCall">[] {
  return [...jobs.values()].flatMap((job) =>
    job.steps
      .filter(({ dormant }) => dormant === "requested")
      .map(({ name, childJobId }) => ({ verb: "continueCall", jobId: childJobId, parentId: job.id, step: name })),
  );
}

export function continueCall(state: State, { jobId, parentId, step }: CommandOf<"continueCall">): Outcome {
  const parent = state.jobs.get(parentId);
  const call = parent && findStep(parent, step);
  if (!parent || !call?.dormant || call.childJobId !== jobId) return { kind: "silent" };
  const child = state.jobs.get(jobId);
  if (child) continueChild(state, parent, call, child);
  else {
    const childUndoUnfinished = call.blocksRollback;
    finishStep(state, parent, call, { state: "failed", errorReason: "CHILD_DELETED", childUndoUnfinished });
  }
  return { kind: "silent" };
}

function continueChild(state: State, parent: Job, call: Step, child: Job): void {
  const hasSkippedUndos = child.state !== "completed" && hasUndosLeft(child);
  const undos = {
    childUndoUnfinished: hasSkippedUndos || unfinishedUndos(child).length > 0,
    blocksRollback: hasSkippedUndos && !call.detached,
    childUndone: child.state !== "completed" && !call.detached && hasUndoneItsWork(child),
  };
  const cancel = () => cancelWithJob(state, parent, Object.assign(call, undos));
  const retry = (rollsBack = false) =>
    retryFinishedJob(state, child, { verb: "retry", jobId: child.id, keepSteps: rollsBack }, rollsBack);
  if (child.state === "completed") {
    if (hasUndosLeft(child)) markChildHasUndos(parent, call);
    finishStep(state, parent, call, { result: child.result, ...undos });
    if (rollbackOf(parent)) requireUndo(state, parent, call);
  } else if (rollbackOf(parent)) {
    const wasUndoing = continuesUndoing(child, {});
    const failure = { errorReason: "CHILD_UNDO_FAILED", childUndoUnfinished: true, blocksRollback: true };
    if (call.detached || !(wasUndoing || hasSkippedUndos)) cancel();
    else if (call.onlyChecksChild || retry(!wasUndoing).kind === "refused")
      finishStep(state, parent, call, { state: "failed", ...failure });
    else if (!wasUndoing) addRollback(state, child, undefined, true);
  } else {
    const outcome = retry();
    const errorReason = outcome === deadlock && unfinishedUndos(child).length === 0 ? "DEADLOCK" : "CHILD_DEAD";
    if (outcome.kind !== "refused") keepDelay(state, child);
    else if (child.state === "cancelled" && parent.cancellation?.calls.includes(call)) cancel();
    else finishStep(state, parent, call, { state: "failed", errorReason, ...undos });
  }
}

function keepDelay(state: State, child: Job): void {
  const dueMs = child.call!.dueMs;
  if (child.startedMs !== undefined || dueMs === undefined || dueMs <= state.nowMs) return;
  state.leaveLine(child);
  if (child.state !== "held") child.state = "scheduled";
  child.dueMs = dueMs;
  child.expireMs &&= dueMs + child.expireAfterMs!;
}

export function originOf(state: State, child: Job): [Job, Step] | undefined {
  const parent = state.jobs.get(child.parentId);
  const call = parent?.steps.find(({ childJobId }) => childJobId === child.id);
  return parent && call && !ended(parent) ? [parent, call] : undefined;
}

export function takesOutcome(parent: Job, call: Step): boolean {
  if (isOpen(call)) return true;
  const hasWonRace = parent.steps.some((step) => step.trigger === "step" && step.triggerName === call.name);
  const isUnhandled = call.state === "failed" && followsAllHandled(parent, call);
  return isUnhandled && parent.suspension !== undefined && !parent.cancellation && !hasWonRace;
}

/** Reports whether a finished job may be retried without its parent. */
export function mayRetryAlone(state: State, job: Job, options = {}): boolean {
  if (!job.call || job.call.detached) return true;
  const origin = originOf(state, job);
  const parent = state.jobs.get(job.parentId);
  if (parent && !ended(parent) && parent.holds.some(({ kind }) => kind !== "question")) return false;
  return (
    continuesUndoing(job, options) || (job.state !== "completed" && origin !== undefined && takesOutcome(...origin))
  );
}

/** Reports whether a retry only lets a finished job go on undoing its steps. */
function continuesUndoing(job: Job, { fromStep = "", fromStart = false, keepSteps = false }): boolean {
  if (rollbackOf(job)) return isRollbackUnfinished(job) && !fromStart && (!fromStep || keepSteps);
  const from = findStep(job, fromStep);
  if (keepSteps && from && from.state !== "completed" && unfinishedUndos(job).includes(from)) return true;
  const wasUndoing = job.state === "dead" && handledAt(job) < Infinity;
  return wasUndoing && (from !== undefined || !fromStep) && staysCancelling(job, from, fromStart, keepSteps);
}

/** Makes the parent wait for a child that runs again, if it still can. */
export function reattachChild(state: State, child: Job): void {
  const origin = originOf(state, child);
  if (!origin || !takesOutcome(...origin)) {
    child.hasReportedUndos = rollbackOf(child) !== undefined;
    return;
  }
  if (!isOpen(origin[1])) reopenStep(state, ...origin);
  origin[1].dormant = undefined;
  markChildUndone(...origin, false);
  child.inStartedWorkflow = true;
  if (origin[0].cancellation?.calls.includes(origin[1])) alignChild(state, ...origin);
}
