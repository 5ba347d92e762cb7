// Keeps the totals of `lifecycle/ancestors.ts` current while their jobs finish, are retried and expire.

import type { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { type DocumentEdit, readDocument } from "../../core/document.js";
import type { State } from "../../core/state.js";
import { ensure } from "../../core/tables/invariant.js";
import {
  ancestorsOf,
  hasAncestors,
  hasDescendants,
  hasUnrecordedChildren,
  joinFamily,
  lineageOf,
  maxCostOf,
  rowOfAncestor,
  totalsOf,
  totalsTable,
} from "../../lifecycle/ancestors.js";
import { purgeRows } from "../batches/outcomes.js";
import { jobBudgets } from "./budgets.js";

/** Copies the cost and the limits of a job that is finishing into its totals, where its descendants still find them. */
export function saveLimits(s: State, row: number, change: DocumentEdit | undefined): void {
  const totals = totalsOf(s, row);
  if (totals === undefined) return;
  const { costNanos, agentCostNanos, approvals } = change?.facts ?? readDocument(s, row);
  Object.assign(totals, { costNanos, agentCostNanos, maxCostNanos: maxCostOf(s, row), hadOwnApproval: approvals > 0 });
  const keys = jobBudgets(s, row).flatMap(({ perJobLimit, key }) => (perJobLimit >= 0 ? key : []));
  if (keys.length + totals.byteLength > 0) totals.save({ keys });
}

export function rejoinFamily(s: State, row: number, job: ArchivedJobReader): void {
  const flags = job.jobFlags & (hasDescendants | hasAncestors | hasUnrecordedChildren);
  if (flags === 0) return;
  s.jobs.setFlag(row, flags);
  joinFamily(s, row);
}

export function purgeTotals(s: State, endedBeforeMs: number): void {
  purgeRows(
    s,
    totalsTable,
    (totals) => totals.unfinished === 0 && totals.lastEndedMs < endedBeforeMs && rowOfAncestor(s, totals) === -1,
  );
}

export function checkTotals(s: State): void {
  const counts = new Map<number, number>();
  for (let row = 0; row < s.jobs.rows; row++) {
    if (s.jobs.state(row) === 0 || !s.jobs.hasFlag(row, hasAncestors)) continue;
    const ancestors = ancestorsOf(s, row);
    ensure(ancestors.length === lineageOf(s, row).ancestors.length, `an ancestor of row ${row} has no totals`);
    for (const { serial } of ancestors) counts.set(serial, (counts.get(serial) ?? 0) + 1);
  }
  for (const { serial, seq, unfinished } of totalsTable.rows(s))
    ensure(unfinished === (counts.get(serial) ?? 0), `job ${seq} miscounts its unfinished descendants`);
}
