// Steps that the server ends: sleeps, questions, and waits for undos or for the first of some signals and children. At its
// deadline a sleep completes, and the others fail.

import { StepKind, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { FailureReason } from "@corvo/gen/corvo/v1/worker_pb.js";
import { newHoldId } from "../../lifecycle/holds.js";
import { appendQuestion } from "../output/entries.js";
import { decideSteps, outcomeOfDecision } from "./early-undos.js";
import { isInTime, listen, listening, stopListening } from "./listeners.js";
import { failed, finishStep } from "./outcomes.js";
import {
  addStep,
  changeStep,
  childIdOf,
  deadlineOf,
  findStep,
  nameOf,
  readStep,
  readStepFacts,
  type StepFields,
  toTimestamp,
} from "./records.js";
import { takeSignal } from "./signals.js";
import { noteSkip, offerAgain, parkForSkippedSignals, parksAtDeadline } from "./skipped-signals.js";
import { openStepsOf, type Run, type Step } from "./tables.js";
import type { Start } from "./update.js";

/** Records a new wait, which ends at once if what it waits for has already happened. */
export function startWait(run: Run, { name, common, wait }: Start): Step {
  const { deadlineMs, skipReason, ...awaited } = wait!;
  const { question, undoSteps, keepSteps, skippedStep } = awaited;
  const timeoutMs = Math.max(0, deadlineMs - run.s.logTimeMs);
  const holdId = question && newHoldId(run.s, run.row);
  const deadline = toTimestamp(deadlineMs);
  if (skippedStep !== "") noteSkip(run, skippedStep, skipReason);
  const step = addStep(run, name, { ...common, ...awaited, holdId, deadline, timeoutMs });
  decideSteps(run, undoSteps, "undo");
  decideSteps(run, keepSteps, "keep");
  awaitOutcome(run, step);
  return step;
}

/** Lets a wait that a retry has opened again start anew. Only one that has failed gets a new deadline. */
export function restartWait(run: Run, wait: Step, hasFailed: boolean): void {
  const { s, row } = run;
  if (hasFailed) changeStep(run, wait, { deadline: toTimestamp(s.logTimeMs + readStepFacts(wait).timeoutMs) });
  if (wait.kind === StepKind.QUESTION) changeStep(run, wait, { holdId: newHoldId(s, row) });
  awaitOutcome(run, wait);
}

/** Lets the waits go on that have parked a job at their deadlines, and so have no timer. */
export function resumeOverdueWaits(run: Run): void {
  if (run.s.level < 2) return;
  for (const wait of openStepsOf(run).filter(({ kind, dueMs }) => kind === StepKind.WAIT && dueMs === 0)) {
    stopListening(run, wait);
    awaitOutcome(run, wait);
  }
}

function awaitOutcome(run: Run, wait: Step): void {
  const isOverdue = deadlineOf(wait) <= run.s.logTimeMs;
  const outcome =
    outcomeOfDecision(run, wait) ?? (isOverdue ? offerAgain(run, wait) : undefined) ?? takeEarliest(run, wait);
  if (outcome !== undefined) return finishStep(run, wait, outcome);
  // The timer does the parking, so that no job is parked in the middle of its worker's update.
  if (isOverdue && !parksAtDeadline(run, wait)) return finishStep(run, wait, atDeadline(wait));
  listenForOutcome(run, wait);
  if (wait.kind !== StepKind.QUESTION) return;
  const { name, question, holdId } = wait.load();
  appendQuestion(run.s, run.row, name, question, holdId);
}

export function listenForOutcome(run: Run, wait: Step): void {
  const { signals, children } = awaitedNames(wait);
  wait.dueMs = Math.max(1, deadlineOf(wait));
  for (const signal of signals) listen(run, wait, `signal:${signal}`);
  for (const child of children) listen(run, wait, `child:${child}`);
  if (wait.kind === StepKind.QUESTION) listen(run, wait, "answer");
}

function awaitedNames(wait: Step): { signals: string[]; children: string[] } {
  const { signals, children } = readStep(wait);
  return { signals, children };
}

export function reachDeadline(run: Run, wait: Step): void {
  if (parksAtDeadline(run, wait)) parkForSkippedSignals(run, wait);
  else finishStep(run, wait, offerAgain(run, wait) ?? atDeadline(wait));
}

function atDeadline({ kind }: Step): StepFields {
  if (kind === StepKind.SLEEP) return { state: StepState.COMPLETED };
  const error = kind === StepKind.QUESTION ? "Nobody has answered in time." : "The wait has timed out.";
  return failed(FailureReason.TIMED_OUT, error);
}

/** Returns the outcome for the earliest of a wait's finished children and unread signals. A signal that wins is removed. */
function takeEarliest(run: Run, wait: Step): StepFields | undefined {
  const { signals, children } = awaitedNames(wait);
  const endedVersion = (start: Step): number => readStepFacts(start).childEndedVersion;
  const ended = children.map((name) => findStep(run, name)!).filter(endedVersion);
  const first = ended.sort((a, b) => endedVersion(a) - endedVersion(b)).at(0);
  return takeSignal(run, signals, first ? readStepFacts(first).childEndedMs : Infinity) ?? (first && wonBy(first));
}

/** Ends the waits for the child of a `start` step, which has just got that child's outcome. */
export function endWaitsForChild(run: Run, start: Step): void {
  for (const wait of listening(run, `child:${nameOf(start)}`))
    if (wait.isOpen && isInTime(run, wait)) finishStep(run, wait, wonBy(start));
}

function wonBy(start: Step): StepFields {
  return { child: nameOf(start), childJobId: childIdOf(start), ...outcomeOfChild(start) };
}

/** Returns the outcome that a step has stored for its child. A large result is shared, and not copied. */
export function outcomeOfChild(step: Step): StepFields {
  const { childReason, childErrorBytes, childResultJsonBytes } = readStepFacts(step);
  if (childReason !== 0) return failed(childReason, childErrorBytes.slice());
  return { state: StepState.COMPLETED, resultJson: childResultJsonBytes.slice() };
}
