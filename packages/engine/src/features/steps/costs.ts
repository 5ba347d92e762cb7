// What steps cost. A function can reserve money before each attempt, and the usage that it reports then replaces the
// reservation. The step's record has its own amount, and the budgets have the job's total.

import type { DocumentEdit } from "../../core/document.js";
import { nanosOf, usdOf } from "../../core/money.js";
import { chargeStep, noteUnreservedCost } from "../budgets/enforcement.js";
import { reservedByJob, setReservation } from "../budgets/reservations.js";
import { addUsage, emptyUsage, readUsage, type Usage } from "../budgets/usage.js";
import { readStep, type StepFields } from "./records.js";
import type { Run, Step } from "./tables.js";

/**
 * Replaces a step's reservation, if it has one, with its usage. Without a report, or with an unknown cost, the whole
 * reservation is charged as an estimate. A report of no usage is `emptyUsage` itself. Pass the `change` of a job that is
 * finishing. Returns the fields of the step that change.
 */
export function chargeAttempt({ s, row }: Run, step: Step, usage?: Usage, change?: DocumentEdit): StepFields {
  const reserved = nanosOf(readStep(step).reservedUsd);
  if (usage === undefined && reserved === 0) return {};
  if (reserved > 0) setReservation(s, row, reservedByJob(s, row) - reserved);
  if (usage === emptyUsage) return { reservedUsd: 0 };
  const isEstimate = usage === undefined || (reserved > 0 && lacksCost(usage));
  const charged = isEstimate ? { ...emptyUsage, ...usage, costNanos: reserved } : usage;
  if (charged.costNanos > reserved) noteUnreservedCost(s, row, charged);
  chargeStep(s, row, charged, change);
  const { buf, usageStart, usageEnd } = readStep(step);
  const { costNanos, ...total } = addUsage(readUsage(buf.subarray(usageStart, usageEnd)) ?? emptyUsage, charged);
  return { reservedUsd: 0, usage: { ...total, costUsd: usdOf(costNanos) }, ...(isEstimate && { costEstimated: true }) };
}

/** Reports whether a cost is unknown. Only an empty report says that a function was free. */
export function lacksCost(usage: Usage): boolean {
  return usage.costNanos === 0 && usage !== emptyUsage;
}
