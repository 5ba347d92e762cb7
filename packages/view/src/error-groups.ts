// Reads what the stored jobs say about error groups. The engine only counts a group's errors, so that no text of a job
// outlives the job.

import { JobState } from "@corvo/engine";
import { type ErrorFacts, formatJobId } from "@corvo/protocol";
import { errorsStartSql, lastError } from "./error-columns.js";
import type { Db } from "./schema.js";

/** A search for an example among dead jobs reads this many of a queue's newest ones. */
const deadJobsSearched = 1000;
const storedGroupsMax = 500;

export interface ExampleQuery {
  /** `queue` is a full name, and `lastSeq` is the last job that has failed with the group's error. */
  groups: readonly { id: string; queue: string; lastSeq: number }[];
  /** The groups that are found after this many get no example, and are only counted. */
  max: number;
  /** Whether only dead jobs count. */
  isDeadOnly?: boolean;
  /** Whether to leave out the groups that are known to have no dead or parked job. */
  needsFailedJob?: boolean;
}

export interface ErrorExample extends Omit<ErrorFacts, "kind"> {
  jobId: string;
}

/**
 * Has the groups that still have a job, by their position in the query. The value is undefined if the group is beyond
 * `max`, or if its last job has had another error since.
 */
export type Examples = Map<number, ErrorExample | undefined>;

interface ExampleRow {
  seq: number;
  created: number;
  errors: string;
  error_step: string | null;
  error_type: string | null;
}

export function findExamples(db: Db, { groups, max, isDeadOnly, needsFailedJob }: ExampleQuery): Examples {
  const serials = new Map(db.prepare("SELECT name, serial FROM queues").raw().all() as [string, number][]);
  const select = `SELECT j.seq, j.created, ${errorsStartSql} AS errors, j.error_step, j.error_type FROM jobs j`;
  // The ID of a group does not prove its queue: a worker can choose an error that gives any ID.
  const ofGroup = "j.cause = @id AND j.queue = @serial AND in_time()";
  const bySeq = db.prepare(`${select} WHERE j.seq = @seq AND ${ofGroup}`);
  const newest = db.prepare(`${select} INDEXED BY jobs_cause WHERE ${ofGroup} ORDER BY j.seq DESC LIMIT 1`);
  const exists = db.prepare("SELECT 1 FROM jobs WHERE seq = @seq AND queue = @serial");
  const failedGroups = new Map<number, Set<string> | undefined>();
  const deadJobs = new Map<number, Map<string, number>>();

  const found: Examples = new Map();
  for (const [i, { id, queue, lastSeq }] of groups.entries()) {
    const serial = serials.get(queue) ?? -1;
    if (needsFailedJob && !failedGroups.has(serial)) failedGroups.set(serial, groupsWithFailedJobs(db, serial));
    if (failedGroups.get(serial)?.has(id) === false) continue;
    if (isDeadOnly && !deadJobs.has(serial)) deadJobs.set(serial, newestDeadJobs(db, serial));
    const values = { id, serial, seq: isDeadOnly ? (deadJobs.get(serial)!.get(id) ?? 0) : lastSeq };
    const row = (bySeq.get(values) ?? (isDeadOnly ? undefined : newest.get(values))) as ExampleRow | undefined;
    if (row !== undefined) found.set(i, found.size < max ? exampleOf(row) : undefined);
    else if (exists.get(values)) found.set(i, undefined);
  }
  return found;
}

/** Returns the groups of a queue's dead and parked jobs, or undefined if there are too many jobs to read for a poll. */
function groupsWithFailedJobs(db: Db, queue: number): Set<string> | undefined {
  const sql = `SELECT cause FROM jobs INDEXED BY jobs_queue
    WHERE queue = ? AND state IN (${JobState.dead}, ${JobState.parked}) AND in_time() LIMIT ${deadJobsSearched + 1}`;
  const rows = db.prepare(sql).raw().all(queue) as [string][];
  return rows.length > deadJobsSearched ? undefined : new Set(rows.flat());
}

/** Returns the newest dead job of each group of a queue. */
function newestDeadJobs(db: Db, queue: number): Map<string, number> {
  const newest = `SELECT cause, seq FROM jobs INDEXED BY jobs_queue
    WHERE queue = ? AND state = ${JobState.dead} AND in_time() ORDER BY seq DESC LIMIT ${deadJobsSearched}`;
  const rows = db.prepare(`SELECT cause, max(seq) FROM (${newest}) GROUP BY cause`).raw().all(queue);
  return new Map(rows as [string, number][]);
}

function exampleOf(row: ExampleRow): ErrorExample {
  return {
    jobId: formatJobId(row.created, row.seq),
    error: lastError(row.errors),
    step: row.error_step ?? "",
    errorType: row.error_type ?? "",
  };
}

/** The fields of a `StoredErrors` message. */
export interface StoredErrorGroup {
  id: string;
  queue: string;
  kind: number;
  jobs: number;
  dead: number;
  firstMs: number;
  lastMs: number;
  lastSeq: number;
  lastCreatedMs: number;
}

/** Counts the jobs of the groups whose IDs follow `after`. It returns nothing once all groups are done. */
export function listStoredErrors(db: Db, after: string): StoredErrorGroup[] {
  const sql = `SELECT g.*, last.created AS lastCreatedMs FROM (
      SELECT j.cause AS id, (SELECT name FROM queues WHERE serial = j.queue) AS queue, j.error_kind AS kind,
        count(*) AS jobs, sum(j.state = ${JobState.dead}) AS dead, max(j.seq) AS lastSeq,
        min(ifnull(j.failed, j.created)) AS firstMs, max(ifnull(j.failed, j.created)) AS lastMs
      FROM jobs j INDEXED BY jobs_cause WHERE j.cause > ? AND in_time()
      GROUP BY j.cause ORDER BY j.cause LIMIT ${storedGroupsMax}
    ) g JOIN jobs last ON last.seq = g.lastSeq ORDER BY g.id`;
  return db.prepare(sql).all(after) as StoredErrorGroup[];
}
