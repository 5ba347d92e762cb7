// The totals that ancestors keep of their descendants in the model. They outlive the ancestor until retention forgets them.

import { type Budget, budgetsOf, maxCostOf } from "./budgets.js";
import type { Job, State } from "./state.js";
import { ended } from "./workflows.js";

/** What a job itself has cost and got approved, and which limits it has. */
interface Account {
  costNanos: number;
  agentCostNanos: number;
  maxCostNanos: number;
  budgets: Budget[];
  wasApproved?: boolean;
}

export interface Totals {
  descendantNanos: number;
  /** Whether a question of a descendant was approved. */
  hasApproval: boolean;
  /** Whether a descendant was moved, or held for a decision. */
  hasIntervention: boolean;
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

/** Gives a new or retried job's ancestors their totals, unless they have them. */
export function joinFamily(state: State, job: Job): void {
  for (const one of [...(job.lineage?.ancestors ?? []), ...(job.hasDescendants ? [job] : [])]) {
    const isUnknown = one.hasDescendants ?? false;
    one.hasDescendants = true;
    if (state.totals.has(one)) continue;
    const final = { costNanos: 0, agentCostNanos: 0, maxCostNanos: Infinity, budgets: [] };
    const flags = { isUnknown, hasApproval: isUnknown, hasIntervention: isUnknown };
    state.totals.set(one, { descendantNanos: 0, endedMs: 0, ...flags, final: isUnknown ? final : undefined });
  }
  delete state.totals.get(job)?.final;
}

export function leaveFamily(state: State, job: Job): void {
  const own = state.totals.get(job);
  const account = accountOf(state, job);
  if (own) own.final = { ...account, budgets: account.budgets.filter(({ perJob }) => perJob !== undefined) };
  for (const totals of [...ancestorTotals(state, job), ...(own ? [own] : [])]) totals.endedMs = state.nowMs;
}

export function forgetTotals(state: State, endedBeforeMs: number): void {
  const unfinished = [...state.jobs.values()].filter((job) => !ended(job));
  for (const [job, { endedMs }] of state.totals)
    if (endedMs < endedBeforeMs && !unfinished.some((one) => one === job || one.lineage?.ancestors.includes(job)))
      state.totals.delete(job);
}

function accountOf(state: State, job: Job): Account {
  const { costNanos, agentCostNanos, wasApproved } = job;
  return { costNanos, agentCostNanos, wasApproved, maxCostNanos: maxCostOf(job), budgets: budgetsOf(state, job) };
}

const isSame = (a: Budget, b: Budget): boolean =>
  a.namespace === b.namespace && a.scope === b.scope && a.target === b.target;

/** Returns a job and then its ancestors, outermost first. */
export function payersOf(state: State, job: Job): Payer[] {
  return [job, ...(job.lineage?.ancestors ?? [])].map((one) => {
    const totals = state.totals.get(one);
    const account = totals?.final ?? accountOf(state, one);
    const added = totals?.descendantNanos ?? 0;
    return {
      ...account,
      job: one,
      totals,
      costNanos: account.costNanos + added,
      agentCostNanos: account.agentCostNanos + added,
      budgets: state.budgets.filter((budget) => account.budgets.some((other) => isSame(budget, other))),
    };
  });
}
