// The token with which a request deletes no more from a queue than its dry run has counted. It says when the jobs were
// counted and how many there were, so the server need not remember anything.

import { type Refusal, refuse } from "@corvo/protocol";
import type { State } from "../core/state.js";
import { JobState } from "../core/tables/job-table.js";

export interface Counted {
  /** The sequence number of the newest job at the time of the count. */
  lastSeq: number;
  /** The log time of the count. */
  atMs: number;
  jobs: number;
  /** How many of these jobs were scheduled. They have their own count, because a row does not say since when it is. */
  delayed: number;
}

/** Returns no token below engine level 2, which would reject a request that has one. */
export function tokenOf(s: State, jobs: number, delayed = 0): string {
  return s.level >= 2 ? [s.lastSeq, s.logTimeMs, jobs, delayed].join("-") : "";
}

export function readToken(token: string): Counted | undefined {
  if (token === "") return undefined;
  const [lastSeq, atMs, jobs, delayed] = token.split("-").map(Number);
  return { lastSeq, atMs, jobs, delayed };
}

/** Reports whether a job has been enqueued, has become pending or has run since the count. */
export function hasArrivedSince({ jobs }: State, row: number, { lastSeq, atMs }: Counted): boolean {
  const sinceMs = jobs.state(row) === JobState.pending ? jobs.dueMs(row) : jobs.startedMs(row);
  return jobs.seq(row) > lastSeq || sinceMs > atMs;
}

export function moreThanCounted({ jobs }: Counted): Refusal {
  const message = `Nothing was deleted, because there are now other jobs than the ${jobs} that were counted. Count them again.`;
  return refuse("SCOPE_CHANGED", message, { field: "token" });
}
