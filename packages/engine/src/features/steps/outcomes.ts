// What happens when a step gets its outcome: the job's attempts start again, and a suspended job resumes once it has as
// many outcomes as its worker has asked for.

import { create } from "@bufbuild/protobuf";
import { type Hold, HoldKind, HoldSchema } from "@corvo/gen/corvo/v1/hold_pb.js";
import { StepKind, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import type { FailureReason } from "@corvo/gen/corvo/v1/worker_pb.js";
import { updateFacts } from "../../core/document.js";
import { numericKey } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import { resume, suspend, suspendActive, suspendedFlag } from "../../lifecycle/suspension.js";
import { oldestWait, stopListening } from "./listeners.js";
import { changeStep, nameOf, type StepFields } from "./records.js";
import { countdownTable, openStepsOf, type Run, type Step } from "./tables.js";
import { indexAwaitedSteps } from "./waiting.js";

export function failed(reason: FailureReason, error: string | Uint8Array): StepFields {
  return { state: StepState.FAILED, reason, error };
}

/** Gives an open step its outcome, which has its new state and the other fields that change. */
export function finishStep(run: Run, step: Step, outcome: StepFields): void {
  const { s, row } = run;
  stopListening(run, step);
  changeStep(run, step, outcome.signal !== undefined && s.level >= 2 ? { ...outcome, skippable: true } : outcome);
  noteOutcome(run);
  if (!isSuspended(run)) return;
  const countdown = findCountdown(run);
  if (countdown === undefined || --countdown.count === 0) return wake(run);
  s.waitingSteps.finish(row, nameOf(step));
  s.feed?.changed(row);
  if (step.kind === StepKind.QUESTION) suspend(s, row, oldestQuestion(run));
}

/** Closes an open step without an outcome, because its job is ending. */
export function cancelStep(run: Run, step: Step): void {
  stopListening(run, step);
  step.isRunning = false;
  changeStep(run, step, { state: StepState.CANCELLED });
}

/** Makes the running attempt, or else the next one, count as the job's first. */
export function noteOutcome({ s, row, journal }: Run): void {
  if (!journal.hasAdvanced) journal.hasAdvanced = true;
  const attemptsBefore = s.jobs.attempt(row) - (s.jobs.state(row) === JobState.active ? 1 : 0);
  if (attemptsBefore !== s.job(row).document.attemptsBefore) updateFacts(s, row, { attemptsBefore });
}

export function isSuspended({ s, row }: Run): boolean {
  return s.jobs.hasFlag(row, suspendedFlag);
}

/** Takes a job from its worker until `count` of its open steps have got their outcomes. */
export function suspendRun(run: Run, count: number): void {
  const { s, row, journal } = run;
  const open = openStepsOf(run);
  const needed = Math.min(count, open.length);
  forgetCountdown(run);
  if (needed > 1) countdownTable.add(s, journal.namespace, numericKey(journal.seq)).count = needed;
  suspendActive(s, row);
  indexAwaitedSteps(run, open);
  suspend(s, row, oldestQuestion(run));
}

/** Resumes a job if it is suspended. */
export function wake(run: Run): void {
  if (!isSuspended(run)) return;
  forgetCountdown(run);
  resume(run.s, run.row);
}

export function findCountdown({ s, journal }: Run) {
  return countdownTable.find(s, journal.namespace, numericKey(journal.seq));
}

export function forgetCountdown(run: Run): void {
  findCountdown(run)?.remove();
}

/** Returns the hold that a suspended job has for its oldest open question, if there is one. */
export function oldestQuestion(run: Run): Hold | undefined {
  const question = oldestWait(run, "answer");
  return question && asHold(question);
}

export function asHold(question: Step): Hold {
  const { name: step, holdId: id, question: reason } = question.load();
  return create(HoldSchema, { id, kind: HoldKind.QUESTION, reason, step });
}
