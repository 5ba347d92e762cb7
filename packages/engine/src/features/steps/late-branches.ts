// A worker cannot always tell that a branch of its handler is still on its way to a step, so it may suspend the job too
// early. It reports the step call that then comes too late. The job is woken, and lingers before each later suspension.

import { readDocument, updateFacts } from "../../core/document.js";
import { resume, suspendedFlag } from "../../lifecycle/suspension.js";
import { type Run, startEpoch } from "./tables.js";

const lingerMsMax = 600_000;

/**
 * A step call in a `catch` or `finally` block looks like a late branch, and comes just as late however long the worker
 * lingers. The job is therefore woken only if the time grows by half, which also bounds the number of wake-ups.
 */
export function allowForLateBranch({ s, row, journal }: Run, lateMs: number): void {
  const neededMs = Math.min(2 * lateMs + 1000, lingerMsMax);
  const { lingerMs } = readDocument(s, row);
  if (neededMs <= 1.5 * lingerMs) return;
  updateFacts(s, row, { lingerMs: lingerMs + neededMs });
  startEpoch(s, journal); // Workers keep the time together with their cached records.
  if (s.jobs.hasFlag(row, suspendedFlag)) resume(s, row);
}
