// Stores budgets, and finds the ones that apply to a job. A budget covers all jobs, one queue or one tag, and belongs to
// a namespace or to the whole server. If both have a budget for the same target, both apply.

import { type Lineage, LineageSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { namespaceIn, type Refusal } from "@corvo/protocol";
import { perCommand, perEngine } from "../../core/feature.js";
import { tagWorkOfStep } from "../../core/limits.js";
import { quotaExceeded } from "../../core/quotas.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { decode, encodeUtf8 } from "../../core/tables/bytes.js";
import { noNamespace } from "../../core/tables/entities.js";
import { readTags, tagKeyHash } from "../../core/tags.js";
import { defaultNamespace, isOther } from "../../core/tenant.js";
import { hasAncestors, lineageOf, type Payer, payersOf } from "../../lifecycle/ancestors.js";
import { partOfUndo } from "../../lifecycle/workflow-jobs.js";
import { averageCost, dayMs } from "./usage.js";

export const budgetScopes = ["queue", "tag", "global"];
/** What an exceeded budget does. The strictest action has the highest number. */
export const OnExceed = { alertOnly: 1, hold: 2, reject: 3 } as const;
export const onExceedNames = ["", "alert_only", "hold", "reject"];

/** `namespace` is empty for the whole server, and can name a namespace that does not exist yet. */
export interface BudgetKey {
  scope: string;
  /** A tag, `*`, or the full name of a queue. */
  target: string;
  namespace: string;
}

/**
 * The key is a `BudgetKey` as JSON. Amounts are in billionths of a dollar, and a limit of -1 means none. `reserved` is the
 * sum of the reservations whose serial is above `reservedSince`, so that a new budget need not read the tags of all jobs.
 */
export const budgetTable = defineTable({
  kind: 4,
  owner: "server",
  numbers: ["createdMs", "dailyLimit", "perJobLimit", "spent", "spentDay", "alertedDay", "reserved", "reservedSince"],
  integers: ["onExceed"],
  shard: (row, shardOfNamespace) => shardOfNamespace(JSON.parse(row.key).namespace),
});
export type BudgetRow = RowIn<typeof budgetTable>;

/** The budgets of one owner by scope and target, and how many tag budgets have each `tagKeyHash`. */
class OwnerBudgets {
  readonly rows = new Map<string, BudgetRow>();
  readonly tagKeys = new Map<number, number>();
}
const byOwner = perEngine(() => new Map<string, OwnerBudgets>());
/** No command that reads tags changes which budgets exist. */
const tagBudgetsByJob = perCommand(() => new Map<string, BudgetRow[]>());

export function budgetKey(budget: BudgetRow): BudgetKey {
  return JSON.parse(budget.key);
}

export function findBudget(s: State, { scope, target, namespace }: BudgetKey): BudgetRow | undefined {
  return byOwner(s).get(namespace)?.rows.get(`${scope} ${target}`);
}

/** Reports whether a namespace has budgets. An empty name stands for a caller who sees those of all namespaces. */
export function hasBudgets(s: State, namespace: string): boolean {
  if (namespace === "") return budgetTable.count(s) > 0;
  return byOwner(s).has(namespace) || (namespace === defaultNamespace && byOwner(s).has(""));
}

export function addBudget(s: State, { scope, target, namespace }: BudgetKey): BudgetRow {
  const budget = budgetTable.add(s, noNamespace, JSON.stringify({ scope, target, namespace }));
  index(s, budgetKey(budget), budget);
  return budget;
}

export function removeBudget(s: State, budget: BudgetRow): void {
  const key = budgetKey(budget);
  budget.remove();
  index(s, key, undefined);
}

export function indexBudgets(s: State): void {
  byOwner(s).clear();
  tagBudgetsByJob(s).clear();
  for (const budget of budgetTable.rows(s)) index(s, budgetKey(budget), budget);
}

function index(s: State, { scope, target, namespace }: BudgetKey, budget: BudgetRow | undefined): void {
  const own = byOwner(s).get(namespace) ?? new OwnerBudgets();
  if (budget === undefined) own.rows.delete(`${scope} ${target}`);
  else own.rows.set(`${scope} ${target}`, budget);
  if (own.rows.size === 0) byOwner(s).delete(namespace);
  else byOwner(s).set(namespace, own);
  if (scope !== "tag") return;
  const hash = tagKeyHash(encodeUtf8(target));
  const count = (own.tagKeys.get(hash) ?? 0) + (budget === undefined ? -1 : 1);
  if (count === 0) own.tagKeys.delete(hash);
  else own.tagKeys.set(hash, count);
}

/** A namespace may have 1,000 budgets. `default` and the server may each have 10,000, and so may all other namespaces together. */
export function budgetQuotaRefusal(s: State, namespace: string): Refusal | undefined {
  const count = (owner: string): number => byOwner(s).get(owner)?.rows.size ?? 0;
  const ofOthers = budgetTable.count(s) - count("") - count(defaultNamespace);
  return quotaExceeded("budgets", namespace, count(namespace), isOther(namespace) ? 1000 : 10_000, ofOthers, 10_000);
}

export function dayOf(ms: number): number {
  return Math.floor(ms / dayMs);
}

export function nextMidnightMs(ms: number): number {
  return (dayOf(ms) + 1) * dayMs;
}

export function spentOnDay(budget: BudgetRow, nowMs: number): number {
  return budget.spentDay === dayOf(nowMs) ? budget.spent : 0;
}

export function isSpent(budget: BudgetRow, nowMs: number): boolean {
  return budget.dailyLimit >= 0 && spentOnDay(budget, nowMs) >= budget.dailyLimit;
}

function ownersOf(queue: string): string[] {
  return ["", namespaceIn(queue) || defaultNamespace];
}

/** Returns the global budgets and those of a queue, starting with the server's. */
function queueBudgets(s: State, queue: string): BudgetRow[] {
  return ownersOf(queue)
    .flatMap((namespace) => [
      findBudget(s, { scope: "global", target: "*", namespace }),
      findBudget(s, { scope: "queue", target: queue, namespace }),
    ])
    .filter((budget) => budget !== undefined);
}

/** Returns the budgets for a job's tags, starting with the server's. A target is `key:value` or `key=value`. */
export function tagBudgets(s: State, row: number): readonly BudgetRow[] {
  const owners = ownersOf(s.queueOfJob(row).name)
    .flatMap((name) => byOwner(s).get(name) ?? [])
    .filter(({ tagKeys }) => tagKeys.size > 0);
  if (owners.length === 0) return [];
  const job = `${s.queueOfJob(row).namespace} ${s.jobs.seq(row)}`; // A move can change the namespace.
  let found = tagBudgetsByJob(s).get(job);
  if (found === undefined) {
    const tags = readTags(s, row, { size: 1, has: (hash) => owners.some(({ tagKeys }) => tagKeys.has(hash)) });
    const targets = tags.flatMap(([key, value]) => [`tag ${key}:${value}`, `tag ${key}=${value}`]);
    found = owners.flatMap(({ rows }) => targets.flatMap((target) => rows.get(target) ?? []));
    tagBudgetsByJob(s).set(job, found);
  }
  s.work.tagWork += found.length * tagWorkOfStep;
  return found;
}

/** Returns the budgets that cover a job in the queue with this full name because of its ancestors. */
function inheritedBudgets(s: State, queue: string, { queues, tags }: Lineage): BudgetRow[] {
  return ownersOf(queue).flatMap((namespace) => [
    ...queues.flatMap((target) => findBudget(s, { scope: "queue", target, namespace }) ?? []),
    ...tags.flatMap((target) => findBudget(s, { scope: "tag", target, namespace }) ?? []),
  ]);
}

/** Reports whether an encoded lineage puts its job under a cost limit or a budget. */
export function limitsCost(s: State, encoded: Uint8Array): boolean {
  const lineage = decode(LineageSchema, encoded);
  return lineage.maxCostNanos > 0 || inheritedBudgets(s, lineage.queues.at(-1) ?? "", lineage).length > 0;
}

/** Returns the budgets that cover a job because of its tags or its ancestors, and not because of its own queue. */
function personalBudgets(s: State, row: number): readonly BudgetRow[] {
  const lineage = lineageOf(s, row);
  if (lineage.queues.length === 0) return tagBudgets(s, row);
  s.work.tagWork += (lineage.queues.length + lineage.tags.length) * tagWorkOfStep;
  return [...tagBudgets(s, row), ...inheritedBudgets(s, s.queueOfJob(row).name, lineage)];
}

/** Returns every budget that a job's cost counts against. */
export function jobBudgets(s: State, row: number): BudgetRow[] {
  if (budgetTable.count(s) === 0) return [];
  return [...new Set([...queueBudgets(s, s.queueOfJob(row).name), ...personalBudgets(s, row)])];
}

/** Returns the global budgets with a per-job limit that cover a namespace. */
export function globalPerJobBudgets(s: State, namespace: number): BudgetRow[] {
  return ["", s.namespaceNames[namespace]]
    .flatMap((owner) => findBudget(s, { scope: "global", target: "*", namespace: owner }) ?? [])
    .filter(({ perJobLimit }) => perJobLimit >= 0);
}

/**
 * Returns the budgets whose per-job limits apply to a job or an ancestor. A finished ancestor keeps the queue and tag budgets
 * that it had.
 */
export function budgetsOfPayer(s: State, { row, totals }: Payer): BudgetRow[] {
  if (row !== -1) return jobBudgets(s, row);
  const keys = totals!.byteLength === 0 ? [] : totals!.load().keys;
  s.work.tagWork += keys.length * tagWorkOfStep;
  const kept = keys.flatMap((key) => budgetTable.find(s, noNamespace, key) ?? []);
  return [...globalPerJobBudgets(s, totals!.namespace), ...kept];
}

/**
 * Returns the budgets whose per-job limit a job or one of its ancestors would exceed after `addedNanos` more, each with
 * the highest such cost. A job's cost includes its descendants.
 */
export function exceededPerJobBudgets(s: State, row: number, addedNanos: number): Map<BudgetRow, number> {
  const exceeded = new Map<BudgetRow, number>();
  for (const one of budgetTable.count(s) === 0 ? [] : payersOf(s, row)) {
    const cost = one.cost + addedNanos;
    for (const budget of budgetsOfPayer(s, one))
      if (budget.perJobLimit >= 0 && cost > (exceeded.get(budget) ?? budget.perJobLimit)) exceeded.set(budget, cost);
  }
  return exceeded;
}

/** Returns the strictest `OnExceed` among the budgets of `exceededPerJobBudgets`, or 0. */
export function perJobVerdict(s: State, row: number, addedNanos = 0): number {
  if (s.jobs.hasFlag(row, partOfUndo)) return 0;
  return Math.max(0, ...Array.from(exceededPerJobBudgets(s, row, addedNanos).keys(), ({ onExceed }) => onExceed));
}

/** Reports whether a child has not started yet, and one of its ancestors has already cost more than it may. */
export function isAncestorOverLimit(s: State, row: number): boolean {
  if (s.jobs.fence(row) !== 0 || !s.jobs.hasFlag(row, hasAncestors)) return false;
  // A job whose children have cost nothing so far can always start another one, for example to clean up.
  const paying = payersOf(s, row).filter(({ totals }) => totals?.descendantNanos);
  if (paying.length === 0) return false;
  return (
    paying.some(({ agentCost, maxCost }) => agentCost > (maxCost || Infinity)) || perJobVerdict(s, row) >= OnExceed.hold
  );
}

/**
 * Returns why a spent budget keeps a job from starting, given the `queueVerdict` of its queue. A fetch cannot be rejected
 * because of one job's tags or ancestors, so such a job is held even if the budget says `reject`.
 */
export function spentBudgetReason(s: State, row: number, verdict: number, nowMs = s.logTimeMs): string | undefined {
  if (verdict >= OnExceed.hold) return `budget exceeded for queue "${s.queueOfJob(row).ownName}"`;
  const budget = personalBudgets(s, row).find((one) => one.onExceed >= OnExceed.hold && isSpent(one, nowMs));
  return budget && `budget exceeded for ${describeTarget(budgetKey(budget))}`;
}

export function describeTarget({ scope, target }: Pick<BudgetKey, "scope" | "target">): string {
  if (scope === "global") return "all queues";
  return `${scope} "${scope === "queue" ? target.replace(/^[a-z0-9-]+::/, "") : target}"`;
}

/**
 * Returns the strictest `OnExceed` among a queue's exceeded budgets, or 0. A budget is exceeded when its daily limit is
 * reached, or when the queue's average ack costs more than its per-job limit.
 */
export function queueVerdict(s: State, queue: string, nowMs = s.logTimeMs): number {
  const isExceeded = (budget: BudgetRow): boolean =>
    isSpent(budget, nowMs) || (budget.perJobLimit >= 0 && averageCost(s, queue) > budget.perJobLimit);
  return Math.max(
    0,
    ...queueBudgets(s, queue)
      .filter(isExceeded)
      .map(({ onExceed }) => onExceed),
  );
}
