// The totals that ancestors keep of their descendants in the model. A finished ancestor has a copy, and the totals of a
// finished family stay only if a descendant may need them, until retention forgets them.

import { type Budget, budgetsOf, maxCostOf } from "./budgets.js";
import type { Job, State } from "./state.js";

/** What a job itself has cost, and which limits it has. */
interface Account {
  costNanos: number;
  agentCostNanos: number;
  maxCostNanos: number;
  budgets: Budget[];
  isAgent?: boolean;
}

export interface Totals {
  /** The descendants that are unfinished. */
  unfinished: Set<Job>;
  descendantNanos: number;
  /** The part of that cost which the finished ancestor's copy has too. */
  archivedNanos: number;
  /** Whether retention had forgotten the totals when a member of the family was retried. */
  isUnknown: boolean;
  /** When the ancestor or a descendant last finished. */
  endedMs: number;
  /** The ancestor's account when it finished. */
  final?: Account;
}

/** A job or an ancestor, with amounts that include its descendants. */
export type Payer = Account & { job: Job; totals?: Totals };

export function ancestorTotals(state: State, { lineage }: Job): Totals[] {
  return lineage?.ancestors.map((one) => state.totals.get(one)!) ?? [];
}

/** Gives a new or retried job's ancestors their totals, unless they have them. `endedMs` is when it left the family. */
export function joinFamily(state: State, job: Job, endedMs = Infinity): void {
  for (const one of [...(job.lineage?.ancestors ?? []), ...(job.hasDescendants ? [job] : [])])
    addTotals(state, one, endedMs);
  for (const totals of ancestorTotals(state, job)) totals.unfinished.add(job);
  const own = state.totals.get(job);
  if (!own || !job.archivedTotals) return;
  own.final = undefined;
  own.descendantNanos += job.archivedTotals.descendantNanos - own.archivedNanos;
  own.isUnknown ||= job.archivedTotals.isUnknown;
}

function addTotals(state: State, job: Job, endedMs: number): void {
  const hadTotals = job.hasDescendants ?? false;
  job.hasDescendants = true;
  if (state.totals.has(job)) return;
  const isUnknown = hadTotals && endedMs <= state.totalsForgottenUntilMs;
  const final = hadTotals ? { costNanos: 0, agentCostNanos: 0, maxCostNanos: Infinity, budgets: [] } : undefined;
  state.totals.set(job, { unfinished: new Set(), descendantNanos: 0, archivedNanos: 0, endedMs: 0, isUnknown, final });
}

export function leaveFamily(state: State, job: Job): void {
  job.endedMs = state.nowMs;
  job.endedIndex = state.index;
  job.endedServingMs = state.servingMs;
  const own = state.totals.get(job);
  if (own) {
    const account = accountOf(state, job);
    const budgets = account.budgets.filter(({ perJob, scope }) => perJob !== undefined && scope !== "global");
    Object.assign(own, { final: { ...account, budgets }, archivedNanos: own.descendantNanos });
    job.archivedTotals = { ...own };
  }
  for (const one of [...(job.lineage?.ancestors ?? []), ...(own ? [job] : [])]) {
    const totals = state.totals.get(one)!;
    totals.unfinished.delete(job);
    totals.endedMs = state.servingMs;
    if (isOver(totals) && !hasSomethingToRemember(state, one)) state.totals.delete(one);
  }
}

const isOver = ({ final, unfinished }: Totals): boolean => final !== undefined && unfinished.size === 0;

function hasSomethingToRemember(state: State, job: Job): boolean {
  const { final, descendantNanos } = state.totals.get(job)!;
  const { costNanos, maxCostNanos, budgets, isAgent } = final!;
  if (isAgent || maxCostNanos < Infinity || budgets.length > 0) return true;
  return costNanos + descendantNanos > 0 && globalLimits(state, job).length > 0;
}

function globalLimits(state: State, job: Job): Budget[] {
  return budgetsOf(state, job).filter(({ perJob, scope }) => perJob !== undefined && scope === "global");
}

export function forgetTotals(state: State, endedBeforeMs: number): void {
  for (const [job, totals] of state.totals) {
    if (!isOver(totals) || totals.endedMs >= endedBeforeMs) continue;
    state.totalsForgottenUntilMs = Math.max(state.totalsForgottenUntilMs, totals.endedMs + state.pausedMs);
    state.totals.delete(job);
  }
}

function accountOf(state: State, job: Job): Account {
  const { costNanos, agentCostNanos } = job;
  const limits = { isAgent: job.agent !== undefined, maxCostNanos: maxCostOf(job), budgets: budgetsOf(state, job) };
  return { costNanos, agentCostNanos, ...limits };
}

const isSame = (a: Budget, b: Budget): boolean =>
  a.namespace === b.namespace && a.scope === b.scope && a.target === b.target;

/** Returns a job and then its ancestors, outermost first. */
export function payersOf(state: State, job: Job): Payer[] {
  return [job, ...(job.lineage?.ancestors ?? [])].map((one) => {
    const totals = state.totals.get(one);
    const account = totals?.final ?? accountOf(state, one);
    const budgets = [...account.budgets, ...globalLimits(state, job)];
    const added = totals?.descendantNanos ?? 0;
    return {
      ...account,
      job: one,
      totals,
      costNanos: account.costNanos + added,
      agentCostNanos: account.agentCostNanos + added,
      budgets: state.budgets.filter((budget) => budgets.some((other) => isSame(budget, other))),
    };
  });
}
