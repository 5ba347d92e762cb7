// What steps cost. A step can reserve money before its function runs, and the usage that it reports then replaces the
// reservation. The step's record has its own amount, and the budgets have the job's total.

import type { StepRecordInit } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import type { DocumentEdit } from "../../core/document.js";
import { nanosOf, usdOf } from "../../core/money.js";
import type { State } from "../../core/state.js";
import { JobState } from "../../core/tables/job-table.js";
import {
  chargeStep,
  type Denial,
  enforcePerJobLimit,
  exceedsPerJobLimit,
  holdForReservation,
  noteUnreservedCost,
  reserve,
} from "../budgets/enforcement.js";
import { reservedByJob, setReservation } from "../budgets/reservations.js";
import { addUsage, emptyUsage, readUsage, type Usage } from "../budgets/usage.js";
import { findCancellation } from "./cancellation.js";
import { finishStep } from "./finish.js";
import { listen } from "./listeners.js";
import { addStep, changeStep, readStep, workOfRow } from "./records.js";
import { findRun, type Run, type Step, stepsOf } from "./tables.js";

/** How long a job waits before it asks again for money that other steps have reserved. */
const reservationRetryMs = 1000;

/** What the writes of one update have asked of the job's budgets. `enforceBudgets` acts on it after the last write. */
export interface Spending {
  /** Why a reservation has to wait. A reason to hold the job takes precedence. */
  denial?: Denial;
  /** Whether a step has reported usage without having reserved it. */
  isUnreserved?: boolean;
}

/** The fields of a `StepWrite` that are about a function. */
export interface CostWrite {
  name: string;
  afterVersion: number;
  maxAttempts: number;
  inserted: boolean;
  uncancellable: boolean;
  reserveUsd: number;
  /** The usage of an outcome, or of a failed execution that is being settled. A report of no usage is `emptyUsage` itself. */
  usage?: Usage;
}

function reservedByStep(step: Step | undefined): number {
  return step?.isOpen ? nanosOf(readStep(step).reservedUsd) : 0;
}

/** Opens a step with a reservation, or fails it if a budget rejects that. A step that has to wait is not recorded. */
export function reserveStep(run: Run, write: CostWrite, open: Step | undefined, spending: Spending): void {
  if (reservedByStep(open) > 0) return;
  const nanos = Math.max(1, nanosOf(write.reserveUsd));
  const denial = reserve(run.s, run.row, write.name, nanos);
  if (denial === undefined)
    saveOpenStep(run, write, open, { reservedUsd: usdOf(nanos) }).begunFence = run.s.jobs.fence(run.row);
  else if (denial.action === "reject") {
    const failure = { state: StepState.FAILED, errorReason: "BUDGET_EXCEEDED", error: denial.message };
    finishStep(run, open ?? saveOpenStep(run, write, open, {}), failure);
  } else if (spending.denial?.action !== "hold") spending.denial = denial;
}

/** Reports whether the failure of a step's function has already been reported under the current lease. */
export function isReported({ s, row }: Run, open: Step | undefined): boolean {
  return reservedByStep(open) === 0 && open?.settledFence === s.jobs.fence(row);
}

/** Charges an execution that was cut short, and leaves its step open. */
export function settleStep(run: Run, write: CostWrite, open: Step | undefined, spending: Spending): void {
  if (isReported(run, open)) return;
  const fields = chargeExecution(run, open, write.usage, spending);
  saveOpenStep(run, write, open, fields).settledFence = run.s.jobs.fence(run.row);
}

/** Adds or changes the record of a function that has not finished. */
export function saveOpenStep(run: Run, write: CostWrite, open: Step | undefined, fields: StepRecordInit): Step {
  const { name, afterVersion, maxAttempts, inserted, uncancellable } = write;
  if (open !== undefined) {
    changeStep(run, open, maxAttempts > 0 ? { ...fields, maxAttempts } : fields);
    return open;
  }
  const step = addStep(run, name, {
    ...fields,
    kind: StepKind.RUN,
    afterVersion,
    maxAttempts,
    inserted,
    uncancellable,
  });
  listen(run, step, "attempt");
  return step;
}

/**
 * Replaces a step's reservation, if it has one, with its usage. Without a report, or with tokens but no cost, the whole
 * reservation is charged as an estimate. Returns the fields of the step's record that change.
 */
export function chargeExecution(
  { s, row }: Run,
  open: Step | undefined,
  usage: Usage | undefined,
  spending: Spending,
): StepRecordInit {
  const reserved = reservedByStep(open);
  if (reserved > 0) setReservation(s, row, reservedByJob(s, row) - reserved);
  if (usage === emptyUsage || (usage === undefined && reserved === 0)) return { reservedUsd: 0 };
  const isEstimate = usage === undefined || (reserved > 0 && lacksCost(usage));
  const charged = isEstimate ? { ...emptyUsage, ...usage, costNanos: reserved } : usage;
  spending.isUnreserved ||= reserved === 0;
  if (charged.costNanos > reserved) noteUnreservedCost(s, row, charged);
  chargeStep(s, row, charged);
  return { reservedUsd: 0, usage: totalUsage(open, charged), ...(isEstimate && { costEstimated: true }) };
}

function lacksCost({ inputTokens, outputTokens, cacheCreationTokens, cacheReadTokens, costNanos }: Usage): boolean {
  return costNanos === 0 && inputTokens + outputTokens + cacheCreationTokens + cacheReadTokens > 0;
}

/** Returns the usage of all executions of a step, including a new one. */
function totalUsage(open: Step | undefined, usage: Usage): StepRecordInit["usage"] {
  const r = open && readStep(open);
  const earlier = r && readUsage(r.buf.subarray(r.usageStart, r.usageEnd));
  const { costNanos, ...total } = addUsage(earlier ?? emptyUsage, usage);
  return { ...total, costUsd: usdOf(costNanos) };
}

/**
 * Holds or cancels a job that is over budget. Usage that was reserved never stops the job, because its next reservation
 * does. A job with running steps or open reservations is told to wait instead, so that their work is not lost.
 * Returns for how many milliseconds the worker has to snooze the job, if at all.
 */
export function enforceBudgets(
  { s, row, journal }: Run,
  spending: Spending,
  hasRunningSteps: boolean,
): number | undefined {
  const { denial } = spending;
  const wasHalted = journal.hasUncheckedCost;
  const mustCheck = spending.isUnreserved || journal.hasUncheckedCost;
  journal.hasUncheckedCost = mustCheck && hasRunningSteps && exceedsPerJobLimit(s, row);
  if (journal.hasUncheckedCost) return 0;
  if (mustCheck) enforcePerJobLimit(s, row);
  // A worker that was told to snooze has started nothing since, so its release will interrupt nothing.
  const cancellation = wasHalted && s.jobs.state(row) !== 0 ? findCancellation({ s, row, journal }) : undefined;
  if (cancellation !== undefined) cancellation.fence = 0;
  if (denial === undefined || s.jobs.state(row) !== JobState.active) return undefined;
  if (denial.action !== "hold" || reservedByJob(s, row) > 0) return reservationRetryMs;
  if (hasRunningSteps) return 0;
  holdForReservation(s, row, denial);
  return undefined;
}

/** Charges all reservations of a job whose lease has ended, because nobody can report their real cost any more. */
export function forfeitReservations(s: State, row: number, change: DocumentEdit | undefined): void {
  if (reservedByJob(s, row) === 0) return;
  const run = findRun(s, row)!;
  chargeStep(s, row, { ...emptyUsage, costNanos: reservedByJob(s, row) }, change);
  setReservation(s, row, 0);
  s.work.archivedBytes += run.journal.steps * workOfRow;
  for (const step of stepsOf(s, run.journal)) {
    const costNanos = reservedByStep(step);
    if (costNanos === 0) continue;
    changeStep(run, step, {
      reservedUsd: 0,
      costEstimated: true,
      usage: totalUsage(step, { ...emptyUsage, costNanos }),
    });
  }
}
