// Applies the engine's changes to the database, on the writing thread.

import { FeedKind, finishedFixedBytes, JobState, liveFixedBytes, queueFixedBytes } from "@corvo/engine";
import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import type BetterSqlite3 from "better-sqlite3";
import { agentText } from "./agent.js";
import { factsOfDocument, factsOfRequest, fullChain, noDocument, wasRevised } from "./facts.js";
import { JobWriter } from "./job-writer.js";
import { unescaped } from "./json-text.js";
import { type Db, fact, makeIndexes, makeTables, setFact, settings } from "./schema.js";
import { pairsOfJob, type Rare } from "./tags.js";
import { type Texts, TokenBlocks } from "./token-blocks.js";

/** Records from the engine's feed. The receiver owns their memory. */
export interface FeedPart {
  buffer: ArrayBuffer;
  used: number;
}

const rareColumns = "tags, unique_key, parent, chain, batch, agent, flow";
const archived = new ArchivedJobReader();

/**
 * The writing side of the view: one connection, one transaction per message, which also updates the log index.
 * Invariant: after a message that ends an interval, `index` is the index of that interval, and the tables contain
 * everything up to it.
 */
export class ViewStore {
  private readonly jobs: JobWriter;
  private readonly addPair: BetterSqlite3.Statement;
  private readonly dropPair: BetterSqlite3.Statement;
  private readonly dropJob: BetterSqlite3.Statement;
  private readonly dropWords: BetterSqlite3.Statement;
  private readonly rareOf: BetterSqlite3.Statement;
  private readonly putQueue: BetterSqlite3.Statement;
  private readonly putFact: BetterSqlite3.Statement;
  private readonly addWords: BetterSqlite3.Statement;
  private readonly hasWords: BetterSqlite3.Statement;
  private readonly hasOtherPayload: BetterSqlite3.Statement;
  private readonly pieces: TokenBlocks;
  private readonly names = new Map<number, string>();
  /** Jobs up to this sequence are in the word and token indexes. Invariant: wordsUpTo ≤ settled ≤ highest. */
  private wordsUpTo: number;
  /** The highest sequence at the end of the last interval. Few jobs below it are added later. */
  private settled: number;
  private highest: number;
  /** The log index of the last complete interval. */
  index: number;
  /** The number of rows written since the file was opened. */
  written = 0;

  private constructor(
    readonly db: Db,
    blockJobs?: number,
  ) {
    this.jobs = new JobWriter(db);
    this.addPair = db.prepare("INSERT OR IGNORE INTO tags VALUES(?, ?)");
    this.dropPair = db.prepare("DELETE FROM tags WHERE pair = ? AND seq = ?");
    this.dropJob = db.prepare("DELETE FROM jobs WHERE seq = ?");
    this.dropWords = db.prepare("DELETE FROM words WHERE rowid = ?");
    this.addWords = db.prepare("INSERT INTO words(rowid, payload, tags) VALUES(?, ?, ?)");
    this.hasWords = db.prepare("SELECT 1 FROM words WHERE rowid = ?").pluck();
    this.hasOtherPayload = db.prepare("SELECT 1 FROM jobs WHERE seq = ? AND payload <> CAST(? AS TEXT)").pluck();
    this.rareOf = db.prepare(`SELECT ${rareColumns} FROM jobs WHERE seq = ?`);
    this.putQueue = db.prepare("INSERT OR REPLACE INTO queues VALUES(?, ?, ?, ?, ?, ?, ?, ?, ?, ?)");
    this.putFact = db.prepare("UPDATE facts SET value = ? WHERE name = ?");
    this.index = fact(db, "index");
    this.wordsUpTo = fact(db, "words");
    this.highest = this.settled = db.prepare("SELECT ifnull(max(seq), 0) FROM jobs").pluck().get() as number;
    this.pieces = new TokenBlocks(db, this.wordsUpTo, blockJobs);
    for (const row of db.prepare("SELECT serial, name FROM queues").all() as { serial: number; name: string }[])
      this.names.set(row.serial, row.name);
  }

  /**
   * Creates an empty view. Call `ready` after it is filled. Tests pass `blockJobs` to make the token index's blocks
   * smaller.
   */
  static make(db: Db, blockJobs?: number): ViewStore {
    settings(db);
    db.transaction(() => {
      makeTables(db);
      for (const name of ["index", "words", "clean", "putBackMs"]) setFact(db, name, 0);
    })();
    return new ViewStore(db, blockJobs);
  }

  /** Opens an existing view that was `ready`. */
  static open(db: Db): ViewStore {
    settings(db);
    setFact(db, "clean", 0);
    return new ViewStore(db);
  }

  /** Completes a new view after its first interval has been written. */
  ready(): void {
    makeIndexes(this.db);
  }

  /** Writes records atomically. Returns the log index if they end an interval. */
  apply(parts: readonly FeedPart[]): number | undefined {
    let seen: number | undefined;
    this.db.exec("BEGIN");
    try {
      for (const part of parts) seen = this.take(part) ?? seen;
      this.pieces.save();
      if (seen !== undefined) {
        this.putFact.run(seen, "index");
      }
      this.db.exec("COMMIT");
    } catch (cause) {
      this.jobs.discard();
      if (this.db.inTransaction) this.db.exec("ROLLBACK");
      throw cause;
    }
    if (seen !== undefined) {
      this.index = seen;
      this.settled = this.highest;
    }
    return seen;
  }

  private take({ buffer, used }: FeedPart): number | undefined {
    const f64 = new Float64Array(buffer);
    const i32 = new Int32Array(buffer);
    const bytes = Buffer.from(buffer);
    let seen: number | undefined;
    for (let at = 0; at < used; at += i32[(at >> 2) + 1]) {
      const double = (at >> 3) + 1;
      const kind = i32[at >> 2];
      if (kind !== FeedKind.live && kind !== FeedKind.finished) this.jobs.flush();
      switch (kind) {
        case FeedKind.live:
          this.live(bytes, f64, i32, at);
          break;
        case FeedKind.finished:
          this.finished(bytes, f64, i32, at);
          break;
        case FeedKind.deleted:
          this.forget(f64[double]);
          break;
        case FeedKind.clear:
          this.forgetAll("queue = ? AND state IN (1, 8) AND epoch < ?", f64[double], i32[(double << 1) + 2]);
          break;
        case FeedKind.destroy:
          this.forgetAll("queue = ?", f64[double]);
          this.db.prepare("DELETE FROM queues WHERE serial = ?").run(f64[double]);
          this.names.delete(f64[double]);
          break;
        case FeedKind.purge:
          this.purge(f64.subarray(double));
          break;
        case FeedKind.queue: {
          const start = at + queueFixedBytes;
          const name = bytes.toString("utf8", start, start + i32[(double + 9) << 1]);
          this.putQueue.run(f64[double], name, ...f64.subarray(double + 1, double + 9));
          this.names.set(f64[double], name);
          break;
        }
        case FeedKind.seen:
          seen = f64[double];
          this.putFact.run(f64[double + 1], "putBackMs");
          break;
      }
    }
    this.jobs.flush();
    return seen;
  }

  private live(bytes: Buffer, f64: Float64Array, i32: Int32Array, at: number): void {
    let d = (at >> 3) + 1;
    const seq = f64[d++];
    const serial = f64[d++];
    const created = f64[d++];
    const due = f64[d++];
    const expires = f64[d++];
    const started = f64[d++];
    const failed = f64[d++];
    let w = d << 1;
    const state = i32[w++];
    const priority = i32[w++];
    const attempt = i32[w++];
    const retries = i32[w++];
    const epoch = i32[w++];
    const requestBytes = i32[w++];
    const documentBytes = i32[w++];
    const idBytes = i32[w++];
    const requestAt = at + liveFixedBytes;
    const documentAt = requestAt + requestBytes;
    const nameAt = documentAt + documentBytes;
    const worker = idBytes > 0 ? bytes.toString("utf8", nameAt, nameAt + idBytes) : null;
    this.put(bytes, requestAt, documentAt, documentAt, nameAt, {
      seq,
      serial,
      state,
      priority,
      attempt,
      retries,
      created,
      scheduled: due,
      started,
      completed: 0,
      failed,
      expires,
      epoch,
      segment: null,
      worker,
    });
  }

  private finished(bytes: Buffer, f64: Float64Array, i32: Int32Array, at: number): void {
    const w = (at >> 2) + 6;
    const start = at + finishedFixedBytes;
    const r = archived.read(bytes, start, start + i32[w + 2]);
    this.put(bytes, r.requestStart, r.requestEnd, r.documentStart, r.documentEnd, {
      seq: r.seq,
      serial: f64[(at >> 3) + 2],
      state: r.state,
      priority: -1,
      attempt: r.attempt,
      retries: undefined,
      created: r.createdMs,
      scheduled: 0,
      started: r.startedMs,
      completed: r.state === JobState.completed ? r.endedMs : 0,
      failed: r.failedMs,
      expires: r.expireMs,
      epoch: null,
      segment: i32[w] * 2 ** 32 + i32[w + 1],
      worker: r.workerIdEnd > r.workerIdStart ? bytes.toString("utf8", r.workerIdStart, r.workerIdEnd) : null,
    });
  }

  private put(
    bytes: Buffer,
    requestStart: number,
    requestEnd: number,
    documentStart: number,
    documentEnd: number,
    row: RowFacts,
  ): void {
    const q = factsOfRequest(bytes, requestStart, requestEnd);
    const queue = this.names.get(row.serial) ?? "";
    const d = documentEnd > documentStart ? factsOfDocument(bytes, documentStart, documentEnd, queue) : noDocument;
    const priority = row.priority >= 0 ? row.priority : q.priority;
    const retries = row.retries ?? q.maxRetries;
    const { seq, serial, state, attempt, created, epoch, segment, worker } = row;
    const { uniqueKey: unique_key, parent, chainStep, batch, flow, tags } = q;
    const agent = q.agent && agentText({ ...q.agent, ...d.agent });
    const chain = q.chain === null ? null : fullChain(queue, q.chain);
    const entered = (tags ?? unique_key ?? parent ?? chain ?? batch ?? agent ?? flow) !== null;
    const started = row.started || null;
    const completed = row.completed || null;
    this.written++;
    if (seq > this.highest) this.highest = seq;
    const plain =
      !entered &&
      row.scheduled + row.failed + row.expires === 0 &&
      worker === null &&
      d === noDocument &&
      chainStep === null;
    if (plain && seq > this.wordsUpTo) {
      const head = [seq, serial, state, priority, attempt, retries, created];
      return this.jobs.addPlain([...head, started, completed, epoch, segment, q.payload]);
    }
    this.jobs.flush();
    const { scheduled, failed, expires } = row;
    const times = [scheduled || null, started, completed, failed || null, expires || null];
    const head = [seq, serial, state, priority, attempt, retries, created];
    const rare = [worker, unique_key, parent, chain, chainStep, batch, agent, flow, tags];
    const outcome = [d.cause, d.errors, d.hold, d.cost];
    // A merge into a sequence's job and a revision change the payload, whose words must then be indexed again.
    const mayHaveChanged = seq <= this.wordsUpTo && (flow !== null || wasRevised(bytes, documentStart, documentEnd));
    const hasChanged = mayHaveChanged && this.hasOtherPayload.get(seq, q.payload) !== undefined;
    if (hasChanged) this.forgetWords(seq);
    const isNew = this.jobs.put(seq, [...head, ...times, epoch, segment, ...rare, ...outcome, q.payload]);
    if (hasChanged || (seq <= this.wordsUpTo && isNew)) this.late({ seq, payload: q.payload.toString(), tags });
    if (entered)
      for (const pair of pairsOfJob({ unique_key, parent, chain, batch, agent, flow, tags }))
        this.addPair.run(pair, seq);
  }

  /**
   * Handles a job that is new here although later ones are already indexed: it changed while an interval was packed. An
   * update of the last new job looks the same. A job whose payload has changed is indexed again in this way too.
   */
  private late(row: Texts): void {
    if (this.hasWords.get(row.seq) !== undefined) return;
    this.addWords.run(row.seq, unescaped(row.payload), unescaped(row.tags ?? ""));
    this.pieces.addLate(row);
  }

  private forget(seq: number): void {
    const rare = this.rareOf.get(seq) as Rare | undefined;
    if (rare === undefined) return;
    for (const pair of pairsOfJob(rare)) this.dropPair.run(pair, seq);
    this.dropJob.run(seq);
    if (seq <= this.wordsUpTo) this.forgetWords(seq);
  }

  private forgetWords(seq: number): void {
    this.dropWords.run(seq);
    this.pieces.remove(seq);
  }

  /** Deletes the jobs of a cohort. The column `segment` has a job's segment and offset as one number. */
  private purge([queue, state, lowSeq, highSeq, segment, start, end]: Float64Array): void {
    const condition = "seq BETWEEN ? AND ? AND +queue = ? AND +state = ? AND segment >= ? AND segment < ?";
    this.forgetAll(condition, lowSeq, highSeq, queue, state, segment * 2 ** 32 + start, segment * 2 ** 32 + end);
  }

  private forgetAll(condition: string, ...values: number[]): void {
    const { db } = this;
    const rare = db.prepare(
      `SELECT seq, ${rareColumns} FROM jobs WHERE ${condition} AND coalesce(${rareColumns}) IS NOT NULL`,
    );
    for (const row of rare.all(...values) as (Rare & { seq: number })[])
      for (const pair of pairsOfJob(row)) this.dropPair.run(pair, row.seq);
    const indexed = db.prepare(`SELECT seq FROM jobs WHERE ${condition} AND seq <= ?`).pluck();
    for (const seq of indexed.all(...values, this.wordsUpTo) as number[]) this.pieces.remove(seq);
    db.prepare(`DELETE FROM words WHERE rowid IN (SELECT seq FROM jobs WHERE ${condition} AND seq <= ?)`).run(
      ...values,
      this.wordsUpTo,
    );
    db.prepare(`DELETE FROM jobs WHERE ${condition}`).run(...values);
  }

  /**
   * Adds more jobs to the word and token indexes, and returns false when all are indexed. It runs when there is nothing
   * else to do, because a job's words cost half as much as the job itself. Until then, searches compare the text of
   * these jobs.
   */
  indexWords(max: number): boolean {
    const { db } = this;
    const rows = db
      .prepare("SELECT seq, payload, tags FROM jobs WHERE seq > ? AND seq <= ? ORDER BY seq LIMIT ?")
      .all(this.wordsUpTo, this.settled, max) as Texts[];
    if (rows.length === 0) return false;
    db.transaction(() => {
      for (const row of rows) {
        this.addWords.run(row.seq, unescaped(row.payload), unescaped(row.tags ?? ""));
        this.pieces.add(row);
      }
      this.putFact.run(rows[rows.length - 1].seq, "words");
    })();
    this.wordsUpTo = rows[rows.length - 1].seq;
    return rows.length === max;
  }

  /**
   * Shrinks the token index where jobs were deleted, and returns false if there is nothing to do. It runs when the
   * thread is idle.
   */
  tidy(): boolean {
    return this.pieces.tidy();
  }

  /** Moves the write-ahead log to the database. Nothing happens if a query is running. */
  shortenLog(): void {
    this.db.pragma("wal_checkpoint(TRUNCATE)");
  }

  /** Closes the file. Pass `clean` if nothing is pending, so that the file can be used again. */
  close(clean: boolean): void {
    if (clean) setFact(this.db, "clean", 1);
    this.db.close();
  }
}

interface RowFacts {
  seq: number;
  serial: number;
  state: number;
  /** The priority, or -1 to take the one in the request. */
  priority: number;
  attempt: number;
  retries: number | undefined;
  created: number;
  scheduled: number;
  started: number;
  completed: number;
  failed: number;
  expires: number;
  epoch: number | null;
  segment: number | null;
  worker: string | null;
}
