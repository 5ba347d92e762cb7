// What steps cost. A function can reserve money before each attempt, and the usage that it reports then replaces the
// reservation. The step's record has its own amount, and the budgets have the job's total.

import type { DocumentEdit } from "../../core/document.js";
import { nanosOf, usdOf } from "../../core/money.js";
import { chargeStep, noteUnreservedCost } from "../budgets/enforcement.js";
import { reservedByJob, setReservation } from "../budgets/reservations.js";
import { addUsage, emptyUsage, readUsage } from "../budgets/usage.js";
import { readStep, type StepFields } from "./records.js";
import type { Run, Step } from "./tables.js";
import type { Finish } from "./update.js";

type Cost = Pick<Finish, "usage" | "costUnknown">;

/**
 * Replaces a step's reservation, if it has one, with its usage. Without a report, or with an unknown cost, at least the
 * whole reservation is charged, as an estimate. Pass the `change` of a job that is finishing. Returns the fields of the
 * step that change.
 */
export function chargeAttempt({ s, row }: Run, step: Step, cost: Cost, change?: DocumentEdit): StepFields {
  const { usage = emptyUsage } = cost;
  const reserved = nanosOf(readStep(step).reservedUsd);
  if (cost.usage === undefined && reserved === 0) return {};
  if (reserved > 0) setReservation(s, row, reservedByJob(s, row) - reserved);
  const isEstimate = reserved > 0 && (cost.usage === undefined || cost.costUnknown);
  const charged = isEstimate ? { ...usage, costNanos: Math.max(reserved, usage.costNanos) } : usage;
  if (charged === emptyUsage) return { reservedUsd: 0 };
  if (charged.costNanos > reserved) noteUnreservedCost(s, row, charged);
  chargeStep(s, row, charged, change);
  const { usageBytes } = readStep(step);
  const { costNanos, ...total } = addUsage(readUsage(usageBytes) ?? emptyUsage, charged);
  return { reservedUsd: 0, usage: { ...total, costUsd: usdOf(costNanos) }, ...(isEstimate && { costEstimated: true }) };
}
