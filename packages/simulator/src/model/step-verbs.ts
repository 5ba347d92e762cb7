// The commands of durable steps in the model: writing steps, suspending a job and sending signals.

import { refusalOfAll } from "./admit.js";
import { chargeStep, enforcePerJobBudget, exceededBy, holdForBudget, isReport, nanos, reserve } from "./budgets.js";
import type { CommandOf, Outcome, StepUpdate, StepUpdateOutcome, StepWrite } from "./command.js";
import { continueCall } from "./continuation.js";
import { newHoldId } from "./holds.js";
import { addChild, hasBadTags, withInheritance } from "./inheritance.js";
import { addOutput } from "./output.js";
import { type Handlers, type Job, lockName, type State } from "./state.js";
import {
  changeStep,
  findStep,
  finishStep,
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

const kindOf = ({ wait, call }: StepWrite): string => (wait ? "wait" : call ? "call" : "run");

/** Returns the reason for which an update is rejected. */
function updateError(state: State, job: Job, { fence, steps, suspend }: StepUpdate): string | undefined {
  if (fence !== job.fence) return "STALE_FENCE";
  const kinds = new Map(job.steps.map(({ name, kind }) => [name, kind]));
  // Only the worker can finish an open `run` step, so nothing may wait for it.
  const awaitable = new Set(job.steps.filter((step) => step.kind !== "run" || !isOpen(step)).map(({ name }) => name));
  for (const write of steps) {
    if (write.handled && findStep(job, write.name)?.state !== "failed") return "STEP_CHANGED";
    if (write.handled) continue;
    const recorded = write.wait && findStep(job, write.name);
    if (recorded && recorded.question !== (write.wait!.question ?? "")) return "STEP_CHANGED";
    if ((kinds.get(write.name) ?? kindOf(write)) !== kindOf(write)) return "STEP_CHANGED";
    if (!kinds.has(write.name) && write.wait?.steps?.some((name) => !awaitable.has(name))) return "INVALID_VALUE";
    kinds.set(write.name, kindOf(write));
    if (!write.reserveUsd && !write.settle) awaitable.add(write.name);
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
  for (const write of given.steps) {
    const known = findStep(job, write.name);
    if (write.handled) known!.handledVersion ||= known!.version = ++job.stepsVersion;
    else if (kindOf(write) === "run") writeRun(state, job, write, spending);
    else if (!known && write.wait) startWait(state, job, write);
    else if (!known) startCall(state, job, write);
  }
  const attemptsLeft = Math.max(0, job.maxRetries - (job.attempt - job.attemptsBefore));
  enforceBudgets(state, job, spending);
  if (given.suspend && job.state === "active") suspend(state, job, given.suspend);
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

function suspend(state: State, job: Job, { steps, count }: NonNullable<StepUpdate["suspend"]>): void {
  job.attempt--;
  state.endLease(job);
  job.suspicion = undefined;
  job.resumes = true;
  job.suspension = { steps: steps.map((name) => findStep(job, name)!), count: count || 1 };
  updateSuspension(state, job);
}

/** Adds an open step. The caller must pass it to `changeStep` or `finishStep`. */
function addStep(state: State, job: Job, write: StepWrite): Step {
  const step: Step = {
    name: write.name,
    kind: kindOf(write),
    state: "open",
    result: "",
    errorReason: "",
    afterVersion: Math.min(write.afterVersion, job.stepsVersion),
    finishedVersion: 0,
    handledVersion: 0,
    version: 0,
    signals: write.wait?.signals ?? [],
    steps: write.wait?.steps ?? [],
    question: write.wait?.question ?? "",
    holdId: write.wait?.question ? newHoldId(state, job) : "",
    trigger: "",
    triggerName: "",
    approved: false,
    note: "",
    childJobId: "",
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

function writeRun(state: State, job: Job, write: StepWrite, spending: Spending): void {
  const { run, settle, reserveUsd } = write;
  const known = findStep(job, write.name);
  if (known && !isOpen(known)) return;
  const isReserved = known !== undefined && known.reservedNanos > 0;
  if (reserveUsd) return isReserved ? undefined : reserveFor(state, job, write, spending);
  if (settle && !isReserved && known?.settledFence === job.fence) return;
  const step = known ?? addStep(state, job, write);
  const usage = run?.usage ?? settle;
  spending.isUnreserved ||= !isReserved && isReport(usage);
  chargeStep(state, job, step, usage);
  if (run) return finishStep(state, job, step, run.error ? { state: "failed" } : { result: run.result });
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
  if (verdict === "granted") return changeStep(state, job, step, { reservedNanos: amount });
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
  const [first] = job.steps
    .filter((other) => step.steps.includes(other.name) && !isOpen(other))
    .sort((a, b) => a.finishedVersion - b.finishedVersion);
  const unread = job.signals.findIndex(({ name }) => step.signals.includes(name));
  if (first && first.finishedAtMs! <= (job.signals[unread]?.sentMs ?? Infinity))
    finishStep(state, job, step, { trigger: "step", triggerName: first.name });
  else if (unread >= 0) receiveSignal(state, job, step, job.signals.splice(unread, 1)[0]);
  else if (isLate(state, step)) finishStep(state, job, step, { trigger: "timeout" });
  else if (step.question) addOutput(job, "question", step.question);
}

function startCall(state: State, job: Job, write: StepWrite): void {
  const childJobId = addChild(state, job, write.call!.job, { detached: write.call!.detached ?? false }).jobId;
  const child = state.jobs.get(childJobId)!;
  child.inStartedWorkflow = child.usesSteps = true;
  changeStep(state, job, addStep(state, job, write), { childJobId });
}

function signal(state: State, { jobId, queue = "", uniqueKey = "", name, value }: CommandOf<"signal">): Outcome {
  const job = state.jobs.get(jobId || (state.holder(lockName(queue, uniqueKey)) ?? ""));
  if (!job) return { kind: "refused", code: "not_found", reason: "NOT_FOUND" };
  if (ended(job)) return wrongState;
  const sent = { name, value: value || "true", sentMs: state.nowMs };
  job.usesSteps = true;
  const step = job.steps.find((one) => one.signals.includes(name) && isOpen(one) && !isLate(state, one));
  if (step) receiveSignal(state, job, step, sent);
  else job.signals.push(sent);
  return { kind: "done", status: "", fields: { jobId: job.id, step: step?.name ?? "" } };
}
