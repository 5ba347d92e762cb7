// The engine's bookkeeping for the archive, which has the records of finished jobs and all large values. The engine
// decides where each record goes, and knows exactly how many bytes of each segment are still in use. Writing the records
// to disk is the task of an `ArchiveSink`.
//
// Every byte in use belongs either to an unfinished job's value, or to a cohort of finished jobs. A byte that is no
// longer in use at the end of a log entry is garbage for good, so each node can erase it whenever it likes.

import { limits } from "@corvo/protocol";
import { Cohort, finishedIndex, finishedStates, type RetentionSettings, useDefault } from "./cohorts.js";
import { ensure } from "./invariant.js";
import type { FinishedState } from "./job-table.js";
import type { Queue } from "./queues.js";
import type { ValueReference } from "./value-reference.js";

/** A position in the archive. It is part of the state and the same on every replica. */
export interface ArchivePlace {
  segment: number;
  offset: number;
}

/** Receives records and drops whole segments, as the engine decides. */
export interface ArchiveSink {
  /** Stores an encoded `ArchivedJob`, or a value of the job `seq`. The bytes are valid only during the call. */
  append(place: ArchivePlace, seq: number, bytes: Uint8Array, isValue: boolean): void;
  /** Nothing in these segments is in use any more, and nothing will be appended to them. */
  drop(segments: readonly number[]): void;
}

/** Is notified when finished jobs appear and disappear. */
export interface ArchiveFeed {
  finished(place: ArchivePlace, seq: number, queueSerial: number, state: FinishedState, bytes: Uint8Array): void;
  expired(queue: Queue, cohort: Cohort): void;
}

/** What the engine knows about an archive segment. */
interface ArchiveSegment {
  readonly number: number;
  /** The size of the records that are in use, including their overhead. */
  liveBytes: number;
}

/** Even with a retention of zero, a job stays this long, so that a caller who waits for it can read its result. */
const keepMsMin = 1000;
/** A retention period is divided into this many cohorts, so a job expires at most 0.5 % late. */
const cohortsPerRetention = 200;
const cohortMsMin = 1000;
/** A limit in bytes is divided into this many cohorts, so enforcing it deletes at most 1 % too much. */
const cohortsPerLimit = 100;
/**
 * A limit can be set or lowered later, and must not delete everything then. So a cohort of this size is also complete
 * once it has that share of its queue's finished jobs.
 */
const cohortBytesMin = 1024 * 1024;

const noValues: readonly ValueReference[] = [];

export class Archive {
  /** The segments that have not been dropped, by number, from oldest to newest. */
  readonly segments = new Map<number, ArchiveSegment>();
  /** The position of the next record. */
  readonly next: ArchivePlace = { segment: 1, offset: 0 };
  /** The server's retention settings, as the leader last logged them. Its `maxBytes` is for all queues together. */
  defaults: RetentionSettings = { keepMs: finishedStates.map(() => limits.retentionMsDefault), maxBytes: 0 };
  lastCohortId = 0;
  /** The log time of the first deletion since the last request for erasure, or 0 if there has been none. */
  deletedSinceMs = 0;
  /** Rises with every deletion. */
  deletions = 0;
  /** The index of the last entry that asked the nodes to erase deleted data from their files, or 0. */
  erasureIndex = 0;
  /** The sum of `marks` over the cohorts that were removed since marks were last cleaned up. */
  staleMarks = 0;
  /** The IDs of the cohorts that have `marks`. */
  readonly markedCohorts = new Set<number>();
  /** The sums of the queues' fields with the same names. */
  unfinishedBytes = 0;
  finishedBytes = 0;
  /** Whether the current entry should end with `dropUnused`. */
  mayHaveUnused = false;
  /** Passes changes to the search index, if this node has one. */
  feed: ArchiveFeed | undefined;
  private readonly place: ArchivePlace = { segment: 0, offset: 0 };
  /** Caches the segment of `next`. */
  private open: ArchiveSegment | undefined;

  constructor(
    readonly sink: ArchiveSink,
    /** The bytes that the sink adds to each record. */
    readonly overheadBytes: number,
    /** A record that would end after this offset starts the next segment. */
    readonly segmentBytesMax: number,
    private readonly touchQueue: (queue: Queue) => void,
  ) {}

  /** Stores a value of an unfinished job. */
  appendValue(seq: number, queue: Queue, bytes: Uint8Array): ValueReference {
    this.countUnfinished(queue, bytes.length + this.overheadBytes);
    const { segment, offset } = this.write(seq, bytes, true);
    return { segment, offset, length: bytes.length };
  }

  /** Turns a value of an unfinished job into garbage. */
  releaseValue(queue: Queue, value: ValueReference): void {
    this.countUnfinished(queue, -this.sizeOf(value));
    this.release(value.segment, this.sizeOf(value));
  }

  /** Counts the values of an unfinished job for another queue. */
  moveValues(from: Queue, to: Queue, values: readonly ValueReference[]): void {
    for (const value of values) {
      this.countUnfinished(from, -this.sizeOf(value));
      this.countUnfinished(to, this.sizeOf(value));
    }
  }

  /**
   * Stores a finished job, and returns its position. The returned object is reused by the next call. `values` must be
   * counted as values of an unfinished job of this queue, and from now on belong to the job's cohort.
   */
  append(
    seq: number,
    bytes: Uint8Array,
    endedMs: number,
    queue: Queue,
    state: FinishedState,
    values = noValues,
  ): ArchivePlace {
    this.touchQueue(queue);
    const place = this.write(seq, bytes, false);
    const cohort = this.cohortFor(queue, state, endedMs);
    const bytesBefore = cohort.bytes;
    cohort.endOffset = this.next.offset;
    if (endedMs > cohort.newestMs) cohort.newestMs = endedMs;
    cohort.jobs++;
    cohort.bytes += bytes.length + this.overheadBytes;
    for (let i = 0; i < values.length; i++) {
      cohort.countValue(values[i].segment, this.sizeOf(values[i]));
      this.countUnfinished(queue, -this.sizeOf(values[i]));
    }
    this.countFinished(queue, state, 1, cohort.bytes - bytesBefore);
    if (this.feed !== undefined) this.feed.finished(place, seq, queue.serial, state, bytes);
    return place;
  }

  /**
   * Turns a finished job's record of `length` bytes into garbage. Its `values` count as those of an unfinished job of
   * the queue again, so the caller must keep, move or release them.
   */
  uncount(queue: Queue, cohort: Cohort, length: number, values = noValues): void {
    this.touchQueue(queue);
    const bytesBefore = cohort.bytes;
    cohort.jobs--;
    cohort.bytes -= length + this.overheadBytes;
    this.release(cohort.segment, length + this.overheadBytes);
    for (const value of values) {
      cohort.countValue(value.segment, -this.sizeOf(value));
      this.countUnfinished(queue, this.sizeOf(value));
    }
    this.countFinished(queue, cohort.state, -1, cohort.bytes - bytesBefore);
    if (cohort.jobs === 0) this.removeCohorts(queue, [cohort]);
  }

  /** Deletes the jobs of some of a queue's cohorts. */
  removeCohorts(queue: Queue, cohorts: readonly Cohort[]): void {
    this.touchQueue(queue);
    for (const cohort of cohorts) {
      if (cohort.jobs > 0 && !queue.destroyed) this.feed?.expired(queue, cohort);
      this.countFinished(queue, cohort.state, -cohort.jobs, -cohort.bytes);
      this.release(cohort.segment, cohort.recordBytes);
      for (const [segment, bytes] of cohort.valueBytes ?? []) this.release(segment, bytes);
      this.staleMarks += cohort.marks;
      this.markedCohorts.delete(cohort.id);
      cohort.jobs = 0;
    }
    for (const [i, list] of queue.cohorts.entries()) {
      queue.cohorts[i] = list.filter(({ jobs }) => jobs > 0);
      // If an earlier cohort grew past the records of a removed one, they would be valid again.
      if (list.at(-1)?.jobs === 0) queue.cohorts[i].at(-1)?.close();
    }
  }

  /** Call this when a mark or a tombstone refers to a cohort. The cohort's queue must have been touched. */
  countMark(cohort: Cohort): void {
    cohort.marks++;
    this.markedCohorts.add(cohort.id);
  }

  /** Call this when data was deleted that the nodes must erase from their files. */
  noteDeletion(nowMs: number): void {
    this.deletedSinceMs ||= nowMs;
    this.deletions++;
  }

  /** Returns how long a queue keeps its jobs in the state at this position of `finishedStates`. */
  keepMs(queue: Queue, index: number): number {
    const own = queue.retention.keepMs[index];
    return Math.max(keepMsMin, own === useDefault ? this.defaults.keepMs[index] : own);
  }

  /** The size of the garbage in the segment that records are appended to. */
  get openGarbageBytes(): number {
    return this.next.offset - (this.segments.get(this.next.segment)?.liveBytes ?? 0);
  }

  /** Makes the next record start a new segment, so that the nodes can drop or compact the current one. */
  seal(): void {
    if (this.next.offset === 0) return;
    this.mayHaveUnused = true;
    this.open = undefined;
    this.next.segment++;
    this.next.offset = 0;
  }

  /** Returns the numbers of the sealed segments in which nothing is in use. */
  unusedSegments(): number[] {
    const unused: number[] = [];
    for (const { number, liveBytes } of this.segments.values())
      if (liveBytes === 0 && number !== this.next.segment) unused.push(number);
    return unused;
  }

  /** Drops the unused segments, except for those in `pinned`. */
  dropUnused(pinned: ReadonlySet<number>): void {
    this.mayHaveUnused = false;
    const unused = this.unusedSegments().filter((number) => !pinned.has(number));
    for (const number of unused) this.segments.delete(number);
    if (unused.length > 0) this.sink.drop(unused);
  }

  /** Counts values that are already stored, and that were released in this entry, for an unfinished job of a queue. */
  adoptValues(queue: Queue, values: readonly ValueReference[]): void {
    for (const value of values) {
      const segment = this.segments.get(value.segment);
      ensure(segment !== undefined, "a value lies in a dropped archive segment");
      segment.liveBytes += this.sizeOf(value);
      this.countUnfinished(queue, this.sizeOf(value));
    }
  }

  /** Returns the state for a snapshot, except for `next` and what the queues have. */
  save(): number[] {
    const { lastCohortId, deletedSinceMs, deletions, erasureIndex, staleMarks, defaults } = this;
    const saved = [
      lastCohortId,
      deletedSinceMs,
      deletions,
      erasureIndex,
      staleMarks,
      defaults.maxBytes,
      ...defaults.keepMs,
    ];
    for (const { number, liveBytes } of this.segments.values()) saved.push(number, liveBytes);
    return saved;
  }

  /** Restores what `save` has returned, and recomputes the totals from all queues, including destroyed ones. */
  restore(
    [lastCohortId, deletedSinceMs, deletions, erasureIndex, staleMarks, maxBytes, ...rest]: number[],
    queues: Queue[],
  ): void {
    Object.assign(this, { lastCohortId, deletedSinceMs, deletions, erasureIndex, staleMarks });
    this.defaults = { keepMs: rest.splice(0, finishedStates.length), maxBytes };
    for (let i = 0; i < rest.length; i += 2) this.segments.set(rest[i], { number: rest[i], liveBytes: rest[i + 1] });
    for (const queue of queues) {
      this.unfinishedBytes += queue.unfinishedBytes;
      this.finishedBytes += queue.finishedBytes;
      for (const cohort of queue.cohorts.flat()) if (cohort.marks > 0) this.markedCohorts.add(cohort.id);
    }
  }

  private write(seq: number, bytes: Uint8Array, isValue: boolean): ArchivePlace {
    const { next, place } = this;
    const size = bytes.length + this.overheadBytes;
    if (next.offset + size > this.segmentBytesMax) this.seal();
    (this.open ?? this.openSegment()).liveBytes += size;
    place.segment = next.segment;
    place.offset = next.offset;
    this.sink.append(place, seq, bytes, isValue);
    next.offset += size;
    return place;
  }

  private openSegment(): ArchiveSegment {
    const number = this.next.segment;
    this.open = this.segments.get(number) ?? { number, liveBytes: 0 };
    this.segments.set(number, this.open);
    return this.open;
  }

  /** Returns the cohort for the record that was just written. */
  private cohortFor(queue: Queue, state: FinishedState, endedMs: number): Cohort {
    const { segment, offset } = this.place;
    const index = finishedIndex(state);
    const cohorts = queue.cohorts[index];
    if (cohorts.length > 0) {
      const last = cohorts[cohorts.length - 1];
      if (last.segment === segment && !this.isComplete(last, queue, index, endedMs)) return last;
    }
    const cohort = new Cohort(++this.lastCohortId, state, segment, offset);
    cohort.firstMs = endedMs;
    cohorts.push(cohort);
    return cohort;
  }

  private isComplete({ firstMs, bytes }: Cohort, queue: Queue, index: number, endedMs: number): boolean {
    const spanMs = endedMs - firstMs;
    if (spanMs >= cohortMsMin && spanMs * cohortsPerRetention >= this.keepMs(queue, index)) return true;
    const ofQueue = queue.retention.maxBytes;
    const ofServer = this.defaults.maxBytes;
    const scaled = bytes * cohortsPerLimit;
    if (bytes >= cohortBytesMin && scaled >= queue.finishedBytes) return true;
    return bytes >= this.segmentBytesMax || (ofQueue > 0 && scaled >= ofQueue) || (ofServer > 0 && scaled >= ofServer);
  }

  private sizeOf(value: ValueReference): number {
    return value.length + this.overheadBytes;
  }

  private release(number: number, bytes: number): void {
    if (bytes === 0) return;
    const segment = this.segments.get(number);
    ensure(segment !== undefined && segment.liveBytes >= bytes, "an archive segment lost more bytes than it had");
    segment.liveBytes -= bytes;
    if (segment.liveBytes === 0 && number !== this.next.segment) this.mayHaveUnused = true;
  }

  private countUnfinished(queue: Queue, bytes: number): void {
    this.touchQueue(queue);
    queue.unfinishedBytes += bytes;
    this.unfinishedBytes += bytes;
  }

  private countFinished(queue: Queue, state: FinishedState, jobs: number, bytes: number): void {
    queue.countFinished(state, jobs);
    queue.finishedBytes += bytes;
    this.finishedBytes += bytes;
  }
}
