// Tells users which steps a suspended job is waiting for, and what would finish them.

import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import { quoted } from "@corvo/protocol";
import {
  type ExplainSubject,
  formatTime,
  listedMax,
  quoteForShell,
  type Reason,
  ReasonCode,
} from "../../core/reasons.js";
import { approveCommand } from "../../lifecycle/holds.js";
import { suspendedFlag } from "../../lifecycle/suspension.js";
import { childIdOf } from "./continuation.js";
import { isAwaited } from "./finish.js";
import { awaitedQuestion } from "./questions.js";
import { findStep, nameOf, readStep } from "./records.js";
import { findRun, type Run, type Step, stepsOf } from "./tables.js";

const code = ReasonCode.waitsForStep;

/** Gives one reason for each wait, starting with the question that holds the job, and one reason for all children. */
export function explainSteps({ s, row }: ExplainSubject, reasons: Reason[]): void {
  if (!s.jobs.hasFlag(row, suspendedFlag)) return;
  const run = findRun(s, row)!;
  const awaited = stepsOf(s, run.journal).filter((step) => isAwaited(run, step));
  const question = awaitedQuestion(run);
  const waits = awaited.filter(({ kind, serial }) => kind !== StepKind.CALL && serial !== question?.serial);
  if (question !== undefined) waits.unshift(question);
  reasons.push(...waits.slice(0, listedMax).map((wait) => explainWait(run, wait)));
  const calls = awaited.filter(({ kind }) => kind === StepKind.CALL);
  if (calls.length > 0) reasons.push(explainCalls(calls));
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
  const remedy = question === "" ? withName(`corvo signal ${id}`, signals.at(0)) : approveCommand(id, holdId);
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
