import { BudgetNewsReader, type NoteReader } from "@corvo/gen/corvo/internal/v1/log_fast.js";
import { budgetsChanged, namespaceOfBudget, Scope } from "../budget/budget-keys.js";
import { removeBudget } from "../budget/budget-set.js";
import { alertFor, BudgetInt, BudgetNum, budgetEased, dayOf, spentBy } from "../budget/budgets.js";
import { releaseLater } from "../budget/holds.js";
import { dayMs, spentToday } from "../budget/ledger.js";
import { addCost, newsOf, shareIfSpent, takeAlert } from "../budget/spend.js";
import { countTagBudgets } from "../budget/tag-budgets.js";
import { textOf } from "../state/command.js";
import { queuesOf } from "../state/namespace-quotas.js";
import { findQueueOf } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { everyTenant } from "../state/tenant.js";
import { EntityKind, noNamespace } from "../tables/entities.js";
import { NoteKind } from "./kinds.js";
import { sendNote } from "./send.js";

/** The notes about budgets that concern all shards. See `isShared`. */

const news = new BudgetNewsReader();
const nothing = new Uint8Array(0);

/** Reads the news of a note, and finds their budget. -1: there is none, or it was deleted and set again meanwhile. */
function budgetOf({ entities }: State, n: NoteReader): number {
  news.read(n.buf, n.budgetStart, n.budgetEnd);
  const row = entities.find(EntityKind.budget, noNamespace, news.buf, news.nameStart, news.nameEnd);
  return row !== -1 && entities.num(row, BudgetNum.origin) === news.origin ? row : -1;
}

/** Adds or changes the copy of a budget. */
export function putBudget(s: State, n: NoteReader): void {
  const { entities: e } = s;
  const known = budgetOf(s, n);
  const row = known === -1 ? addCopy(s) : known;
  const today = dayOf(s.logTimeMs);
  // Costs of this shard may be missing in the sum, because they are still on their way.
  addCost(s, row, news.day === today ? Math.max(0, news.spentNanos - spentBy(s, row)) : 0);
  const isSame =
    e.num(row, BudgetNum.daily) === news.dailyNanos &&
    e.num(row, BudgetNum.perJob) === news.perJobNanos &&
    e.int4(row, BudgetInt.onExceed) === news.onExceed;
  if (isSame) return;
  e.setNum(row, BudgetNum.daily, news.dailyNanos);
  e.setNum(row, BudgetNum.perJob, news.perJobNanos);
  e.setInt4(row, BudgetInt.onExceed, news.onExceed);
  e.setDue(row, news.dailyNanos < 0 ? 0 : (today + 1) * dayMs);
  budgetEased(s, news.scope, undefined);
  releaseLater(s);
}

/** A new budget of all queues counts what they have cost today, so the first shard is told that. */
function addCopy(s: State): number {
  const { entities: e } = s;
  const row = e.add(EntityKind.budget, noNamespace, news.buf, news.nameStart, news.nameEnd, nothing, 0, 0);
  e.setNum(row, BudgetNum.origin, news.origin);
  e.setInt4(row, BudgetInt.scope, news.scope);
  const owner = namespaceOfBudget(s, row);
  budgetsChanged(s, owner, 1);
  if (news.scope === Scope.tag) countTagBudgets(s, 1);
  else addCost(s, row, spentToday(s, undefined, queuesOf(owner)));
  if (spentBy(s, row) > 0) sendNote(s, 0, { kind: NoteKind.budgetSpent, budget: newsOf(s, row) });
  return row;
}

export function dropBudget(s: State, n: NoteReader): void {
  const row = budgetOf(s, n);
  if (row !== -1) removeBudget(s, row);
}

/** The first shard adds a cost of another one. If it reaches the limit, the shard of its job writes the event. */
export function budgetSpent(s: State, n: NoteReader, source: number): void {
  const row = budgetOf(s, n);
  if (row === -1 || news.day < dayOf(s.logTimeMs)) return;
  addCost(s, row, news.spentNanos);
  shareIfSpent(s, row);
  if (n.seq === 0 || !takeAlert(s, row)) return;
  const budget = { ...newsOf(s, row), queue: textOf(news.buf, news.queueStart, news.queueEnd) };
  sendNote(s, source, { kind: NoteKind.budgetReached, seq: n.seq, createdMs: n.createdMs, budget });
}

export function budgetReached(s: State, n: NoteReader): void {
  const row = budgetOf(s, n);
  const queue = findQueueOf(s, everyTenant, news.buf, news.queueStart, news.queueEnd);
  if (row !== -1 && queue !== undefined) alertFor(s, n, queue, row, "daily", news.spentNanos, news.dailyNanos);
}
