// Charges reported usage to budgets, and holds or rejects work when a budget is exceeded. Held jobs are reviewed, a
// thousand per tick, whenever a budget changes or a new day begins.

import { type Refusal, refuse } from "@corvo/protocol";
import { isWorkSpent } from "../../core/command.js";
import { changeDocument, DocumentEdit, readDocument, readFacts, updateFacts } from "../../core/document.js";
import { jobFlag } from "../../core/feature.js";
import type { Acknowledgement, LeaseCheck } from "../../core/hooks.js";
import { assign, enter, leave, makePending } from "../../core/lists.js";
import { usdOf } from "../../core/money.js";
import { isVisible, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable } from "../../core/table.js";
import { encodeUtf8, numericKey } from "../../core/tables/bytes.js";
import { noNamespace } from "../../core/tables/entities.js";
import { EventType } from "../../core/tables/event-types.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";
import { cancelJob } from "../../lifecycle/finish.js";
import { clearHold } from "../../lifecycle/job-commands.js";
import {
  type BudgetKey,
  type BudgetRow,
  budgetKey,
  budgetTable,
  dayOf,
  exceededPerJobBudget,
  isSpent,
  jobBudgets,
  OnExceed,
  onExceedNames,
  queueVerdict,
  spentOnDay,
  tagBudgets,
} from "./budgets.js";
import { describeLimit, reservedByJob, setReservation, spendingLimits } from "./reservations.js";
import { addToLedger, readUsage, type Usage } from "./usage.js";

export const heldByBudget = jobFlag(7);
/** A person has approved the job although a budget held it, so its next lease and one reservation in it ignore budgets. */
export const overridesBudget = jobFlag(8);
/** The values of `JobFacts.budgetHold`. */
export const BudgetHold = { spent: 1, perJob: 2, reservation: 3 } as const;

/** One row for each job that a budget holds. After a split, the rows of other shards have been removed with their jobs. */
export const holdTable = defineTable({ kind: 30, owner: "server", numbers: ["seq"], shard: () => undefined });
/** A single row, whose timer continues the review at the hold with the serial `nextHold`. */
export const reviewTable = defineTable({
  kind: 31,
  owner: "server",
  administrative: true,
  numbers: ["nextHold"],
});

export function fetchOverBudget(s: State, names: readonly string[], nowMs: number): Refusal | undefined {
  const queue = names.find((name) => queueVerdict(s, name, nowMs) === OnExceed.reject);
  return queue === undefined
    ? undefined
    : refuse("BUDGET_EXCEEDED", `budget exceeded for queue "${queue.replace(/^[a-z0-9-]+::/, "")}"`);
}

/** A fetch cannot be rejected because of one job's tag, so such a job is held even if its budget says `reject`. */
function holdReason(s: State, row: number, verdict: number): string | undefined {
  if (verdict >= OnExceed.hold) return `budget exceeded for queue "${s.queueOfJob(row).ownName}"`;
  const budget = tagBudgets(s, row).find((one) => one.onExceed >= OnExceed.hold && isSpent(one, s.logTimeMs));
  return budget && `budget exceeded for tag "${budgetKey(budget).target}"`;
}

export function budgetLeaseCheck(s: State, queue: Queue): LeaseCheck | undefined {
  if (budgetTable.count(s) === 0) return undefined;
  const verdict = queueVerdict(s, queue.name);
  return (row) => {
    const reason = s.jobs.hasFlag(row, overridesBudget) ? undefined : holdReason(s, row, verdict);
    return reason === undefined ? undefined : () => holdJob(s, row, reason, BudgetHold.spent);
  };
}

function holdJob(s: State, row: number, reason: string, budgetHold: number): void {
  const queue = leave(s, row);
  const change = new DocumentEdit();
  change.hold = encodeUtf8(reason);
  change.facts = { ...readFacts(s, row), budgetHold, heldAtMs: s.logTimeMs, attemptDeadlineMs: 0 };
  if (s.jobs.state(row) === JobState.active) change.facts.leaseLost = 1;
  changeDocument(s, row, change);
  s.jobs.setDueMs(row, 0);
  assign(s, row, 0);
  enter(s, row, queue, JobState.held);
  addHold(s, row);
  s.emitJobEvent(EventType.held, row);
  s.events.setReason(change.hold);
}

export function addHold(s: State, row: number): void {
  s.jobs.setFlag(row, heldByBudget);
  holdTable.add(s, noNamespace, numericKey(s.jobs.seq(row))).seq = s.jobs.seq(row);
}

export function dropHold(s: State, row: number): void {
  s.jobs.clearFlag(row, heldByBudget);
  holdTable.find(s, noNamespace, numericKey(s.jobs.seq(row)))?.remove();
}

/** Wakes the fetches that a budget has rejected, and starts a review of the held jobs. */
export function budgetChanged(s: State, { scope, target }: BudgetKey): void {
  const queues =
    scope === "global" ? s.queues.bySerial.values() : scope === "queue" ? [s.queues.byName.get(target)] : [];
  for (const queue of queues) if (queue !== undefined && queue.pending > 0) s.wake(queue);
  scheduleReview(s, 0);
}

export function scheduleReview(s: State, nextHold: number): void {
  const review = reviewTable.findOrAdd(s, noNamespace, "");
  review.nextHold = nextHold;
  review.dueMs = Math.max(1, s.logTimeMs);
}

export function reviewHolds(s: State, { nextHold }: { nextHold: number }): void {
  for (const hold of holdTable.rows(s, holdTable.bySerial(s, nextHold))) {
    if (isWorkSpent(s)) return scheduleReview(s, hold.serial);
    const row = liveJobRow(s, hold.seq);
    const isHeld = row !== -1 && isVisible(s, row) && s.jobs.state(row) === JobState.held;
    s.work.jobsReviewed++;
    if (!isHeld || isStillOverBudget(s, row)) continue;
    clearHold(s, row);
    s.emitJobEvent(EventType.released, row, makePending(s, row));
  }
}

function isStillOverBudget(s: State, row: number): boolean {
  const { budgetHold, budgetHoldNanos, costNanos } = readDocument(s, row);
  if (budgetHold === BudgetHold.reservation)
    return spendingLimits(s, row).some(({ spent, max }) => spent + budgetHoldNanos > max);
  if (budgetHold === BudgetHold.perJob)
    return (exceededPerJobBudget(s, row, costNanos)?.onExceed ?? 0) >= OnExceed.hold;
  return holdReason(s, row, queueVerdict(s, s.queueOfJob(row).name)) !== undefined;
}

function usageIn(ack: Acknowledgement): Usage | undefined {
  return ack.hasUsage ? readUsage(ack.buf.subarray(ack.usageStart, ack.usageEnd)) : undefined;
}

export function ackOverBudget(s: State, row: number, ack: Acknowledgement): Refusal | undefined {
  const usage = usageIn(ack);
  const budget = usage && exceededPerJobBudget(s, row, readDocument(s, row).costNanos + usage.costNanos);
  return budget?.onExceed === OnExceed.reject
    ? refuse("BUDGET_EXCEEDED", `per-job budget exceeded for job "${s.jobId(row)}"`)
    : undefined;
}

export function chargeAck(s: State, row: number, ack: Acknowledgement, change: DocumentEdit): void {
  const usage = usageIn(ack);
  if (usage === undefined) return;
  const facts = (change.facts ??= readFacts(s, row));
  checkPerJobLimit(s, row, facts.costNanos, usage);
  charge(s, row, usage, true);
  facts.costNanos += usage.costNanos;
}

export function chargeRunningJob(s: State, row: number, report: Uint8Array): true | undefined {
  const usage = readUsage(report);
  if (usage === undefined) return undefined;
  charge(s, row, usage, false);
  const before = readDocument(s, row).costNanos;
  updateFacts(s, row, { costNanos: before + usage.costNanos });
  checkPerJobLimit(s, row, before, usage);
  return enforcePerJobLimit(s, row);
}

/** Returns true if a running job has cost more than a per-job budget allows. The budget may hold or cancel the job. */
export function enforcePerJobLimit(s: State, row: number): true | undefined {
  const budget = exceededPerJobBudget(s, row, readDocument(s, row).costNanos);
  if (budget?.onExceed === OnExceed.hold)
    holdJob(s, row, `per-job budget exceeded for job "${s.jobId(row)}"`, BudgetHold.perJob);
  else if (budget?.onExceed === OnExceed.reject) {
    cancelJob(s, row);
    s.events.setReason(encodeUtf8("per-job budget exceeded"));
  }
  return budget && true;
}

/** Charges what a step has used, which also counts towards `max_cost_usd`. Pass the `change` of a job that is finishing. */
export function chargeStep(s: State, row: number, usage: Usage, change?: DocumentEdit): void {
  const facts = change?.facts ?? readFacts(s, row);
  charge(s, row, usage, false);
  checkPerJobLimit(s, row, facts.costNanos, usage);
  facts.costNanos += usage.costNanos;
  facts.agentCostNanos += usage.costNanos;
  if (change?.facts === undefined) updateFacts(s, row, facts);
}

/** Why a reservation was not granted. With `wait`, only other reservations are in its way. */
export type Denial = { action: "wait" } | { action: "hold" | "reject"; nanos: number; message: string };

/** Reserves money for a step of a running job, or returns why it does not fit. The caller acts on the denial. */
export function reserve(s: State, row: number, step: string, nanos: number): Denial | undefined {
  const limits = spendingLimits(s, row);
  const exceeded = limits.find(({ spent, max }) => spent + nanos > max);
  const fits = limits.every(({ spent, reserved, max }) => spent + reserved + nanos <= max);
  if (fits || s.jobs.hasFlag(row, overridesBudget)) {
    setReservation(s, row, reservedByJob(s, row) + nanos);
    if (!fits) s.jobs.clearFlag(row, overridesBudget);
    return undefined;
  }
  if (exceeded === undefined) return { action: "wait" };
  if (exceeded.kind === "daily") alertOnceADay(s, row, exceeded.budget!);
  const message = `step "${step}" needs $${usdOf(nanos)}, which would exceed ${describeLimit(s, row, exceeded)}`;
  return { action: exceeded.onExceed === OnExceed.reject ? "reject" : "hold", nanos, message };
}

/** Holds a running job until the amount fits or a person approves it. The attempt does not count. */
export function holdForReservation(s: State, row: number, nanos: number, reason: string): void {
  updateFacts(s, row, { budgetHoldNanos: nanos });
  s.jobs.setAttempt(row, s.jobs.attempt(row) - 1);
  holdJob(s, row, reason, BudgetHold.reservation);
}

/** Alerts if this usage takes the job beyond a per-job budget. */
function checkPerJobLimit(s: State, row: number, beforeNanos: number, usage: Usage): void {
  const budget = exceededPerJobBudget(s, row, beforeNanos + usage.costNanos);
  if (budget !== undefined && beforeNanos <= budget.perJobLimit)
    alert(s, row, budget, "per_job", beforeNanos + usage.costNanos);
}

/** Adds usage to the ledger and to the job's budgets. A budget alerts once a day when it reaches its daily limit. */
function charge(s: State, row: number, usage: Usage, isAck: boolean): void {
  addToLedger(s, s.queueOfJob(row), usage, isAck);
  const today = dayOf(s.logTimeMs);
  for (const budget of usage.costNanos === 0 ? [] : jobBudgets(s, row)) {
    budget.spent = spentOnDay(budget, s.logTimeMs) + usage.costNanos;
    budget.spentDay = today;
    if (isSpent(budget, s.logTimeMs)) alertOnceADay(s, row, budget);
  }
}

function alertOnceADay(s: State, row: number, budget: BudgetRow): void {
  if (budget.alertedDay === dayOf(s.logTimeMs)) return;
  budget.alertedDay = dayOf(s.logTimeMs);
  alert(s, row, budget, "daily", spentOnDay(budget, s.logTimeMs));
}

function alert(s: State, row: number, budget: BudgetRow, limit: "daily" | "per_job", spentNanos: number): void {
  const { scope, target, namespace } = budgetKey(budget);
  s.emitJobEvent(EventType.budgetExceeded, row);
  s.setEventData({
    scope,
    target: namespace !== "" && target.startsWith(`${namespace}::`) ? target.slice(namespace.length + 2) : target,
    namespace: namespace || undefined,
    limit,
    limit_usd: usdOf(limit === "daily" ? budget.dailyLimit : budget.perJobLimit),
    spent_usd: usdOf(spentNanos),
    on_exceed: onExceedNames[budget.onExceed],
  });
}
