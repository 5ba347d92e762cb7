// Keeps the totals of `lifecycle/ancestors.ts` current while their jobs finish, are retried and expire.

import { ArchivedTotalsSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { costsOf, type DocumentEdit, updateFacts } from "../../core/document.js";
import type { ArchivedJob } from "../../core/job-view.js";
import { marks } from "../../core/reserve.js";
import type { State } from "../../core/state.js";
import { decode, encode } from "../../core/tables/bytes.js";
import { noNamespace } from "../../core/tables/entities.js";
import { ensure } from "../../core/tables/invariant.js";
import type { Queue } from "../../core/tables/queues.js";
import {
  ancestorsOf,
  hasAncestors,
  hasDescendants,
  joinFamily,
  leaveFamily,
  lineageOf,
  maxCostOf,
  purgedTotalsTable,
  rowOfAncestor,
  type Totals,
  totalsOf,
  totalsTable,
} from "../../lifecycle/ancestors.js";
import { hasEndedAWhileAgo, type Leftovers } from "../batches/forget.js";
import { purgeRows } from "../batches/outcomes.js";
import { budgetKey, globalPerJobBudgets, jobBudgets } from "./budgets.js";

/**
 * Copies the cost and the limits of a job that is finishing into its totals, where its descendants still find them. It also
 * copies the totals into the job's document, where a retry finds them.
 */
export function archiveTotals(s: State, row: number, change: DocumentEdit | undefined): void {
  const totals = totalsOf(s, row);
  if (totals === undefined) return;
  Object.assign(totals, costsOf(s, row, change), { maxCostNanos: maxCostOf(s, row) });
  const keys = jobBudgets(s, row)
    .filter((budget) => budget.perJobLimit >= 0 && budgetKey(budget).scope !== "global")
    .map(({ key }) => key);
  if (keys.length + totals.byteLength > 0) totals.save({ keys });
  // An approval policy can limit the cost of any agent job.
  totals.wasLimited = totals.maxCostNanos > 0 || keys.length > 0 || s.job(row).request.hasAgent;

  const archived = encodeTotals(s, totals);
  totals.archivedNanos = totals.descendantNanos;
  updateFacts(s, row, { totals: archived }, change);
}

export function encodeTotals(s: State, totals: Totals): Uint8Array {
  const { descendantNanos, isUnknown, hasIndependent } = totals;
  const namespace = s.namespaceNames[totals.namespace];
  const fields = { namespace, descendantNanos, isUnknown, hasIndependent };
  return encode(ArchivedTotalsSchema, fields);
}

/** Takes a job that has finished or was deleted out of its family, and removes the totals that nobody needs any more. */
export function releaseTotals(s: State, row: number): void {
  leaveFamily(s, row);
  const finished = ancestorsOf(s, row).filter((totals) => rowOfAncestor(s, totals) === -1);
  for (const totals of [totalsOf(s, row), ...finished])
    if (totals?.unfinished === 0 && !mustOutliveFamily(s, totals)) totals.remove();
}

/** Reports whether the totals have something to remember that may be needed without the ancestor's record, or is not in it. */
function mustOutliveFamily(s: State, totals: Totals): boolean {
  if (!totals.hasIndependent) return false;
  if (totals.wasLimited) return true;
  return totals.costNanos + totals.descendantNanos > 0 && globalPerJobBudgets(s, totals.namespace).length > 0;
}

export function rejoinFamily(s: State, row: number, job: ArchivedJob): void {
  const flags = job.jobFlags & (hasDescendants | hasAncestors);
  if (flags === 0) return;
  s.jobs.setFlag(row, flags);
  joinFamily(s, row, job.endedMs);
  const totals = totalsOf(s, row);
  if (totals === undefined) return;
  const archived = decode(ArchivedTotalsSchema, s.job(row).document.totalsBytes);
  // The copy of an undeleted job can be older than the totals.
  totals.descendantNanos += Math.max(0, archived.descendantNanos - totals.archivedNanos);
  totals.hasIndependent ||= archived.hasIndependent;
  if (archived.isUnknown || archived.namespace !== s.namespaceNames[totals.namespace]) totals.isUnknown = true;
}

/** Totals belong to one namespace, so they are unknown to a job that comes from another one. */
export function followMove(s: State, row: number, from: Queue): void {
  joinFamily(s, row, 0);
  const totals = totalsOf(s, row);
  if (totals !== undefined && totals.namespace !== from.namespace) totals.isUnknown = true;
}

export function purgeTotals(s: State, endedBeforeMs: number): void {
  purgeRows(
    s,
    totalsTable,
    (totals) => totals.lastEndedMs < endedBeforeMs && hasFamilyFinished(s, totals),
    (totals) => forgetTotals(s, totals),
  );
}

/** These give way late, because a descendant that is retried without its totals has to assume that its limit is used up. */
export const finishedTotals: Leftovers<Totals> = {
  table: totalsTable,
  cursorKey: "totals",
  mark: marks.costTotals,
  isFinished: (s, totals) => hasFamilyFinished(s, totals) && hasEndedAWhileAgo(s, totals.lastEndedMs),
  remove: forgetTotals,
};

function hasFamilyFinished(s: State, totals: Totals): boolean {
  return totals.unfinished === 0 && rowOfAncestor(s, totals) === -1;
}

function forgetTotals(s: State, totals: Totals): void {
  const purged = purgedTotalsTable.findOrAdd(s, noNamespace, "");
  purged.lastEndedMs = Math.max(purged.lastEndedMs, totals.lastEndedMs + s.pausedMs);
  totals.remove();
}

export function checkTotals(s: State): void {
  const counts = new Map<number, number>();
  for (let row = 0; row < s.jobs.rows; row++) {
    if (s.jobs.state(row) === 0 || !s.jobs.hasFlag(row, hasAncestors | hasDescendants)) continue;
    ensure(!s.jobs.hasFlag(row, hasDescendants) || totalsOf(s, row) !== undefined, `row ${row} has lost its totals`);
    const ancestors = ancestorsOf(s, row);
    ensure(ancestors.length === lineageOf(s, row).ancestors.length, `an ancestor of row ${row} has no totals`);
    for (const { serial } of ancestors) counts.set(serial, (counts.get(serial) ?? 0) + 1);
  }
  for (const { serial, seq, unfinished } of totalsTable.rows(s))
    ensure(unfinished === (counts.get(serial) ?? 0), `job ${seq} miscounts its unfinished descendants`);
}
