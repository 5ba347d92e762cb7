// Collects the changes of jobs and queues that the search index has not seen yet. In the code, the search index is
// called the view.

import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { findQueueByFullName, isVisible, liveJobRow, recordState, visibleRecord } from "./resolve.js";
import type { State } from "./state.js";
import type { ArchivePlace } from "./tables/archive.js";
import { noBytes } from "./tables/bytes.js";
import type { Cohort } from "./tables/cohorts.js";
import type { Queue } from "./tables/queues.js";
import {
  type FeedChunk,
  FeedChunks,
  FeedKind,
  putDeleted,
  putDestroyed,
  putFinished,
  putLive,
  putQueue,
} from "./view-format.js";

/** Finished jobs are copied for the search index up to this total size. Any others are read back from the archive. */
const copyBytesMax = 32 * 1024 * 1024;

declare module "./state.js" {
  interface EngineOptions {
    /** Lowers `copyBytesMax`, for tests. */
    feedCopyBytesMax?: number;
  }
}

/** The changes up to one log index, while they are being sent to the search index. */
interface Interval {
  index: number;
  queues: Queue[];
  /** The queues that changed after the interval began, and were sent early because one of their jobs was sent. */
  laterQueues: Set<Queue>;
  ops: FeedChunk[];
  finished: FeedChunk[];
  /** The finished jobs from here to `scanTo` were not copied, and must be read from the archive. */
  scanFrom: ArchivePlace | undefined;
  scanTo: ArchivePlace;
  /** The places of the jobs that were not copied. The scan misses those that have been deleted since. */
  uncopied: FeedChunk[];
  rows: Int32Array;
  rowsCount: number;
  rowsAt: number;
  deleted: number[];
  deletedAt: number;
  stage: number;
}

/**
 * Tracks changed rows, copies of finished jobs, deletions and changes of whole queues. A job that changes several times
 * is sent only once. None of this is part of the replicated state.
 *
 * The search index reads the changes in intervals. It calls `begin`, and then `pack` until the interval is complete,
 * while new changes are collected for the next interval. Rows are packed with their current data, so the search index
 * ends up with everything up to the interval's log index, and possibly more. A queue is always sent before its first
 * job.
 */
export class ViewFeed {
  private bits = new Int32Array(1024);
  private rows = new Int32Array(1024);
  private rowsCount = 0;
  private queues: Queue[] = [];
  private deletedSeqs: number[] = [];
  /** The jobs that have come back since their deletion, which therefore must not be sent any more. */
  private readonly undeletedSeqs = new Set<number>();
  private readonly chunks = new FeedChunks();
  private ops: FeedChunk[] = [];
  private finishedChunks: FeedChunk[] = [];
  private finishedBytes = 0;
  private uncopied: FeedChunk[] = [];
  private scanFrom: ArchivePlace | undefined;
  private interval: Interval | undefined;
  /** How often the copies of finished jobs have exceeded `copyBytesMax`. */
  overflows = 0;

  constructor(private readonly s: State) {}

  /** The memory of the changes that are waiting to be sent. */
  get bytes(): number {
    return this.bits.length * 4 + this.rows.length * 4 + this.deletedSeqs.length * 8 + this.finishedBytes;
  }

  /** An estimate of the number of changes that are waiting for the next interval. */
  get waiting(): number {
    return (
      this.rowsCount +
      this.finishedBytes / 256 +
      this.deletedSeqs.length +
      this.queues.length +
      this.ops.length +
      (this.scanFrom ? 1 : 0)
    );
  }

  // Commands call the following methods for every job, so they must be cheap.

  /** Records that a job's searchable data has changed. */
  changed(row: number): void {
    const word = row >>> 5;
    if (word >= this.bits.length) this.growBits(word);
    const bit = 1 << (row & 31);
    if ((this.bits[word] & bit) !== 0) return;
    this.bits[word] |= bit;
    if (this.rowsCount === this.rows.length) this.growRows();
    this.rows[this.rowsCount++] = row;
  }

  isChanged(row: number): boolean {
    return row >>> 5 < this.bits.length && (this.bits[row >>> 5] & (1 << (row & 31))) !== 0;
  }

  /** Records that a job's row was freed. */
  removed(row: number): void {
    if (row >>> 5 < this.bits.length) this.bits[row >>> 5] &= ~(1 << (row & 31));
  }

  /** Records that a queue's counters or settings have changed. */
  queue(queue: Queue): void {
    if (queue.isInViewFeed) return;
    queue.isInViewFeed = true;
    this.queues.push(queue);
  }

  /** Records that a job was written to the archive. */
  finished(place: ArchivePlace, seq: number, queueSerial: number, state: number, bytes: Uint8Array): void {
    if (this.finishedBytes < (this.s.options.feedCopyBytesMax ?? copyBytesMax)) {
      this.finishedBytes += putFinished(this.chunks, this.finishedChunks, place, seq, queueSerial, state, bytes);
      return;
    }
    if (this.scanFrom === undefined) {
      this.scanFrom = { ...place };
      this.overflows++;
    }
    this.finishedBytes += putFinished(this.chunks, this.uncopied, place, seq, queueSerial, state, noBytes);
  }

  /** Records that a job was deleted. */
  deleted(seq: number): void {
    this.deletedSeqs.push(seq);
    this.undeletedSeqs.delete(seq);
  }

  undeleted(seq: number): void {
    this.undeletedSeqs.add(seq);
  }

  /** Records that a queue's pending and scheduled jobs were deleted. */
  cleared(queue: Queue): void {
    const chunk = this.chunks.room(this.ops, 24);
    const at = chunk.begin(FeedKind.clear, 24);
    chunk.f64[(at >> 3) + 1] = queue.serial;
    chunk.i32[(at >> 2) + 4] = queue.epoch;
  }

  /** Records that a queue was deleted with all its jobs. */
  destroyed(queue: Queue): void {
    putDestroyed(this.chunks, this.ops, queue.serial);
  }

  /** Records that the jobs of a cohort were deleted. */
  expired(queue: Queue, { state, segment, startOffset, endSegment, endOffset }: Cohort): void {
    const chunk = this.chunks.room(this.ops, 56);
    const at = chunk.begin(FeedKind.expired, 56) >> 3;
    chunk.f64.set([queue.serial, state, segment, startOffset, endSegment, endOffset], at + 1);
  }

  // The search index calls the following methods.

  /** Starts an interval with all changes so far. The previous interval must be complete. */
  begin(): void {
    const { s } = this;
    for (const queue of this.queues) queue.isInViewFeed = false;
    this.interval = {
      index: s.appliedIndex,
      queues: this.queues,
      laterQueues: new Set(),
      ops: this.ops,
      finished: this.finishedChunks,
      scanFrom: this.scanFrom,
      scanTo: { ...s.archive.next },
      uncopied: this.uncopied,
      rows: this.rows,
      rowsCount: this.rowsCount,
      rowsAt: 0,
      deleted: this.deletedSeqs,
      deletedAt: 0,
      stage: 0,
    };
    this.queues = [];
    this.ops = [];
    this.finishedChunks = [];
    this.finishedBytes = 0;
    this.uncopied = [];
    this.scanFrom = undefined;
    this.rows = new Int32Array(1024);
    this.rowsCount = 0;
    this.deletedSeqs = [];
  }

  /**
   * Works like `begin`, for an index that already has the finished jobs before a place in the archive, as it does after a
   * restart. Those are not written again, and the later ones are read from the archive.
   */
  beginFrom(archiveFrom?: ArchivePlace): void {
    this.begin();
    const one = this.interval!;
    one.uncopied.push(...one.finished.splice(0));
    const [first] = this.s.archive.segments.keys();
    const isFromStart = archiveFrom === undefined || archiveFrom.segment < first;
    one.scanFrom = first === undefined ? undefined : isFromStart ? { segment: first, offset: 0 } : archiveFrom;
  }

  /**
   * Starts an interval with the whole state, to fill a new search index. It replaces the current interval.
   *
   * Pass `archiveFrom` for an existing index that has all finished jobs before that place, but is older than the
   * snapshot from which the engine was restored. Delete its stale rows first, with `packDestroyed` and `packStale`.
   */
  beginAll(archiveFrom?: ArchivePlace): void {
    const { s } = this;
    this.beginFrom(archiveFrom);
    const all = this.interval!;
    all.queues = [...s.queues.bySerial.values()];
    if (archiveFrom === undefined) Object.assign(all, { ops: [], uncopied: [], deleted: [] });
    all.rows = new Int32Array(s.jobs.used);
    all.rowsCount = 0;
    this.bits.fill(0);
    if (s.jobs.rows > 0) this.growBits(s.jobs.rows >>> 5);
    for (let row = 0; row < s.jobs.rows; row++) {
      if (s.jobs.state(row) === 0) continue;
      this.bits[row >>> 5] |= 1 << (row & 31);
      all.rows[all.rowsCount++] = row;
    }
  }

  /** Packs the deletion of those among these queues that no longer exist. */
  packDestroyed(queueSerials: readonly number[]): FeedChunk[] {
    const chunks: FeedChunk[] = [];
    for (const serial of queueSerials)
      if (!this.s.queues.bySerial.has(serial)) putDestroyed(this.chunks, chunks, serial);
    return chunks;
  }

  /**
   * Packs the deletion of the rows whose job is neither unfinished nor in the same record any more. Each row has five
   * numbers: the sequence, the queue's serial, the state, and the segment and offset of the record, or two zeros.
   */
  packStale(rows: Float64Array): { chunks: FeedChunk[]; lastSeq: number } {
    const { s } = this;
    const chunks: FeedChunk[] = [];
    let seq = 0;
    for (let at = 0; at < rows.length; at += 5) {
      seq = rows[at];
      const queue = s.queues.bySerial.get(rows[at + 1]);
      const isStored = rows[at + 3] !== 0 && recordState(s, seq, queue, rows[at + 2], rows[at + 3], rows[at + 4]) > 0;
      if (!isStored && liveJobRow(s, seq) === -1) putDeleted(this.chunks, chunks, seq);
    }
    return { chunks, lastSeq: seq };
  }

  /** Returns the stored request of an unfinished job. The bytes are valid until the next entry is applied. */
  requestOf(seq: number): Uint8Array | undefined {
    const { s } = this;
    const row = liveJobRow(s, seq);
    return row !== -1 && isVisible(s, row) ? s.arena.view(s.jobs.request(row)) : undefined;
  }

  /** Reports whether the job in a record of the archive is finished and still exists, possibly in a newer record. */
  hasJob(place: ArchivePlace, bytes: Uint8Array): boolean {
    return visibleRecord(this.s, archived.read(bytes), place.segment, place.offset) !== 0;
  }

  /** Abandons the current interval after the search index has failed. The next call must be `beginAll`. */
  drop(): void {
    this.interval = undefined;
  }

  /** Whether an interval has begun and is not complete yet. */
  get packing(): boolean {
    return this.interval !== undefined;
  }

  /**
   * The part of the archive that must be read for this interval, if any. The caller must pass each record in the range
   * to `packArchived`, and then call `archiveDone`.
   */
  get archiveRange(): { from: ArchivePlace; to: ArchivePlace } | undefined {
    const one = this.interval;
    return one?.stage === Stage.archive && one.scanFrom !== undefined
      ? { from: one.scanFrom, to: one.scanTo }
      : undefined;
  }

  archiveDone(): void {
    if (this.interval?.stage === Stage.archive) this.interval.scanFrom = undefined;
  }

  /** Packs a record of the archive as a finished job, if it is still valid. */
  packArchived(into: FeedChunk[], place: ArchivePlace, bytes: Uint8Array): void {
    const r = archived.read(bytes, 0, bytes.length);
    if (visibleRecord(this.s, r, place.segment, place.offset) <= 0) return;
    putFinished(
      this.chunks,
      into,
      place,
      r.seq,
      findQueueByFullName(this.s, bytes, r.queueStart, r.queueEnd)!.serial,
      r.state,
      bytes,
    );
  }

  /**
   * Packs about `bytesMax` of changes into chunks that the caller then owns. `done` says that the interval is complete.
   * While `archiveRange` is set, it makes no progress.
   */
  pack(bytesMax: number): { chunks: FeedChunk[]; done: boolean } {
    const one = this.interval;
    const out: FeedChunk[] = [];
    if (one === undefined) return { chunks: out, done: true };
    let left = bytesMax;
    for (;;) {
      switch (one.stage) {
        case Stage.ops:
          for (const chunk of one.ops) out.push(chunk);
          one.ops = [];
          for (const queue of one.queues) putQueue(this.chunks, out, queue);
          one.stage++;
          break;
        case Stage.finished:
        case Stage.uncopied: {
          const isCopied = one.stage === Stage.finished;
          const waiting = isCopied ? one.finished : one.uncopied;
          while (left > 0 && waiting.length > 0) {
            const chunk = waiting.shift()!;
            this.revise(chunk, isCopied ? FeedKind.finished : FeedKind.void);
            out.push(chunk);
            left -= chunk.used;
          }
          if (waiting.length > 0) return { chunks: out, done: false };
          one.stage++;
          break;
        }
        case Stage.archive:
          if (one.scanFrom !== undefined) return { chunks: out, done: false };
          one.stage++;
          break;
        case Stage.rows:
          while (left > 0 && one.rowsAt < one.rowsCount) left -= this.packRow(one, out, one.rows[one.rowsAt++]);
          if (one.rowsAt < one.rowsCount) return { chunks: out, done: false };
          one.stage++;
          break;
        case Stage.deleted:
          for (; left > 0 && one.deletedAt < one.deleted.length; left -= 16) {
            const seq = one.deleted[one.deletedAt++];
            if (!this.undeletedSeqs.has(seq)) putDeleted(this.chunks, out, seq);
          }
          if (one.deletedAt < one.deleted.length) return { chunks: out, done: false };
          this.deletedSeqs = this.deletedSeqs.filter((seq) => !this.undeletedSeqs.has(seq));
          this.undeletedSeqs.clear();
          one.stage++;
          break;
        default: {
          for (const queue of one.queues) putQueue(this.chunks, out, queue);
          const chunk = this.chunks.room(out, 40);
          const at = chunk.begin(FeedKind.seen, 40) >> 3;
          chunk.f64.set([one.index, this.s.putBackMs, one.scanTo.segment, one.scanTo.offset], at + 1);
          this.interval = undefined;
          return { chunks: out, done: true };
        }
      }
    }
  }

  /** Takes back a chunk's memory for reuse. */
  recycle(buffer: ArrayBuffer): void {
    this.chunks.recycle(buffer);
  }

  /** Checks which records of finished jobs are still valid, and gives those the kind `kindIfValid`. */
  private revise(chunk: FeedChunk, kindIfValid: number): void {
    const { s } = this;
    for (let at = 0; at < chunk.used; at += chunk.i32[(at >> 2) + 1]) {
      const word = at >> 2;
      const double = at >> 3;
      const seq = chunk.f64[double + 1];
      const queue = s.queues.bySerial.get(chunk.f64[double + 2]);
      const state = recordState(s, seq, queue, chunk.i32[word + 9], chunk.i32[word + 6], chunk.i32[word + 7]);
      // The search index may still have a deleted job as unfinished.
      const isDeleted = state === 0 && liveJobRow(s, seq) === -1;
      chunk.i32[word] = state > 0 ? kindIfValid : isDeleted ? FeedKind.outdated : FeedKind.void;
    }
  }

  private packRow(one: Interval, out: FeedChunk[], row: number): number {
    if (!this.isChanged(row)) return 4; // The row was freed, or has already been packed.
    this.removed(row);
    const { s } = this;
    if (!isVisible(s, row)) return putDeleted(this.chunks, out, s.jobs.seq(row));
    // The job may have been added or moved during the interval, to a queue that the search index does not know yet.
    const queue = s.queues.of(s.jobs.queue(row));
    if (queue.isInViewFeed && !one.laterQueues.has(queue)) {
      one.laterQueues.add(queue);
      putQueue(this.chunks, out, queue);
    }
    return putLive(s, this.chunks, out, row);
  }

  private growBits(word: number): void {
    let size = this.bits.length;
    while (size <= word) size *= 2;
    if (size === this.bits.length) return;
    const bigger = new Int32Array(size);
    bigger.set(this.bits);
    this.bits = bigger;
  }

  private growRows(): void {
    const bigger = new Int32Array(this.rows.length * 2);
    bigger.set(this.rows);
    this.rows = bigger;
  }
}

enum Stage {
  ops = 0,
  finished = 1,
  archive = 2,
  uncopied = 3,
  rows = 4,
  deleted = 5,
}

const archived = new ArchivedJobReader();
