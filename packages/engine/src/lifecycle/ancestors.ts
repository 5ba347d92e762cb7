// What a job's descendants have done. Each descendant names its ancestors in its lineage, and each ancestor has a row of
// totals while it or a descendant is unfinished, so that finishing a job does not free its descendants from its limits.
//
// A finished ancestor takes its totals into the archive, and brings them back when it is retried. The row of a finished
// family is therefore removed, unless an independent descendant may still need it (see `features/budgets/totals.ts`). Such a
// row is purged after the server's retention, or when memory is short. If a job that is older than a purged row runs again and misses a row, that
// row comes back as unknown, and whoever reads it must assume the worst. Any other missing row had nothing to remember.

import { create } from "@bufbuild/protobuf";
import type { JobDocumentReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { CoveringBudgetsSchema, type Lineage, LineageSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { namespaceIn } from "@corvo/protocol";
import { updateFacts } from "../core/document.js";
import { jobFlag, perCommand } from "../core/feature.js";
import { nanosOf } from "../core/money.js";
import { liveJobRow } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { defineTable, type RowIn } from "../core/table.js";
import { decode, numericKey } from "../core/tables/bytes.js";
import { noNamespace } from "../core/tables/entities.js";
import { defaultNamespace } from "../core/tenant.js";

/** Marks the jobs that have totals. */
export const hasDescendants = jobFlag(19);
/** Marks the jobs that have a lineage. */
export const hasAncestors = jobFlag(20);

/**
 * The key is the ancestor's sequence number. Amounts are in billionths of a dollar.
 *
 * - `unfinished` counts the descendants that are in memory, and `lastEndedMs` is the serving time at which one of them or the ancestor last left it.
 * - `archivedNanos` is the part of `descendantNanos` that the ancestor's archived record has too.
 * - `costNanos`, `agentCostNanos`, `maxCostNanos` and the value describe the ancestor when it finished.
 *   So does `wasLimited`, which says that more than global budgets can have limited its cost.
 * - `hasIndependent` says that a descendant can run, or has changed the totals, while the ancestor is finished.
 */
export const totalsTable = defineTable({
  kind: 55,
  owner: "namespace",
  value: CoveringBudgetsSchema,
  numbers: [
    "seq",
    "unfinished",
    "lastEndedMs",
    "descendantNanos",
    "archivedNanos",
    "costNanos",
    "agentCostNanos",
    "maxCostNanos",
  ],
  flags: ["isUnknown", "wasLimited", "hasIndependent"],
});
export type Totals = RowIn<typeof totalsTable>;

/** Has at most one row, with a log time by which all totals that retention has purged had ended. */
export const purgedTotalsTable = defineTable({
  kind: 57,
  owner: "server",
  numbers: ["lastEndedMs"],
  shard: () => undefined,
});

const noLineage = create(LineageSchema);

/** A lineage never changes, so it is decoded only once for all the steps of a command. */
const lineages = perCommand(() => new Map<number, Lineage>());

export function lineageOf(s: State, row: number): Lineage {
  let lineage = lineages(s).get(s.jobs.seq(row));
  if (lineage !== undefined) return lineage;
  lineage = lineageIn(s.job(row).document);
  if (lineage !== noLineage) lineages(s).set(s.jobs.seq(row), lineage);
  return lineage;
}

export function lineageIn(document: JobDocumentReader): Lineage {
  return document.hasLineage ? decode(LineageSchema, document.lineageBytes) : noLineage;
}

/** Gives a new job its encoded lineage. `endedMs` is set if the lineage is from a job that finished at that time. */
export function setLineage(s: State, row: number, lineage: Uint8Array, endedMs = Infinity): void {
  updateFacts(s, row, { lineage });
  s.jobs.setFlag(row, hasAncestors);
  joinFamily(s, row, endedMs);
}

/**
 * Counts a job in the totals of its ancestors, and makes sure that those and its own totals exist. `endedMs` is when the job
 * left its family, or 0 if missing totals are unknown in any case.
 */
export function joinFamily(s: State, row: number, endedMs: number): void {
  const { namespace, name } = s.queueOfJob(row);
  const { ancestors, queues } = lineageOf(s, row);
  const mayBeLost = mayBePurged(s, endedMs);
  if (s.jobs.hasFlag(row, hasDescendants)) findOrAddTotals(s, namespace, s.jobs.seq(row), mayBeLost);
  const hasMoved = hasLeftNamespace(s, queues.at(-1) ?? name, namespace);
  const isIndependent = canRunAlone(s, row);
  for (const seq of ancestors) {
    const totals = findOrAddTotals(s, namespace, seq, mayBeLost || hasMoved);
    totals.unfinished++;
    totals.hasIndependent ||= isIndependent;
  }
}

function mayBePurged(s: State, endedMs: number): boolean {
  return endedMs <= (purgedTotalsTable.find(s, noNamespace, "")?.lastEndedMs ?? 0);
}

function hasLeftNamespace(s: State, parentQueue: string, namespace: number): boolean {
  return (namespaceIn(parentQueue) || defaultNamespace) !== s.namespaceNames[namespace];
}

/** A child that its parent waits for runs only under that parent, unless it is replayed as an agent or continues as a chain. */
function canRunAlone(s: State, row: number): boolean {
  const { document, request } = s.job(row);
  return !document.hasParentStep || document.detached !== 0 || request.hasAgent || request.hasChain;
}

export function leaveFamily(s: State, row: number): void {
  const own = totalsOf(s, row);
  if (own !== undefined) own.lastEndedMs = s.servingMs;
  for (const totals of ancestorsOf(s, row)) {
    totals.unfinished--;
    totals.lastEndedMs = s.servingMs;
  }
}

function findOrAddTotals(s: State, namespace: number, seq: number, mayBeLost: boolean): Totals {
  const known = totalsTable.find(s, namespace, numericKey(seq));
  if (known !== undefined) return known;
  const totals = Object.assign(totalsTable.add(s, namespace, numericKey(seq)), { seq });
  const row = rowOfAncestor(s, totals);
  if (row !== -1 && !s.jobs.hasFlag(row, hasDescendants)) s.jobs.setFlag(row, hasDescendants);
  else if (mayBeLost) totals.isUnknown = true;
  return totals;
}

/** Returns the totals of a job's own descendants, if it has any. */
export function totalsOf(s: State, row: number): Totals | undefined {
  if (!s.jobs.hasFlag(row, hasDescendants)) return undefined;
  return totalsTable.find(s, s.queueOfJob(row).namespace, numericKey(s.jobs.seq(row)));
}

/** Returns the totals of a job's ancestors, finished or not, outermost first. */
export function ancestorsOf(s: State, row: number): Totals[] {
  if (!s.jobs.hasFlag(row, hasAncestors)) return [];
  const { namespace } = s.queueOfJob(row);
  return lineageOf(s, row).ancestors.flatMap((seq) => totalsTable.find(s, namespace, numericKey(seq)) ?? []);
}

/** Returns the row of an ancestor, or -1 if it has finished or has left the namespace. */
export function rowOfAncestor(s: State, { seq, namespace }: Totals): number {
  const row = liveJobRow(s, seq);
  return row !== -1 && s.queueOfJob(row).namespace === namespace ? row : -1;
}

/** Returns the totals of a job's ancestors in order to change them, which outdates the records of those that have finished. */
export function ancestorsToChange(s: State, row: number): Totals[] {
  const ancestors = ancestorsOf(s, row);
  for (const totals of ancestors) totals.hasIndependent ||= rowOfAncestor(s, totals) === -1;
  return ancestors;
}

/** Returns the lowest `max_cost_usd` of a job and its ancestors in billionths of a dollar, or 0 if there is none. */
export function maxCostOf(s: State, row: number): number {
  const own = nanosOf(s.job(row).request.agent.maxCostUsd);
  const inherited = lineageOf(s, row).maxCostNanos;
  return Math.min(own, inherited) || own || inherited;
}

/** A job whose limits apply to it and its descendants together. Amounts are in billionths of a dollar. */
export interface Payer {
  readonly seq: number;
  /** It is -1 for an ancestor that has finished. */
  readonly row: number;
  readonly totals: Totals | undefined;
  /** What counts towards per-job budgets. */
  readonly cost: number;
  /** What counts towards `maxCost`. */
  readonly agentCost: number;
  /** It is 0 if there is no limit. */
  readonly maxCost: number;
}

/** Lists the jobs whose limits apply to a job's spending: the job itself, followed by its ancestors. */
export function payersOf(s: State, row: number): Payer[] {
  const ancestors = ancestorsOf(s, row).map((totals) => payerOf(s, rowOfAncestor(s, totals), totals));
  return [payerOf(s, row, totalsOf(s, row)), ...ancestors];
}

function payerOf(s: State, row: number, totals: Totals | undefined): Payer {
  const { costNanos, agentCostNanos } = row === -1 ? totals! : s.job(row).document;
  const ofDescendants = totals?.descendantNanos ?? 0;
  return {
    seq: totals?.seq ?? s.jobs.seq(row),
    row,
    totals,
    cost: costNanos + ofDescendants,
    agentCost: agentCostNanos + ofDescendants,
    maxCost: row === -1 ? totals!.maxCostNanos : maxCostOf(s, row),
  };
}
