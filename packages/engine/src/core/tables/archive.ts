// The engine's bookkeeping for the archive, which has the records of finished jobs and all large values. The engine
// decides where each record goes, and counts how many bytes of each segment are still in use. Writing the records
// to disk is the task of an `ArchiveSink`.
//
// Every byte in use belongs either to an unfinished job's value, or to a cohort of finished jobs. A byte that is no
// longer in use at the end of a log entry is garbage for good, so each node can erase it whenever it likes.

import { limits } from "@corvo/protocol";
import { type Cohort, Cohorts, finishedIndex, finishedStates, type RetentionSettings, useDefault } from "./cohorts.js";
import { ensure } from "./invariant.js";
import type { FinishedState } from "./job-table.js";
import { type Ledger, Ledgers, notShared } from "./ledgers.js";
import { PurgeIndex } from "./purge-index.js";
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
  /** The size of the records that are in use, including their overhead and the ledgers' unplaced garbage. */
  liveBytes: number;
}

/**
 * The size of a segment's records that are in use, including their overhead. The three sizes are equal unless a shared
 * ledger has lost some of its cohorts.
 */
export interface SegmentUsage {
  bytesMin: number;
  bytesLikely: number;
  bytesMax: number;
  /** A sealed segment has no new garbage as long as this number and `bytesMax` stay the same. It differs between nodes. */
  revision: number;
}

export interface ServerRetentionSettings extends RetentionSettings {
  /** The value of `--retention`. The engine only stores it, for a later server that lacks the flag. */
  generalMs: number;
}

/** Even with a retention of zero, a job stays this long, so that a caller who waits for it can read its result. */
const keepMsMin = 1000;
/** A retention period is divided into this many cohorts, so a job expires at most 0.5 % late. */
const cohortsPerRetention = 200;
const cohortMsMin = 1000;
/** A limit in bytes is divided into this many cohorts, so enforcing it deletes at most 1 % too much. */
export const cohortsPerLimit = 100;
/**
 * A limit can be set or lowered later, and must not delete everything then. So a cohort of this size is also complete
 * once it has that share of its queue's finished jobs.
 */
const cohortBytesMin = 1024 * 1024;
/** New cohorts share ledgers once there are this many cohorts and ledger entries together, which take about 7 MB. */
const sharedLedgersFromDefault = 32_768;
/** The memory that the engine and the archive's files need for each segment. */
const bytesPerSegment = 512;

const noValues: readonly ValueReference[] = [];

export class Archive {
  /** The segments that have not been dropped, by number, from oldest to newest. */
  readonly segments = new Map<number, ArchiveSegment>();
  /** The numbers of the sealed segments in which nothing is in use. */
  readonly unused = new Set<number>();
  readonly cohorts = new Cohorts();
  readonly ledgers = new Ledgers();
  readonly purgeIndex: PurgeIndex = new PurgeIndex(this);
  /** The position of the next record. */
  readonly next: ArchivePlace = { segment: 1, offset: 0 };
  /** The server's retention settings, as the leader last logged them. Its `maxBytes` is for all queues together. */
  defaults: ServerRetentionSettings = {
    generalMs: limits.retentionMsDefault,
    keepMs: finishedStates.map(() => limits.retentionMsDefault),
    maxBytes: 0,
  };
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
    private readonly sharedLedgersFrom = sharedLedgersFromDefault,
  ) {}

  /** The memory of the ledgers and segments. The cohorts are counted as a table. */
  get bytes(): number {
    return this.ledgers.bytes + this.segments.size * bytesPerSegment;
  }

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
   * counted as values of an unfinished job of this queue, and from now on belong to the job's cohort. Its retention
   * counts from `servingMs`.
   */
  append(
    seq: number,
    bytes: Uint8Array,
    endedMs: number,
    servingMs: number,
    queue: Queue,
    state: FinishedState,
    values = noValues,
  ): ArchivePlace {
    this.touchQueue(queue);
    const place = this.write(seq, bytes, false);
    const cohort = this.cohortFor(queue, state, endedMs, servingMs);
    const bytesBefore = cohort.bytes;
    const ledger = this.ledgerOf(cohort);
    cohort.extend(place.segment, this.next.offset, endedMs, servingMs);
    if (servingMs > ledger.newestMs) ledger.newestMs = servingMs;
    this.count(cohort, ledger, 1, place.segment, bytes.length + this.overheadBytes);
    for (let i = 0; i < values.length; i++) {
      this.count(cohort, ledger, 0, values[i].segment, this.sizeOf(values[i]));
      this.countUnfinished(queue, -this.sizeOf(values[i]));
    }
    this.countFinished(queue, state, 1, cohort.bytes - bytesBefore);
    if (this.feed !== undefined) this.feed.finished(place, seq, queue.serial, state, bytes);
    return place;
  }

  /**
   * Turns a finished job's record of `length` bytes in `segment` into garbage. Its `values` count as those of an
   * unfinished job of the queue again, so the caller must keep, move or release them.
   */
  uncount(queue: Queue, cohort: Cohort, segment: number, length: number, values = noValues): void {
    this.touchQueue(queue);
    const bytesBefore = cohort.bytes;
    const ledger = this.ledgerOf(cohort);
    this.count(cohort, ledger, -1, segment, -length - this.overheadBytes);
    this.release(segment, length + this.overheadBytes);
    for (const value of values) {
      this.count(cohort, ledger, 0, value.segment, -this.sizeOf(value));
      this.countUnfinished(queue, this.sizeOf(value));
    }
    this.countFinished(queue, cohort.state, -1, cohort.bytes - bytesBefore);
    if (cohort.jobs === 0) this.removeCohort(queue, cohort);
  }

  /** Deletes the jobs of one of a queue's cohorts. */
  removeCohort(queue: Queue, cohort: Cohort): void {
    this.touchQueue(queue);
    const { id, state, segment, jobs, bytes, marks, isScattered } = cohort;
    const ledger = this.ledgerOf(cohort);
    if (jobs > 0 && !queue.destroyed) this.feed?.expired(queue, cohort);
    this.cohorts.remove(queue, cohort);
    this.countFinished(queue, state, -jobs, -bytes);
    this.staleMarks += marks;
    this.markedCohorts.delete(id);
    if (bytes === ledger.liveBytes) {
      for (const [number, counted] of ledger.bySegment) this.release(number, counted);
      this.ledgers.remove(ledger);
    } else if (isScattered) this.ledgers.countUnplaced(ledger, bytes);
    else {
      this.ledgers.count(ledger, segment, -bytes);
      this.release(segment, bytes);
    }
  }

  /** Deletes all finished jobs of a queue. */
  removeCohorts(queue: Queue): void {
    for (const cohort of this.cohorts.allOf(queue)) this.removeCohort(queue, cohort);
  }

  ledgerOf(cohort: Cohort): Ledger {
    return this.ledgers.byId.get(cohort.ledgerId)!;
  }

  /** Call this when a mark or a tombstone refers to a cohort. */
  countMark(cohort: Cohort): void {
    cohort.countMark();
    this.markedCohorts.add(cohort.id);
  }

  /** Call this when data was deleted that the nodes must erase from their files. */
  noteDeletion(nowMs: number): void {
    this.deletedSinceMs ||= nowMs;
    this.deletions++;
  }

  /**
   * Returns the serving time after which a cohort expires. It waits for the other cohorts of its ledger as long as it may, so
   * that their segments can be dropped instead of compacted.
   */
  expiryMs(queue: Queue, cohort: Cohort): number {
    const { firstMs, newestMs } = this.ledgerOf(cohort);
    const keepMs = this.keepMs(queue, cohort.state);
    const latestMs = Math.min(firstMs, cohort.newestMs) + spanMs(keepMs);
    return keepMs + Math.max(cohort.newestMs, Math.min(newestMs, latestMs));
  }

  /** Returns the serving time after which the queue's next cohort expires. The cohorts of a state expire in their order. */
  nextExpiryMs(queue: Queue): number {
    return Math.min(...this.cohorts.firstOf(queue).map((cohort) => this.expiryMs(queue, cohort)));
  }

  /** Returns the queue's oldest cohort that fits, for each state that has one. */
  oldestCohorts(queue: Queue, fits?: (cohort: Cohort) => boolean): Cohort[] {
    return this.cohorts.firstOf(queue, fits);
  }

  /** Returns undefined if the segment was dropped or has no records yet. */
  usageOf(segment: number): SegmentUsage | undefined {
    const counted = this.segments.get(segment)?.liveBytes;
    if (counted === undefined) return undefined;
    const { bytesMax = 0, bytesLikely = 0, revision = 0 } = this.ledgers.garbageIn(segment) ?? {};
    return { bytesMin: counted - bytesMax, bytesLikely: counted - bytesLikely, bytesMax: counted, revision };
  }

  /** The most garbage that there can be in the segment that records are appended to. */
  get openGarbageBytes(): number {
    return this.next.offset - (this.usageOf(this.next.segment)?.bytesMin ?? 0);
  }

  /** Makes the next record start a new segment, so that the nodes can drop or compact the current one. */
  seal(): void {
    if (this.next.offset === 0) return;
    this.mayHaveUnused = true;
    if (this.segments.get(this.next.segment)?.liveBytes === 0) this.unused.add(this.next.segment);
    this.open = undefined;
    this.next.segment++;
    this.next.offset = 0;
  }

  /** Drops the unused segments, except for those in `pinned`. */
  dropUnused(pinned: ReadonlySet<number>): void {
    this.mayHaveUnused = false;
    const unused = [...this.unused].filter((number) => !pinned.has(number)).sort((a, b) => a - b);
    for (const number of unused) {
      this.segments.delete(number);
      this.unused.delete(number);
    }
    if (unused.length > 0) this.sink.drop(unused);
  }

  /** Counts values that are already stored, and that were released in this entry, for an unfinished job of a queue. */
  adoptValues(queue: Queue, values: readonly ValueReference[]): void {
    for (const value of values) {
      const segment = this.segments.get(value.segment);
      ensure(segment !== undefined, "a value lies in a dropped archive segment");
      segment.liveBytes += this.sizeOf(value);
      this.unused.delete(value.segment);
      this.countUnfinished(queue, this.sizeOf(value));
    }
  }

  /** Returns the state for a snapshot, except for `next`, the cohorts, the ledgers and what the queues have. */
  save(): number[] {
    const { lastCohortId, deletedSinceMs, deletions, erasureIndex, staleMarks, defaults } = this;
    const saved = [
      lastCohortId,
      deletedSinceMs,
      deletions,
      erasureIndex,
      staleMarks,
      defaults.maxBytes,
      defaults.generalMs,
      ...defaults.keepMs,
    ];
    for (const { number, liveBytes } of this.segments.values()) saved.push(number, liveBytes);
    return saved;
  }

  /** Restores what `save` has returned, after everything else, and recomputes the totals from all queues. */
  restore(
    [lastCohortId, deletedSinceMs, deletions, erasureIndex, staleMarks, maxBytes, generalMs, ...rest]: number[],
    queues: Queue[],
  ): void {
    // An older list lacks `generalMs`. Its segments would be misread, and their files deleted as orphans.
    ensure(
      (rest.length - finishedStates.length) % 2 === 0,
      "the snapshot was written by an older build of Corvo, so use that build to read it",
    );
    Object.assign(this, { lastCohortId, deletedSinceMs, deletions, erasureIndex, staleMarks });
    this.defaults = { generalMs, keepMs: rest.splice(0, finishedStates.length), maxBytes };
    for (let i = 0; i < rest.length; i += 2) this.segments.set(rest[i], { number: rest[i], liveBytes: rest[i + 1] });
    for (const { number, liveBytes } of this.segments.values())
      if (liveBytes === 0 && number !== this.next.segment) this.unused.add(number);
    for (const queue of queues) {
      this.unfinishedBytes += queue.unfinishedBytes;
      this.finishedBytes += queue.finishedBytes;
      this.purgeIndex.changed.add(queue);
      for (const { id, ledgerId, marks } of this.cohorts.allOf(queue)) {
        ensure(this.ledgers.byId.has(ledgerId), "a cohort has no ledger");
        if (marks > 0) this.markedCohorts.add(id);
      }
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
  private cohortFor(queue: Queue, state: FinishedState, endedMs: number, servingMs: number): Cohort {
    const keepMs = this.keepMs(queue, state);
    const last = this.cohorts.lastOf(queue, state);
    // A cohort does not span a long outage, because an operator's purge goes by the times that the jobs show.
    if (last && endedMs - last.endedMs < spanMs(keepMs) && !this.isComplete(last, queue, keepMs, servingMs))
      return last;
    const id = ++this.lastCohortId;
    const ledger = this.ledgerFor(id, queue, keepMs, servingMs);
    return this.cohorts.add(id, ledger.id, queue, state, this.place.segment, this.place.offset);
  }

  /** Returns the ledger for a new cohort with this ID. */
  private ledgerFor(id: number, queue: Queue, keepMs: number, servingMs: number): Ledger {
    const { cohorts, ledgers } = this;
    if (cohorts.used + ledgers.entries < this.sharedLedgersFrom) return ledgers.add(id, notShared, servingMs);
    const group = groupOf(keepMs, queue.retention.maxBytes > 0);
    const open = ledgers.open.get(group);
    const canJoin =
      open !== undefined && servingMs - open.firstMs < spanMs(keepMs) && !this.fillsServerShare(open.bytes);
    return canJoin ? open : ledgers.add(id, group, servingMs);
  }

  /** Reports whether the next job needs a new cohort. Few cohorts end with their segment, which keeps their number small. */
  private isComplete(cohort: Cohort, queue: Queue, keepMs: number, servingMs: number): boolean {
    const { bytes } = cohort;
    const ledger = this.ledgerOf(cohort);
    if (cohort.isClosed || servingMs - ledger.firstMs >= spanMs(keepMs)) return true;
    const { maxBytes } = queue.retention;
    const scaled = bytes * cohortsPerLimit;
    if (bytes >= cohortBytesMin && scaled >= queue.finishedBytes) return true;
    if ((maxBytes > 0 && scaled >= maxBytes) || this.fillsServerShare(bytes)) return true;
    if (ledger.group === notShared) return cohort.segment !== this.place.segment || bytes >= this.segmentBytesMax;
    // The server's limit needs cohorts of similar ages in all queues. But a queue whose jobs that limit spares must not
    // get ever more cohorts because another namespace keeps filling ledgers.
    const cohorts = queue.cohorts[finishedIndex(cohort.state)].length;
    return this.fillsServerShare(ledger.bytes) && cohorts < cohortsPerRetention;
  }

  /** Reports whether this is as much as the server's limit in bytes should delete at once. */
  private fillsServerShare(bytes: number): boolean {
    const { maxBytes } = this.defaults;
    return maxBytes > 0 && bytes * cohortsPerLimit >= maxBytes;
  }

  /** Returns how long a queue keeps its jobs in a state. */
  keepMs(queue: Queue, state: FinishedState): number {
    const index = finishedIndex(state);
    const own = queue.retention.keepMs[index];
    return Math.max(keepMsMin, own === useDefault ? this.defaults.keepMs[index] : own);
  }

  private count(cohort: Cohort, ledger: Ledger, jobs: number, segment: number, bytes: number): void {
    cohort.count(jobs, segment, bytes);
    this.ledgers.count(ledger, segment, bytes);
  }

  private sizeOf(value: ValueReference): number {
    return value.length + this.overheadBytes;
  }

  private release(number: number, bytes: number): void {
    if (bytes === 0) return;
    const segment = this.segments.get(number);
    ensure(segment !== undefined && segment.liveBytes >= bytes, "an archive segment lost more bytes than it had");
    segment.liveBytes -= bytes;
    if (segment.liveBytes > 0 || number === this.next.segment) return;
    this.unused.add(number);
    this.mayHaveUnused = true;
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
    this.purgeIndex.changed.add(queue);
  }
}

/** Returns for how long a cohort takes jobs. */
function spanMs(keepMs: number): number {
  return Math.max(cohortMsMin, keepMs / cohortsPerRetention);
}

/** Periods that agree in their first three bits are in one group, so there are few groups however many periods are set. */
function groupOf(keepMs: number, hasLimit: boolean): number {
  let unit = 1;
  while (keepMs >= 8 * unit) unit *= 2;
  return (keepMs - (keepMs % unit)) * (hasLimit ? -1 : 1);
}
