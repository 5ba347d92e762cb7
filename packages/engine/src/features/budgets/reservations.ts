// The ledger of reservations: money that running jobs have announced they will spend, and have not reported yet. It
// decides whether another amount fits a job's limits, so that jobs in parallel cannot overrun a budget together.
//
// Only an active job has a reservation. Whoever reserves must set it back to 0 in the hook `leaseEnded`.

import { AgentConfigReader, EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { readDocument } from "../../core/document.js";
import { nanosOf } from "../../core/money.js";
import { liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { numericKey } from "../../core/tables/bytes.js";
import { noNamespace } from "../../core/tables/entities.js";
import { ensure } from "../../core/tables/invariant.js";
import { JobState } from "../../core/tables/job-table.js";
import { type BudgetRow, budgetKey, budgetTable, jobBudgets, OnExceed, spentOnDay } from "./budgets.js";

/** One row for each job that has reserved money, with its total in billionths of a dollar. Each change makes a new row. */
export const reservationTable = defineTable({
  kind: 48,
  owner: "server",
  numbers: ["seq", "nanos"],
  shard: () => undefined,
});
type Reservation = RowIn<typeof reservationTable>;

const request = new EnqueueRequestReader();
const agent = new AgentConfigReader();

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
  for (const budget of jobBudgets(s, row))
    if (old.serial > budget.reservedSince) budget.reserved = Math.max(0, budget.reserved - old.nanos);
}

export function countReservation(s: State, row: number, nanos = reservedByJob(s, row)): void {
  reservationOf(s, row)?.remove();
  if (nanos <= 0) return;
  const seq = s.jobs.seq(row);
  Object.assign(reservationTable.add(s, noNamespace, numericKey(seq)), { seq, nanos });
  for (const budget of jobBudgets(s, row)) budget.reserved += nanos;
}

/** Returns the total that jobs have reserved in the queues that `isWanted` accepts, or in all queues. */
export function reservedInQueues(s: State, isWanted?: (queue: string) => boolean): number {
  let sum = 0;
  for (const { seq, nanos } of reservationTable.rows(s))
    if (isWanted?.(s.queueOfJob(liveJobRow(s, seq)).name) !== false) sum += nanos;
  return sum;
}

/** Counts all reservations again after a split, which removes jobs and changes what budgets cover. */
export function recountReservations(s: State): void {
  for (const budget of budgetTable.rows(s)) budget.reserved = 0;
  for (const reservation of [...reservationTable.rows(s)]) {
    const row = liveJobRow(s, reservation.seq);
    if (row === -1) reservation.remove();
    else countReservation(s, row);
  }
}

export function checkReservations(s: State): void {
  for (const { seq } of reservationTable.rows(s)) {
    const row = liveJobRow(s, seq);
    ensure(row !== -1 && s.jobs.state(row) === JobState.active, `job ${seq} has a reservation but no lease`);
  }
}

/** A limit that a reservation has to fit. Amounts are in billionths of a dollar. */
export interface SpendingLimit {
  kind: "daily" | "per_job";
  /** It is undefined for an agent's `max_cost_usd`. */
  budget?: BudgetRow;
  max: number;
  spent: number;
  reserved: number;
  onExceed: number;
}

/** Returns the limits that can stop a job, starting with those that reject. */
export function spendingLimits(s: State, row: number): SpendingLimit[] {
  const { costNanos, agentCostNanos } = readDocument(s, row);
  const reserved = reservedByJob(s, row);
  const limits = jobBudgets(s, row).flatMap((budget): SpendingLimit[] => {
    const { dailyLimit, perJobLimit, onExceed } = budget;
    const spent = spentOnDay(budget, s.logTimeMs);
    return [
      { kind: "daily", budget, max: dailyLimit, spent, reserved: budget.reserved, onExceed },
      { kind: "per_job", budget, max: perJobLimit, spent: costNanos, reserved, onExceed },
    ];
  });
  const { buf, agentStart, agentEnd } = s.readRequest(row, request);
  const max = nanosOf(agent.read(buf, agentStart, agentEnd).maxCostUsd);
  if (max > 0) limits.push({ kind: "per_job", max, spent: agentCostNanos, reserved, onExceed: OnExceed.hold });
  return limits.filter((one) => one.max >= 0 && one.onExceed >= OnExceed.hold).sort((a, b) => b.onExceed - a.onExceed);
}

/** Names a limit in a message. It gives no amounts, because a server-wide budget includes what other tenants spend. */
export function describeLimit(s: State, row: number, { kind, budget }: SpendingLimit): string {
  if (budget === undefined) return "the job's max_cost_usd";
  const { scope, target } = budgetKey(budget);
  const covered =
    scope === "global" ? "all queues" : `${scope} "${scope === "tag" ? target : s.queueOfJob(row).ownName}"`;
  return `the ${kind === "daily" ? "daily" : "per-job"} budget for ${covered}`;
}
