import { decodeUtf8, durationMs } from "@corvo/protocol";
import { changeDocument, edit } from "../state/document.js";
import { factsOf, JobFacts } from "../state/job-facts.js";
import type { State } from "../state/state.js";
import { configOf } from "../worker/acknowledge.js";

const facts = new JobFacts();
const nothing = new Uint8Array(0);

/**
 * Starts an iteration of an agent job: its timeout is measured in serving time like leases, so that an outage does not
 * end it. Returns the latest end of the lease.
 */
export function beginIteration(s: State, row: number, leaseEndsMs: number): number {
  const config = configOf(s, row);
  const timeoutMs =
    config === undefined
      ? Number.NaN
      : durationMs(config.buf, config.iterationTimeoutStart, config.iterationTimeoutEnd);
  const endsMs = timeoutMs > 0 ? s.servingMs + timeoutMs : 0;
  if (factsOf(s, row, facts).iterationEndsMs !== endsMs) {
    facts.iterationEndsMs = endsMs;
    const change = edit.clear(nothing);
    change.facts = facts;
    changeDocument(s, row, change);
  }
  return endsMs === 0 ? leaseEndsMs : Math.min(leaseEndsMs, endsMs);
}

/** Limits the lease of an agent job to the end of its iteration. */
export function withinIteration(s: State, row: number, leaseEndsMs: number): number {
  const { iterationEndsMs } = factsOf(s, row, facts);
  return iterationEndsMs === 0 ? leaseEndsMs : Math.min(leaseEndsMs, iterationEndsMs);
}

/** The error message if the timeout of an iteration ended the lease. */
export function iterationTimedOut(s: State, row: number): string | undefined {
  const { iterationEndsMs } = factsOf(s, row, facts);
  if (iterationEndsMs === 0 || s.jobs.dueMs(row) < iterationEndsMs) return undefined;
  const config = configOf(s, row)!;
  return `iteration_timeout exceeded (${decodeUtf8(config.buf.subarray(config.iterationTimeoutStart, config.iterationTimeoutEnd))})`;
}
