// How a call keeps its child in the model, when either the parent or the child is retried.

import { cancelWithJob, handledAt, isFailedUndo, staysCancelling } from "./cancellation.js";
import type { CommandOf, Outcome } from "./command.js";
import { deadlock, failIfDeadlocked } from "./deadlocks.js";
import { retryFinishedJob } from "./operator-verbs.js";
import { isRollbackUnfinished, requireUndo, rollbackOf, stepsToUndo } from "./rollback.js";
import type { Job, State } from "./state.js";
import { alignChild, changeStep, findStep, finishStep, isOpen, isUnhandledFailure, type Step } from "./steps.js";
import { unfinishedUndos } from "./unfinished-undos.js";
import { ended } from "./workflows.js";

/** Makes a failed or cancelled call wait for its child again, or lets such a function run again. */
export function reopenStep(state: State, job: Job, step: Step): void {
  const child = state.jobs.get(step.childJobId);
  const dormant = step.childJobId && (!child || ended(child)) ? "until leased" : undefined;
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
  if (!child) finishStep(state, parent, call, { state: "failed", errorReason: "CHILD_DELETED" });
  else if (child.state === "completed") {
    finishStep(state, parent, call, { result: child.result, childUndoUnfinished: unfinishedUndos(child).length > 0 });
    call.childHasUndos = !call.detached && stepsToUndo(child).length > 0;
    if (rollbackOf(parent)) requireUndo(parent, call);
  } else if (rollbackOf(parent) && !continuesUndoing(child, {})) {
    call.childUndoUnfinished = stepsToUndo(child).length + unfinishedUndos(child).length > 0;
    cancelWithJob(state, parent, call);
  } else {
    const outcome = retryFinishedJob(state, child, { verb: "retry", jobId });
    const errorReason = outcome === deadlock ? "DEADLOCK" : "CHILD_DEAD";
    if (outcome.kind !== "refused") keepDelay(state, child);
    else if (child.state === "cancelled" && parent.cancellation?.calls.includes(call))
      cancelWithJob(state, parent, call);
    else if (unfinishedUndos(child).length > 0)
      finishStep(state, parent, call, { state: "failed", errorReason: "CHILD_DEAD", childUndoUnfinished: true });
    else finishStep(state, parent, call, { state: "failed", errorReason });
  }
  return { kind: "silent" };
}

function keepDelay(state: State, child: Job): void {
  const dueMs = child.call!.dueMs;
  if (child.startedMs !== undefined || dueMs === undefined || dueMs <= state.nowMs) return;
  state.leaveLine(child);
  if (child.state !== "held") child.state = "scheduled";
  child.dueMs = dueMs;
  child.expireMs &&= dueMs + child.expireAfterMs!;
}

function originOf(state: State, child: Job): [Job, Step] | undefined {
  const parent = state.jobs.get(child.parentId);
  const call = parent?.steps.find(({ childJobId }) => childJobId === child.id);
  return parent && call && !ended(parent) ? [parent, call] : undefined;
}

export function takesOutcome(parent: Job, call: Step): boolean {
  if (isOpen(call)) return true;
  const hasWonRace = parent.steps.some((step) => step.trigger === "step" && step.triggerName === call.name);
  return isUnhandledFailure(parent, call) && parent.suspension !== undefined && !parent.cancellation && !hasWonRace;
}

/** Reports whether a finished job may be retried without its parent. */
export function mayRetryAlone(state: State, job: Job, options = {}): boolean {
  if (!job.call || job.call.detached) return true;
  const origin = originOf(state, job);
  if (origin?.[0].holds.some(({ kind }) => kind !== "question")) return false;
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
  if (!origin || !takesOutcome(...origin)) return;
  if (!isOpen(origin[1])) reopenStep(state, ...origin);
  origin[1].dormant = undefined;
  child.inStartedWorkflow = true;
  if (origin[0].cancellation?.calls.includes(origin[1])) alignChild(state, ...origin);
}
