// Holds in the model, and the decisions that people make about them.

import { ancestorTotalsToChange, payersOf } from "./ancestors.js";
import { exceededBy, stillOverBudget } from "./budgets.js";
import type { CommandOf, Outcome } from "./command.js";
import { joinLimits, unknownLimit } from "./limits.js";
import { hasUndosLeft, rollbackOf, stepsToUndo, undosAllowRetry } from "./rollback.js";
import type { Handlers, Job, State } from "./state.js";
import {
  findStep,
  finishStep,
  follows,
  isLate,
  isOpenQuestion,
  isUnhandledFailure,
  reviseSteps,
  rewindSteps,
  type Step,
} from "./steps.js";
import { abandonsUndo, finalError } from "./unfinished-undos.js";
import { ended } from "./workflows.js";

export interface Hold {
  id: string;
  /** A `HoldKind` in lower case. */
  kind: string;
  reason: string;
  step?: string;
  nanos?: number;
  /** The limits that the amount of a reservation exceeded. */
  limits?: string[];
}

export const decisionCommands: Handlers = { approve: decide, reject: decide, revise: decide };

export const isQuestion = ({ kind }: Hold): boolean => kind === "question";
export const isBudgetHold = ({ kind }: Hold): boolean => ["budget", "job_budget", "reservation"].includes(kind);
export const needsDecision = ({ kind }: Hold): boolean =>
  ["operator", "handler", "policy", "max_iterations", "max_cost", "rejected", "repetition"].includes(kind);

export function newHoldId(state: State, job: Job): string {
  const id = `hold_${state.nowMs.toString(36)}_${job.seq.toString(36)}_${(job.holdIds.length + 1).toString(36)}`;
  job.holdIds.push(id);
  return id;
}

export function questionHold({ holdId, question, name }: Step): Hold {
  return { id: holdId, kind: "question", reason: question, step: name };
}

export function hold(state: State, job: Job, content: Omit<Hold, "id">): void {
  state.leaveLine(job);
  state.endLease(job);
  job.state = "held";
  job.holds.unshift({ ...content, id: newHoldId(state, job) });
  job.takesMerges = false;
  job.reservesFirst ||= content.kind === "reservation";
  if (isBudgetHold(job.holds[0])) state.budgetHeld.push(job);
  if (needsDecision(job.holds[0])) noteIntervention(state, job);
}

export function noteIntervention(state: State, job: Job): void {
  for (const totals of ancestorTotalsToChange(state, job)) totals.hasIntervention = true;
}

function removeHold(job: Job, over: Hold): void {
  job.holds = job.holds.filter((one) => one !== over);
}

/** Ends one hold. A job without other holds goes on waiting for its steps or its time, or becomes pending. */
export function endHold(state: State, job: Job, over: Hold): void {
  removeHold(job, over);
  if (isBudgetHold(over)) state.stopReviewing(job);
  if (job.holds.length > 0) return;
  if (job.suspension) job.state = "scheduled";
  else if ((job.dueMs ?? 0) <= state.nowMs) state.makePending(job);
  else job.state = job.failedMs === undefined ? "scheduled" : "retrying";
}

/** Holds a retried job again for what was not settled when it finished. */
export function restoreHolds(state: State, job: Job): void {
  for (const earlier of job.holds.splice(0).reverse())
    if (needsDecision(earlier) || (isBudgetHold(earlier) && stillOverBudget(state, job, earlier)))
      hold(state, job, earlier);
}

const replacesChild = {
  kind: "repetition",
  reason: "the job may replace a child job that was held, rejected or moved, or has not undone its steps",
};
const isCall = ({ kind }: Step): boolean => kind === "call";

/** Returns the hold of a retried job that would replace a stopped child, or use an approval for a second time. */
export function repetitionHold(
  state: State,
  job: Job,
  before: Pick<Job, "state" | "steps">,
  {
    changesCourse = false,
    hasOutdatedChild = false,
    overtakenCall,
  }: { changesCourse?: boolean; hasOutdatedChild?: boolean; overtakenCall?: string } = {},
): Omit<Hold, "id"> | undefined {
  if (overtakenCall)
    return {
      kind: "repetition",
      reason: `the child job of step "${overtakenCall}" would continue beside a step that may undo what it needs, unless you delete that child`,
    };
  const removed = before.steps.filter((step) => !job.steps.includes(step));
  const { hasApproval, hasIntervention } = state.totals.get(job) ?? {};
  const startsChild = job.hasUnrecordedChildren || removed.some(isCall);
  if (hasIntervention && startsChild) return replacesChild;
  const isApproved =
    (job.savedCheckpoint && (job.wasApproved || hasApproval)) ||
    job.steps.some((step) => step.approved || (isCall(step) && hasApproval)) ||
    payersOf(state, job).some((one) => one.job !== job && (one.wasApproved || one.totals!.hasApproval));
  const repeats = startsChild || before.state === "completed" || removed.some((step) => step.state === "completed");
  const reason = "the job may repeat work without asking for approval again";
  if ((isApproved && repeats) || (changesCourse && (isApproved || job.isCoveredByApproval)))
    return { kind: "repetition", reason };
  const hasNewKeys = startsChild || removed.some((step) => step.kind === "run" && step.state === "completed");
  if (job.isCoveredByApproval && hasNewKeys)
    return { kind: "repetition", reason: "the job would repeat approved work with new keys" };
  if (!hasOutdatedChild) return holdAfterRollback(job, before.steps);
  return { kind: "repetition", reason: "a child job would continue with input from a step that runs again" };
}

function holdAfterRollback(job: Job, before: Step[]): Omit<Hold, "id"> | undefined {
  const startsOver = before.some((step) => step.kind === "rollback" && !job.steps.includes(step));
  const hasSignal = job.signals.length > 0 || job.steps.some(({ trigger }) => trigger === "signal");
  if (!startsOver || !(hasSignal || job.savedCheckpoint)) return undefined;
  return {
    kind: "repetition",
    reason: "the job would start again with a signal or checkpoint from before its rollback",
  };
}

const refused = (reason: string, message?: string): Outcome => ({
  kind: "refused",
  code: reason === "NOT_FOUND" ? "not_found" : "failed_precondition",
  reason,
  message,
});

function decide(state: State, command: CommandOf<"approve" | "reject" | "revise">): Outcome {
  const { verb, jobId, holdId, note = "" } = command;
  const job = state.jobs.get(jobId);
  const cannotBe = `job "${jobId}" not found or cannot be ${verb === "approve" ? "approved" : "rejected"} from current state`;
  if (!job) return refused("NOT_FOUND", verb === "revise" ? `job "${jobId}" not found` : cannotBe);
  if (!holdId && job.state !== "held") return refused("WRONG_STATE", verb === "revise" ? undefined : cannotBe);
  const open = ended(job) ? [] : [...job.holds, ...job.steps.filter(isOpenQuestion).map(questionHold)];
  const decided = holdId ? open.find(({ id }) => id === holdId) : open[0];
  if (!decided) return refused("STALE_HOLD");
  if (isQuestion(decided)) {
    const step = findStep(job, decided.step!)!;
    if (!holdId || verb === "revise") return refused("WRONG_STATE");
    if (isLate(state, step)) return refused("STALE_HOLD");
    if (verb === "approve") for (const totals of ancestorTotalsToChange(state, job)) totals.hasApproval = true;
    job.wasApproved ||= verb === "approve";
    finishStep(state, job, step, { trigger: "answer", approved: verb === "approve", note });
  } else if (verb === "reject") reject(state, job, decided, note);
  else {
    const refusal =
      command.verb === "revise" ? revise(state, job, decided, command) : approve(state, job, decided, holdId);
    if (refusal) return refusal;
    if (needsDecision(decided) && decided.kind !== "repetition") {
      job.isCoveredByApproval = true;
      for (const totals of ancestorTotalsToChange(state, job)) totals.hasApproval = true;
    }
  }
  return { kind: "done", status: job.state };
}

function approve(state: State, job: Job, decided: Hold, holdId: string | undefined): Outcome | undefined {
  if (decided.kind === "reservation" && !holdId) return refused("WRONG_STATE");
  const refusal = releaseRefusal(state, job, decided, decided.limits);
  if (refusal) return refusal;
  if (decided.kind === "reservation") job.approved = decided;
  else if (isBudgetHold(decided)) job.overruled = true;
  if (decided.kind === "failed_sequence") job.attempt = job.attemptsBefore = 0;
  prepareRelease(state, job, decided);
  endHold(state, job, decided);
  return undefined;
}

function releaseRefusal(state: State, job: Job, decided: Hold, overruled: string[] = []): Outcome | undefined {
  if (decided.kind === "unknown_limit") return unknownLimit(state, job);
  if (!isBudgetHold(decided) || state.allNamespaces) return undefined;
  // The second word of a limit's name is its namespace.
  const isForbidden =
    overruled.some((name) => name.split(" ")[1] === "") || exceededBy(state, job, 1).some(({ isShared }) => isShared);
  return isForbidden ? { kind: "refused", code: "permission_denied", reason: "FORBIDDEN" } : undefined;
}

function prepareRelease(state: State, job: Job, decided: Hold): void {
  if (decided.kind === "unknown_limit" && job.uses.length === 0) joinLimits(state, job);
  if (decided.kind !== "failed_sequence") return;
  const before = { ...job };
  rewindSteps(state, job, {});
  const repetition = job.usesSteps && repetitionHold(state, job, before);
  if (repetition) hold(state, job, repetition);
}

function reject(state: State, job: Job, decided: Hold, note: string): void {
  if (decided.kind !== "rejected") {
    removeHold(job, decided);
    const reason = `a reviewer has rejected the job${decided.reason && ` (${decided.reason})`}`;
    hold(state, job, { kind: "rejected", reason });
  }
  if (note) job.note = note;
  const error = job.steps.some(({ undoKey }) => undoKey) ? finalError(job, "") : undefined;
  if (error) state.noteFailure(job, error, "");
  state.die(job, error ?? "job rejected");
}

/** Sends a held job back with another payload, another checkpoint or a note. */
function revise(state: State, job: Job, decided: Hold, command: CommandOf<"revise">): Outcome | undefined {
  const { payload, checkpoint, note, fromStep } = command;
  if (!payload && !checkpoint && !note) return { kind: "refused", code: "invalid_argument", reason: "REQUIRED" };
  const refusal = releaseRefusal(state, job, decided);
  if (refusal) return refusal;
  const hasRolledBack = rollbackOf(job) && (fromStep || command.fromStart) && !hasUndosLeft(job);
  if (job.cancellation && !hasRolledBack && (payload || checkpoint || fromStep || command.fromStart))
    return refused("WRONG_STATE");
  if (fromStep && !findStep(job, fromStep)) return refused("NOT_FOUND");
  if (hasRolledBack && !undosAllowRetry(job, command)) return refused("WRONG_STATE");
  if (job.holds.some(({ kind }) => kind === "failed_sequence") && abandonsUndo(job, command))
    return refused("WRONG_STATE");
  if ((payload || checkpoint) && job.steps.length > 0 && !(fromStep || command.fromStart || command.keepSteps))
    return { kind: "refused", code: "invalid_argument", reason: "REQUIRED" };
  const from = findStep(job, fromStep ?? "");
  const kept = job.steps.filter((step) => step !== from && !(from && follows(step, from)));
  const withUndos = [...stepsToUndo(job), ...job.steps.filter((step) => step.blocksRollback)];
  if (withUndos.some((step) => command.fromStart || !kept.includes(step))) return refused("WRONG_STATE");
  const usesOldInput = kept.some(
    (step) =>
      isCall(step) && (step.state === "open" || isUnhandledFailure(job, step) || state.totals.get(job)?.hasApproval),
  );
  if ((payload || checkpoint) && !command.fromStart && usesOldInput) return refused("WRONG_STATE");
  if (payload) job.payload = payload;
  if (checkpoint) job.checkpoint = job.savedCheckpoint = checkpoint;
  job.note = note;
  job.revisions++;
  job.attemptsBefore = job.attempt;
  job.approved = undefined;
  const before = job.steps;
  const calls = before.filter(isCall);
  reviseSteps(state, job, command);
  const afterRollback = holdAfterRollback(job, before);
  if (state.totals.get(job)?.hasIntervention && calls.some((call) => !job.steps.includes(call)))
    hold(state, job, replacesChild);
  else if (afterRollback) hold(state, job, afterRollback);
  prepareRelease(state, job, decided);
  for (const other of job.holds) if (other !== decided && !isQuestion(other)) other.id = newHoldId(state, job);
  endHold(state, job, decided);
  return undefined;
}
