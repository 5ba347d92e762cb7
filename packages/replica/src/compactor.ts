// Reclaims the disk space of deleted data, and erases that data from all files within a set time. Every node does this
// by itself, and the compaction of its files never changes the replicated state.
//
// There are three reasons to act:
// - An archive segment is mostly garbage. It is compacted, which copies at most as many bytes as it frees.
// - The leader has asked for an erasure, which it does when half of `eraseWithinMs` has passed since a deletion. The
//   node then replaces its snapshots and its log, and compacts every segment that has any garbage. However much is
//   deleted in that time, the cost is two snapshots and one copy of each affected segment.
// - The node has become quiet, and its log and snapshots are much larger than its state, as happens after a backlog.

import { snapshotArchiveEnd } from "@corvo/engine";
import { repeat } from "@corvo/protocol";
import {
  ArchiveDamaged,
  type ArchivedRecord,
  archiveRecordOverheadBytes,
  DiskFull,
  type RepairableArchive,
  restOfSegment,
} from "@corvo/storage";
import type { ArchiveRepair } from "./archive-repair.js";
import { ErasureBacklog } from "./erasure-backlog.js";
import { GarbageCounter } from "./garbage-counter.js";
import { HistoryErasure, type HistoryParts } from "./history-erasure.js";
import { findInUse } from "./records-in-use.js";

export interface CompactorParts extends HistoryParts {
  archive: RepairableArchive;
  repair: Pick<ArchiveRepair, "damage" | "mayRecover">;
  /** Returns the current log time, in Unix milliseconds. */
  nowMs: () => number;
  diskPressure: () => boolean;
  hasCaughtUp: () => boolean;
}

export interface CompactorOptions {
  /** The longest time from a job's deletion until its data is gone from every file. */
  eraseWithinMs: number;
  /** Erases deleted jobs from derived files, such as the search index. Resolves to false if it must be called again. */
  eraseDerived?: () => Promise<boolean>;
  /**
   * Removes the text that events, webhook deliveries and audit records quote from deleted jobs. The leader calls it
   * before it requests an erasure. It returns undefined if it cannot start yet.
   */
  eraseQuotes?: () => Promise<void> | undefined;
  /** Releases the disk's reserved space while `retry` runs, for a compaction that has failed on a full disk. */
  withReserve?: (retry: () => Promise<unknown>) => Promise<unknown>;
  /** Called when a step has failed, for example on a full disk. The step is retried later. */
  onError: (cause: unknown) => void;
}

/**
 * A node is quiet if it logs less than `quietBytesMax` within this time. A segment is quiet if none of its records
 * become garbage within this time.
 */
const quietMs = 10_000;
const quietBytesMax = 1024 * 1024;
/** A quiet node writes two new snapshots to free space only if that frees at least this much. */
const shrinkBytesMin = 32 * 1024 * 1024;

/** The remaining steps of an erasure. */
interface Erasure {
  /** The engine's `erasureIndex` that this erasure satisfies, or 0 if it only frees space. */
  readonly index: number;
  /** The replacement of the log and the snapshots, or undefined once that is done. */
  history: HistoryErasure | undefined;
  /** Whether derived files, such as the search index, still have to be cleaned. */
  hasDerived: boolean;
  /** The segments that remain to be compacted. They are determined after the snapshots have been replaced. */
  segments: Set<number> | undefined;
}

/** What keeps an erasure from finishing. `callback` is an undelivered callback, which needs the record of its job. */
type ErasureObstacle = "disk" | "damage" | "callback" | "other";

/** Compacts archive segments and carries out erasures in the background, one step at a time. */
export class Compactor {
  /** How many segments have been rewritten, and how many erasures have been completed, since startup. */
  readonly counters = { compactions: 0, erasures: 0 };
  private options: CompactorOptions | undefined;
  private stopTimer = (): void => {};
  /** The pass that is in progress. At most one pass runs at a time. */
  private running: Promise<void> | undefined;
  /** The removal of quotes that is in progress, after which the leader requests an erasure. */
  private requesting: Promise<void> | undefined;
  private hasDroppedOrphans = false;
  private erasure: Erasure | undefined;
  /** The engine's `erasureIndex` at the start of the last pass. */
  private seenIndex = 0;
  /** The highest `erasureIndex` for which an erasure has been completed. */
  private erasedIndex = 0;
  private mustEraseAgain = false;
  /** After an erasure has failed, it is not continued before this monotonic time. */
  private retryAtMs = 0;
  /** The segments that are mostly garbage, each with its bytes in use and the monotonic time at which to compact it. */
  private sparse = new Map<number, { liveBytes: number; dueMs: number }>();
  /** The period in which log bytes are being counted, to tell whether the node is quiet. */
  private period = { startMs: 0, logBytes: 0 };
  /**
   * The applied index at which `isWorthShrinking` last estimated the gain, so that an idle node does not repeat that.
   */
  private shrinkCheckedIndex = 0;
  /**
   * The largest total size of the finished jobs since the last erasure, which stands in for the search index's size.
   */
  private finishedBytesPeak = 0;
  /**
   * The number of bytes by which the snapshots still exceeded `Engine.snapshotBytes` after the last erasure. That
   * figure is only an estimate, so new snapshots would not free these bytes either.
   */
  private unavoidableExcessBytes = 0;
  /** The applied index at which no segment was worth compacting, so that an idle node need not look again. */
  private denseIndex = -1;
  private readonly garbage: GarbageCounter;
  private readonly backlog: ErasureBacklog;

  constructor(private readonly parts: CompactorParts) {
    this.garbage = new GarbageCounter(parts.replica.engine, parts.archive);
    this.backlog = new ErasureBacklog(parts.clock, parts.nowMs);
  }

  /** Starts the periodic checks. Nothing is compacted or erased before this call. */
  start(options: CompactorOptions): void {
    const { clock } = this.parts;
    this.options = options;
    this.period.startMs = clock.monotonicMs();
    this.stopTimer = repeat(clock, Math.min(1000, options.eraseWithinMs / 10), () => this.check());
  }

  /** Stops compacting, and waits for the current step. It waits at most a second, because a backup can block a step. */
  async stop(): Promise<void> {
    this.options = undefined;
    this.stopTimer();
    const { running } = this;
    if (running === undefined) return;
    await new Promise<void>((resolve) => {
      const cancel = this.parts.clock.after(1000, resolve);
      void running.then(cancel).then(resolve);
    });
  }

  get isIdle(): boolean {
    return this.running === undefined && this.requesting === undefined;
  }

  async whenIdle(): Promise<void> {
    await this.requesting;
    await this.running;
  }

  /** Describes the oldest deletion that has not been erased, if it is older than `eraseWithinMs`. */
  get lateErasure(): { ageMs: number; obstacle: ErasureObstacle } | undefined {
    const { ageMs } = this.backlog;
    const isLate = this.options !== undefined && ageMs > this.options.eraseWithinMs;
    return isLate ? { ageMs, obstacle: this.findObstacle() } : undefined;
  }

  private findObstacle(): ErasureObstacle {
    const { diskPressure, repair, replica } = this.parts;
    if (diskPressure()) return "disk";
    const segments = [...(this.erasure?.segments ?? [])];
    if (segments.some((number) => repair.damage.has(number))) return "damage";
    const { pinnedSegments } = replica.engine;
    return segments.some((number) => pinnedSegments.has(number)) ? "callback" : "other";
  }

  /** Tells the compactor that log entries with this total size were applied. It is cheap enough to call every time. */
  entriesApplied(bytes: number): void {
    this.period.logBytes += bytes;
    if (this.parts.replica.engine.erasureIndex !== this.seenIndex) this.check();
  }

  /**
   * Repeats the last erasure, and must be called after a repair. That erasure had to keep the values of jobs whose
   * records it could not read, and it may have compacted the segment just before the repair restored a record.
   */
  eraseAgain(): void {
    this.mustEraseAgain = true;
  }

  private check(): void {
    const { options } = this;
    if (options === undefined) return;
    const { replica } = this.parts;
    this.backlog.update(replica.engine, options.eraseWithinMs);
    if (this.shouldRequestErasure(options)) this.requestErasure(options);
    if (this.running !== undefined) return;
    this.seenIndex = replica.engine.erasureIndex;
    this.running = this.pass(options).finally(() => {
      this.running = undefined;
      this.entriesApplied(0);
    });
  }

  private requestErasure(options: CompactorOptions): void {
    const { replica } = this.parts;
    if (options.eraseQuotes === undefined) return replica.purge({ erase: true });
    const { deletions } = replica.engine;
    const erasing = replica.serving && this.requesting === undefined ? options.eraseQuotes() : undefined;
    if (erasing === undefined) return;
    // If removing the quotes fails, the jobs are still erased, and the engine schedules another erasure for the quotes.
    this.requesting = this.attempt(() => erasing).then((isDone) => {
      this.requesting = undefined;
      if (this.shouldRequestErasure(options)) replica.purge({ erase: true, checkedDeletions: isDone ? deletions : 0 });
    });
  }

  private shouldRequestErasure({ eraseWithinMs }: CompactorOptions): boolean {
    const { replica, nowMs, diskPressure } = this.parts;
    const { deletedSinceMs, archiveEnd } = replica.engine;
    if (deletedSinceMs === 0) return false;
    if (nowMs() >= deletedSinceMs + eraseWithinMs / 2) return true;
    // On a full disk, an erasure is requested early, because it also seals the open segment so that it can be
    // compacted.
    return diskPressure() && this.isWorthCompacting(archiveEnd.segment);
  }

  private isWorthCompacting(segment: number): boolean {
    const liveBytes = this.garbage.liveBytes(segment) ?? 0;
    // On a full disk, a smaller gain is worth the copy.
    return this.garbageBytes(segment) >= Math.max(1, this.parts.diskPressure() ? liveBytes / 8 : liveBytes);
  }

  /** Does all the work that is due: it deletes orphaned segments, compacts sparse ones, and continues an erasure. */
  private async pass(options: CompactorOptions): Promise<void> {
    const { clock, diskPressure, hasCaughtUp } = this.parts;
    await this.attempt(() => this.dropOrphans());
    // A state that is behind could look for the erased record of a retried job, and mistake the job's values for
    // garbage.
    if (!hasCaughtUp()) return;
    await this.attempt(() => this.compactSparseSegments());
    // A full disk has no room for a new log segment and two snapshots.
    if (diskPressure() || clock.monotonicMs() < this.retryAtMs) return;
    const isOk = await this.attempt(async () => {
      this.erasure ??= await this.nextErasure(options);
      return this.erasure === undefined || (await this.advance(this.erasure, options));
    });
    if (!isOk) this.retryAtMs = clock.monotonicMs() + Math.min(60_000, options.eraseWithinMs / 10);
  }

  /** Runs a step and reports any error to `onError`. Resolves to false if the step has failed or returned false. */
  private async attempt(step: () => Promise<unknown>): Promise<boolean> {
    try {
      this.assertRunning();
      return (await step()) !== false;
    } catch (cause) {
      // Damage is not reported here, because `ArchiveRepair` reports it. The compaction is retried after the repair.
      if (!(cause instanceof ArchiveDamaged)) this.options?.onError(cause);
      return false;
    }
  }

  private readonly assertRunning = (): void => {
    if (this.options === undefined) throw new Error("the compactor has been stopped");
  };

  /** Deletes the segments that the engine had dropped before its snapshot, but that a crash has left on disk. */
  private async dropOrphans(): Promise<void> {
    if (this.hasDroppedOrphans) return;
    this.hasDroppedOrphans = true;
    const { archive, replica } = this.parts;
    const { engine } = replica;
    const isOrphan = (n: number) => n < engine.archiveEnd.segment && engine.usageOfSegment(n) === undefined;
    const orphans = archive.segments().filter(isOrphan);
    if (orphans.length > 0) await archive.dropSegments(orphans);
  }

  private garbageBytes(segment: number): number {
    const liveBytes = this.garbage.liveBytes(segment);
    return liveBytes === undefined ? 0 : this.parts.archive.storedBytes(segment) - liveBytes;
  }

  private mayHaveGarbage(segment: number): boolean {
    const isUnknown = this.isTruncated(segment) || !this.garbage.isExact(segment);
    return this.garbageBytes(segment) > 0 || (isUnknown && this.parts.archive.storedBytes(segment) > 0);
  }

  /** Reports whether a segment has lost an unknown number of bytes, so that its size says nothing about its garbage. */
  private isTruncated(segment: number): boolean {
    return this.parts.repair.damage.get(segment)?.ranges.at(-1)?.end === restOfSegment;
  }

  private async compactSparseSegments(): Promise<void> {
    const { archive, replica, clock, diskPressure } = this.parts;
    const nowMs = clock.monotonicMs();
    if (replica.engine.appliedIndex === this.denseIndex && !diskPressure()) return;
    this.denseIndex = replica.engine.appliedIndex;
    const before = this.sparse;
    this.sparse = new Map();
    for (const number of archive.segments()) {
      if (!replica.engine.usageOfSegment(number)?.bytesMax || !this.isWorthCompacting(number)) continue;
      this.denseIndex = -1;
      const liveBytes = this.garbage.liveBytes(number) ?? 0;
      // The wait restarts while a segment's records keep being deleted, because it will probably be empty soon anyway.
      const known = before.get(number);
      const dueMs = nowMs + (diskPressure() ? 0 : quietMs);
      this.sparse.set(number, known?.liveBytes === liveBytes ? known : { liveBytes, dueMs });
    }
    const openSegment = replica.engine.archiveEnd.segment;
    const due = [...this.sparse].filter(([number, { dueMs }]) => dueMs <= nowMs && number !== openSegment);
    if (due.length === 0) return;
    for (const [, segment] of due) segment.dueMs = nowMs + quietMs;
    const replayedFrom = await this.firstReplayedSegment();
    // On a full disk, segments that a replay would append to are compacted in place. They cannot wait for a new
    // snapshot, because their garbage may be the reason why it does not fit.
    for (const [number] of due)
      if (number >= replayedFrom && diskPressure()) await this.attempt(() => this.compact(number, "compactInPlace"));
    for (const [number, segment] of due) {
      if (number >= replayedFrom) break;
      const compact = () => this.compact(number);
      const retryWithReserve = (cause: unknown) => {
        if (!(cause instanceof DiskFull) || this.options?.withReserve === undefined) throw cause;
        return this.options.withReserve(compact);
      };
      await this.attempt(() => compact().catch(retryWithReserve));
      segment.dueMs = clock.monotonicMs() + 6 * quietMs;
    }
  }

  /**
   * Returns the first segment to which a replay from the oldest snapshot would append. The files of this segment and of
   * later ones must not be replaced.
   */
  private async firstReplayedSegment(): Promise<number> {
    const { snapshots, snapshotter } = this.parts;
    // A running snapshot could delete the file that is read below.
    await snapshotter.settled();
    const oldest = (await snapshots.list()).at(-1);
    if (oldest !== undefined)
      for await (const chunk of snapshots.read(oldest)) return snapshotArchiveEnd(chunk).segment;
    return 0;
  }

  /** Rewrites a segment without its garbage. Resolves to false if the segment cannot be compacted yet. */
  private async compact(segment: number, method: "compact" | "compactInPlace" = "compact"): Promise<boolean> {
    const { archive, replica } = this.parts;
    await this.garbage.count(segment, this.assertRunning);
    const writtenOff = replica.engine.writtenOffJobs();
    if (!this.mayHaveGarbage(segment) && !(await this.mayHaveRemainsOf(writtenOff, segment))) return true;
    let isPinned = replica.engine.pinnedSegments.has(segment);
    if (isPinned || this.parts.repair.mayRecover(segment)) return false;
    let remainingBytes = this.isTruncated(segment) ? Number.POSITIVE_INFINITY : archive.storedBytes(segment);
    await archive[method](segment, async (records) => {
      const inUse = (await findInUse(replica.engine, archive, records)).map((isInUse) => isInUse !== false);
      this.assertRunning();
      // The segment can become pinned during the copy, if a job with a pending callback is deleted meanwhile.
      isPinned ||= inUse.includes(false) && replica.engine.pinnedSegments.has(segment);
      if (isPinned) return inUse.fill(true);
      // The engine still counts the values of a job that was deleted after its record was lost. They are therefore
      // overwritten with zeros, which keeps their size.
      for (const record of records)
        if (record.isValue && writtenOff.has(record.seq)) record.bytes = new Uint8Array(record.bytes.length);
      for (const [i, { bytes }] of records.entries())
        if (!inUse[i]) remainingBytes -= bytes.length + archiveRecordOverheadBytes;
      // Erasing cannot be undone, so the result is checked against the engine's own count of the bytes in use.
      if (remainingBytes < (replica.engine.usageOfSegment(segment)?.bytesMin ?? 0))
        throw new Error(`archive segment ${segment} was not compacted, because it would lose records that are in use`);
      // A replay or a rejoin can have made such a job's own record readable again. A marker of damage keeps its size too.
      return records.map((record, i) => (inUse[i] && this.isWrittenOff(record, writtenOff) ? "lost" : inUse[i]));
    });
    this.counters.compactions++;
    return !isPinned;
  }

  private isWrittenOff({ isValue, seq, bytes, place }: ArchivedRecord, jobs: ReadonlySet<number>): boolean {
    return !isValue && jobs.has(seq) && this.parts.replica.engine.isWrittenOff(bytes, place);
  }

  /** Reports whether a sealed segment may have the record of one of these jobs, or a value that is not overwritten yet. */
  private async mayHaveRemainsOf(jobs: ReadonlySet<number>, segment: number): Promise<boolean> {
    if (jobs.size === 0) return false;
    for await (const items of this.parts.archive.readRange({ segment, offset: 0, end: restOfSegment }))
      for (const item of items) {
        // Bytes that cannot be read now may be readable later.
        if ("skipTo" in item && item.lost !== undefined && !item.lost.isBlank) return true;
        if (!("place" in item) || !jobs.has(item.seq)) continue;
        if (item.isValue ? item.bytes.some((byte) => byte !== 0) : this.isWrittenOff(item, jobs)) return true;
      }
    return false;
  }

  /** Plans the next erasure, or returns undefined if none was requested and none would free enough space. */
  private async nextErasure(options: CompactorOptions): Promise<Erasure | undefined> {
    const { replica, log, snapshots } = this.parts;
    const graceMs = Math.min(quietMs, options.eraseWithinMs / 20);
    const history = (backupWaitMs?: number) =>
      new HistoryErasure(this.parts, graceMs, this.assertRunning, backupWaitMs);
    const index = replica.engine.erasureIndex;
    if (this.mustEraseAgain) [this.erasedIndex, this.mustEraseAgain] = [0, false];
    if (index > this.erasedIndex) {
      // After a restart, the previous process has usually replaced the log and the snapshots already.
      const isClean = log.firstIndex > index && (await snapshots.list()).every((one) => one.index >= index);
      return {
        index,
        history: isClean ? undefined : history(options.eraseWithinMs / 4),
        hasDerived: true,
        segments: undefined,
      };
    }
    if (!(await this.isWorthShrinking())) return undefined;
    return { index: 0, history: history(), hasDerived: true, segments: new Set() };
  }

  /** Continues an erasure as far as possible. Resolves to false if a step has to be retried after a delay. */
  private async advance(erasure: Erasure, { eraseDerived }: CompactorOptions): Promise<boolean> {
    const { archive, replica, log } = this.parts;
    if (erasure.history !== undefined && !(await erasure.history.advance())) return true;
    erasure.history = undefined;
    if (erasure.segments === undefined) {
      const replayedFrom = await this.firstReplayedSegment();
      this.garbage.countBySize();
      erasure.segments = new Set(archive.segments().filter((number) => number < replayedFrom));
    }
    const writtenOff = replica.engine.writtenOffSegments();
    for (const number of erasure.segments)
      if (!(this.mayHaveGarbage(number) || writtenOff.has(number)) || (await this.attempt(() => this.compact(number))))
        erasure.segments.delete(number);
    if (erasure.hasDerived && eraseDerived !== undefined) erasure.hasDerived = !(await this.attempt(eraseDerived));
    else erasure.hasDerived = false;
    // Old log entries can remain on a full disk, or for a follower that is catching up. The erasure then starts over.
    const isLogLeft = log.firstIndex <= erasure.index;
    if (isLogLeft || erasure.hasDerived || erasure.segments.size > 0) {
      // A damaged segment can wait for ever, so it must not hold up the next erasure.
      const isSuperseded = this.mustEraseAgain || replica.engine.erasureIndex > erasure.index;
      if (isLogLeft || erasure.index === 0 || isSuperseded) this.erasure = undefined;
      return false;
    }
    this.erasure = undefined;
    this.erasedIndex = Math.max(this.erasedIndex, erasure.index);
    this.backlog.finish(erasure.index);
    if (erasure.index > 0) this.counters.erasures++;
    this.finishedBytesPeak = 0;
    this.unavoidableExcessBytes = await this.excessSnapshotBytes();
    return true;
  }

  /** Reports whether the node is quiet, and new snapshots would free much more space than they take. */
  private async isWorthShrinking(): Promise<boolean> {
    const { replica, log, clock, snapshotter } = this.parts;
    const { engine } = replica;
    const { finishedBytes } = engine.archiveUsage;
    this.finishedBytesPeak = Math.max(this.finishedBytesPeak, finishedBytes);
    const { startMs, logBytes } = this.period;
    if (clock.monotonicMs() < startMs + quietMs) return false;
    this.period = { startMs: clock.monotonicMs(), logBytes: 0 };
    if (logBytes >= quietBytesMax || engine.appliedIndex === this.shrinkCheckedIndex) return false;
    // More snapshots would not free a log that the continuous backup still needs.
    if (snapshotter.deletableIndex < (snapshotter.latest?.index ?? 0)) return false;
    this.shrinkCheckedIndex = engine.appliedIndex;
    const excessBytes = await this.excessSnapshotBytes();
    this.unavoidableExcessBytes = Math.min(this.unavoidableExcessBytes, excessBytes);
    let gain = log.bytes + excessBytes - this.unavoidableExcessBytes;
    // Sparse segments count too, because they can be compacted only once both snapshots are newer than they are.
    for (const number of this.sparse.keys()) if (number < engine.archiveEnd.segment) gain += this.garbageBytes(number);
    // The search index shrinks only during an erasure, so that counts as a gain once half of the finished jobs are
    // gone.
    if (finishedBytes <= this.finishedBytesPeak / 2) gain += this.finishedBytesPeak - finishedBytes;
    return gain >= Math.max(shrinkBytesMin, 2 * engine.snapshotBytes);
  }

  private async excessSnapshotBytes(): Promise<number> {
    const { snapshots, replica } = this.parts;
    const { snapshotBytes } = replica.engine;
    return (await snapshots.list()).reduce((sum, { bytes }) => sum + Math.max(0, bytes - snapshotBytes), 0);
  }
}
