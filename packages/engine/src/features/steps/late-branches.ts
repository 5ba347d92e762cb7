// A worker cannot always tell that a branch of its handler is still on its way to a step, so it may suspend the job too
// early. It reports the step call that then comes too late. The job is woken, and lingers before each later suspension.

import { readDocument, updateFacts } from "../../core/document.js";
import { resume, suspendedFlag } from "../../lifecycle/suspension.js";
import { type Run, startEpoch } from "./tables.js";

/** These limits bound the number of wake-ups. The lower one applies to a branch that is only slightly late. */
const lingerMsMax = 600_000;
const slightlyLateLingerMsMax = 30_000;

/**
 * A step call in a `catch` or `finally` block looks like a late branch, but comes about equally late however long the worker
 * lingers. The job is therefore not woken if it already lingers much longer than a delay that it has seen before.
 */
export function allowForLateBranch({ s, row, journal }: Run, lateMs: number): void {
  const neededMs = Math.min(2 * lateMs + 1000, lingerMsMax);
  const { lingerMs, lateMs: lateMsBefore } = readDocument(s, row);
  const isOtherDelay = Math.abs(lateMs - lateMsBefore) > 100 + lateMsBefore / 4 && lingerMs < slightlyLateLingerMsMax;
  if (neededMs <= 1.5 * lingerMs && !isOtherDelay) return;
  updateFacts(s, row, { lingerMs: lingerMs + neededMs, lateMs });
  startEpoch(s, journal); // Workers keep the time together with their cached records.
  if (s.jobs.hasFlag(row, suspendedFlag)) resume(s, row);
}
