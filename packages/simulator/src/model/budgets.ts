// Budgets and usage in the model. It keeps every usage report, and computes totals from them when they are needed.

import { ancestorTotals, type Payer, payersOf } from "./ancestors.js";
import type { BudgetRecord, CommandOf, Outcome, UsageReport } from "./command.js";
import { endHold, type Hold, hold, isBudgetHold } from "./holds.js";
import { cancelJob } from "./operator-verbs.js";
import type { Handlers, Job, State } from "./state.js";
import { revokeLease } from "./stopping.js";
import { namespaceOf, ownNameOf } from "./workflows.js";

export const budgetCommands: Handlers = { setBudget, deleteBudget };

/** Converts US dollars to whole billionths of a dollar. */
export function nanos(usd: number): number {
  return usd > 0 ? Math.round(usd * 1e9) : 0;
}

export const dayMs = 86_400_000;
const hourMs = 3_600_000;
const minuteMs = 60_000;

export type Scope = "queue" | "tag" | "global";
export type OnExceed = "hold" | "reject" | "alert_only";

export interface Budget {
  scope: Scope;
  target: string;
  /** The namespace whose jobs the budget covers, or an empty string for the whole server. */
  namespace: string;
  daily?: number;
  perJob?: number;
  onExceed: OnExceed;
  spent: number;
  /** The UTC day of `spent`. */
  day: number;
  /** When the current day ends. */
  dueMs?: number;
  /** See `State.made`. */
  made: number;
}

/** A period for which the engine stores usage totals: a minute, an hour or a day. */
export interface Bucket {
  names: string;
  startMs: number;
  spanMs: number;
  /** `startMs` in serving time. */
  servingMs: number;
}

const strictness: readonly OnExceed[] = ["alert_only", "hold", "reject"];

function today(state: State): number {
  return Math.floor(state.nowMs / dayMs);
}

function spent(state: State, budget: Budget): number {
  return budget.day === today(state) ? budget.spent : 0;
}

function dailyReached(state: State, budget: Budget): boolean {
  return budget.daily !== undefined && spent(state, budget) >= budget.daily;
}

/** Returns the average cost of an ack in a queue. */
function average(state: State, queue: string): number {
  const costs = state.reports.filter((report) => report.queue === queue && report.byAck).map((report) => report.nanos);
  return costs.length === 0 ? 0 : costs.reduce((sum, cost) => sum + cost, 0) / costs.length;
}

export function tagTargets(job: Job): string[] {
  const tags = Object.entries(job.tags ? (JSON.parse(job.tags) as Record<string, unknown>) : {});
  return tags
    .filter(([, value]) => typeof value === "string")
    .flatMap(([key, value]) => [`${key}:${value}`, `${key}=${value}`]);
}

/** Reports whether a budget can apply to the jobs of a queue. */
function isFor({ namespace }: Budget, queue: string): boolean {
  return namespace === "" || namespace === namespaceOf(queue);
}

export function budgetsOf(state: State, job: Job): Budget[] {
  const targets = [...tagTargets(job), ...(job.lineage?.tags ?? [])];
  const queues = [job.queue, ...(job.lineage?.queues ?? [])];
  const own = state.budgets.filter((budget) => isFor(budget, job.queue));
  return own.filter(
    ({ scope, target }) => scope === "global" || (scope === "queue" ? queues : targets).includes(target),
  );
}

/** Returns the strictest action among the exceeded budgets that apply to a whole queue. */
function verdict(state: State, queue: string): OnExceed | undefined {
  const exceeded = state.budgets.filter((budget) => {
    if (budget.scope === "tag" || (budget.scope === "queue" && budget.target !== queue) || !isFor(budget, queue))
      return false;
    return dailyReached(state, budget) || (budget.perJob !== undefined && average(state, queue) > budget.perJob);
  });
  return strictest(exceeded);
}

function strictest(budgets: readonly Budget[]): OnExceed | undefined {
  return strictness.findLast((action) => budgets.some((budget) => budget.onExceed === action));
}

/** Returns why a spent budget keeps a job from starting. */
function spentReason(state: State, job: Job): string | undefined {
  const action = verdict(state, job.queue);
  if (action === "hold" || action === "reject") return `budget exceeded for queue "${ownNameOf(job.queue)}"`;
  const reached = budgetsOf(state, job).filter((one) => one.onExceed !== "alert_only" && dailyReached(state, one));
  // The job's own tags are reported before what it has inherited, and the server's budgets before the namespace's.
  const { queues = [], tags = [] } = job.lineage ?? {};
  const [first] = [tagTargets(job), [...queues, ...tags]].flatMap((targets) =>
    ["", namespaceOf(job.queue)].flatMap((owner) =>
      targets.flatMap((target) => reached.filter((one) => one.namespace === owner && one.target === target)),
    ),
  );
  return first && `budget exceeded for ${first.scope} "${ownNameOf(first.target)}"`;
}

export const isRejected = (state: State, queue: string): boolean => verdict(state, queue) === "reject";

/** Returns an error if budgets reject all queues of a fetch. */
export function fetchRefusal(state: State, queues: readonly string[]): Outcome | undefined {
  if (queues.length === 0 || !queues.every((queue) => isRejected(state, queue))) return undefined;
  const message = `budget exceeded for queue "${ownNameOf(queues[0])}"`;
  return { kind: "refused", code: "invalid_argument", reason: "BUDGET_EXCEEDED", message };
}

/** Returns a hold if a budget requires holding this job instead of leasing it. */
export function mustHold(state: State, job: Job): Omit<Hold, "id"> | undefined {
  if (job.overruled) return undefined;
  const reason = spentReason(state, job);
  if (reason) return { kind: "budget", reason };
  if (!isAncestorOverLimit(state, job)) return undefined;
  return { kind: "job_budget", reason: "an ancestor has exceeded its max_cost_usd or a per-job budget" };
}

const isOverPerJobBudget = (state: State, job: Job): boolean =>
  (perJobVerdict(state, job) ?? "alert_only") !== "alert_only";

function isAncestorOverLimit(state: State, job: Job): boolean {
  const paying =
    job.fence > 0 || !job.lineage ? [] : payersOf(state, job).filter(({ totals }) => totals?.descendantNanos);
  return paying.some((one) => one.agentCostNanos > one.maxCostNanos || isOverPerJobBudget(state, job));
}

export function holdForBudget(state: State, job: Job, content: Omit<Hold, "id">): void {
  revokeLease(state, job, "held");
  hold(state, job, content);
}

export function maxCostOf({ agent, lineage }: Job): number {
  return Math.min(nanos(agent?.maxCostUsd ?? 0) || Infinity, lineage?.maxCostNanos ?? Infinity);
}

function overPerJobLimit({ budgets, costNanos }: Payer, amount: number): Budget[] {
  return budgets.filter(({ perJob = Infinity }) => costNanos + amount > perJob);
}

/** Returns the strictest action of the per-job limits that a job or its ancestors would exceed with this amount. */
export function perJobVerdict(state: State, job: Job, amount = 0): OnExceed | undefined {
  return strictest(payersOf(state, job).flatMap((one) => overPerJobLimit(one, amount)));
}

export function isReport(usage: UsageReport | undefined): usage is UsageReport {
  return (
    usage !== undefined &&
    (nanos(usage.costUsd) > 0 || (usage.inputTokens ?? 0) > 0 || (usage.model ?? "").trim() !== "")
  );
}

/** Records a usage report in the ledger, the budgets and the job. */
export function charge(state: State, job: Job, usage: UsageReport, byAck: boolean): void {
  const cost = nanos(usage.costUsd);
  const model = (usage.model ?? "").trim();
  state.reports.push({
    atMs: state.nowMs,
    queue: job.queue,
    model,
    inputTokens: Math.max(0, usage.inputTokens ?? 0),
    nanos: cost,
    byAck,
  });
  bucket(state, JSON.stringify([job.queue, model]), state.nowMs, minuteMs);
  for (const budget of budgetsOf(state, job)) {
    if (cost === 0) continue;
    budget.spent = spent(state, budget) + cost;
    budget.day = today(state);
  }
  job.costNanos += cost;
  if (cost > 0) for (const totals of ancestorTotals(state, job)) totals.descendantNanos += cost;
}

/** Returns true if a running job is over a per-job budget, which may then hold or cancel it. */
export function enforcePerJobBudget(state: State, job: Job): boolean {
  const action = perJobVerdict(state, job);
  if (action === "hold")
    holdForBudget(state, job, { kind: "job_budget", reason: `per-job budget exceeded for job "${job.id}"` });
  else if (action === "reject") cancelJob(state, job, "per-job budget exceeded");
  return action !== undefined;
}

/** Reports whether any further cost of a job would exceed a budget that all namespaces share. */
export function exceedsSharedBudget(state: State, job: Job): boolean {
  const perJob = payersOf(state, job).flatMap((payer) => {
    if (!payer.totals?.isUnknown) return overPerJobLimit(payer, 1);
    // If a finished ancestor's limits are unknown, the job's own stand in for them.
    return overPerJobLimit(payer.totals.final ? { ...payer, budgets: budgetsOf(state, job) } : payer, Infinity);
  });
  return [...budgetsOf(state, job).filter((budget) => dailyReached(state, budget)), ...perJob].some(
    ({ namespace, scope, onExceed }) => namespace === "" && scope !== "queue" && onExceed !== "alert_only",
  );
}

function bucket(state: State, names: string, atMs: number, spanMs: number): void {
  const startMs = Math.floor(atMs / spanMs) * spanMs;
  if (!state.buckets.some((one) => one.names === names && one.startMs === startMs && one.spanMs === spanMs))
    state.buckets.push({ names, startMs, spanMs, servingMs: Math.min(startMs, state.nowMs) - state.pausedMs });
}

/**
 * Returns the serving time at which a bucket is merged into a longer one: a minute after 25 hours, an hour after 35 days, and a day never.
 */
function foldsMs({ servingMs, spanMs }: Bucket): number {
  const keptMs = new Map([
    [minuteMs, 25 * hourMs],
    [hourMs, 35 * dayMs],
  ]).get(spanMs);
  return keptMs === undefined ? Infinity : servingMs + spanMs + keptMs;
}

export function nextFoldMs(state: State): number {
  return Math.min(...state.buckets.map(foldsMs)) + state.pausedMs;
}

/** Makes the next tick review the jobs that budgets hold. */
export function releaseSoon(state: State): void {
  state.releaseMs = state.nowMs;
  state.releaseMade ||= ++state.made;
}

/** Starts a new day for a budget. */
export function budgetDue(state: State, budget: Budget): void {
  budget.dueMs = (today(state) + 1) * dayMs;
  releaseSoon(state);
}

export function foldBuckets(state: State): void {
  for (
    let old = state.buckets.find((one) => foldsMs(one) <= state.servingMs);
    old;
    old = state.buckets.find((one) => foldsMs(one) <= state.servingMs)
  ) {
    state.buckets.splice(state.buckets.indexOf(old), 1);
    bucket(state, old.names, old.startMs, old.spanMs === minuteMs ? hourMs : dayMs);
  }
}

export function releaseDue(state: State): void {
  state.releaseMs = undefined;
  for (const job of [...state.budgetHeld]) {
    const held = job.holds.find(isBudgetHold)!;
    if (!stillOverBudget(state, job, held)) endHold(state, job, held);
  }
}

export function stillOverBudget(state: State, job: Job, held: Hold): boolean {
  if (held.kind === "budget") return spentReason(state, job) !== undefined;
  return isOverPerJobBudget(state, job) || isAncestorOverLimit(state, job);
}

function setBudget(state: State, command: CommandOf<"setBudget">): Outcome {
  const { scope, dailyUsd, perJobUsd, onExceed, of: namespace = "" } = command;
  const target = scope === "global" ? "*" : command.target;
  const old = budgetOf(state, command);
  const daily = dailyUsd !== undefined ? nanos(dailyUsd) : command.removeDailyUsd ? undefined : old?.daily;
  const perJob = perJobUsd !== undefined ? nanos(perJobUsd) : command.removePerJobUsd ? undefined : old?.perJob;
  if (daily === undefined && perJob === undefined)
    return { kind: "refused", code: "invalid_argument", reason: "INVALID_BUDGET" };
  const startMs = today(state) * dayMs;
  const inReach = state.reports.filter(({ queue }) =>
    scope === "global" ? namespace === "" || namespaceOf(queue) === namespace : queue === target,
  );
  const before = inReach.filter((report) => report.atMs >= startMs);
  const budget: Budget = {
    scope,
    target,
    namespace,
    daily,
    perJob,
    onExceed: onExceed || (old?.onExceed ?? "hold"),
    spent: old ? spent(state, old) : scope === "tag" ? 0 : before.reduce((sum, report) => sum + report.nanos, 0),
    day: today(state),
    dueMs: daily === undefined ? undefined : (today(state) + 1) * dayMs,
    made: ++state.made,
  };
  if (old) state.budgets.splice(state.budgets.indexOf(old), 1);
  state.budgets.push(budget);
  releaseSoon(state);
  const record = budgetRecord(state, budget);
  const shown = state.allNamespaces || scope !== "queue" ? target : ownNameOf(target);
  return { kind: "budget", budget: { ...record, target: shown } };
}

function budgetOf(
  state: State,
  { scope, target, of = "" }: { scope: Scope; target: string; of?: string },
): Budget | undefined {
  return state.budgets.find(
    (one) => one.scope === scope && one.target === (scope === "global" ? "*" : target) && one.namespace === of,
  );
}

function deleteBudget(state: State, command: CommandOf<"deleteBudget">): Outcome {
  const old = budgetOf(state, command);
  if (old) {
    state.budgets.splice(state.budgets.indexOf(old), 1);
    releaseSoon(state);
  } else if (command.of === "default" && state.allNamespaces && budgetOf(state, { ...command, of: "" }))
    return { kind: "refused", code: "permission_denied", reason: "FORBIDDEN" };
  return { kind: "done", status: "deleted" };
}

export function budgetRecord(state: State, budget: Budget): BudgetRecord {
  return {
    scope: budget.scope,
    target: budget.target,
    namespace: budget.namespace,
    dailyUsd: budget.daily === undefined ? undefined : budget.daily / 1e9,
    perJobUsd: budget.perJob === undefined ? undefined : budget.perJob / 1e9,
    onExceed: budget.onExceed,
    spentUsd: spent(state, budget) / 1e9,
    exceeded: dailyReached(state, budget),
  };
}
