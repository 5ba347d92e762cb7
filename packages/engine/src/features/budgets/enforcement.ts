// Charges reported usage to budgets and ancestors, and holds or rejects work when a budget is exceeded.

import { RemedyAction } from "@corvo/gen/corvo/v1/explain_pb.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { CancelCause } from "@corvo/gen/corvo/v1/job_pb.js";
import { StopCause } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type Refusal, refuse } from "@corvo/protocol";
import { costsOf, type DocumentEdit, updateFacts } from "../../core/document.js";
import type { Acknowledgement, LeaseCheck } from "../../core/hooks.js";
import { usdOf } from "../../core/money.js";
import { type ExplainSubject, type Reason, ReasonCode } from "../../core/reasons.js";
import type { State } from "../../core/state.js";
import { EventType } from "../../core/tables/event-types.js";
import type { Queue } from "../../core/tables/queues.js";
import { ancestorsToChange, totalsTable } from "../../lifecycle/ancestors.js";
import { requestCancellation } from "../../lifecycle/cancellation.js";
import { holdJob, type NewHold } from "../../lifecycle/holds.js";
import { revokeLease } from "../../lifecycle/stopping.js";
import { hasPendingUndo, partOfUndo } from "../../lifecycle/workflow-jobs.js";
import {
  type BudgetKey,
  type BudgetRow,
  budgetKey,
  budgetTable,
  dayOf,
  describeTarget,
  exceededPerJobBudgets,
  isAncestorOverLimit,
  isSpent,
  jobBudgets,
  nextMidnightMs,
  OnExceed,
  onExceedNames,
  perJobVerdict,
  queueVerdict,
  spentBudgetReason,
  spentOnDay,
} from "./budgets.js";
import { overridesBudget, reservesFirst, scheduleReview } from "./holds.js";
import {
  describeLimit,
  limitKey,
  reservedByJob,
  type SpendingLimit,
  setReservation,
  spendingLimits,
} from "./reservations.js";
import { addToLedger, readUsage, type Usage } from "./usage.js";

/**
 * Reports whether a budget with `reject` has closed the queue with this full name. An undo must get out, so a queue that
 * has one stays open, and its other jobs are held as if the budget said `hold`.
 */
export function rejectsQueue(s: State, name: string, nowMs: number): boolean {
  if (budgetTable.count(s) === 0 || queueVerdict(s, name, nowMs) !== OnExceed.reject) return false;
  const queue = s.queues.byName.get(name);
  return queue === undefined || !hasPendingUndo(s, queue);
}

/** Returns an error if budgets reject all queues of a fetch. Otherwise the fetch only skips the rejected ones. */
export function fetchOverBudget(s: State, names: readonly string[], nowMs: number): Refusal | undefined {
  if (names.length === 0 || !names.every((name) => rejectsQueue(s, name, nowMs))) return undefined;
  return refuse("BUDGET_EXCEEDED", `budget exceeded for ${describeTarget({ scope: "queue", target: names[0] })}`);
}

/** Returns the hold that a fetch gives a job instead of leasing it, if there is one. */
function holdAtLease(s: State, row: number, verdict: number, nowMs: number): NewHold | undefined {
  if (s.jobs.hasFlag(row, overridesBudget | reservesFirst | partOfUndo)) return undefined;
  const reason = budgetTable.count(s) === 0 ? undefined : spentBudgetReason(s, row, verdict, nowMs);
  if (reason !== undefined) return { kind: HoldKind.BUDGET, reason };
  if (!isAncestorOverLimit(s, row)) return undefined;
  return { kind: HoldKind.JOB_BUDGET, reason: "an ancestor has exceeded its max_cost_usd or a per-job budget" };
}

export function budgetLeaseCheck(s: State, queue: Queue): LeaseCheck | undefined {
  if (budgetTable.count(s) + totalsTable.count(s) === 0) return undefined;
  const verdict = budgetTable.count(s) === 0 ? 0 : queueVerdict(s, queue.name);
  return (row) => {
    const hold = holdAtLease(s, row, verdict, s.logTimeMs);
    return hold && (() => holdJob(s, row, hold));
  };
}

/** Says what a fetch would do with a pending job or its queue, by making the same checks. */
export function explainBudgets({ s, row, queue, name, nowMs }: ExplainSubject, reasons: Reason[]): void {
  const obstacleAt = (atMs: number): string | undefined => {
    if (rejectsQueue(s, queue.name, atMs))
      return `Workers cannot fetch from queue ${name}, because a budget is exceeded.`;
    const hold = row === -1 ? undefined : holdAtLease(s, row, queueVerdict(s, queue.name, atMs), atMs);
    return hold && `The job will be held when its turn comes: ${hold.reason}.`;
  };
  const message = obstacleAt(nowMs);
  if (message === undefined) return;
  const untilMs = obstacleAt(nextMidnightMs(nowMs)) === undefined ? nextMidnightMs(nowMs) : undefined;
  reasons.push({ code: ReasonCode.budgetSpent, message, untilMs, remedy: { action: RemedyAction.LIST_BUDGETS } });
}

function holdRunningJob(s: State, row: number, hold: NewHold): void {
  revokeLease(s, row, StopCause.HELD);
  holdJob(s, row, hold);
}

/** Wakes the fetches that a budget has rejected, and starts a review of the held jobs. */
export function budgetChanged(s: State, { scope, target }: BudgetKey): void {
  const queues =
    scope === "global" ? s.queues.bySerial.values() : scope === "queue" ? [s.queues.byName.get(target)] : [];
  for (const queue of queues) if (queue !== undefined && queue.pending > 0) s.wake(queue);
  scheduleReview(s);
}

function usageIn(ack: Acknowledgement): Usage | undefined {
  return ack.hasUsage ? readUsage(ack.usageBytes) : undefined;
}

export function ackOverBudget(s: State, row: number, ack: Acknowledgement): Refusal | undefined {
  const usage = usageIn(ack);
  return usage !== undefined && perJobVerdict(s, row, usage.costNanos) === OnExceed.reject
    ? refuse("BUDGET_EXCEEDED", `per-job budget exceeded for job "${s.jobId(row)}"`)
    : undefined;
}

export function chargeAck(s: State, row: number, ack: Acknowledgement, change: DocumentEdit): void {
  const usage = usageIn(ack);
  if (usage === undefined) return;
  const queue = s.queueOfJob(row);
  // A cheap ack can bring the queue's average cost back below a per-job limit.
  const mayOpen = queue.pending > 0 && rejectsQueue(s, queue.name, s.logTimeMs);
  noteUnreservedCost(s, row, usage);
  charge(s, row, usage, true);
  if (mayOpen) s.wake(queue);
  change.setFacts({ costNanos: costsOf(s, row, change).costNanos + usage.costNanos });
}

export function chargeRunningJob(s: State, row: number, report: Uint8Array): true | undefined {
  const usage = readUsage(report);
  if (usage === undefined) return undefined;
  charge(s, row, usage, false);
  noteUnreservedCost(s, row, usage);
  updateFacts(s, row, { costNanos: s.job(row).document.costNanos + usage.costNanos });
  return enforcePerJobLimit(s, row);
}

/** A job that spends without reserving is checked against its budgets before each lease again. */
export function noteUnreservedCost(s: State, row: number, usage: Usage): void {
  if (usage.costNanos > 0) s.jobs.clearFlag(row, reservesFirst);
}

/** Returns true if a running job or an ancestor has cost more than a per-job budget allows, which may stop the job. */
export function enforcePerJobLimit(s: State, row: number): true | undefined {
  const verdict = perJobVerdict(s, row);
  // A workflow that has passed a point of no return cannot be cancelled, so it is held instead.
  const isPinned =
    verdict === OnExceed.reject &&
    requestCancellation(s, row, { cause: CancelCause.BUDGET, reason: "per-job budget exceeded" });
  if (verdict === OnExceed.hold || isPinned)
    holdRunningJob(s, row, { kind: HoldKind.JOB_BUDGET, reason: `per-job budget exceeded for job "${s.jobId(row)}"` });
  return verdict > 0 || undefined;
}

/** Charges what a step has used, which also counts towards `max_cost_usd`. Pass the `change` of a job that is finishing. */
export function chargeStep(s: State, row: number, usage: Usage, change?: DocumentEdit): void {
  const { costNanos, agentCostNanos } = costsOf(s, row, change);
  charge(s, row, usage, false, costNanos - s.job(row).document.costNanos);
  const facts = { costNanos: costNanos + usage.costNanos, agentCostNanos: agentCostNanos + usage.costNanos };
  updateFacts(s, row, facts, change);
}

/** A reservation that would exceed a limit. */
export interface Excess {
  action: "hold" | "reject";
  step: string;
  nanos: number;
  message: string;
  /** The `limitKey` of each limit that the amount would exceed. */
  keys: string[];
}

/** Why a reservation was not granted. With `wait`, only other reservations are in its way. */
export type Denial = { action: "wait" } | Excess;

/**
 * Reserves money for a step of a running job, or returns why it does not fit. The caller acts on the denial. An approval
 * covers one reservation of its step up to its amount. It overrules only the limits that held the job, and never a
 * budget with `reject`.
 */
export function reserve(s: State, row: number, step: string, nanos: number): Denial | undefined {
  s.jobs.setFlag(row, reservesFirst);
  const { approvedStepText, approvedNanos, exceededLimitsText } = s.job(row).document;
  const isApproved = nanos <= approvedNanos && approvedStepText === step;
  const overruled = new Set(isApproved ? exceededLimitsText.split("\n") : []);
  const all = s.jobs.hasFlag(row, partOfUndo) ? [] : spendingLimits(s, row);
  const limits = isApproved
    ? all.filter((one) => one.onExceed === OnExceed.reject || !overruled.has(limitKey(one)))
    : all;
  if (limits.every(({ spent, reserved, max }) => spent + reserved + nanos <= max)) {
    setReservation(s, row, reservedByJob(s, row) + nanos);
    if (isApproved) updateFacts(s, row, { approvedNanos: 0 });
    return undefined;
  }
  const isExceeded = ({ spent, max }: SpendingLimit): boolean => spent + nanos > max;
  const first = limits.find(isExceeded);
  if (first === undefined) return { action: "wait" };
  if (first.kind !== "per_job") alertOnceADay(s, row, first.budget!);
  const action = first.onExceed === OnExceed.reject ? "reject" : "hold";
  const exceeded = action === "reject" ? [first] : all.filter(isExceeded);
  const names = [...new Set(exceeded.map(describeLimit))];
  if (names.length > namedLimitsMax) names.splice(namedLimitsMax, Infinity, "further limits");
  const doubt = first.spent === Infinity ? ", because the earlier cost is no longer known" : "";
  const message = `step ${JSON.stringify(step)} needs $${usdOf(nanos)}, which ${doubt ? "may" : "would"} exceed ${names.join(" and ")}${doubt}`;
  return { action, step, nanos, message, keys: [...new Set(exceeded.map(limitKey))] };
}

const namedLimitsMax = 5;

/** Holds a suspended job until the amount fits or a person approves it. */
export function holdForReservation(s: State, row: number, { step, nanos, message, keys }: Excess): void {
  updateFacts(s, row, { approvedNanos: 0, exceededLimits: keys.join("\n") });
  holdJob(s, row, { kind: HoldKind.RESERVATION, reason: message, step, amountUsd: usdOf(nanos) });
}

/**
 * Adds usage to the ledger, the job's budgets and its ancestors. The caller then adds it to the job's own cost, of which
 * `unsavedNanos` are not stored yet. A budget alerts when a job passes its per-job limit, and once a day at its daily limit.
 */
function charge(s: State, row: number, usage: Usage, isAck: boolean, unsavedNanos = 0): void {
  addToLedger(s, s.queueOfJob(row), usage, isAck);
  if (usage.costNanos === 0) return;
  for (const [budget, cost] of exceededPerJobBudgets(s, row, unsavedNanos + usage.costNanos))
    if (cost - usage.costNanos <= budget.perJobLimit) alert(s, row, budget, "per_job", cost);
  for (const totals of ancestorsToChange(s, row)) totals.descendantNanos += usage.costNanos;
  const today = dayOf(s.logTimeMs);
  for (const budget of jobBudgets(s, row)) {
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
