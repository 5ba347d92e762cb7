// The commands of durable steps in the model: writing steps, suspending a job and sending signals.

import { refusalOfAll } from "./admit.js";
import { chargeStep, enforcePerJobBudget, exceededBy, holdForBudget, isReport, nanos, reserve } from "./budgets.js";
import {
  cancellingCalls,
  cancelWithJob,
  hasReceivedCancellation,
  isCancelledToo,
  isJobCancelled,
  isRefused,
  noteHandled,
  noteNewStep,
  shortenSuspension,
  unhandled,
} from "./cancellation.js";
import type { CommandOf, Outcome, StepUpdate, StepUpdateOutcome, StepWrite } from "./command.js";
import { continueCall } from "./continuation.js";
import { failIfDeadlocked } from "./deadlocks.js";
import { newHoldId } from "./holds.js";
import { addChild, hasBadTags, withInheritance } from "./inheritance.js";
import { cancelJob } from "./operator-verbs.js";
import { addOutput } from "./output.js";
import { callsBeforeUndos, declareUndo, onlyDeclaresUndo, rollbackOf, undoWriteError } from "./rollback.js";
import { type Handlers, type Job, lockName, type State } from "./state.js";
import {
  alignChild,
  changeStep,
  findStep,
  finishStep,
  hasAttemptsLeft,
  isLate,
  isOpen,
  receiveSignal,
  type Step,
  updateSuspension,
} from "./steps.js";
import { ended } from "./workflows.js";

export const stepCommands: Handlers = {
  writeSteps: (state, { updates }) => ({ kind: "stepsWritten", results: updates.map((one) => update(state, one)) }),
  signal,
  continueCall: (state, command) => continueCall(state, command),
};

const waitMsMax = 366 * 86_400_000;
const wrongState: Outcome = { kind: "refused", code: "failed_precondition", reason: "WRONG_STATE" };

const kindOf = ({ wait, call }: StepWrite): string =>
  wait?.question ? "question" : wait ? "wait" : call ? "call" : "run";
const asSet = (names: string[] = []): string => [...new Set(names)].sort().join();

/** Returns the reason for which an update is rejected. */
function updateError(state: State, job: Job, { fence, steps, suspend }: StepUpdate): string | undefined {
  if (fence !== job.fence) return "STALE_FENCE";
  const kinds = new Map(job.steps.map(({ name, kind }) => [name, kind]));
  // Only the worker can finish an open `run` step, so nothing may wait for it.
  const awaitable = new Set(job.steps.filter((step) => step.kind !== "run" || !isOpen(step)).map(({ name }) => name));
  for (const write of steps) {
    const ofUndos = undoWriteError(job, write);
    if (ofUndos) return ofUndos;
    if (onlyDeclaresUndo(write)) continue;
    const recorded = findStep(job, write.name);
    if (write.handled && recorded?.state !== "failed" && recorded?.state !== "cancelled") return "STEP_CHANGED";
    if (write.skipSignal && (recorded?.kind !== "wait" || (hasSignal(recorded, write) && isFollowed(job, recorded))))
      return "STEP_CHANGED";
    if (write.cancel) awaitable.add(write.name);
    if (write.handled || write.skipSignal || (write.cancel && kinds.has(write.name))) continue;
    const { question = "", signals, steps: awaited } = write.wait ?? {};
    const isSame = (one: Step) =>
      one.question === question && asSet(one.signals) === asSet(signals) && asSet(one.steps) === asSet(awaited);
    if (write.wait && recorded && !isSame(recorded)) return "STEP_CHANGED";
    if ((kinds.get(write.name) ?? kindOf(write)) !== kindOf(write)) return "STEP_CHANGED";
    if (!kinds.has(write.name) && write.wait?.steps?.some((name) => !awaitable.has(name))) return "INVALID_VALUE";
    kinds.set(write.name, kindOf(write));
    if (!write.reserveUsd && !write.settle && !write.begin && !write.run?.retryable) awaitable.add(write.name);
  }
  if (suspend?.steps.some((name) => !awaitable.has(name))) return "INVALID_VALUE";
  const children = steps.flatMap(({ name, call }) => (call && !findStep(job, name) ? call.job : []));
  if (children.some((child) => hasBadTags(job, child))) return "INVALID_VALUE";
  return refusalOfAll(
    state,
    children.map((child) => withInheritance(job, child)),
    true,
  )?.reason;
}

/** What the writes of one update have asked of the job's budgets. */
interface Spending {
  /** The first reservation for which a budget wants to hold the job. */
  held?: { step: string; nanos: number; limits: string[] };
  mustWait?: boolean;
  /** Whether a step without a reservation has reported usage. */
  isUnreserved?: boolean;
}

function update(state: State, given: StepUpdate): StepUpdateOutcome {
  const job = state.jobs.get(given.jobId);
  if (job?.state !== "active") return { error: "WRONG_STATE" };
  const error = updateError(state, job, given);
  if (error) return { error };
  const spending: Spending = {};
  const reacts = given.steps.some(({ name, handled, cancel }) => {
    const step = findStep(job, name)!;
    if (handled) return step.handledVersion === 0;
    return cancel && hasReceivedCancellation(job) && isCancelledToo(job, step) && isOpen(step);
  });
  const undoes = rollbackOf(job) && !given.steps.every(onlyDeclaresUndo);
  const calls = (undoes ? callsBeforeUndos(job) : reacts ? cancellingCalls(job) : []).map(({ name }) => name);
  if (undoes && calls.length === 0) job.cancellation!.hasStartedUndos = true;
  for (const write of given.steps.filter(({ run, settle }) => calls.length === 0 || run || settle)) {
    const known = findStep(job, write.name);
    if (write.handled) markHandled(job, known!, write.afterVersion);
    else if (write.cancel) cancelStep(state, job, known ?? addStep(state, job, write));
    else if (write.skipSignal) skipSignal(state, job, known!, write);
    else if (!known || (known.kind === "run" && isOpen(known) && !onlyDeclaresUndo(write))) {
      if (isRefused(job, write, known)) refuseStep(state, job, write, spending);
      else if (write.wait) startWait(state, job, write);
      else if (write.call) startCall(state, job, write);
      else writeRun(state, job, write, spending);
      if (!known) noteNewStep(job, findStep(job, write.name));
    }
    declareUndo(state, job, write);
  }
  const attemptsLeft = Math.max(0, job.maxRetries - (job.attempt - job.attemptsBefore));
  enforceBudgets(state, job, spending);
  const until = calls.length > 0 ? { steps: calls, count: calls.length } : given.suspend;
  if (until && job.state === "active") suspend(state, job, until);
  return job.state === "active"
    ? { state: job.state, attemptsLeft, mustWait: spending.mustWait }
    : { state: job.state };
}

/** A job is not held for a reservation while its other reservations are open, because it would forfeit them. */
function enforceBudgets(state: State, job: Job, { held, isUnreserved }: Spending): void {
  if (isUnreserved) enforcePerJobBudget(state, job);
  if (held === undefined || job.state !== "active" || job.steps.some((step) => step.reservedNanos > 0)) return;
  job.attempt--;
  job.approved = undefined;
  holdForBudget(state, job, { kind: "reservation", reason: "reservation", ...held });
}

export function suspend(state: State, job: Job, { steps, count }: NonNullable<StepUpdate["suspend"]>): void {
  job.attempt--;
  state.endLease(job);
  job.suspicion = undefined;
  job.resumes = true;
  job.suspension = { steps: steps.map((name) => findStep(job, name)!), count: count || 1 };
  job.uncertainBefore = 0;
  updateSuspension(state, job);
  for (const name of steps) failIfDeadlocked(state, job, findStep(job, name)!);
  shortenSuspension(state, job);
}

/** Adds an open step. The caller must pass it to `changeStep` or `finishStep`. */
export function addStep(state: State, job: Job, write: StepWrite, asks = true): Step {
  const step: Step = {
    undoKey: "",
    undoVersion: 0,
    blocksRollback: false,
    childHasUndos: false,
    childUndone: false,
    childCheckedVersion: 0,
    name: write.name,
    kind: kindOf(write),
    state: "open",
    result: "",
    errorReason: "",
    afterVersion: Math.min(write.afterVersion, job.stepsVersion),
    finishedVersion: 0,
    handledVersion: 0,
    receivedVersion: 0,
    fingerprint: "",
    failures: 0,
    maxAttempts: write.maxAttempts ?? 0,
    inserted: write.inserted ?? false,
    skippedSignals: 0,
    uncancellable: write.uncancellable ?? false,
    version: 0,
    createdVersion: job.stepsVersion + 1,
    signals: write.wait?.signals ?? [],
    steps: write.wait?.steps ?? [],
    question: write.wait?.question ?? "",
    holdId: asks && write.wait?.question ? newHoldId(state, job) : "",
    trigger: "",
    triggerName: "",
    approved: false,
    note: "",
    childJobId: "",
    childUndoUnfinished: false,
    detached: write.call?.detached ?? false,
    costNanos: 0,
    reservedNanos: 0,
    costEstimated: false,
    made: ++state.made,
  };
  job.steps.push(step);
  job.inStartedWorkflow = true;
  job.usesSteps = true;
  return step;
}

function refuseStep(state: State, job: Job, write: StepWrite, spending: Spending): void {
  const step = findStep(job, write.name) ?? addStep(state, job, write, false);
  if (write.wait) step.deadlineMs = job.keptDeadlines.get(step.name);
  if (write.wait) job.keptDeadlines.delete(step.name);
  if (write.run && (step.reservedNanos > 0 || step.settledFence !== job.fence)) {
    spending.isUnreserved ||= step.reservedNanos === 0 && isReport(write.run.usage);
    chargeStep(state, job, step, write.run.usage);
  }
  if (step.version === 0) changeStep(state, job, step);
  // A race that never starts does not watch its steps, so it ends in its own turn and not together with one of them.
  const { steps } = step;
  step.steps = [];
  cancelWithJob(state, job, step);
  step.steps = steps;
}

function writeRun(state: State, job: Job, write: StepWrite, spending: Spending): void {
  const { run, settle, reserveUsd } = write;
  const known = findStep(job, write.name);
  if (known && !isOpen(known)) return;
  const isReserved = known !== undefined && known.reservedNanos > 0;
  if (reserveUsd) return isReserved ? undefined : reserveFor(state, job, write, spending);
  if ((settle || run?.retryable) && !isReserved && known?.settledFence === job.fence) return;
  const step = known ?? addStep(state, job, write);
  const maxAttempts = write.maxAttempts || step.maxAttempts;
  if (write.begin) {
    step.begunFence = job.fence;
    return known?.maxAttempts === maxAttempts ? undefined : changeStep(state, job, step, { maxAttempts });
  }
  step.maxAttempts = maxAttempts;
  const usage = run?.usage ?? settle;
  spending.isUnreserved ||= !isReserved && isReport(usage);
  chargeStep(state, job, step, usage);
  if (run) Object.assign(step, { failures: step.failures + Number(!!run.error), errorReason: "", begunFence: 0 });
  if (run && !(run.retryable && hasAttemptsLeft(job, step)))
    return finishStep(state, job, step, run.error ? { state: "failed" } : { result: run.result });
  changeStep(state, job, step, { settledFence: job.fence });
}

function reserveFor(state: State, job: Job, write: StepWrite, spending: Spending): void {
  const amount = nanos(write.reserveUsd!);
  const verdict = reserve(state, job, write.name, amount);
  if (verdict === "hold")
    spending.held ??= {
      step: write.name,
      nanos: amount,
      limits: exceededBy(state, job, amount).map(({ name }) => name),
    };
  if (verdict === "hold" || verdict === "wait") {
    spending.mustWait = true;
    return;
  }
  const step = findStep(job, write.name) ?? addStep(state, job, write);
  if (verdict === "granted") return changeStep(state, job, step, { reservedNanos: amount, begunFence: job.fence });
  if (step.version === 0) changeStep(state, job, step);
  finishStep(state, job, step, { state: "failed", errorReason: "BUDGET_EXCEEDED" });
}

/** A wait finishes at once if one of its steps has finished, if one of its signals is unread, or if it has no time. */
function startWait(state: State, job: Job, write: StepWrite): void {
  const step = addStep(state, job, write);
  const { deadlineMs, timeoutMs = waitMsMax } = write.wait!;
  step.deadlineMs = job.keptDeadlines.get(step.name) ?? deadlineMs ?? state.nowMs + timeoutMs;
  job.keptDeadlines.delete(step.name);
  changeStep(state, job, step);
  awaitOutcome(state, job, step);
}

function awaitOutcome(state: State, job: Job, step: Step): void {
  const [first] = job.steps
    .filter((other) => step.steps.includes(other.name) && !isOpen(other) && !(isJobCancelled(other) && unhandled(job)))
    .sort((a, b) => a.finishedVersion - b.finishedVersion);
  const unread = job.signals.findIndex(({ name }) => step.signals.includes(name));
  if (first && first.finishedAtMs! <= (job.signals[unread]?.sentMs ?? Infinity))
    finishStep(state, job, step, { trigger: "step", triggerName: first.name });
  else if (unread >= 0) receiveSignal(state, job, step, job.signals.splice(unread, 1)[0]);
  else if (isLate(state, step)) finishStep(state, job, step, { trigger: "timeout" });
  else if (step.question) addOutput(job, "question", step.question);
  for (const name of step.steps) failIfDeadlocked(state, job, findStep(job, name)!);
}

function waitFor(state: State, job: Job, signal: string): Step | undefined {
  const waits = job.steps.filter((one) => one.signals.includes(signal) && isOpen(one) && !isLate(state, one));
  return waits.sort((a, b) => b.afterVersion - a.afterVersion || a.version - b.version)[0];
}

function markHandled(job: Job, step: Step, position: number): void {
  if (step.handledVersion > 0) return;
  step.receivedVersion = Math.min(position, job.stepsVersion);
  step.handledVersion = step.version = ++job.stepsVersion;
  noteHandled(job);
}

const hasSignal = (wait: Step, { afterVersion }: StepWrite): boolean =>
  wait.trigger === "signal" && wait.finishedVersion === afterVersion;
const isFollowed = (job: Job, step: Step): boolean =>
  job.steps.some(
    (one) => one.afterVersion >= step.finishedVersion || (one.trigger === "step" && one.triggerName === step.name),
  );
const noSignal = { trigger: "", triggerName: "", result: "" };

/** A wait that has already taken a signal gives it back, unless the job has gone on since. */
function cancelStep(state: State, job: Job, step: Step): void {
  const cancelled = { state: "cancelled", errorReason: "STEP_CANCELLED" };
  if (step.version === 0) changeStep(state, job, step, cancelled);
  else if (isOpen(step)) {
    chargeStep(state, job, step, undefined);
    finishStep(state, job, step, cancelled);
    alignChild(state, job, step);
  } else if (step.state === "failed" && step.handledVersion === 0) changeStep(state, job, step, cancelled);
  else if (step.trigger === "signal" && !isFollowed(job, step)) {
    const returned = { name: step.triggerName, value: step.result, sentMs: step.finishedAtMs! };
    job.stepsVersion++;
    changeStep(state, job, step, { ...cancelled, ...noSignal });
    const other = waitFor(state, job, returned.name);
    if (other) receiveSignal(state, job, other, returned);
    else job.signals.unshift(returned);
  }
}

function skipSignal(state: State, job: Job, wait: Step, write: StepWrite): void {
  if (!hasSignal(wait, write)) return;
  const value = wait.result.length > 100 ? "a large value" : `the value ${JSON.stringify(wait.result)}`;
  addOutput(job, "log", `The step skipped the signal "${wait.triggerName}" with ${value}: ${write.skipSignal}`);
  const open = { state: "open", finishedVersion: 0, finishedAtMs: undefined };
  changeStep(state, job, wait, { ...open, ...noSignal, skippedSignals: wait.skippedSignals + 1 });
  awaitOutcome(state, job, wait);
}

function startCall(state: State, job: Job, write: StepWrite): void {
  const childJobId = addChild(state, job, write.call!.job, { detached: write.call!.detached ?? false }).jobId;
  const child = state.jobs.get(childJobId)!;
  child.inStartedWorkflow = child.usesSteps = true;
  const call = addStep(state, job, write);
  changeStep(state, job, call, { childJobId });
  if (!failIfDeadlocked(state, job, call)) return;
  child.releaseReason = "it would have waited for its own parent";
  cancelJob(state, child);
}

function signal(state: State, { jobId, queue = "", uniqueKey = "", name, value }: CommandOf<"signal">): Outcome {
  const holder = jobId ? undefined : state.holder(lockName(queue, uniqueKey));
  const job = state.jobs.get(jobId || (holder ?? ""));
  if (!job && holder) return wrongState; // A unique period can outlast the retention of its job.
  if (!job) return { kind: "refused", code: "not_found", reason: "NOT_FOUND" };
  if (ended(job)) return wrongState;
  const sent = { name, value: value || "true", sentMs: state.nowMs };
  job.usesSteps = true;
  const step = waitFor(state, job, name);
  if (step) receiveSignal(state, job, step, sent);
  else job.signals.push(sent);
  return { kind: "done", status: "", fields: { jobId: job.id, step: step?.name ?? "" } };
}
