// Tells users what a workflow is waiting for, and what would let it go on.

import { RemedyAction } from "@corvo/gen/corvo/v1/explain_pb.js";
import { StepKind, UndoState } from "@corvo/gen/corvo/v1/step_pb.js";
import { quoted } from "@corvo/protocol";
import { type ExplainSubject, formatTime, listedMax, type Reason, ReasonCode } from "../../core/reasons.js";
import { JobState, jobStateNames } from "../../core/tables/job-table.js";
import { lastError } from "../../lifecycle/explain.js";
import { parkedFlag } from "../../lifecycle/suspension.js";
import { undosThatPark } from "./early-undos.js";
import { runningFunctions } from "./functions.js";
import { waitsToEnd } from "./loose-ends.js";
import { isSuspended } from "./outcomes.js";
import { pinOf } from "./pins.js";
import { childIdOf, findStep, nameOf, readStep, timestampMs } from "./records.js";
import { unfinishedRefusal } from "./retry.js";
import { skippedBefore } from "./skipped-signals.js";
import { endingOf, findRun, openStepsOf, type Run, type Step, signalsOf, stepsOf, type Undo } from "./tables.js";
import { currentUndo, describeUndo, requestedUndo } from "./undos.js";

const code = ReasonCode.waitsForStep;

export function explainSteps({ s, row }: ExplainSubject, reasons: Reason[]): void {
  const run = findRun(s, row);
  if (run === undefined) return;
  const running = reasons.find((reason) => reason.code === ReasonCode.running);
  const [step] = runningFunctions(run);
  if (running && step) running.message += ` It is in step ${quoted(nameOf(step))}.`;
  if (s.jobs.hasFlag(row, parkedFlag)) reasons.push(explainParked(run));
  else if (endingOf(run) !== 0) reasons.unshift(explainEnding(run));
  else if (waitsToEnd(run)) reasons.push(explainWaitToEnd(run));
  else if (isSuspended(run)) reasons.push(...explainOpenSteps(run));
  reasons.push(...explainSkippedSignals(run));
}

function explainParked(run: Run): Reason {
  const id = run.s.jobId(run.row);
  const detail = lastError(run.s, run.row);
  const parked = { code: ReasonCode.parked, detail, remedy: { action: RemedyAction.RETRY, jobId: id } };
  const [undo] = endingOf(run) === 0 ? undosThatPark(run) : [currentUndo(run)];
  if (undo !== undefined) {
    const { step: name, jobId, undecided } = describeUndo(undo.load());
    if (undecided) {
      const message = `The job is parked, because step ${quoted(name)} ran out of attempts and may have acted. A retry runs its undo, and a retry with --skip-undo keeps the step.`;
      return { ...parked, message };
    }
    const message = `The job is parked, because the undo of step ${quoted(name)} has failed. A retry runs that undo again, and a retry with --skip-undo gives it up.`;
    return { ...parked, message, name, jobIds: jobId ? [jobId] : [] };
  }
  const refusal = unfinishedRefusal(run);
  const cancel = { action: pinOf(run) ? RemedyAction.CANCEL_AND_UNDO : RemedyAction.CANCEL, jobId: id };
  if (refusal !== undefined) return { ...parked, message: `The job is parked. ${refusal.message}`, remedy: cancel };
  const late = signalsOf(run).find((signal) => signal.load().late);
  if (late !== undefined) {
    const { name } = late.load();
    const message = `The job is parked, and has not read the signal ${quoted(name)}, which came after its wait had timed out. Run \`corvo job steps ${id}\` to see the signal. A retry lets the job complete without it.`;
    return { ...parked, message, key: name };
  }
  const message = `The job is parked, and nothing has been undone. When you have fixed the cause of its error, a retry continues it. To continue all parked jobs after a deploy, run \`corvo bulk retry --state parked\`.`;
  return { ...parked, message };
}

function explainEnding(run: Run): Reason {
  const ending = `The job will be ${jobStateNames[endingOf(run)]}`;
  const reason = { code: ReasonCode.cancelling, message: `${ending} when its worker has stopped.` };
  const undo = currentUndo(run)?.load();
  if (undo?.state === UndoState.STARTED) {
    const { step: name, jobId } = describeUndo(undo);
    if (jobId === "") return { ...reason, message: `The job is about to undo step ${quoted(name)}.`, name };
    const message = `The job is rolling back, and job ${jobId} is undoing step ${quoted(name)}.`;
    return { ...reason, message, name, jobIds: [jobId], remedy: { action: RemedyAction.EXPLAIN, jobId } };
  }
  const jobIds = childIds(stepsOf(run).filter((step) => step.hasChild && !readStep(step).detached));
  if (jobIds.length > 0) return { ...reason, message: `${ending} when its children have ended.`, jobIds };
  return run.s.jobs.state(run.row) === JobState.held
    ? {
        ...reason,
        message: `The job has begun to end, and its hold keeps it from becoming ${jobStateNames[endingOf(run)]}.`,
      }
    : reason;
}

function explainWaitToEnd(run: Run): Reason {
  const undo = requestedUndo(run);
  if (undo !== undefined) return explainEarlyUndo(undo);
  const jobIds = childIds(stepsOf(run).filter((step) => step.isDormant || step.hasStoppedChild));
  const message = "The job goes on when the children that were cancelled with it have resumed.";
  return { code, message, detail: "its children to resume", jobIds };
}

function explainEarlyUndo(undo: Undo): Reason {
  const { step: name, jobId } = describeUndo(undo.load());
  const detail = `the undo of step ${quoted(name)}`;
  const reason = { code, message: `The job is waiting for ${detail}.`, name, detail };
  return jobId === "" ? reason : { ...reason, jobIds: [jobId], remedy: { action: RemedyAction.EXPLAIN, jobId } };
}

/** Gives the latest signal that each open wait has skipped. */
function explainSkippedSignals(run: Run): Reason[] {
  const skipped = openStepsOf(run).flatMap((wait) => skippedBefore(run, wait).slice(-1));
  return skipped.slice(0, listedMax).map((step) => {
    const { name, signal, skipReason } = step.load();
    const message = `Step ${quoted(name)} has skipped a signal ${quoted(signal)} that the handler could not read: ${skipReason}`;
    return { code: ReasonCode.signalTaken, message, name, key: signal, detail: skipReason, atMs: finishedMs(step) };
  });
}

function finishedMs(step: Step): number {
  return timestampMs(readStep(step).finishedAt);
}

/** Gives one reason for each wait, starting with the questions, and one reason for all calls. */
function explainOpenSteps(run: Run): Reason[] {
  const open = openStepsOf(run);
  const calls = open.filter(({ kind }) => kind === StepKind.CALL);
  const waits = open
    .filter(({ kind }) => kind !== StepKind.CALL)
    .sort((a, b) => Number(b.kind === StepKind.QUESTION) - Number(a.kind === StepKind.QUESTION))
    .slice(0, listedMax);
  const taken = waits.flatMap((wait) => explainTakenSignal(run, wait));
  return [
    ...waits.map((wait) => (wait.kind === StepKind.RUN ? explainFunction(wait) : explainWait(run, wait))),
    ...(calls.length > 0 ? [explainCalls(calls)] : []),
    ...new Map(taken.map((reason) => [reason.message, reason])).values(),
  ];
}

function explainFunction(step: Step): Reason {
  const { name, deadline, error } = step.load();
  if (deadline === undefined)
    return { code, message: `Step ${quoted(name)} is waiting for room in a budget.`, name, detail: "a budget" };
  const message = `Step ${quoted(name)} runs again at ${formatTime(step.dueMs)}.${error && ` Its last error was: ${error}`}`;
  return { code, message, name, detail: "its next attempt", untilMs: step.dueMs };
}

/** Names another step that has taken a signal that a wait listens for. */
function explainTakenSignal(run: Run, wait: Step): Reason[] {
  const { signals } = wait.load();
  const taker =
    signals.length === 0 ? undefined : stepsOf(run).findLast((step) => signals.includes(signalTakenBy(step)));
  if (taker === undefined || readStep(taker).hasSkipReason) return [];
  const [name, key] = [nameOf(taker), signalTakenBy(taker)];
  const atMs = finishedMs(taker);
  const message = `Step ${quoted(name)} took the last signal ${quoted(key)} at ${formatTime(atMs)}. A signal completes only one wait, so the job needs another.`;
  return [{ code: ReasonCode.signalTaken, message, name, key, atMs }];
}

function signalTakenBy(step: Step): string {
  return readStep(step).signal;
}

function explainWait(run: Run, wait: Step): Reason {
  const { name, question, holdId, signals, children, undoSteps } = wait.load();
  const undo = undoSteps.length > 0 ? requestedUndo(run) : undefined;
  if (undo !== undefined) return explainEarlyUndo(undo);
  const id = run.s.jobId(run.row);
  const untilMs = wait.dueMs;
  const options = [
    ...(question === "" ? [] : [`an answer to ${JSON.stringify(question)}`]),
    ...signals.map((signal) => `the signal ${quoted(signal)}`),
    ...children.map((step) => `the child job of step ${quoted(step)}`),
  ];
  if (options.length === 0) {
    const message = `The job is sleeping in step ${quoted(name)} until ${formatTime(untilMs)}.`;
    return { code, message, name, untilMs };
  }
  if (options.length > listedMax) options.splice(listedMax, Infinity, `${options.length - listedMax} more`);
  const detail = options.join(" or ");
  const message = `The job is waiting in step ${quoted(name)} for ${detail}. The step times out at ${formatTime(untilMs)}.`;
  const jobIds = childIds(children.map((step) => findStep(run, step)!));
  const reason = { code, message, name, detail, untilMs, jobIds };
  if (question !== "") return { ...reason, remedy: { action: RemedyAction.APPROVE, jobId: id, name: holdId } };
  if (signals.length > 0) return { ...reason, remedy: { action: RemedyAction.SIGNAL, jobId: id, name: signals[0] } };
  return reason;
}

function explainCalls(calls: Step[]): Reason {
  const name = nameOf(calls[0]);
  const jobIds = childIds(calls);
  const detail = calls.length === 1 ? `the child job ${jobIds[0]}` : `${calls.length} child jobs`;
  const message =
    calls.length === 1
      ? `The job is waiting in step ${quoted(name)} for ${detail}.`
      : `The job is waiting for ${detail}. The first of them belongs to step ${quoted(name)}.`;
  return { code, message, name, detail, jobIds, current: calls.length };
}

function childIds(steps: Step[]): string[] {
  return steps.slice(0, listedMax).map(childIdOf);
}
