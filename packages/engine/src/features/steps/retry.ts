// A retry continues a workflow with the same keys and children. It opens the failed steps whose errors ended the handler,
// and the steps that the job's end has cancelled. Nothing else that is recorded ever changes.

import { StepKind, StepState, UndoState } from "@corvo/gen/corvo/v1/step_pb.js";
import { FailureReason } from "@corvo/gen/corvo/v1/worker_pb.js";
import { formatJobId, quoted, type Refusal, refuse, Verb } from "@corvo/protocol";
import { updateFacts } from "../../core/document.js";
import type { End, JobRef, RetryOptions } from "../../core/hooks.js";
import type { ArchivedJob } from "../../core/job-view.js";
import { makePending } from "../../core/lists.js";
import type { State } from "../../core/state.js";
import { encodeUtf8, noBytes, textOf } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { JobState, Suspicion } from "../../core/tables/job-table.js";
import { isFinished } from "../../lifecycle/finished-jobs.js";
import { restoreHolds } from "../../lifecycle/holds.js";
import { markStartedWorkflow, partOfUndo } from "../../lifecycle/workflow-jobs.js";
import { addContinuation, attachChild, awaitChild } from "./continuation.js";
import { awaitEarlyUndo, holderOf, reopenEarlyUndos, retryEarlyUndos, undosThatPark } from "./early-undos.js";
import { advanceSoon, endParking, rest, stopEnding } from "./ending.js";
import { forgetKeptChildren } from "./kept-children.js";
import { retryAsNew } from "./new-job.js";
import { finishStep } from "./outcomes.js";
import { findOrigin, hasUndos, reportToAncestors, reviewPins } from "./pins.js";
import {
  changeStep,
  enqueuesChild,
  findStep,
  readStep,
  readStepFacts,
  type StepFields,
  type StoredStep,
} from "./records.js";
import { archivedWorkflow, type History, liveWorkflow, restoreJournal } from "./restore.js";
import { endingOf, findRun, type Run, type Step, stepsOf, updateWorkflow, usesSteps } from "./tables.js";
import { currentUndo, setUndoState } from "./undos.js";
import { outcomeOfChild, restartWait, resumeOverdueWaits } from "./waits.js";

/** Returns the steps that a retry opens again. */
export function reopenedSteps({ facts, steps }: History): StoredStep[] {
  const failed = new Set(facts.failedSteps);
  return steps.filter(
    ({ name, state }) => state === StepState.CANCELLED || (state === StepState.FAILED && failed.has(name)),
  );
}

/** Returns why one of the failures that have ended a handler has to stay, as a clause. */
function obstacleOfFailures(history: History): string | undefined {
  const latestStarts = new Map<string, StoredStep>();
  for (const step of history.steps) {
    // The calls of one `callAll` share a branch, and are one call that their group stands for.
    if (step.name.includes("/", step.branch.length)) continue;
    if (step.createdVersion > (latestStarts.get(step.branch)?.createdVersion ?? 0)) latestStarts.set(step.branch, step);
  }
  const byName = new Map(history.steps.map((step) => [step.name, step]));
  for (const step of reopenedSteps(history).filter(({ state }) => state === StepState.FAILED)) {
    const { childObstacle, isUndone } = byName.get(step.child) ?? step;
    if (isUndone) return `step ${quoted(step.name)} has been undone`;
    if (childObstacle !== "") return `the child job of step ${quoted(step.name)} ${childObstacle}`;
    const branches = ["", ...Array.from(step.branch.matchAll(/\//g), ({ index }) => step.branch.slice(0, index + 1))];
    const later = branches
      .map((branch) => latestStarts.get(branch))
      .find((one) => one && one.createdVersion > step.finishedVersion);
    if (later)
      return `the handler has acted on the failure of step ${quoted(step.name)} by starting ${quoted(later.name)}`;
  }
  return undefined;
}

/** Returns why a child that is ending will never run again, as the end of a sentence about it. */
export function obstacleOfChild(run: Run): string | undefined {
  const { hasUndone, failedSteps } = run.journal.load();
  if (hasUndone) return "has run an undo";
  const obstacle = failedSteps.length === 0 ? undefined : obstacleOfFailures(liveWorkflow(run));
  return obstacle && "has a failure that a retry cannot open again";
}

/** Reports whether a job that these exhausted steps have ended is parked, instead of being dead. */
export function isWorthParking(run: Run, failedSteps: readonly string[]): boolean {
  const lacksResult = (name: string): boolean => {
    const step = findStep(run, name);
    return step !== undefined && Boolean(readStepFacts(holderOf(run, step)).childLacksResult);
  };
  return hasUndos(run) || failedSteps.some(lacksResult);
}

/** Tells the reader of an error that is about to park a job if a retry cannot help. */
export function warnOfFinalFailure(s: State, row: number, error: Uint8Array, end: End): Uint8Array | undefined {
  const run = findRun(s, row);
  if (!run || end.change.reason !== FailureReason.EXHAUSTED || endingOf(run) !== 0) return undefined;
  if (!isWorthParking(run, end.failedSteps ?? [])) return undefined;
  const { facts, steps } = liveWorkflow(run);
  const obstacle = obstacleOfFailures({ facts: { ...facts, failedSteps: [...(end.failedSteps ?? [])] }, steps });
  return obstacle === undefined
    ? undefined
    : encodeUtf8(`${textOf(error)} (You can only cancel this job, because ${obstacle}.)`);
}

function cannotContinue(id: string, obstacle: string, remedy: string): Refusal {
  return refuse("WRONG_STATE", `Job "${id}" cannot continue, because ${obstacle}. ${remedy}`);
}

const startAgain = `To start again as a new job, retry it with "as_new" (--as-new).`;

/** Returns why a parked job, or one that is held instead of dying, cannot continue. */
export function unfinishedRefusal(run: Run): Refusal | undefined {
  const id = run.s.jobId(run.row);
  const history = liveWorkflow(run);
  const hasRolledBack = endingOf(run) !== 0 && history.facts.hasUndone;
  const obstacle = hasRolledBack ? "it has run an undo" : obstacleOfFailures(history);
  return obstacle === undefined ? undefined : cannotContinue(id, obstacle, "You can only cancel it.");
}

/** Returns an error if a new job has taken the place of a finished one. */
export function replacedRefusal(job: ArchivedJob): Refusal | undefined {
  const retriedAs = job.document.retriedAsText;
  if (retriedAs === "") return undefined;
  const message = `Job "${job.id}" has already been retried as job "${retriedAs}". Retry that job instead.`;
  return refuse("WRONG_STATE", message);
}

/** Returns why a finished job cannot run again. Only its parent can ask for that if it is a child or an undo job. */
export function finishedRefusal(job: ArchivedJob, isForParent: boolean): Refusal | undefined {
  const replaced = replacedRefusal(job);
  if (replaced !== undefined || (job.jobFlags & usesSteps) === 0) return replaced;
  const { id } = job;
  const { hasParentStep, parentStepText, detached } = job.document;
  if (hasParentStep && !detached && !isForParent) {
    const owner = `step ${quoted(parentStepText)} of job "${job.request.parentId}"`;
    const message = `Job "${id}" belongs to ${owner}. Retry that job instead, or if it has completed, retry this one with "as_new" (--as-new).`;
    return refuse("WRONG_STATE", message, { field: "job_id" });
  }
  const history = archivedWorkflow(job);
  if (history.steps.length === 0) return undefined;
  // A parent asks for a completed child only if it lacks the result, which a replay then gives again.
  if (job.state === JobState.completed)
    return isForParent ? undefined : cannotContinue(id, "it has completed", startAgain);
  const obstacle = history.facts.hasUndone ? "it or one of its children has run an undo" : obstacleOfFailures(history);
  return obstacle === undefined ? undefined : cannotContinue(id, obstacle, startAgain);
}

export function admitRetry(s: State, job: ArchivedJob): Refusal | undefined {
  return isFinished(job.state) ? finishedRefusal(job, s.command.verb === Verb.CONTINUE_CALL) : undefined;
}

/** Returns why a retry of an unfinished job is rejected, if it is for a reason that concerns steps. */
export function liveRetryRefusal(s: State, row: number, { asNew, skipUndo }: RetryOptions): Refusal | undefined {
  const id = s.jobId(row);
  if (asNew) {
    const message = `Job "${id}" has not finished, so a new job cannot take its place. Cancel it first.`;
    return refuse("WRONG_STATE", message, { field: "as_new" });
  }
  const isEnding = s.job(row).document.ending !== 0;
  const parked = s.jobs.state(row) === JobState.parked ? findRun(s, row) : undefined;
  if (parked && isEnding) return undefined;
  if (skipUndo && !(parked && undosThatPark(parked).length > 0)) return noFailedUndo(id);
  if (parked) return unfinishedRefusal(parked);
  if (!isEnding || s.jobs.state(row) === JobState.held) return undefined;
  return refuse("WRONG_STATE", `Job "${id}" has begun to end. Retry it when it has finished or is parked.`);
}

function noFailedUndo(id: string): Refusal {
  const message = `Job "${id}" was not parked by an undo, so there is none to skip. Retry it without "skip_undo".`;
  return refuse("WRONG_STATE", message, { field: "skip_undo" });
}

/** Handles the retries that plain jobs do not have: that of a parked job, and that as a new job. */
export function handleRetry(s: State, row: number, options: RetryOptions): Refusal | JobRef | undefined {
  if (row < 0 && options.skipUndo) return noFailedUndo(formatJobId(s.foundCreatedMs, s.foundSeq));
  if (row < 0) return options.asNew ? retryAsNew(s, options.fromStep) : undefined;
  const refusal = liveRetryRefusal(s, row, options);
  if (refusal !== undefined || s.jobs.state(row) !== JobState.parked) return refusal;
  const run = findRun(s, row)!;
  s.emitJobEvent(EventType.retried, row);
  endParking(run);
  if (endingOf(run) !== 0) continueRollback(run, options.skipUndo);
  else {
    makePending(s, row);
    s.jobs.setAttempt(row, 0);
    s.jobs.setFailedMs(row, 0);
    s.jobs.setSuspicion(row, Suspicion.none);
    updateFacts(s, row, { attemptsBefore: 0 });
    retryEarlyUndos(run, Boolean(options.skipUndo));
    reopen(run);
  }
  return { seq: s.jobs.seq(row), createdMs: s.jobs.createdMs(row) };
}

function continueRollback(run: Run, skipsUndo = false): void {
  const undo = currentUndo(run)!;
  const hasJob = undo.load().jobId !== "";
  setUndoState(run, undo, skipsUndo ? UndoState.SKIPPED : hasJob ? UndoState.STARTED : UndoState.RECORDED);
  if (hasJob && !skipsUndo) {
    run.journal.children++;
    addContinuation(run, 0);
  }
  run.journal.hasAnnouncedRollback = false;
  rest(run);
  reportToAncestors(run);
  advanceSoon(run);
}

/** Gives a finished or deleted job its steps back, and connects it with a parent that waits for it. */
export function reviveWorkflow(s: State, row: number, job: ArchivedJob): void {
  if ((job.jobFlags & usesSteps) === 0) return;
  s.jobs.setFlag(row, usesSteps);
  if (s.job(row).document.hasParentStep) markStartedWorkflow(s, row, (job.jobFlags & partOfUndo) !== 0);
  const run = restoreJournal(s, row, job);
  if (!isFinished(job.state)) return; // See `undelete/workflows.ts`.
  const origin = findOrigin(s, row);
  if (origin?.step.isDormant) attachChild(origin.run, origin.step, row);
  if (run === undefined) return;
  awaitEarlyUndo(run);
  reopen(run, job.state === JobState.completed);
}

const withoutOutcome: StepFields = {
  state: StepState.OPEN,
  error: "",
  reason: 0,
  failures: 0,
  finishedVersion: 0,
  finishedAt: undefined,
  actor: "",
  note: "",
};

/**
 * Opens the steps that a retry continues, and resumes their children and those that the job's end has cancelled. A job that
 * `hasCompleted` only repeats its end, so the children that it has cancelled stay so.
 */
export function reopen(run: Run, hasCompleted = false): void {
  const { s, row } = run;
  const history = liveWorkflow(run);
  const steps = reopenedSteps(history).sort((a, b) => a.createdVersion - b.createdVersion);
  stopEnding(run);
  forgetKeptChildren(s, row, "outdated");
  updateWorkflow(run, { reason: 0, failedSteps: [], holds: [], ack: noBytes, ignoresPins: false, waitsToEnd: false });
  const failures = steps.filter(({ state }) => state === StepState.FAILED);
  const failedChildren = failures.map(({ name, child }) => findStep(run, child || name)!).filter(enqueuesChild);
  for (const step of failedChildren) forgetChildOutcome(run, step);
  const resumed = new Set(failedChildren.map(({ serial }) => serial));
  awaitChildren(run, (step) => !hasCompleted && (resumed.has(step.serial) || isOwnChild(step)));
  resumeOverdueWaits(run);
  for (const { name, state } of steps) reopenStep(run, findStep(run, name)!, state === StepState.FAILED);
  reopenEarlyUndos(run);
  reviewPins(run);
  restoreHolds(s, row, history.facts.holds);
}

function forgetChildOutcome(run: Run, step: Step): void {
  changeStep(run, step, { childEndedVersion: 0, childEndedMs: 0, childError: "" });
}

function isOwnChild(step: Step): boolean {
  return !readStep(step).detached;
}

/** Makes a job wait for each child whose outcome it lacks. `resumes` says which of the finished ones run again. */
export function awaitChildren(run: Run, resumes = isOwnChild): void {
  const steps = stepsOf(run).filter(
    (step) => enqueuesChild(step) && !step.hasChild && !readStepFacts(step).childEndedVersion,
  );
  for (const step of steps.sort((a, b) => readStep(a).createdVersion - readStep(b).createdVersion))
    awaitChild(run, step, resumes(step));
}

function reopenStep(run: Run, step: Step, hasFailed: boolean): void {
  if (step.kind === StepKind.RUN) changeStep(run, step, { ...withoutOutcome, deadline: undefined });
  else if (step.kind === StepKind.CALL) {
    changeStep(run, step, withoutOutcome);
    if (!step.hasChild) finishStep(run, step, { ...outcomeOfChild(step), childError: "", childResultJson: "" });
  } else {
    changeStep(run, step, { ...withoutOutcome, child: "", childJobId: "" });
    restartWait(run, step, hasFailed);
  }
}
