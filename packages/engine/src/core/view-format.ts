// The binary records in which changes are sent to the search index, which runs in another thread.

import type { State } from "./state.js";
import type { ArchivePlace } from "./tables/archive.js";
import { encodeUtf8, noBytes } from "./tables/bytes.js";
import { JobState } from "./tables/job-table.js";
import type { Queue } from "./tables/queues.js";

/**
 * The kinds of records. Each record starts with two 32-bit integers: its kind, and its length, which is a multiple of
 * 8.
 */
export const FeedKind = {
  /** A superseded record, which the reader must skip. */
  void: 0,
  /** The current data of an unfinished job. */
  live: 1,
  /** A job in the archive. */
  finished: 2,
  /** A deleted job. */
  deleted: 3,
  /** The pending and scheduled jobs of a queue with an older epoch were deleted. */
  clear: 4,
  /** A queue was deleted with all its jobs. */
  destroy: 5,
  /** Retention has deleted the jobs of one queue and state whose records are in a range of the archive. */
  expired: 6,
  /** A queue's name, whether it has a text index, and its number of jobs in each state. */
  queue: 7,
  /**
   * The end of an interval, with its log index, the total time by which the clock has been set back, and the end of the
   * archive.
   */
  seen: 8,
  /**
   * Has the layout of `finished`, for a job that was deleted before the search index heard that it had finished. The
   * reader deletes the job unless it has a later record.
   */
  outdated: 9,
} as const;

const feedHeaderBytes = 8;
const chunkBytes = 256 * 1024;
/** This many chunks are kept for reuse. */
const sparesMax = 8;

/** A buffer of records that is transferred to the search index's thread. */
export class FeedChunk {
  readonly f64: Float64Array<ArrayBuffer>;
  readonly i32: Int32Array<ArrayBuffer>;
  readonly u8: Uint8Array<ArrayBuffer>;
  used = 0;

  constructor(readonly buffer: ArrayBuffer) {
    this.f64 = new Float64Array(buffer);
    this.i32 = new Int32Array(buffer);
    this.u8 = new Uint8Array(buffer);
  }

  /** Starts a record and returns its offset. The chunk must have room for it. */
  begin(kind: number, size: number): number {
    const at = this.used;
    this.used = at + size;
    this.i32[at >> 2] = kind;
    this.i32[(at >> 2) + 1] = size;
    return at;
  }
}

/** A pool of chunks. */
export class FeedChunks {
  private readonly spares: ArrayBuffer[] = [];

  /** Returns the list's last chunk if it has room for `bytes`, and otherwise appends a new chunk. */
  room(list: FeedChunk[], bytes: number): FeedChunk {
    const last = list[list.length - 1];
    if (last !== undefined && last.used + bytes <= last.buffer.byteLength) return last;
    const chunk = new FeedChunk(
      bytes > chunkBytes ? new ArrayBuffer(bytes) : (this.spares.pop() ?? new ArrayBuffer(chunkBytes)),
    );
    list.push(chunk);
    return chunk;
  }

  recycle(buffer: ArrayBuffer): void {
    if (buffer.byteLength === chunkBytes && this.spares.length < sparesMax) this.spares.push(buffer);
  }
}

/** The fixed part of an unfinished job's record has the header, 7 doubles and 10 integers. */
export const liveFixedBytes = feedHeaderBytes + 7 * 8 + 10 * 4;
/** The fixed part of a queue's record has the header, 12 doubles and 2 integers. */
export const queueFixedBytes = feedHeaderBytes + 12 * 8 + 8;
/** The fixed part of a finished job's record has the header, 2 doubles and 4 integers. */
export const finishedFixedBytes = feedHeaderBytes + 2 * 8 + 4 * 4;

/**
 * Appends the record of an unfinished job, and returns the record's size. The record of a suspended job ends with the JSON
 * of the steps that it is waiting for, padded with spaces.
 */
export function putLive(s: State, chunks: FeedChunks, into: FeedChunk[], row: number): number {
  const { jobs, arena } = s;
  const seq = jobs.seq(row);
  const request = jobs.request(row);
  const document = jobs.document(row);
  const worker = jobs.worker(row) === 0 ? undefined : s.workers.byNumber[jobs.worker(row)]!;
  const requestBytes = arena.length(request);
  const documentBytes = document === 0 ? 0 : arena.length(document);
  const nameBytes = worker === undefined ? 0 : worker.name.length;
  const awaitedJson = jobs.flags(row) === 0 ? undefined : s.waitingSteps.searchableJson(row);
  const awaited = awaitedJson === undefined ? noBytes : encodeUtf8(awaitedJson);
  const size = (liveFixedBytes + requestBytes + documentBytes + nameBytes + awaited.length + 7) & ~7;
  const chunk = chunks.room(into, size);
  const at = chunk.begin(FeedKind.live, size);
  const { f64, i32, u8 } = chunk;
  const state = jobs.state(row);
  let d = (at >> 3) + 1;
  f64[d++] = seq;
  f64[d++] = s.queues.of(jobs.queue(row)).serial;
  f64[d++] = jobs.createdMs(row);
  f64[d++] =
    state === JobState.scheduled || state === JobState.retrying || state === JobState.held ? jobs.dueMs(row) : 0;
  f64[d++] = Math.abs(jobs.expireMs(row));
  f64[d++] = jobs.startedMs(row);
  f64[d++] = jobs.failedMs(row);
  let w = d << 1;
  i32[w++] = state;
  i32[w++] = jobs.priority(row);
  i32[w++] = jobs.attempt(row);
  i32[w++] = jobs.maxRetries(row);
  i32[w++] = jobs.epoch(row);
  i32[w++] = jobs.flags(row);
  i32[w++] = requestBytes;
  i32[w++] = documentBytes;
  i32[w++] = worker === undefined ? -1 : worker.idBytes;
  i32[w++] = nameBytes;
  let to = at + liveFixedBytes;
  const from = arena.start(request);
  u8.set(arena.memory(request).subarray(from, from + requestBytes), to);
  to += requestBytes;
  if (document !== 0) {
    const start = arena.start(document);
    u8.set(arena.memory(document).subarray(start, start + documentBytes), to);
    to += documentBytes;
  }
  if (worker !== undefined) u8.set(worker.name, to);
  if (awaited !== noBytes) u8.fill(0x20, to + nameBytes, at + size).set(awaited, to + nameBytes);
  return size;
}

export function putDeleted(chunks: FeedChunks, into: FeedChunk[], seq: number): number {
  const chunk = chunks.room(into, 16);
  chunk.f64[(chunk.begin(FeedKind.deleted, 16) >> 3) + 1] = seq;
  return 16;
}

export function putDestroyed(chunks: FeedChunks, into: FeedChunk[], queueSerial: number): void {
  const chunk = chunks.room(into, 16);
  chunk.f64[(chunk.begin(FeedKind.destroy, 16) >> 3) + 1] = queueSerial;
}

export function putQueue(chunks: FeedChunks, into: FeedChunk[], queue: Queue): void {
  if (queue.destroyed) return;
  const size = (queueFixedBytes + queue.nameBytes.length + 7) & ~7;
  const chunk = chunks.room(into, size);
  const at = chunk.begin(FeedKind.queue, size);
  let d = (at >> 3) + 1;
  const { completed, dead, cancelled, active, held, retrying, scheduled, waiting, rollingBack, parked } = queue;
  const pending = queue.pending + queue.blocked;
  // The counts are in the order of the states' numbers.
  const counts = [pending, active, held, completed, retrying, dead, cancelled, scheduled, waiting, rollingBack, parked];
  for (const value of [queue.serial, ...counts]) chunk.f64[d++] = value;
  chunk.i32[d << 1] = queue.nameBytes.length;
  chunk.i32[(d << 1) + 1] = Number(queue.hasTextIndex);
  chunk.u8.set(queue.nameBytes, at + queueFixedBytes);
}

/** Appends the record of a finished job, which contains its `ArchivedJob`, and returns the record's size. */
export function putFinished(
  chunks: FeedChunks,
  into: FeedChunk[],
  place: ArchivePlace,
  seq: number,
  queueSerial: number,
  state: number,
  bytes: Uint8Array,
): number {
  const size = (finishedFixedBytes + bytes.length + 7) & ~7;
  const chunk = chunks.room(into, size);
  const at = chunk.begin(FeedKind.finished, size);
  const { f64, i32 } = chunk;
  f64[(at >> 3) + 1] = seq;
  f64[(at >> 3) + 2] = queueSerial;
  const word = (at >> 2) + 6;
  i32[word] = place.segment;
  i32[word + 1] = place.offset;
  i32[word + 2] = bytes.length;
  i32[word + 3] = state;
  chunk.u8.set(bytes, at + finishedFixedBytes);
  return size;
}
