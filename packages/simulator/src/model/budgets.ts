// Budgets and usage in the model. It keeps every usage report, and computes totals from them when they are needed.

import type { BudgetRecord, CommandOf, Outcome, UsageReport } from "./command.js";
import { cancelJob, hold } from "./operator-verbs.js";
import type { Handlers, Job, State } from "./state.js";
import type { Step } from "./steps.js";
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
  /** A tag's budget counts only the reservations that have changed since this number of `State.made`. */
  countsSince: number;
}

/** A period for which the engine stores usage totals: a minute, an hour or a day. */
export interface Bucket {
  names: string;
  startMs: number;
  spanMs: number;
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

function tagTargets(job: Job): string[] {
  const tags = Object.entries(job.tags ? (JSON.parse(job.tags) as Record<string, unknown>) : {});
  return tags
    .filter(([, value]) => typeof value === "string")
    .flatMap(([key, value]) => [`${key}:${value}`, `${key}=${value}`]);
}

/** Reports whether a budget can apply to the jobs of a queue. */
function isFor({ namespace }: Budget, queue: string): boolean {
  return namespace === "" || namespace === namespaceOf(queue);
}

function budgetsOf(state: State, job: Job): Budget[] {
  const targets = tagTargets(job);
  const own = state.budgets.filter((budget) => isFor(budget, job.queue));
  return own.filter(
    ({ scope, target }) => scope === "global" || (scope === "queue" ? target === job.queue : targets.includes(target)),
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

function tagReached(state: State, job: Job): string | undefined {
  const targets = tagTargets(job);
  const own = state.budgets.filter((budget) => isFor(budget, job.queue));
  const reached = own.filter(
    (b) => b.scope === "tag" && targets.includes(b.target) && b.onExceed !== "alert_only" && dailyReached(state, b),
  );
  // Budgets of the whole server are reported first.
  const first = reached.some(({ namespace }) => namespace === "")
    ? reached.filter(({ namespace }) => namespace === "")
    : reached;
  return targets.find((target) => first.some((budget) => budget.target === target));
}

/** Returns an error if a budget with `reject` is exceeded for one of the queues. The whole fetch then fails. */
export function fetchRefusal(state: State, queues: readonly string[]): Outcome | undefined {
  const queue = queues.find((name) => verdict(state, name) === "reject");
  return queue === undefined
    ? undefined
    : {
        kind: "refused",
        code: "invalid_argument",
        reason: "BUDGET_EXCEEDED",
        message: `budget exceeded for queue "${ownNameOf(queue)}"`,
      };
}

/** Returns the reason if a budget requires holding this job instead of leasing it. */
export function mustHold(state: State, job: Job): string | undefined {
  if (job.overruled) return undefined;
  const action = verdict(state, job.queue);
  if (action === "hold" || action === "reject") return `budget exceeded for queue "${ownNameOf(job.queue)}"`;
  const tag = tagReached(state, job);
  return tag && `budget exceeded for tag "${tag}"`;
}

export function holdForBudget(state: State, job: Job, reason: string, why: Job["budgetHold"]): void {
  job.leaseLost ||= job.state === "active";
  hold(state, job, reason);
  job.budgetHold = why;
  state.budgetHeld.push(job);
}

/** Returns the job's budget with the lowest per-job limit. The strictest action wins a tie. */
export function perJobBudget(state: State, job: Job): Budget | undefined {
  return budgetsOf(state, job)
    .filter((budget) => budget.perJob !== undefined)
    .sort((a, b) => a.perJob! - b.perJob! || strictness.indexOf(b.onExceed) - strictness.indexOf(a.onExceed))[0];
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
}

/** Returns true if a running job has cost more than its lowest per-job budget, which may then hold or cancel it. */
export function enforcePerJobBudget(state: State, job: Job): boolean {
  const budget = perJobBudget(state, job);
  if (!budget || job.costNanos <= budget.perJob!) return false;
  if (budget.onExceed === "hold") holdForBudget(state, job, `per-job budget exceeded for job "${job.id}"`, "perJob");
  else if (budget.onExceed === "reject") cancelJob(state, job);
  return true;
}

/** Replaces a step's reservation, if it has one, with its usage. */
export function chargeStep(state: State, job: Job, step: Step, usage: UsageReport | undefined): void {
  if (step.reservedNanos > 0) job.reservedMade = ++state.made;
  step.reservedNanos = 0;
  if (!isReport(usage)) return;
  charge(state, job, usage, false);
  step.costNanos += nanos(usage.costUsd);
  job.agentCostNanos += nanos(usage.costUsd);
}

export function reservedBy(jobs: readonly Job[]): number {
  return jobs.flatMap(({ steps }) => steps).reduce((sum, step) => sum + step.reservedNanos, 0);
}

function reservedIn(state: State, budget: Budget): number {
  const counted = state.unfinished().filter(({ reservedMade = 0 }) => reservedMade > budget.countsSince);
  return reservedBy(counted.filter((job) => budgetsOf(state, job).includes(budget)));
}

/** Returns the actions of the limits that a job would exceed by spending this amount, with or without all reservations. */
function exceededBy(state: State, job: Job, amount: number, withReserved = false): OnExceed[] {
  const own = amount + (withReserved ? reservedBy([job]) : 0);
  const budgets = budgetsOf(state, job).filter((budget) => {
    const daily = spent(state, budget) + amount + (withReserved ? reservedIn(state, budget) : 0);
    return daily > (budget.daily ?? Infinity) || job.costNanos + own > (budget.perJob ?? Infinity);
  });
  const actions: OnExceed[] = budgets.map(({ onExceed }) => onExceed).filter((action) => action !== "alert_only");
  return job.agentCostNanos + own > (nanos(job.agent?.maxCostUsd ?? 0) || Infinity) ? [...actions, "hold"] : actions;
}

/** Decides about a reservation. A person's approval lets one reservation through that does not fit. */
export function reserve(state: State, job: Job, amount: number): "granted" | "wait" | "hold" | "reject" {
  if (exceededBy(state, job, amount, true).length > 0) {
    const actions = exceededBy(state, job, amount);
    if (!job.overruled) return actions.includes("reject") ? "reject" : actions.length > 0 ? "hold" : "wait";
    job.overruled = false;
  }
  job.reservedMade = ++state.made;
  return "granted";
}

function bucket(state: State, names: string, atMs: number, spanMs: number): void {
  const startMs = Math.floor(atMs / spanMs) * spanMs;
  if (!state.buckets.some((one) => one.names === names && one.startMs === startMs && one.spanMs === spanMs))
    state.buckets.push({ names, startMs, spanMs });
}

/**
 * Returns when a bucket is merged into a longer one: a minute after 25 hours, an hour after 35 days, and a day never.
 */
function foldsMs({ startMs, spanMs }: Bucket): number {
  const keptMs = new Map([
    [minuteMs, 25 * hourMs],
    [hourMs, 35 * dayMs],
  ]).get(spanMs);
  return keptMs === undefined ? Infinity : startMs + spanMs + keptMs;
}

export function nextFoldMs(state: State): number {
  return Math.min(...state.buckets.map(foldsMs));
}

/** Makes the next tick review the jobs that budgets hold. */
function releaseSoon(state: State): void {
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
    let old = state.buckets.find((one) => foldsMs(one) <= state.nowMs);
    old;
    old = state.buckets.find((one) => foldsMs(one) <= state.nowMs)
  ) {
    state.buckets.splice(state.buckets.indexOf(old), 1);
    bucket(state, old.names, old.startMs, old.spanMs === minuteMs ? hourMs : dayMs);
  }
}

export function releaseDue(state: State): void {
  state.releaseMs = undefined;
  for (const job of [...state.budgetHeld]) {
    const limit = perJobBudget(state, job);
    const over = limit !== undefined && limit.onExceed !== "alert_only" && job.costNanos > limit.perJob!;
    const stays =
      job.budgetHold === "perJob"
        ? over
        : ["hold", "reject"].includes(verdict(state, job.queue) ?? "") || tagReached(state, job) !== undefined;
    if (typeof job.budgetHold === "number" ? exceededBy(state, job, job.budgetHold).length > 0 : stays) continue;
    job.holdReason = "";
    state.makePending(job);
  }
}

function setBudget(state: State, command: CommandOf<"setBudget">): Outcome {
  const { scope, dailyUsd, perJobUsd, onExceed, of: namespace = "" } = command;
  const target = scope === "global" ? "*" : command.target;
  const old = budgetOf(state, command);
  const startMs = today(state) * dayMs;
  const inReach = state.reports.filter(({ queue }) =>
    scope === "global" ? namespace === "" || namespaceOf(queue) === namespace : queue === target,
  );
  const before = inReach.filter((report) => report.atMs >= startMs);
  const budget: Budget = {
    scope,
    target,
    namespace,
    daily: dailyUsd === undefined ? undefined : nanos(dailyUsd),
    perJob: perJobUsd === undefined ? undefined : nanos(perJobUsd),
    onExceed: onExceed || "hold",
    spent: old ? spent(state, old) : scope === "tag" ? 0 : before.reduce((sum, report) => sum + report.nanos, 0),
    day: today(state),
    dueMs: dailyUsd === undefined ? undefined : (today(state) + 1) * dayMs,
    made: ++state.made,
    countsSince: old?.countsSince ?? (scope === "tag" ? state.made : 0),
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
  }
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
    reservedUsd: reservedIn(state, budget) / 1e9,
    exceeded: dailyReached(state, budget),
  };
}
