// Tells users which steps a suspended job is waiting for, and what would finish them.

import { StepKind, WaitTrigger } from "@corvo/gen/corvo/v1/step_pb.js";
import { quoted } from "@corvo/protocol";
import {
  type ExplainSubject,
  formatTime,
  listedMax,
  quoteForShell,
  type Reason,
  ReasonCode,
} from "../../core/reasons.js";
import { textOf } from "../../core/tables/bytes.js";
import { approveCommand } from "../../lifecycle/holds.js";
import { suspendedFlag } from "../../lifecycle/suspension.js";
import { childIdOf } from "./continuation.js";
import { isAwaited } from "./finish.js";
import { listening, waitForSignal } from "./listeners.js";
import { awaitedQuestion } from "./questions.js";
import { findStep, nameOf, readStep, timestampMs } from "./records.js";
import { stepsToUndo } from "./rollback-records.js";
import { findJournal, findRun, type Run, type Step, stepsOf } from "./tables.js";
import { recordsOf } from "./unfinished-undos.js";

const code = ReasonCode.waitsForStep;

/** Gives one reason for each wait, starting with the question that holds the job, and one reason for all children. */
export function explainSteps({ s, row }: ExplainSubject, reasons: Reason[]): void {
  if (findJournal(s, row)?.hasRollback) reasons.push(explainRollback(recordsOf(s, row)));
  if (!s.jobs.hasFlag(row, suspendedFlag)) return nameRunningStep(findRun(s, row), reasons);
  const run = findRun(s, row)!;
  const steps = stepsOf(s, run.journal);
  const awaited = steps.filter((step) => isAwaited(run, step));
  const question = awaitedQuestion(run);
  const waits = awaited.filter(({ kind, serial }) => kind !== StepKind.CALL && serial !== question?.serial);
  if (question !== undefined) waits.unshift(question);
  reasons.push(...waits.slice(0, listedMax).map((wait) => explainWait(run, wait)));
  const calls = awaited.filter(({ kind }) => kind === StepKind.CALL);
  if (calls.length > 0) reasons.push(explainCalls(calls));
  const taken = waits.slice(0, listedMax).flatMap((wait) => explainTakenSignal(run, wait, steps));
  reasons.push(...new Map(taken.map((reason) => [reason.message, reason])).values());
}

function explainRollback(steps: Uint8Array[]): Reason {
  const [name] = stepsToUndo(steps);
  const message = name
    ? `The job is rolling back its steps, and undoes step ${quoted(name)} next.`
    : "The job has rolled back its steps.";
  return { code: ReasonCode.cancelling, message, name };
}

/** The server knows of a running function only if the worker has announced it. */
function nameRunningStep(run: Run | undefined, reasons: Reason[]): void {
  const running = reasons.find((reason) => reason.code === ReasonCode.running);
  const step = running && run && listening(run, "attempt").find((one) => one.begunFence === run.s.jobs.fence(run.row));
  if (step) running.message += ` It is in step ${quoted(nameOf(readStep(step)))}.`;
}

/** Names another step that has taken a signal that a wait listens for, or that is ahead of it in line for that signal. */
function explainTakenSignal(run: Run, wait: Step, steps: Step[]): Reason[] {
  const { signals } = wait.load();
  const code = ReasonCode.signalTaken;
  for (const key of signals) {
    const next = waitForSignal(run, key);
    if (next === undefined || next.serial === wait.serial || isAwaited(run, next)) continue;
    const name = nameOf(readStep(next));
    const message = `The step ${quoted(name)} is also waiting for the signal ${quoted(key)}, and will take the next one.`;
    return [{ code, message, name, key }];
  }
  const taker = steps.findLast((step) => signals.includes(signalTakenBy(step)));
  if (taker === undefined) return [];
  const r = readStep(taker);
  const [name, atMs] = [nameOf(r), timestampMs(r.buf, r.finishedAtStart, r.finishedAtEnd)];
  const key = signalTakenBy(taker);
  const message = `Step ${quoted(name)} took the last signal ${quoted(key)} at ${formatTime(atMs)}. A signal completes only one wait, so the job needs another.`;
  return [{ code, message, name, key, atMs }];
}

function signalTakenBy(step: Step): string {
  const { buf, trigger, triggerNameStart, triggerNameEnd } = readStep(step);
  return trigger === WaitTrigger.SIGNAL ? textOf(buf, triggerNameStart, triggerNameEnd) : "";
}

function explainWait(run: Run, wait: Step): Reason {
  const { name, question, holdId, signals, steps } = wait.load();
  const id = run.s.jobId(run.row);
  const untilMs = wait.dueMs;
  const options = [
    ...(question === "" ? [] : [`an answer to ${JSON.stringify(question)}`]),
    ...signals.map((signal) => `the signal ${quoted(signal)}`),
    ...steps.map((step) => `the step ${quoted(step)}`),
  ];
  if (options.length === 0) {
    const message = `The job is sleeping in step ${quoted(name)} until ${formatTime(untilMs)}.`;
    return { code, message, name, detail: "its deadline", untilMs };
  }
  if (options.length > listedMax) options.splice(listedMax, Infinity, `${options.length - listedMax} more`);
  const detail = options.join(" or ");
  const message = `The job is waiting in step ${quoted(name)} for ${detail}. The step times out at ${formatTime(untilMs)}.`;
  const jobIds = childIds(steps.map((step) => findStep(run, step)!));
  const remedy = question === "" ? withName(`corvo job signal ${id}`, signals.at(0)) : approveCommand(id, holdId);
  return { code, message, name, detail, untilMs, jobIds, remedy };
}

/** Appends a name to a CLI command, or returns undefined if the name would not be read as a plain argument. */
function withName(command: string, name: string | undefined): string | undefined {
  const argument = name === undefined || name.startsWith("-") ? undefined : quoteForShell(name);
  return argument && `${command} ${argument}`;
}

function explainCalls(calls: Step[]): Reason {
  const name = nameOf(readStep(calls[0]));
  const jobIds = childIds(calls);
  const detail = calls.length === 1 ? `the child job ${jobIds[0]}` : `${calls.length} child jobs`;
  const message =
    calls.length === 1
      ? `The job is waiting in step ${quoted(name)} for ${detail}.`
      : `The job is waiting for ${detail}. The first of them belongs to step ${quoted(name)}.`;
  return { code, message, name, detail, jobIds, current: calls.length };
}

function childIds(steps: Step[]): string[] {
  const calls = steps.filter(({ kind, isOpen }) => kind === StepKind.CALL && isOpen).slice(0, listedMax);
  return calls.map(childIdOf);
}
