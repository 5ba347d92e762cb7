// Stores the jobs that an undelete has selected, along with an encoded copy of each job and the outcome of restoring
// it. There can be millions of jobs, so they are kept in a temporary SQLite database.

import { jobStateNames, type OfferedJob, undeleteHoldReasons } from "@corvo/engine";
import { UndeleteCause } from "@corvo/gen/corvo/v1/hold_pb.js";
import { formatJobId, limits } from "@corvo/protocol";
import type { Database, Statement } from "better-sqlite3";

export interface CollectedJob {
  seq: number;
  jobId: string;
  queue: string;
  state: string;
  endedMs: number;
}

/**
 * The result of undeleting one job, as in the `UndeletedJob` message. `state` is the job's new state, or empty if the
 * job was skipped.
 */
export interface Outcome {
  jobId: string;
  state: string;
  notes: string[];
}

interface UndeleteSummary {
  /**
   * Job counts, grouped by namespace, queue, `state` and `outcome`. `state` is the state before the deletion. `outcome`
   * is the state after the undelete, or empty for skipped jobs.
   */
  groups: {
    namespace: string;
    queue: string;
    state: string;
    outcome: string;
    jobs: number;
    firstDeletedMs: number;
    lastDeletedMs: number;
  }[];
  /**
   * The notes that explain what happened to individual jobs, grouped by kind. Each entry has a sample note, the number
   * of jobs with that kind of note, and the first such job's ID.
   */
  notes: { note: string; jobs: number; jobId: string }[];
}

const batchJobsMax = 500;
const batchBytesMax = 512 * 1024;
/**
 * The maximum size of an encoded job, in bytes. It must fit into one request after Base64 encoding has made it a third
 * longer.
 */
const copyBytesMax = (limits.messageBytesMax * 3) / 4 - 1024;

/** Stores the chosen jobs in SQLite, and lists them in batches and as a summary. */
export class CollectedJobs {
  private readonly statements = new Map<string, Statement>();

  constructor(private readonly db: Database) {
    db.exec(`
      CREATE TABLE jobs(seq INTEGER PRIMARY KEY, jobId UNIQUE, shard, namespace, queue, state, endedMs, deletedMs, bytes, outcome, notes);
      CREATE INDEX jobs_order ON jobs(namespace, endedMs = 0);
      CREATE TABLE copies(seq INTEGER PRIMARY KEY, copy)`);
    db.function("kindOfNote", (note) => String(note).replace(/job_\w+|"[^"]*"/g, ""));
  }

  /**
   * Adds a job, along with the state that it is expected to have after the undelete. For now we assume that the
   * backup's copy may be outdated, so an unfinished job is expected to be `held` for an operator to review.
   */
  add(job: OfferedJob, shard: number): void {
    const { seq, namespace, queue, endedMs, deletedMs } = job;
    const [jobId, state, copy] = [formatJobId(job.createdMs, seq), jobStateNames[job.state], job.copy()];
    let [outcome, notes] = endedMs === 0 ? ["held", [undeleteHoldReasons[UndeleteCause.OUTDATED]]] : [state, []];
    if (copy === undefined) [outcome, notes] = ["", ["The backup lacks some of the job's data, which was damaged."]];
    else if (copy.length > copyBytesMax) [outcome, notes] = ["", ["The job is larger than the limit of 12 MiB."]];
    else this.sql("REPLACE INTO copies VALUES(?, ?)").run(seq, copy);
    const row = [seq, jobId, shard, namespace, queue, state, endedMs, deletedMs, outcome ? copy!.length : 0, outcome];
    this.sql("REPLACE INTO jobs VALUES(?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)").run(...row, JSON.stringify(notes));
  }

  /** Removes a job and its saved data from the jobs to recover. Returns false if there is no such job. */
  remove(seq: number): boolean {
    this.sql("DELETE FROM copies WHERE seq = ?").run(seq);
    return this.sql("DELETE FROM jobs WHERE seq = ?").run(seq).changes > 0;
  }

  removeShard(shard: number): void {
    this.sql("DELETE FROM jobs WHERE shard = ?").run(shard);
  }

  namespacesOf(shard: number): string[] {
    return this.sql("SELECT DISTINCT namespace FROM jobs WHERE shard = ?").pluck().all(shard) as string[];
  }

  /**
   * Yields a namespace's jobs in batches, in the order in which they must be restored. Finished jobs come first,
   * because unfinished jobs may depend on them. Within each group, jobs are ordered by sequence number, which puts a
   * job after its dependencies and its parent.
   */
  *batches(namespace: string): Iterable<CollectedJob[]> {
    const page = this.sql(`
      SELECT seq, jobId, queue, state, endedMs, bytes FROM jobs
      WHERE namespace = ? AND (endedMs = 0) = ? AND seq > ? ORDER BY seq`);
    for (const isUnfinished of [0, 1])
      for (let after = 0; ; ) {
        const batch: CollectedJob[] = [];
        let bytes = 0;
        for (const job of page.iterate(namespace, isUnfinished, after) as Iterable<CollectedJob & { bytes: number }>) {
          bytes += job.bytes;
          if (batch.length === batchJobsMax || (batch.length > 0 && bytes > batchBytesMax)) break;
          batch.push(job);
        }
        if (batch.length === 0) break;
        after = batch.at(-1)!.seq;
        yield batch;
      }
  }

  /** Returns the encoded copies of the given jobs. Jobs without a stored copy are skipped. */
  copiesOf(jobs: readonly CollectedJob[]): Uint8Array[] {
    const select = this.sql("SELECT copy FROM copies WHERE seq = ?").pluck();
    return jobs.flatMap(({ seq }) => select.all(seq) as Uint8Array[]);
  }

  setOutcome({ jobId, state, notes }: Outcome): void {
    this.sql("UPDATE jobs SET outcome = ?, notes = ? WHERE jobId = ?").run(state, JSON.stringify(notes), jobId);
  }

  get count(): number {
    return this.sql("SELECT count(*) FROM jobs").pluck().get() as number;
  }

  countOf(shard: number): number {
    return this.sql("SELECT count(*) FROM jobs WHERE shard = ?").pluck().get(shard) as number;
  }

  *outcomes(): Iterable<Outcome> {
    const rows = this.sql("SELECT jobId, outcome, notes FROM jobs ORDER BY seq").raw().iterate() as Iterable<string[]>;
    for (const [jobId, state, notes] of rows) yield { jobId, state, notes: JSON.parse(notes) };
  }

  summary(): UndeleteSummary {
    const groups = this.sql(`
      SELECT namespace, queue, state, outcome, count(*) AS jobs, min(deletedMs) AS firstDeletedMs, max(deletedMs) AS lastDeletedMs
      FROM jobs GROUP BY 1, 2, 3, 4`).all();
    // Jobs with identical notes are grouped first, so that `kindOfNote` runs once per group instead of once per job.
    const notes = this.sql(`
      WITH alike AS (SELECT notes, count(*) AS size, min(jobId) AS jobId FROM jobs WHERE notes <> '[]' GROUP BY notes)
      SELECT value AS note, sum(size) AS jobs, min(jobId) AS jobId FROM alike, json_each(notes) GROUP BY kindOfNote(value)`).all();
    return { groups, notes } as UndeleteSummary;
  }

  private sql(text: string): Statement {
    if (!this.statements.has(text)) this.statements.set(text, this.db.prepare(text));
    return this.statements.get(text)!;
  }
}
