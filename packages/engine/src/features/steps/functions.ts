// Steps that run a function on the worker: their beginning, their outcome and their attempts. Each function has its own
// count of failures. When it has no attempts left, for whatever cause, the step fails and the job goes on, so that the
// handler can undo its earlier steps.

import type { StepRecordInit } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { readDocument, updateFacts } from "../../core/document.js";
import type { State } from "../../core/state.js";
import { cutText, textOf } from "../../core/tables/bytes.js";
import { storeValue } from "../../core/values.js";
import { type CostWrite, chargeExecution, isReported, type Spending, saveOpenStep } from "./costs.js";
import { finishStep, resetAttempts } from "./finish.js";
import { listen, listening } from "./listeners.js";
import { addStep, changeStep, readStep, toTimestamp, withoutOutcome } from "./records.js";
import { findRun, type Run, type Step } from "./tables.js";

export interface Outcome {
  result: Uint8Array;
  error: string;
  errorReason: string;
  isRetryable: boolean;
  durationMs: number;
}

/** Opens the record of a function that is about to run. */
export function beginFunction(run: Run, write: CostWrite, open: Step | undefined): void {
  const isCurrent = open !== undefined && [0, readStep(open).maxAttempts].includes(write.maxAttempts);
  (isCurrent ? open : saveOpenStep(run, write, open, {})).begunFence = run.s.jobs.fence(run.row);
}

/** Lets a failed or cancelled function run again, with all its attempts. */
export function reopenFunction(run: Run, step: Step): void {
  changeStep(run, step, { ...withoutOutcome, failures: 0 });
  listen(run, step, "attempt");
}

export function recordOutcome(
  run: Run,
  write: CostWrite,
  { result, error, errorReason, isRetryable, durationMs }: Outcome,
  open: Step | undefined,
  spending: Spending,
): void {
  const { s, row } = run;
  const { afterVersion, inserted } = write;
  const maxAttempts = write.maxAttempts || (open ? readStep(open).maxAttempts : 0);
  if (isRetryable && isReported(run, open)) return;
  const failures = (open ? readStep(open).failures : 0) + Number(error !== "");
  const fields: StepRecordInit = { error, errorReason, failures, maxAttempts, resultJson: storeValue(s, row, result) };
  if (open || write.usage) Object.assign(fields, chargeExecution(run, open, write.usage, spending));
  if (isRetryable && hasAttemptsLeft(run, failures, maxAttempts)) {
    Object.assign(saveOpenStep(run, write, open, fields), { settledFence: s.jobs.fence(row), begunFence: 0 });
    return;
  }
  fields.state = error === "" ? StepState.COMPLETED : StepState.FAILED;
  if (open !== undefined) return finishStep(run, open, fields);
  // Nothing can be waiting for a new step, so it is added in its final state.
  fields.kind = StepKind.RUN;
  fields.afterVersion = afterVersion;
  fields.inserted = inserted;
  fields.uncancellable = write.uncancellable;
  fields.startedAt = toTimestamp(Math.max(0, s.logTimeMs - Math.max(0, durationMs)));
  addStep(run, write.name, fields);
  if (!inserted) resetAttempts(run);
}

/** The job's own count also limits a step, because crashes before the last attempt are not counted for any step. */
export function hasAttemptsLeft({ s, row }: Run, failures: number, maxAttempts: number): boolean {
  const ofJob = s.jobs.maxRetries(row);
  const counted = s.jobs.attempt(row) - readDocument(s, row).attemptsBefore;
  return failures < (maxAttempts || ofJob) && counted < Math.max(maxAttempts, ofJob);
}

/** Fails the running functions that have a single attempt, because a release would otherwise repeat them. */
export function failSingleAttempts(s: State, row: number): void {
  const run = findRun(s, row);
  if (run === undefined) return;
  const isSingle = (step: Step): boolean => (readStep(step).maxAttempts || s.jobs.maxRetries(row)) <= 1;
  const running = listening(run, "attempt").filter((step) => step.begunFence === s.jobs.fence(row));
  for (const step of running.filter(isSingle))
    failInterrupted(run, step, "The step was interrupted: its worker released the job, as it does at a shutdown");
}

function failInterrupted(run: Run, step: Step, error: string): void {
  const fields = { failures: readStep(step).failures + 1, error, errorReason: "INTERRUPTED", state: StepState.FAILED };
  finishStep(run, step, { ...fields, ...chargeExecution(run, step, undefined, {}) });
}

const interruptionBytesMax = 1024;

/**
 * Counts a failing attempt for the functions that had begun and have no outcome, and fails those without attempts left.
 * Returns how many attempts the job has in total, which is more than usual while a step with more attempts is open.
 */
export function interruptFunctions(s: State, row: number, cause: Uint8Array): number | undefined {
  const run = findRun(s, row);
  const open = run ? listening(run, "attempt") : [];
  if (run === undefined || open.length === 0) return undefined;
  const error = `The step was interrupted: ${textOf(cause, 0, cutText(cause, 0, cause.length, interruptionBytesMax))}`;
  const steps = open.map((step) => {
    const { failures, maxAttempts, inserted } = readStep(step);
    const wasRunning = step.begunFence === s.jobs.fence(row);
    const fails = wasRunning && !hasAttemptsLeft(run, failures + 1, maxAttempts);
    return { step, failures: failures + 1, maxAttempts, inserted, wasRunning, fails };
  });
  for (const { step, failures, wasRunning, fails } of steps) {
    if (fails) failInterrupted(run, step, error);
    else if (wasRunning) changeStep(run, step, { failures, error, errorReason: "INTERRUPTED" });
  }
  // The attempt that is ending does not count, because the handler has yet to receive the failure.
  if (steps.some(({ fails, inserted }) => fails && !inserted))
    updateFacts(s, row, { attemptsBefore: s.jobs.attempt(row) });
  return steps.reduce((max, { fails, maxAttempts }) => Math.max(max, fails ? 1 : maxAttempts), s.jobs.maxRetries(row));
}
