// The token with which a request deletes no more from a queue than its dry run has counted. It says when the jobs were
// counted and how many there were, so the server need not remember anything.

import { type Refusal, refuse } from "@corvo/protocol";
import { readDocument } from "../core/document.js";
import type { State } from "../core/state.js";
import { JobState } from "../core/tables/job-table.js";
import { isMarkedSince } from "./changed-jobs.js";

export interface Counted {
  /** The sequence number of the newest job at the time of the count. */
  lastSeq: number;
  /** The log index and the log time of the count. */
  index: number;
  atMs: number;
  jobs: number;
  /** How many of these jobs were scheduled. A job that was running or held can become scheduled without a mark. */
  delayed: number;
}

/** Returns no token below engine level 2, which would reject a request that has one. */
export function tokenOf(s: State, jobs: number, delayed = 0): string {
  return s.level >= 2 ? [s.lastSeq, s.appliedIndex, s.logTimeMs, jobs, delayed].join("-") : "";
}

export function readToken(token: string): Counted | undefined {
  if (token === "") return undefined;
  const [lastSeq, index, atMs, jobs, delayed] = token.split("-").map(Number);
  return { lastSeq, index, atMs, jobs, delayed };
}

/** Reports whether a job has been enqueued or moved since the count. */
export function isNewInQueue(s: State, row: number, { lastSeq, index }: Counted): boolean {
  return s.jobs.seq(row) > lastSeq || isMarkedSince(s, readDocument(s, row).movedIndex, index);
}

/** Reports whether a job is new in its queue, has become pending or has run since the count. */
export function hasArrivedSince(s: State, row: number, counted: Counted): boolean {
  const sinceMs = s.jobs.state(row) === JobState.pending ? s.jobs.dueMs(row) : s.jobs.startedMs(row);
  return sinceMs > counted.atMs || isNewInQueue(s, row, counted);
}

export function moreThanCounted({ jobs }: Counted): Refusal {
  const message = `Nothing was deleted, because there are now other jobs than the ${jobs} that were counted. Count them again.`;
  return refuse("SCOPE_CHANGED", message, { field: "token" });
}
