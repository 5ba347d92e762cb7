// Summarizes the finished jobs in blocks of consecutive sequences, so that a search can skip most of a long history. For each
// block and state, the table `blocks` has the range of every column that searches compare or sort by. This is known as a zone
// map. It costs one row for a thousand jobs, where indexes on those columns would cost several entries for each job.
//
// A range only ever widens, so it can include jobs that were deleted or retried. That costs time, but never changes a result.

import { JobState } from "@corvo/engine";
import type BetterSqlite3 from "better-sqlite3";
import { type Db, indexedStateCondition } from "./schema.js";

export const blockJobs = 1024;

/** Returns the first sequence of a job's block. */
export const blockOf = (seq: number): number => Math.floor(seq / blockJobs) * blockJobs;

/** What a summary needs of a finished job. A time is 0 if the job does not have it. */
interface Summarized {
  seq: number;
  state: number;
  attempt: number;
  started: number;
  completed: number;
  expires: number;
}

const ranges = ["priority", "attempt", "started", "completed", "expires"];

interface Summary {
  state: number;
  first: number;
  /** One bit for each priority. */
  priorities: number;
  hasErrors: number;
  /** The minimum and the maximum for each of `ranges`. */
  bounds: number[];
}

/** Collects the changes of one transaction, and writes each block once. */
export class BlockWriter {
  private readonly added = new Map<number, Summary>();
  private readonly shrunk = new Set<number>();
  private readonly upsert: BetterSqlite3.Statement;
  private readonly dropEmpty: BetterSqlite3.Statement;

  constructor(db: Db) {
    const widened = ranges.flatMap((name) =>
      ["min", "max"].map((end) => `${name}_${end} = ${end}(${name}_${end}, excluded.${name}_${end})`),
    );
    this.upsert = db.prepare(
      `INSERT INTO blocks VALUES(?, ?, ?, ?, ${widened.map(() => "?")}) ON CONFLICT DO UPDATE SET
       priorities = priorities | excluded.priorities, has_errors = has_errors | excluded.has_errors, ${widened}`,
    );
    const jobs = `SELECT 1 FROM jobs j WHERE j.state = b.state AND j.seq BETWEEN b.first AND b.first + ${blockJobs - 1}`;
    this.dropEmpty = db.prepare(
      `DELETE FROM blocks AS b WHERE first = ? AND NOT
       iif(state = ${JobState.completed}, EXISTS (${jobs}), EXISTS (${jobs} AND ${indexedStateCondition("j.state")}))`,
    );
  }

  jobFinished(job: Summarized, priority: number, hasErrors: boolean): void {
    const { state } = job;
    const first = blockOf(job.seq);
    let summary = this.added.get(first + state);
    if (summary === undefined) {
      summary = { state, first, priorities: 0, hasErrors: 0, bounds: ranges.flatMap(() => [Infinity, -1]) };
      this.added.set(first + state, summary);
    }
    summary.priorities |= 1 << priority;
    summary.hasErrors |= Number(hasErrors);
    const { bounds } = summary;
    widen(bounds, 0, priority);
    widen(bounds, 2, job.attempt);
    // A missing time sorts as -1.
    widen(bounds, 4, job.started || -1);
    widen(bounds, 6, job.completed || -1);
    if (job.expires !== 0) widen(bounds, 8, job.expires);
  }

  jobDeleted(seq: number): void {
    this.shrunk.add(blockOf(seq));
  }

  /** Call this at the end of a transaction, after the jobs' rows have been written. */
  flush(): void {
    for (const { first, state, priorities, hasErrors, bounds } of this.added.values())
      this.upsert.run(first, state, priorities, hasErrors, bounds);
    for (const first of this.shrunk) this.dropEmpty.run(first);
    this.added.clear();
    this.shrunk.clear();
  }
}

function widen(bounds: number[], at: number, value: number): void {
  if (value < bounds[at]) bounds[at] = value;
  if (value > bounds[at + 1]) bounds[at + 1] = value;
}
