// Applies the engine's changes to the database, on the writing thread.

import { fromBinary } from "@bufbuild/protobuf";
import {
  type ArchivePlace,
  FeedKind,
  finishedFixedBytes,
  JobState,
  liveFixedBytes,
  queueFixedBytes,
  suspendedFlag,
} from "@corvo/engine";
import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { HoldListSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import type { ArchiveRange } from "@corvo/storage";
import type BetterSqlite3 from "better-sqlite3";
import { agentText } from "./agent.js";
import { BlockWriter } from "./blocks.js";
import { factsOfDocument, factsOfRequest, fullChain, noDocument, wasEdited } from "./facts.js";
import { JobWriter } from "./job-writer.js";
import { type Db, fact, makeIndexes, makeTables, setFact, settings } from "./schema.js";
import { pairsOfJob, type Rare } from "./tags.js";
import { TextIndex } from "./text-index.js";

/** Records from the engine's feed. The receiver owns their memory. */
export interface FeedPart {
  buffer: ArrayBuffer;
  used: number;
}

/** An entry of the replicated log. */
export interface LogPosition {
  index: number;
  term: number;
}

/** How far a file has followed the engine. */
export interface Progress {
  /** The tables contain everything up to this log index. */
  index: number;
  /** The end of the archive at `index`. */
  archiveEnd: ArchivePlace;
  /** Rows are sent with their current data, so some can be newer than `index`. None is newer than this entry. */
  reached: LogPosition;
  /** The serials of the queues. */
  queues: number[];
}

/** Deleting many jobs holds this many rows in memory at a time. */
const deletedAtOnce = 1000;
/** The file shrinks once this many pages, and a quarter of all pages, are free. One step returns as many. */
const vacuumPages = 1024;
const rareColumns = "tags, unique_key, idempotency_key, parent, chain, batch, agent, flow";
const archived = new ArchivedJobReader();

/**
 * The writing side of the view: one connection, one transaction per message, which also updates the log index.
 * After a crash, `progress` therefore describes what the tables contain.
 */
export class ViewStore {
  readonly text: TextIndex;
  private readonly jobs: JobWriter;
  private readonly blocks: BlockWriter;
  private readonly addPair: BetterSqlite3.Statement;
  private readonly dropPair: BetterSqlite3.Statement;
  private readonly dropJob: BetterSqlite3.Statement;
  private readonly rareOf: BetterSqlite3.Statement;
  private readonly hasLaterRecord: BetterSqlite3.Statement;
  private readonly putQueue: BetterSqlite3.Statement;
  private readonly putFact: BetterSqlite3.Statement;
  private readonly names = new Map<number, string>();
  private isShrinking = false;
  private isErasingPages = false;
  /** Whether the file is complete, with its indexes. */
  isReady: boolean;
  /** The number of rows written since the file was opened. */
  written = 0;

  private constructor(readonly db: Db) {
    this.isReady = fact(db, "ready") === 1;
    this.text = new TextIndex(db);
    this.jobs = new JobWriter(db);
    this.blocks = new BlockWriter(db);
    this.addPair = db.prepare("INSERT OR IGNORE INTO tags VALUES(?, ?)");
    this.dropPair = db.prepare("DELETE FROM tags WHERE pair = ? AND seq = ?");
    this.dropJob = db.prepare("DELETE FROM jobs WHERE seq = ?");
    this.rareOf = db.prepare(`SELECT ${rareColumns} FROM jobs WHERE seq = ?`);
    this.hasLaterRecord = db.prepare("SELECT 1 FROM jobs WHERE seq = ? AND (segment, position) > (?, ?)").pluck();
    this.putQueue = db.prepare("INSERT OR REPLACE INTO queues VALUES(?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)");
    this.putFact = db.prepare("INSERT OR REPLACE INTO facts VALUES(?, ?)");
    for (const row of db.prepare("SELECT serial, name FROM queues").all() as { serial: number; name: string }[])
      this.names.set(row.serial, row.name);
  }

  /** Creates an empty view. Call `ready` after it is filled. */
  static make(db: Db): ViewStore {
    settings(db);
    db.transaction(() => {
      makeTables(db);
      setFact(db, "deletedTerms", 0);
    })();
    return new ViewStore(db);
  }

  /** Opens an existing view that was `ready`. */
  static open(db: Db): ViewStore {
    settings(db);
    return new ViewStore(db);
  }

  /** Completes a new view after its first interval has been written. */
  ready(): void {
    this.db.transaction(() => {
      makeIndexes(this.db);
      setFact(this.db, "ready", 1);
    })();
    this.isReady = true;
  }

  get progress(): Progress {
    const { db } = this;
    return {
      index: fact(db, "index"),
      archiveEnd: { segment: fact(db, "archiveSegment"), offset: fact(db, "archiveOffset") },
      reached: { index: fact(db, "reachedIndex"), term: fact(db, "reachedTerm") },
      queues: [...this.names.keys()],
    };
  }

  /** The damaged ranges of the archive whose jobs are missing from the tables. */
  get skipped(): ArchiveRange[] {
    return this.db.prepare("SELECT * FROM skipped").all() as ArchiveRange[];
  }

  addSkipped(ranges: readonly ArchiveRange[]): void {
    const insert = this.db.prepare("INSERT INTO skipped VALUES(?, ?, ?)");
    for (const { segment, offset, end } of ranges) insert.run(segment, offset, end);
  }

  /** Lists the finished jobs whose records start in a range of the archive. */
  finishedJobsIn({ segment, offset, end }: ArchiveRange): { seq: number; place: ArchivePlace }[] {
    const sql = `SELECT seq, position FROM jobs INDEXED BY jobs_record WHERE queue IN (SELECT serial FROM queues)
      AND state IN (${[JobState.completed, JobState.dead, JobState.cancelled]}) AND segment = ? AND position >= ? AND position < ?`;
    const rows = this.db.prepare(sql).raw().all(segment, offset, end) as number[][];
    return rows.map(([seq, position]) => ({ seq, place: { segment, offset: position } }));
  }

  /** Lists up to `max` rows after a sequence, in the form that `ViewFeed.packStale` takes. */
  rowsAfter(seq: number, max: number): Float64Array<ArrayBuffer> {
    const sql =
      "SELECT seq, queue, state, ifnull(segment, 0), ifnull(position, 0) FROM jobs WHERE seq > ? ORDER BY seq";
    return new Float64Array((this.db.prepare(`${sql} LIMIT ?`).raw().all(seq, max) as number[][]).flat());
  }

  /**
   * Writes records atomically. `reached` is the last entry that the engine had applied when they were packed. Returns
   * the log index if they end an interval.
   */
  apply(parts: readonly FeedPart[], reached?: LogPosition): number | undefined {
    let seen: number | undefined;
    this.db.exec("BEGIN");
    try {
      for (const part of parts) seen = this.take(part) ?? seen;
      this.blocks.flush();
      if (reached !== undefined) {
        this.putFact.run("reachedIndex", reached.index);
        this.putFact.run("reachedTerm", reached.term);
      }
      this.db.exec("COMMIT");
    } catch (cause) {
      this.jobs.discard();
      if (this.db.inTransaction) this.db.exec("ROLLBACK");
      throw cause;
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
      if (kind !== FeedKind.live && kind !== FeedKind.finished && kind !== FeedKind.void) this.jobs.flush();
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
        case FeedKind.outdated:
          if (this.hasLaterRecord.get(f64[double], i32[(at >> 2) + 6], i32[(at >> 2) + 7]) === undefined)
            this.forget(f64[double]);
          break;
        case FeedKind.clear:
          this.forgetAll(
            "WHERE queue = ? AND state IN (1, 8, 9, 10, 11) AND epoch < ?",
            f64[double],
            i32[(double << 1) + 2],
          );
          break;
        case FeedKind.destroy:
          this.forgetAll("WHERE queue = ?", f64[double]);
          this.text.set(f64[double], false);
          this.db.prepare("DELETE FROM queues WHERE serial = ?").run(f64[double]);
          this.names.delete(f64[double]);
          break;
        case FeedKind.expired: {
          const inRange =
            "queue = ? AND state = ? AND segment IS NOT NULL AND (segment, position) >= (?, ?) AND (segment, position) < (?, ?)";
          this.forgetAll(`INDEXED BY jobs_record WHERE ${inRange}`, ...f64.subarray(double, double + 6));
          break;
        }
        case FeedKind.queue:
          this.queue(bytes, f64, i32, at);
          break;
        case FeedKind.seen:
          seen = f64[double];
          for (const [i, name] of ["index", "putBackMs", "archiveSegment", "archiveOffset"].entries())
            this.putFact.run(name, f64[double + i]);
          break;
      }
    }
    this.jobs.flush();
    return seen;
  }

  private queue(bytes: Buffer, f64: Float64Array, i32: Int32Array, at: number): void {
    const d = (at >> 3) + 1;
    const serial = f64[d];
    const w = (d + 12) << 1;
    const name = bytes.toString("utf8", at + queueFixedBytes, at + queueFixedBytes + i32[w]);
    const hasTextIndex = i32[w + 1];
    this.putQueue.run(serial, name, hasTextIndex, ...f64.subarray(d + 1, d + 12));
    this.names.set(serial, name);
    this.text.set(serial, hasTextIndex === 1);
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
    const suspended = (i32[w++] & suspendedFlag) !== 0;
    const requestBytes = i32[w++];
    const documentBytes = i32[w++];
    const idBytes = i32[w++];
    const nameBytes = i32[w++];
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
      awaited: suspended ? bytes.toString("utf8", nameAt + nameBytes, at + i32[(at >> 2) + 1]).trimEnd() : null,
      segment: null,
      position: null,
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
      awaited: null,
      segment: i32[w],
      position: i32[w + 1],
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
    const { seq, serial, state, attempt, created, epoch, segment, position, worker } = row;
    const { uniqueKey: unique_key, idempotencyKey: idempotency_key, parent, chainStep, batch, flow, tags } = q;
    const agent = q.agent && agentText({ ...q.agent, ...d.agent });
    const chain = q.chain === null ? null : fullChain(queue, q.chain);
    const entered = (tags ?? unique_key ?? idempotency_key ?? parent ?? chain ?? batch ?? agent ?? flow) !== null;
    const started = row.started || null;
    const completed = row.completed || null;
    this.written++;
    if (segment !== null) this.blocks.jobFinished(row, priority, d.errors !== null);
    // A merge into a sequence's job changes the payload too.
    if (this.text.isUsed)
      this.text.jobWritten(seq, serial, flow !== null || wasEdited(bytes, documentStart, documentEnd));
    const plain =
      !entered &&
      row.awaited === null &&
      row.scheduled + row.failed + row.expires === 0 &&
      worker === null &&
      d === noDocument &&
      q.options === null &&
      chainStep === null;
    const head = [seq, serial, state, priority, attempt, retries, created];
    if (plain) return this.jobs.addPlain([...head, started, completed, epoch, segment, position, q.reference]);
    const { scheduled, failed, expires } = row;
    const times = [scheduled || null, started, completed, failed || null, expires || null];
    const rare = [worker, unique_key, idempotency_key, parent, chain, chainStep, batch, agent, flow, tags, q.options];
    const holdKind = state === JobState.held ? d.hold && firstHoldKind(d.hold) : null;
    const failure = [d.cause, d.errorKind, d.errorStep, d.errorType, d.errors];
    const outcome = [...failure, d.hold, holdKind, row.awaited, d.undos, d.undone, d.cost];
    this.jobs.put([...head, ...times, epoch, segment, position, q.reference, ...rare, ...outcome]);
    if (entered)
      for (const pair of pairsOfJob({ unique_key, idempotency_key, parent, chain, batch, agent, flow, tags }))
        this.addPair.run(pair, seq);
  }

  /** Deletes a job. Pass false as `mayHavePairs` if it has no entries in `tags`. */
  private forget(seq: number, mayHavePairs = true): void {
    const rare = mayHavePairs ? (this.rareOf.get(seq) as Rare | undefined) : undefined;
    if (rare !== undefined) for (const pair of pairsOfJob(rare)) this.dropPair.run(pair, seq);
    this.dropJob.run(seq);
    this.blocks.jobDeleted(seq);
    if (this.text.isUsed) this.text.jobDeleted(seq);
  }

  /** Deletes the jobs that an SQL clause selects. */
  private forgetAll(where: string, ...values: number[]): void {
    const sql = `SELECT seq, coalesce(${rareColumns}) IS NOT NULL FROM jobs ${where} LIMIT ${deletedAtOnce}`;
    const finding = this.db.prepare(sql).raw();
    for (;;) {
      const rows = finding.all(...values) as [seq: number, hasPairs: number][];
      for (const [seq, hasPairs] of rows) this.forget(seq, hasPairs === 1);
      if (rows.length < deletedAtOnce) return;
    }
  }

  /**
   * Returns some free pages to the file system if there are many, or with `always` if there are any. Returns false if
   * there is nothing more to do.
   */
  shrink(always = false): boolean {
    const pages = (name: string): number => this.db.pragma(name, { simple: true }) as number;
    const free = pages("freelist_count");
    if (free === 0 || !(always || this.isShrinking || (free > vacuumPages && free > pages("page_count") / 4)))
      return false;
    this.db.exec(`PRAGMA incremental_vacuum(${vacuumPages})`);
    this.isShrinking = free > vacuumPages;
    // The file is only truncated by a checkpoint.
    if (!this.isShrinking) this.shortenLog();
    return this.isShrinking;
  }

  /**
   * Removes a part of what deleted jobs have left in the database, and returns false when nothing is left. Their rows
   * were overwritten when they were deleted, but the write-ahead log has old pages until `shortenLog`.
   */
  erase(): boolean {
    // Terms are purged only once, because jobs that keep being deleted would otherwise let this go on for ever.
    if (!this.isErasingPages && this.text.purge()) return true;
    this.isErasingPages = this.shrink(true);
    return this.isErasingPages;
  }

  /** Moves the write-ahead log to the database, and empties it. Returns false if a running query prevents that. */
  shortenLog(): boolean {
    const { db } = this;
    const timeoutMs = db.pragma("busy_timeout", { simple: true });
    db.pragma("busy_timeout = 0");
    const isBusy = db.pragma("wal_checkpoint(TRUNCATE)", { simple: true }) === 1;
    db.pragma(`busy_timeout = ${timeoutMs}`);
    return !isBusy;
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
  /** The JSON of the steps that a suspended job is waiting for. */
  awaited: string | null;
  segment: number | null;
  position: number | null;
  worker: string | null;
}

function firstHoldKind(holdList: Uint8Array): string {
  return HoldKind[fromBinary(HoldListSchema, holdList).holds[0].kind].toLowerCase();
}
