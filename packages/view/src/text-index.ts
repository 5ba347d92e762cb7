// Maintains the text index for the queues that have one, on the writing thread. It is a contentless FTS5 table with the
// terms of each job's payload and tags (see `words.ts`). It only rules jobs out: a search still reads the payloads of
// the others.

import { isEncoded } from "@corvo/protocol";
import type BetterSqlite3 from "better-sqlite3";
import { unescaped } from "./json-text.js";
import { type PayloadLocation, type PayloadReader, payloadColumns, textOf } from "./payloads.js";
import { type Db, fact, setFact } from "./schema.js";
import { termsOfText } from "./words.js";

/** One step indexes at most this many jobs and about this many bytes, because the engine's changes wait meanwhile. */
const stepJobsMax = 500;
const stepBytesMax = 256 * 1024;
/** One step of `purge` writes about this many pages. */
const mergePages = 500;

type Unindexed = PayloadLocation & { queue: number; tags: string | null };

/**
 * Invariant: a job that is not in the table `unindexed` has its current terms in `words` if its queue has a text index,
 * and has none otherwise.
 */
export class TextIndex {
  /** The serials of the queues that have a text index. */
  private readonly queues: Set<number>;
  private readonly hasTerms: BetterSqlite3.Statement;
  private readonly addTerms: BetterSqlite3.Statement;
  private readonly dropTerms: BetterSqlite3.Statement;
  private readonly addUnindexed: BetterSqlite3.Statement;
  private readonly dropUnindexed: BetterSqlite3.Statement;
  private readonly addDeletion: BetterSqlite3.Statement;
  /** The number of deletions that the running merge purges, or 0 if none is running. */
  private purging = 0;

  constructor(private readonly db: Db) {
    this.queues = new Set(db.prepare("SELECT serial FROM queues WHERE has_text_index").pluck().all() as number[]);
    this.hasTerms = db.prepare("SELECT 1 FROM words WHERE rowid = CAST(? AS INTEGER)").pluck();
    this.addTerms = db.prepare("INSERT INTO words(rowid, terms) VALUES(CAST(? AS INTEGER), ?)");
    this.dropTerms = db.prepare("DELETE FROM words WHERE rowid = CAST(? AS INTEGER)");
    this.addUnindexed = db.prepare("INSERT OR REPLACE INTO unindexed VALUES(?, 0)");
    this.dropUnindexed = db.prepare("DELETE FROM unindexed WHERE seq = ?");
    this.addDeletion = db.prepare("UPDATE facts SET value = value + 1 WHERE name = 'deletedTerms'");
  }

  /** Whether any queue has a text index. If none has, the tables are empty and changes of jobs need not be reported. */
  get isUsed(): boolean {
    return this.queues.size > 0;
  }

  /** Turns a queue's text index on or off. `step` then adds or removes the terms of its jobs. */
  set(queue: number, isEnabled: boolean): void {
    if (this.queues.has(queue) === isEnabled) return;
    if (isEnabled) this.queues.add(queue);
    else this.queues.delete(queue);
    if (this.isUsed)
      this.db.prepare("INSERT OR REPLACE INTO unindexed SELECT seq, 0 FROM jobs WHERE queue = ?").run(queue);
    else this.db.exec("DELETE FROM unindexed; INSERT INTO words(words) VALUES('delete-all')");
  }

  jobWritten(seq: number, queue: number, mayHaveNewText: boolean): void {
    const isIndexed = this.hasTerms.get(seq) !== undefined;
    if (isIndexed !== this.queues.has(queue) || (isIndexed && mayHaveNewText)) this.addUnindexed.run(seq);
  }

  jobDeleted(seq: number): void {
    this.dropUnindexed.run(seq);
    if (this.dropTerms.run(seq).changes > 0) this.addDeletion.run();
  }

  /** Brings the terms of some jobs up to date. Returns false if there was nothing to do. */
  step(payloads: PayloadReader, jobsMax = stepJobsMax): boolean {
    if (!this.isUsed) return false;
    const { db } = this;
    const jobs = db
      .prepare(
        `SELECT ${payloadColumns}, j.queue, j.tags FROM unindexed u CROSS JOIN jobs j ON j.seq = u.seq
         WHERE NOT u.is_unreadable ORDER BY u.seq LIMIT ?`,
      )
      .all(jobsMax) as Unindexed[];
    if (jobs.length === 0) return false;
    db.transaction(() => {
      let bytes = 0;
      for (const [{ seq, queue, tags }, read] of payloads.each(jobs, jobsMax)) {
        const payload = this.queues.has(queue) ? read() : undefined;
        if (typeof payload === "string") {
          // Searches keep looking at this job, so that they notice a damaged payload.
          db.prepare("UPDATE unindexed SET is_unreadable = 1 WHERE seq = ?").run(seq);
          continue;
        }
        if (this.hasTerms.get(seq) === undefined) this.dropUnindexed.run(seq);
        else this.jobDeleted(seq);
        if (payload === undefined) continue;
        const text = isEncoded(payload) ? "" : unescaped(textOf(payload));
        this.addTerms.run(seq, termsOfText(`${text} ${unescaped(tags ?? "")}`).join(" "));
        if ((bytes += payload.length) >= stepBytesMax) return;
      }
    })();
    return true;
  }

  /**
   * FTS5 keeps the terms of a deleted job until it merges the segment that has them. This merges all segments, a part
   * with each call, and returns false when the terms of the jobs that were deleted before the first call are gone.
   */
  purge(): boolean {
    const { db } = this;
    const isFirst = this.purging === 0;
    if (isFirst) this.purging = fact(db, "deletedTerms");
    if (this.purging === 0) return false;
    const changes = db.prepare("SELECT total_changes()").pluck();
    const before = changes.get() as number;
    // A negative number starts a merge of all segments, and a positive number continues it.
    db.exec(`INSERT INTO words(words, rank) VALUES('merge', ${isFirst ? -mergePages : mergePages})`);
    if ((changes.get() as number) - before >= 2) return true;
    setFact(db, "deletedTerms", fact(db, "deletedTerms") - this.purging);
    this.purging = 0;
    return false;
  }
}
