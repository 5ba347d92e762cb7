import type { BudgetNewsInit } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { NoteKind } from "../notes/kinds.js";
import { sendNote } from "../notes/send.js";
import type { State } from "../state/state.js";
import type { Queue } from "../tables/queues.js";
import { Scope } from "./budget-keys.js";
import {
  alert,
  BudgetInt,
  BudgetNum,
  budgetsOf,
  dailyExceeded,
  dayOf,
  hasBudgets,
  OnExceed,
  spentBy,
} from "./budgets.js";

/** Adds a cost to all budgets of a job. Each budget writes an event once a day when its limit is reached. */
export function spend(s: State, row: number, queue: Queue, nanos: number): void {
  if (nanos === 0 || !hasBudgets(s)) return;
  for (const budget of budgetsOf(s, row, queue)) {
    addCost(s, budget, nanos);
    if (s.shard !== 0 && isShared(s, budget)) {
      const costs = (s.memo.sharedCosts ??= new Map());
      const sum = (costs.get(budget)?.nanos ?? 0) + nanos;
      costs.set(budget, { nanos: sum, seq: s.jobs.seq(row), createdMs: s.jobs.createdMs(row), queue: queue.name });
      continue;
    }
    shareIfSpent(s, budget);
    if (takeAlert(s, budget))
      alert(s, row, queue, budget, "daily", spentBy(s, budget), s.entities.num(budget, BudgetNum.daily));
  }
}

export function addCost(s: State, budget: number, nanos: number): void {
  s.entities.setNum(budget, BudgetNum.spent, spentBy(s, budget) + nanos);
  s.entities.setNum(budget, BudgetNum.day, dayOf(s.logTimeMs));
}

/** True once a day, if the daily limit is reached. */
export function takeAlert(s: State, budget: number): boolean {
  const day = dayOf(s.logTimeMs);
  if (!dailyExceeded(s, budget) || s.entities.num(budget, BudgetNum.alertedDay) === day) return false;
  s.entities.setNum(budget, BudgetNum.alertedDay, day);
  return true;
}

/**
 * A budget of a tag or of all queues concerns every shard. The first one has the original with the sum of all costs. The
 * others have copies, and tell it the costs of each command. They get the sum when the budget is set, and when it stops jobs.
 */
export function isShared(s: State, budget: number): boolean {
  return s.shards > 1 && s.entities.int4(budget, BudgetInt.scope) !== Scope.queue;
}

/** Tells the other shards what has become of a budget, if they have copies of it. */
export function share(s: State, budget: number, kind: typeof NoteKind.putBudget | typeof NoteKind.dropBudget): void {
  if (!isShared(s, budget)) return;
  const note = { kind, budget: newsOf(s, budget) };
  for (let shard = 1; shard < s.shards; shard++) sendNote(s, shard, note);
}

/** If the budget stops jobs, the other shards get its sum at the end of the command. */
export function shareIfSpent(s: State, budget: number): void {
  if (!isShared(s, budget) || !dailyExceeded(s, budget)) return;
  if (s.entities.int4(budget, BudgetInt.onExceed) > OnExceed.alertOnly)
    (s.memo.raisedBudgets ??= new Set()).add(budget);
}

/** Call it at the end of a command. A shard gets one note for a budget, however many costs the command had. */
export function sendCosts(s: State): void {
  const { sharedCosts, raisedBudgets } = s.memo;
  s.memo.sharedCosts = s.memo.raisedBudgets = undefined;
  if (raisedBudgets !== undefined) for (const budget of raisedBudgets) share(s, budget, NoteKind.putBudget);
  if (sharedCosts === undefined) return;
  for (const [row, { nanos, seq, createdMs, queue }] of sharedCosts) {
    const budget = { ...newsOf(s, row), spentNanos: nanos, queue };
    sendNote(s, 0, { kind: NoteKind.budgetSpent, seq, createdMs, budget });
  }
}

export function newsOf(s: State, budget: number): BudgetNewsInit {
  const { entities: e } = s;
  return {
    name: e.keyOf(budget),
    origin: e.num(budget, BudgetNum.origin),
    day: dayOf(s.logTimeMs),
    spentNanos: spentBy(s, budget),
    dailyNanos: e.num(budget, BudgetNum.daily),
    perJobNanos: e.num(budget, BudgetNum.perJob),
    onExceed: e.int4(budget, BudgetInt.onExceed),
    scope: e.int4(budget, BudgetInt.scope),
  };
}
