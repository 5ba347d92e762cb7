// The ledger of reservations: money that running jobs have announced they will spend, and have not reported yet. It
// decides whether another amount fits a job's limits, so that jobs in parallel cannot overrun a budget together.
//
// Only a job with a lease has a reservation. Whoever reserves must set it back to 0 in the hook `leaseEnded`.

import { liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { numericKey } from "../../core/tables/bytes.js";
import { noNamespace } from "../../core/tables/entities.js";
import { ensure } from "../../core/tables/invariant.js";
import { lineageOf, payersOf } from "../../lifecycle/ancestors.js";
import { hasLease } from "../../lifecycle/stopping.js";
import {
  type BudgetRow,
  budgetKey,
  budgetsOfPayer,
  budgetTable,
  describeTarget,
  jobBudgets,
  OnExceed,
  spentOnDay,
} from "./budgets.js";

/** One row for each job that has reserved money, with its total in billionths of a dollar. Each change makes a new row. */
export const reservationTable = defineTable({
  kind: 48,
  owner: "server",
  numbers: ["seq", "nanos"],
  shard: () => undefined,
});
type Reservation = RowIn<typeof reservationTable>;

/** The total that a job's descendants or a namespace's jobs have reserved. The key is `(job's seq, 0)` or `(0, namespace)`. */
export const reservedTotalTable = defineTable({
  kind: 49,
  owner: "server",
  numbers: ["nanos"],
  shard: () => undefined,
});

function countInTotals(s: State, row: number, nanos: number): void {
  const add = (key: Uint8Array): void => {
    const total = reservedTotalTable.findOrAdd(s, noNamespace, key);
    total.nanos += nanos;
    if (total.nanos <= 0) total.remove();
  };
  add(numericKey(0, s.queueOfJob(row).namespace));
  for (const seq of lineageOf(s, row).ancestors) add(numericKey(seq));
}

function reservedTotal(s: State, key: Uint8Array): number {
  return reservedTotalTable.find(s, noNamespace, key)?.nanos ?? 0;
}

function reservationOf(s: State, row: number): Reservation | undefined {
  if (reservationTable.count(s) === 0) return undefined;
  return reservationTable.find(s, noNamespace, numericKey(s.jobs.seq(row)));
}

/** Returns the total that a job has reserved, in billionths of a dollar. */
export function reservedByJob(s: State, row: number): number {
  return reservationOf(s, row)?.nanos ?? 0;
}

/** Sets the total that a job has reserved, and updates its budgets. It does not check their limits. */
export function setReservation(s: State, row: number, nanos: number): void {
  uncountReservation(s, row);
  countReservation(s, row, nanos);
}

/** Takes a job's reservation out of its budgets. Call `countReservation` next, for example after moving the job. */
export function uncountReservation(s: State, row: number): void {
  const old = reservationOf(s, row);
  if (old === undefined) return;
  countInTotals(s, row, -old.nanos);
  for (const budget of jobBudgets(s, row))
    if (old.serial > budget.reservedSince) budget.reserved = Math.max(0, budget.reserved - old.nanos);
}

export function countReservation(s: State, row: number, nanos = reservedByJob(s, row)): void {
  reservationOf(s, row)?.remove();
  if (nanos <= 0) return;
  const seq = s.jobs.seq(row);
  Object.assign(reservationTable.add(s, noNamespace, numericKey(seq)), { seq, nanos });
  countInTotals(s, row, nanos);
  for (const budget of jobBudgets(s, row)) budget.reserved += nanos;
}

/** Returns the total that the jobs of the queues that `isWanted` accepts, and their descendants, have reserved. */
export function reservedInQueues(s: State, isWanted?: (queue: string) => boolean): number {
  let sum = 0;
  for (const { seq, nanos } of reservationTable.rows(s)) {
    const row = liveJobRow(s, seq);
    const queues = [s.queueOfJob(row).name, ...lineageOf(s, row).queues];
    if (isWanted === undefined || queues.some(isWanted)) sum += nanos;
  }
  return sum;
}

/** Counts all reservations again after a split, which removes jobs and changes what budgets cover. */
export function recountReservations(s: State): void {
  for (const budget of budgetTable.rows(s)) budget.reserved = 0;
  for (const total of [...reservedTotalTable.rows(s)]) total.remove();
  for (const reservation of [...reservationTable.rows(s)]) {
    const row = liveJobRow(s, reservation.seq);
    if (row === -1) reservation.remove();
    else countReservation(s, row);
  }
}

export function checkReservations(s: State): void {
  for (const { seq } of reservationTable.rows(s)) {
    const row = liveJobRow(s, seq);
    ensure(row !== -1 && hasLease(s, seq), `job ${seq} has a reservation but no lease`);
  }
}

/** A limit that a reservation has to fit. Amounts are in billionths of a dollar. */
export interface SpendingLimit {
  kind: "daily" | "share" | "per_job";
  /** It is undefined for an agent's `max_cost_usd`. */
  budget?: BudgetRow;
  /** The sequence number of the ancestor whose total cost the limit is on, if it is not on the job's own. */
  ancestor?: number;
  max: number;
  spent: number;
  reserved: number;
  onExceed: number;
}

/**
 * Returns a budget's daily limit. Of a budget that all namespaces share, one namespace can reserve at most half of what
 * is left, so that it cannot block the others. It can also reserve at most a quarter of the limit, so that trying
 * amounts does not reveal their spending while less than half of the limit is used.
 */
function dailyLimits(s: State, row: number, budget: BudgetRow): SpendingLimit[] {
  const { dailyLimit: max, reserved, onExceed } = budget;
  const spent = spentOnDay(budget, s.logTimeMs);
  const daily: SpendingLimit = { kind: "daily", budget, max, spent, reserved, onExceed };
  if (!isShared(budget)) return [daily];
  // The namespace's total can include reservations that a tag's budget does not cover.
  const own = Math.min(reserved, reservedTotal(s, numericKey(0, s.queueOfJob(row).namespace)));
  return [daily, { ...daily, kind: "share", max: max / 4, spent: Math.max(0, spent - max / 2) / 2, reserved: own }];
}

export function isShared(budget: BudgetRow): boolean {
  const { scope, namespace } = budgetKey(budget);
  return namespace === "" && scope !== "queue";
}

/** Returns the limits that can stop a job, starting with those that reject. */
export function spendingLimits(s: State, row: number): SpendingLimit[] {
  const limits = jobBudgets(s, row).flatMap((budget) => dailyLimits(s, row, budget));
  for (const one of payersOf(s, row)) {
    const limit = {
      kind: "per_job",
      ancestor: one.row === row ? undefined : one.seq,
      reserved: (one.row === -1 ? 0 : reservedByJob(s, one.row)) + reservedTotal(s, numericKey(one.seq)),
    } as const;
    // Nothing fits beside an unknown total. The limits of its job may be unknown too, but this job has inherited them.
    const unknownCost = one.totals?.isUnknown ? Infinity : 0;
    const isForgotten = unknownCost > 0 && one.row === -1;
    for (const budget of isForgotten ? jobBudgets(s, row) : budgetsOfPayer(s, one))
      limits.push({
        ...limit,
        budget,
        max: budget.perJobLimit,
        spent: one.cost + unknownCost,
        onExceed: budget.onExceed,
      });
    const max = isForgotten ? lineageOf(s, row).maxCostNanos : one.maxCost;
    if (max > 0) limits.push({ ...limit, max, spent: one.agentCost + unknownCost, onExceed: OnExceed.hold });
  }
  return limits.filter((one) => one.max >= 0 && one.onExceed >= OnExceed.hold).sort((a, b) => b.onExceed - a.onExceed);
}

/** Identifies a limit. It stays the same when someone changes the limit's amount. */
export function limitKey({ kind, budget, ancestor = 0 }: SpendingLimit): string {
  return `${kind} ${ancestor} ${budget?.key ?? ""}`;
}

/** Reports whether a `limitKey` names a budget that the server owns. */
export function isServerLimit(key: string): boolean {
  const budget = key.replace(/^[^ ]* [^ ]* /, "");
  return budget !== "" && JSON.parse(budget).namespace === "";
}

/** Names a limit in a message. It gives no amounts, because a server-wide budget includes what other tenants spend. */
export function describeLimit({ kind, budget, ancestor }: SpendingLimit): string {
  if (budget === undefined) return `${ancestor ? "an ancestor's" : "the job's"} max_cost_usd`;
  // The budget and its share have the same name, which would otherwise reveal whether an amount fits the remainder.
  if (kind !== "per_job" && isShared(budget))
    return `the namespace's share of the server's daily budget for ${describeTarget(budgetKey(budget))}`;
  const name = `${kind === "daily" ? "daily" : "per-job"} budget for ${describeTarget(budgetKey(budget))}`;
  return `${ancestor ? "an ancestor's" : "the"} ${name}`;
}
