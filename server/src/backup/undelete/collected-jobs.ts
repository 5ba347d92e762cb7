// Stores the jobs that an undelete has selected, along with an encoded copy of each job and the outcome of restoring
// it. There can be millions of jobs, so they are kept in a temporary SQLite database.
//
// A workflow comes back as it was just before the first of its jobs was deleted, so all its jobs are copied at that
// moment. It is skipped unless each of them is then chosen too, and has not run in between.

import { jobStateNames, type OfferedJob } from "@corvo/engine";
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
  /** The notes about individual jobs, most frequent first, each with the number of its jobs and the first one's ID. */
  notes: { note: string; jobs: number; jobId: string }[];
}

type Row = CollectedJob & { workflow: number; size: number; bytes: number };

const batchJobsMax = 500;
/** A workflow has to fit into one request, which takes at most this many jobs. */
const workflowJobsMax = 1000;
const batchBytesMax = 512 * 1024;
/**
 * The maximum size of an encoded workflow, in bytes. It must fit into one request after Base64 encoding has made it a third
 * longer.
 */
const copyBytesMax = (limits.messageBytesMax * 3) / 4 - 1024;

/** Stores the chosen jobs in SQLite, and lists them in batches and as a summary. */
export class CollectedJobs {
  private readonly statements = new Map<string, Statement>();

  constructor(private readonly db: Database) {
    // `workflow` is the sequence number of a workflow's first job, and `rank` the job's position in it. `size` and `bytes`
    // describe the whole workflow. `obstacle` ends a sentence about the job, and says why its workflow cannot come back.
    db.exec(`
      CREATE TABLE jobs(seq INTEGER PRIMARY KEY, jobId UNIQUE, shard, namespace, queue, state, endedMs, deletedMs,
        workflow, rank, size, bytes, progress, outcome, notes, isChosen, obstacle);
      CREATE INDEX jobs_order ON jobs(namespace, endedMs = 0, workflow, rank);
      CREATE TABLE copies(seq INTEGER PRIMARY KEY, copy)`);
  }

  /** Chooses a job. It is copied now, unless it has been copied with its workflow. */
  choose(job: OfferedJob, shard: number): void {
    const copied = this.sql("SELECT progress FROM jobs WHERE seq = ?").pluck().get(job.seq);
    if (copied === undefined) this.addWorkflow(job, shard);
    const obstacle =
      copied && copied !== job.progress() ? "has run or begun to roll back during or since the delete" : null;
    this.sql("UPDATE jobs SET isChosen = 1, deletedMs = ?, obstacle = ? WHERE seq = ?").run(
      job.deletedMs,
      obstacle,
      job.seq,
    );
  }

  private addWorkflow(job: OfferedJob, shard: number): void {
    const jobs = job.copyWorkflow();
    const bytes = jobs.reduce((sum, { copy }) => sum + (copy?.length ?? Infinity), 0);
    let note: string | undefined;
    if (bytes === Infinity) note = "The backup lacks some of the data of the job or its workflow, which was damaged.";
    else if (bytes > copyBytesMax) note = "The job or its workflow is larger than the limit of 12 MiB.";
    else if (jobs.length > workflowJobsMax) note = "The job's workflow has more than 1,000 unfinished jobs.";
    // A job that is already here keeps the earlier copy, from before its workflow was broken up.
    const insert = this.sql("INSERT OR IGNORE INTO jobs VALUES(?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, 0, NULL)");
    for (const [rank, one] of jobs.entries()) {
      const { seq, namespace, queue, endedMs, deletedMs } = one;
      const state = jobStateNames[one.state];
      const row = [seq, formatJobId(one.createdMs, seq), shard, namespace, queue, state, endedMs, deletedMs];
      const progress = jobs.length > 1 ? one.progress() : null;
      if (note !== undefined) insert.run(...row, seq, 0, 1, 0, null, "", JSON.stringify([note]));
      else if (
        insert.run(...row, jobs[0].seq, rank, jobs.length, bytes, progress, endedMs ? state : "held", "[]").changes
      )
        this.sql("REPLACE INTO copies VALUES(?, ?)").run(seq, one.copy);
    }
  }

  /** Forgets a job that has been brought back before. Returns false if there is no such job. */
  remove(seq: number): boolean {
    return this.sql("DELETE FROM jobs WHERE seq = ?").run(seq).changes > 0;
  }

  leaveOut(seq: number): void {
    this.sql("UPDATE jobs SET isChosen = 0 WHERE seq = ?").run(seq);
  }

  /** Skips the workflows that cannot come back as a whole, and then forgets the jobs that were not chosen. */
  skipIncompleteWorkflows(): void {
    this.db.exec(`
      UPDATE jobs SET obstacle = 'still exists, or does not match your flags. ' ||
        'If the delete has only cancelled it, delete it too, and repeat this command without --queue' WHERE NOT isChosen;
      UPDATE jobs SET outcome = '', notes = json_array(
          format('A workflow comes back only as a whole, and its job %s %s.', blocker.jobId, blocker.obstacle))
        FROM (SELECT workflow, min(jobId) AS jobId, obstacle FROM jobs WHERE obstacle NOT NULL GROUP BY workflow) AS blocker
        WHERE jobs.workflow = blocker.workflow;
      DELETE FROM jobs WHERE NOT isChosen`);
  }

  removeShard(shard: number): void {
    this.sql("DELETE FROM jobs WHERE shard = ?").run(shard);
  }

  namespaces(): string[] {
    return this.sql("SELECT DISTINCT namespace FROM jobs").pluck().all() as string[];
  }

  /**
   * Yields a namespace's jobs in batches of whole workflows, in the order in which they must be restored. Finished jobs
   * come first, because unfinished jobs may depend on them. Within each group, workflows are ordered by sequence number,
   * which puts a job after its dependencies.
   */
  *batches(namespace: string): Iterable<CollectedJob[]> {
    const page = this.sql(`
      SELECT seq, jobId, queue, state, endedMs, workflow, size, bytes FROM jobs
      WHERE namespace = ? AND (endedMs = 0) = ? AND workflow > ? AND isChosen ORDER BY workflow, rank`);
    for (const isUnfinished of [0, 1])
      for (let after = 0; ;) {
        const batch: CollectedJob[] = [];
        let bytes = 0;
        for (const job of page.iterate(namespace, isUnfinished, after) as Iterable<Row>) {
          if (job.workflow !== after) {
            bytes += job.bytes;
            if (batch.length > 0 && (batch.length + job.size > batchJobsMax || bytes > batchBytesMax)) break;
          }
          after = job.workflow;
          batch.push(job);
        }
        if (batch.length === 0) break;
        yield batch;
      }
  }

  /** Returns the encoded copies of the given jobs, except for those that are skipped. */
  copiesOf(jobs: readonly CollectedJob[]): Uint8Array[] {
    const select = this.sql("SELECT copy FROM copies JOIN jobs USING(seq) WHERE seq = ? AND outcome <> ''").pluck();
    return jobs.flatMap(({ seq }) => select.all(seq) as Uint8Array[]);
  }

  setOutcome({ jobId, state, notes }: Outcome): void {
    this.sql("UPDATE jobs SET outcome = ?, notes = ? WHERE jobId = ?").run(state, JSON.stringify(notes), jobId);
  }

  get count(): number {
    return this.sql("SELECT count(*) FROM jobs").pluck().get() as number;
  }

  *outcomes(): Iterable<Outcome> {
    const rows = this.sql("SELECT jobId, outcome, notes FROM jobs ORDER BY seq").raw().iterate() as Iterable<string[]>;
    for (const [jobId, state, notes] of rows) yield { jobId, state, notes: JSON.parse(notes) };
  }

  summary(): UndeleteSummary {
    const groups = this.sql(`
      SELECT namespace, queue, state, outcome, count(*) AS jobs, min(deletedMs) AS firstDeletedMs, max(deletedMs) AS lastDeletedMs
      FROM jobs GROUP BY 1, 2, 3, 4`).all();
    const notes = this.sql(`
      SELECT value AS note, count(*) AS jobs, min(jobId) AS jobId FROM jobs, json_each(notes)
      GROUP BY 1 ORDER BY 2 DESC, 3`).all();
    return { groups, notes } as UndeleteSummary;
  }

  private sql(text: string): Statement {
    if (!this.statements.has(text)) this.statements.set(text, this.db.prepare(text));
    return this.statements.get(text)!;
  }
}
