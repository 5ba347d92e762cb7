// The three ways in which a budget holds a job. Each hold ends by itself when its cause has gone, so the held jobs are
// reviewed, a thousand per tick, whenever a budget changes or a new day begins. A person can also approve it earlier.

import { type Hold, HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { refuse } from "@corvo/protocol";
import { isWorkSpent } from "../../core/command.js";
import { updateFacts } from "../../core/document.js";
import { jobFlag } from "../../core/feature.js";
import type { Decision, HoldRules } from "../../core/hold-rules.js";
import { nanosOf } from "../../core/money.js";
import { type ExplainSubject, formatTime, type Reason, ReasonCode } from "../../core/reasons.js";
import { isVisible, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { numericKey } from "../../core/tables/bytes.js";
import { noNamespace } from "../../core/tables/entities.js";
import { EventType } from "../../core/tables/event-types.js";
import { continueAfterHold, holdsOf, removeHold, rulesOf } from "../../lifecycle/holds.js";
import {
  isAncestorOverLimit,
  nextMidnightMs,
  OnExceed,
  perJobVerdict,
  queueVerdict,
  spentBudgetReason,
} from "./budgets.js";
import { isServerLimit, isShared, spendingLimits } from "./reservations.js";

/** Marks the jobs that are in `holdTable`. */
export const heldByBudget = jobFlag(7);
/** A person has approved the job although a budget held it, so its next lease ignores budgets. Reservations do not. */
export const overridesBudget = jobFlag(8);
/** The job has reported no unreserved cost since its last reservation, so only its next reservation can hold it. */
export const reservesFirst = jobFlag(18);

/** One row for each job that a budget holds. After a split, the rows of other shards have been removed with their jobs. */
export const holdTable = defineTable({ kind: 30, owner: "server", numbers: ["seq"], shard: () => undefined });
/** A single row, whose timer continues the review at the hold with the serial `nextHold`. With `repeats`, another review follows. */
export const reviewTable = defineTable({
  kind: 31,
  owner: "server",
  administrative: true,
  numbers: ["nextHold"],
  flags: ["repeats"],
});

const common: Omit<HoldRules, "kind"> = {
  allowsCancel: true,
  admitRelease(s, row, hold, decision) {
    if (s.tenant.allNamespaces || !overrulesServer(s, row, hold, decision)) return undefined;
    const message = `Job "${s.jobId(row)}" is held by a budget of the whole server. Only an admin of the "default" namespace can overrule it, by approving the job without selecting a namespace. While that budget has room, you can revise the job instead.`;
    return refuse("FORBIDDEN", message);
  },
  added(s, row, { kind }) {
    s.jobs.setFlag(row, kind === HoldKind.RESERVATION ? heldByBudget | reservesFirst : heldByBudget);
    holdTable.add(s, noNamespace, numericKey(s.jobs.seq(row))).seq = s.jobs.seq(row);
  },
  ended(s, row, { kind, step, amountUsd }, decision) {
    stopReviewing(s, row);
    if (decision !== "approved") return;
    if (kind !== HoldKind.RESERVATION) s.jobs.setFlag(row, overridesBudget);
    else updateFacts(s, row, { approvedStep: step, approvedNanos: nanosOf(amountUsd) });
  },
  explain,
};

export const budgetHolds: HoldRules[] = [
  {
    ...common,
    kind: HoldKind.BUDGET,
    stillApplies: (s, row) => spentBudgetReason(s, row, queueVerdict(s, s.queueOfJob(row).name)) !== undefined,
  },
  {
    ...common,
    kind: HoldKind.JOB_BUDGET,
    stillApplies: (s, row) => perJobVerdict(s, row) >= OnExceed.hold || isAncestorOverLimit(s, row),
  },
  {
    ...common,
    kind: HoldKind.RESERVATION,
    needsIdFor: ["approved"],
    stillApplies: (s, row, { amountUsd }) =>
      spendingLimits(s, row).some(({ spent, max }) => spent + nanosOf(amountUsd) > max),
  },
];

export function stopReviewing(s: State, row: number): void {
  s.jobs.clearFlag(row, heldByBudget);
  holdTable.find(s, noNamespace, numericKey(s.jobs.seq(row)))?.remove();
}

/** Reviews all held jobs soon. A review that is under way finishes first, so that the last jobs get their turn too. */
export function scheduleReview(s: State): void {
  const review = reviewTable.findOrAdd(s, noNamespace, "");
  review.repeats = review.nextHold !== 0;
  review.dueMs = Math.max(1, s.logTimeMs);
}

export function reviewHolds(s: State, review: RowIn<typeof reviewTable>): void {
  for (const { serial, seq } of holdTable.rows(s, holdTable.bySerial(s, review.nextHold))) {
    if (isWorkSpent(s)) return void Object.assign(review, { nextHold: serial, dueMs: Math.max(1, s.logTimeMs) });
    const row = liveJobRow(s, seq);
    s.work.jobsReviewed++;
    if (row === -1 || !isVisible(s, row)) continue;
    const over = holdsOf(s, row).find((hold) => rulesOf(s, hold).stillApplies?.(s, row, hold) === false);
    if (over === undefined) continue;
    removeHold(s, row, over);
    s.emitJobEvent(EventType.released, row);
    continueAfterHold(s, row);
  }
  review.nextHold = 0;
  if (review.repeats) scheduleReview(s);
}

function explain({ s, row, nowMs }: ExplainSubject, hold: Hold): Reason {
  const untilMs = endsAtMidnight(s, row, hold) ? nextMidnightMs(nowMs) : undefined;
  const reset = untilMs === undefined ? "" : ` Daily budgets reset at ${formatTime(untilMs)}.`;
  return { code: ReasonCode.budgetSpent, message: `The job is held by a budget: ${hold.reason}.${reset}`, untilMs };
}

function endsAtMidnight(s: State, row: number, hold: Hold): boolean {
  if (hold.kind !== HoldKind.RESERVATION) return hold.kind === HoldKind.BUDGET;
  const nanos = nanosOf(hold.amountUsd);
  return spendingLimits(s, row).every(({ kind, spent, max }) => (kind === "per_job" ? spent : 0) + nanos <= max);
}

/** Reports whether a decision would overrule a budget that the server's admin has imposed on the job's namespace. */
function overrulesServer(s: State, row: number, { kind }: Hold, decision: Decision): boolean {
  if (
    kind === HoldKind.RESERVATION &&
    decision === "approved" &&
    s.job(row).document.exceededLimitsText.split("\n").some(isServerLimit)
  )
    return true;
  // As in Corvo 0.3, a tenant may start a job despite the budget for its own queue.
  return spendingLimits(s, row).some(({ budget, spent, max }) => budget && isShared(budget) && spent >= max);
}
