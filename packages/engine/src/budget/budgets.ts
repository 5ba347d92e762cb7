import { decodeUtf8, type Refusal, refuse } from "@corvo/protocol";
import { findQueueOf } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { everyTenant } from "../state/tenant.js";
import { EntityKind } from "../tables/entities.js";
import { EventType } from "../tables/events.js";
import type { Queue } from "../tables/queues.js";
import { findBudget, namespaceOf, namespaceOfBudget, Scope, targetOf } from "./budget-keys.js";
import { averageCost, dayMs } from "./ledger.js";
import { usdOf } from "./money.js";
import { tagBudgets } from "./tag-budgets.js";

export const scopeNames = ["", "queue", "tag", "global"] as const;

/** Actions of an exceeded budget. The strictest has the highest number. */
export const OnExceed = { alertOnly: 1, hold: 2, reject: 3 } as const;
export const onExceedNames = ["", "alert_only", "hold", "reject"] as const;

/** Numbers of a budget's entity. Limits are in billionths of a dollar; below 0: none. For its key, see `budget-keys.ts`. */
export const BudgetNum = { createdMs: 0, daily: 1, perJob: 2, spent: 3, day: 4, alertedDay: 5 } as const;
/** Integers of a budget's entity. */
export const BudgetInt = { onExceed: 0, scope: 1 } as const;

const globalTarget = new TextEncoder().encode("*");

const encoder = new TextEncoder();

export function hasBudgets(s: State): boolean {
  return s.entities.count(EntityKind.budget) > 0;
}

export function dayOf(ms: number): number {
  return Math.floor(ms / dayMs);
}

/** Cost on the UTC day of this time, in billionths of a dollar. */
export function spentBy(s: State, budget: number, nowMs = s.logTimeMs): number {
  return s.entities.num(budget, BudgetNum.day) === dayOf(nowMs) ? s.entities.num(budget, BudgetNum.spent) : 0;
}

export function dailyExceeded(s: State, budget: number, nowMs = s.logTimeMs): boolean {
  const daily = s.entities.num(budget, BudgetNum.daily);
  return daily >= 0 && spentBy(s, budget, nowMs) >= daily;
}

/** Budgets for a queue and for all jobs: first those of the whole server, then those of the queue's namespace. */
function queueBudgets(s: State, queue: Uint8Array): number[] {
  const namespace = namespaceOf(queue);
  return [
    findBudget(s, Scope.global, globalTarget),
    findBudget(s, Scope.queue, queue),
    findBudget(s, Scope.global, globalTarget, namespace),
    findBudget(s, Scope.queue, queue, namespace),
  ].filter((budget) => budget !== -1);
}

/** All budgets that apply to a job: for all jobs, for its queue, for its tags. */
export function budgetsOf(s: State, row: number, queue: Queue): number[] {
  return [...queueBudgets(s, queue.nameBytes), ...tagBudgets(s, row)];
}

/**
 * The strictest `OnExceed` for fetches from a queue, from the budgets of the queue and those for all jobs. 0: none is
 * exceeded. A budget is exceeded if its daily limit is reached, or if the average ack of the queue costs more than its
 * per-job limit.
 */
export function queueVerdict(s: State, queue: Uint8Array, nowMs = s.logTimeMs): number {
  if (!hasBudgets(s)) return 0;
  let strictest = 0;
  for (const budget of queueBudgets(s, queue)) {
    const perJob = s.entities.num(budget, BudgetNum.perJob);
    if (!dailyExceeded(s, budget, nowMs) && !(perJob >= 0 && averageCost(s, queue) > perJob)) continue;
    strictest = Math.max(strictest, s.entities.int4(budget, BudgetInt.onExceed));
  }
  return strictest;
}

/** Why a fetch from this queue is refused, or undefined. */
export function fetchRefusal(s: State, queue: Uint8Array, nowMs = s.logTimeMs): Refusal | undefined {
  if (queueVerdict(s, queue, nowMs) !== OnExceed.reject) return undefined;
  const own = decodeUtf8(queue).replace(/^[a-z0-9-]+::/, "");
  return refuse("BUDGET_EXCEEDED", `budget exceeded for queue "${own}"`);
}

/** The budget with the lowest per-job limit that applies to the job; of equal ones, the strictest. -1: none. */
export function perJobBudget(s: State, row: number, queue: Queue): number {
  if (!hasBudgets(s)) return -1;
  const { entities: e } = s;
  let lowest = -1;
  for (const budget of budgetsOf(s, row, queue)) {
    const limit = e.num(budget, BudgetNum.perJob);
    if (limit < 0) continue;
    const other = lowest === -1 ? Infinity : e.num(lowest, BudgetNum.perJob);
    if (limit < other || (limit === other && e.int4(budget, BudgetInt.onExceed) > e.int4(lowest, BudgetInt.onExceed)))
      lowest = budget;
  }
  return lowest;
}

/** Writes the event for a reached limit. */
export function alert(
  s: State,
  row: number,
  queue: Queue,
  budget: number,
  limit: "daily" | "per_job",
  spent: number,
  limitNanos: number,
): void {
  const { entities: e } = s;
  s.events.add(EventType.budgetExceeded, s.jobs.seq(row), s.jobs.createdMs(row), queue, s.logTimeMs);
  const namespace = namespaceOfBudget(s, budget);
  const target = targetOf(s, budget);
  const prefix = `${namespace}::`;
  const data = {
    scope: scopeNames[e.int4(budget, BudgetInt.scope)],
    target: namespace !== "" && target.startsWith(prefix) ? target.slice(prefix.length) : target,
    ...(namespace === "" ? {} : { namespace }),
    limit,
    limit_usd: usdOf(limitNanos),
    spent_usd: usdOf(spent),
    on_exceed: onExceedNames[e.int4(budget, BudgetInt.onExceed)],
  };
  s.events.attach(encoder.encode(JSON.stringify(data)));
}

/** Wakes fetches that wait for a queue whose budget had refused them. */
export function budgetEased(s: State, scope: number, target: Uint8Array | undefined): void {
  if (scope === Scope.queue) {
    const queue = target && findQueueOf(s, everyTenant, target, 0, target.length);
    if (queue !== undefined && queue.pending > 0) s.wake(queue);
  } else if (scope === Scope.global)
    for (const queue of s.queues.bySerial.values()) if (queue.pending > 0) s.wake(queue);
}
