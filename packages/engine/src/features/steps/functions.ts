// Steps that run a function on the worker. The server records the start, says when to run, and counts the attempts. Between
// attempts, and while it waits for money, the step is open and has a timer, like a sleep.

import { StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { FailureReason } from "@corvo/gen/corvo/v1/worker_pb.js";
import type { DocumentEdit } from "../../core/document.js";
import { usdOf } from "../../core/money.js";
import { encodeUtf8 } from "../../core/tables/bytes.js";
import { backoffMs } from "../../lifecycle/fail.js";
import { timeLimitOf } from "../../lifecycle/leases.js";
import { type Denial, reserve } from "../budgets/enforcement.js";
import { chargeAttempt } from "./costs.js";
import { stopListening } from "./listeners.js";
import { cancelStep, failed, finishStep, wake } from "./outcomes.js";
import { addPin, reportToAncestors, reviewPins } from "./pins.js";
import {
  addStep,
  changeStep,
  deadlineOf,
  readStep,
  readStepFacts,
  type StepFields,
  stepKey,
  toTimestamp,
} from "./records.js";
import { storeResult } from "./room.js";
import { endingOf, openStepsOf, type Run, type Step } from "./tables.js";
import { addOwnUndo, noteResult } from "./undos.js";
import type { Finish, Start } from "./update.js";

/** How long a step waits before it asks again for money that it did not get. */
const reservationRetryMs = 1000;
/** The shortest wait after a failure that an outage has excused. A job whose other steps are running keeps its worker meanwhile. */
const outageRetryMs = 5000;

/** Records a function if it is new, and marks it as running if it may run. `denial` says why a budget is in its way. */
export function startFunction(run: Run, start: Start, known: Step | undefined): { step: Step; denial?: Denial } {
  const { s, row } = run;
  // A function that is marked as running is started again only if the response to an update was lost.
  if (known !== undefined && (known.isRunning || deadlineOf(known) > s.logTimeMs)) return { step: known };
  const nanos = known ? readStepFacts(known).reserveNanos : start.reserveNanos;
  const denial = nanos > 0 ? reserve(s, row, start.name, nanos) : undefined;
  if (denial !== undefined) {
    const step = known ?? addFunction(run, start, {});
    if (denial.action === "reject") finishStep(run, step, failed(FailureReason.EXHAUSTED, denial.message));
    else step.dueMs = s.logTimeMs + reservationRetryMs;
    return { step, denial };
  }
  const runs = (known ? readStep(known).runs : 0) + 1;
  const fields: StepFields = { runs, reservedUsd: usdOf(nanos), deadline: undefined };
  // The function can act from now on, so this is when its undo and its pin begin.
  if (runs === 1) fields.irreversible = start.irreversible;
  if (known !== undefined) changeStep(run, known, fields);
  const step = known ?? addFunction(run, start, fields);
  stopListening(run, step);
  step.isRunning = true;
  if (runs === 1 && (start.undo || start.irreversible)) {
    if (start.undo) addOwnUndo(run, step, start.undo);
    if (start.irreversible) addPin(run, start.name);
    reportToAncestors(run);
  }
  return { step };
}

function addFunction(run: Run, { name, common, maxAttempts, reserveNanos }: Start, fields: StepFields): Step {
  const key = stepKey(run, name);
  return addStep(run, name, Object.assign(fields, common, { key, maxAttempts, reserveNanos }));
}

/** Records how a run of a function has ended. `isLost` says that its worker went away before the job's time limit. */
export function finishFunction(run: Run, step: Step, finish: Omit<Finish, "name" | "run">, isLost = false): void {
  const { s, row } = run;
  const { result, error, discard, retryAfterMs } = finish;
  step.isRunning = false;
  const cost = chargeAttempt(run, step, finish);
  const { scheduler } = s.queueOfJob(row);
  if (result !== undefined) {
    if (scheduler !== undefined && hasFailed(step)) scheduler.succeeded(row, true);
    // Engine level 1 gives the undo a copy of a result of any size, and does so first.
    if (s.level < 2) noteResult(run, step, result);
    const resultJson = storeResult(run, result);
    if (s.level >= 2) noteResult(run, step, resultJson);
    return finishStep(run, step, { ...cost, state: StepState.COMPLETED, resultJson, error: "" });
  }
  const { failures: before, maxAttempts, irreversible } = readStep(step);
  const attempts = maxAttempts || s.jobs.maxRetries(row);
  const isOwnError = error !== undefined && !discard && !isLost;
  const excuse = isOwnError ? scheduler?.failed(row, encodeUtf8(error), hasFailed(step)) : undefined;
  const isExcused = excuse !== undefined && attempts > 1;
  const failures = error === undefined || isExcused ? before : before + 1;
  if (error !== undefined && !isExcused && (discard || failures >= attempts)) {
    const reason = discard ? FailureReason.DISCARDED : FailureReason.EXHAUSTED;
    finishStep(run, step, { ...cost, ...failed(reason, error), failures });
    if (discard && irreversible) reviewPins(run);
    return;
  }
  run.journal.hasAdvanced ||= error !== undefined;
  const isOutage = excuse === "outage";
  const waitMs = isOutage ? Math.max(outageRetryMs, retryAfterMs ?? 0) : (retryAfterMs ?? backoffMs(s, row, failures));
  const dueMs = s.logTimeMs + waitMs;
  changeStep(run, step, { ...cost, ...(error !== undefined && { error, failures }), deadline: toTimestamp(dueMs) });
  if (endingOf(run) === 0) step.dueMs = Math.max(1, dueMs);
  else cancelStep(run, step);
}

function hasFailed(step: Step): boolean {
  const { failures, error } = readStep(step);
  return failures > 0 || error !== "";
}

/** Tells a job that one of its functions can try again. */
export function announceAttempt(run: Run, step: Step): void {
  changeStep(run, step, { deadline: undefined });
  wake(run);
}

export function runningFunctions(run: Run): Step[] {
  return openStepsOf(run).filter(({ isRunning }) => isRunning);
}

/** Uses one attempt of each function whose worker can no longer report it. */
export function interruptFunctions(run: Run): void {
  const error = "The step was interrupted, because its worker lost or gave up the job.";
  const { s, row } = run;
  const isLost = s.logTimeMs - s.jobs.startedMs(row) < (timeLimitOf(s, row)?.ms ?? Infinity);
  for (const step of runningFunctions(run)) finishFunction(run, step, { error }, isLost);
}

/** Forgets that functions are running, without using an attempt. Pass the `change` of a job that is finishing. */
export function abandonFunctions(run: Run, change?: DocumentEdit): void {
  for (const step of runningFunctions(run)) {
    step.isRunning = false;
    changeStep(run, step, chargeAttempt(run, step, {}, change));
    if (endingOf(run) !== 0) cancelStep(run, step);
  }
}
