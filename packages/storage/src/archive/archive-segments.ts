// Implements `ArchiveStore`. It coordinates the other files in this folder.

import { type Disk, type DiskFile, isNoSpace } from "../disk/disk.js";
import type { FailpointHook } from "../disk/failpoints.js";
import { DiskFull, type DiskPressure, type SpaceReserve } from "../disk/space.js";
import type { StorageIdentity } from "../format/identity.js";
import { encodeSegmentHeader, headerProblem, kinds, recordHeaderBytes, segmentHeaderBytes } from "../format/segment.js";
import {
  ArchiveDamaged,
  type ArchivedRecord,
  type ArchiveLocation,
  type ArchivePatch,
  type ArchivePlace,
  type ArchiveRange,
  type ArchiveStore,
  archiveRecordOverheadBytes,
  archiveSegmentBytesMax,
  type CheckedItem,
  type DamagedRange,
  type KeepRecords,
  type LostRecord,
  type RepairableArchive,
  restOfSegment,
  type SegmentDamage,
  unknownSeq,
  type VisitDamage,
  type VisitRecord,
} from "./archive-store.js";
import { appendItems, type Batches, onlyKept, SegmentCopy } from "./compaction.js";
import { emptyTombstones, readDropped, saveDropped, tombstonePath } from "./dropped.js";
import { ArchiveFileReader, mismatchOf } from "./file-reader.js";
import { ArchiveFiles } from "./files.js";
import { isFooterIntact, writeFooter } from "./footer.js";
import { ArchiveLookup } from "./lookup.js";
import { applyPatches, damageAmong, mergeRanges, rangeAt } from "./patches.js";
import { readItems, readSegment, reporting } from "./records.js";
import { openFinished, removeSegments, reopenTail } from "./recovery.js";
import { archiveDirectory, archiveSegmentIdentity, archiveSegmentSeed, scanArchiveSegment } from "./scan.js";
import { isUnindexed, type Segment, SegmentSet } from "./segment-set.js";
import { Semaphore } from "./semaphore.js";
import { ArchiveTail } from "./tail.js";

export interface ArchiveSegmentsOptions {
  disk: Disk;
  identity: StorageIdentity;
  /** The default is `snapshots/archive`. */
  directory?: string;
  /**
   * The disk space reserved for acks on a full disk. The default is one segment. With 0, a full disk stops the archive.
   */
  reserveBytes?: number;
  failpoint?: FailpointHook;
  /** Called once, when the archive stops permanently. */
  onFailure?: (error: Error) => void;
}

/** Above this many bytes in buffers, `backPressure` asks callers to wait. */
const backlogBytesMax = 16 * 1024 * 1024;

/**
 * Stores finished jobs and values in segment files. `append` only copies into a buffer. Everything else happens in the
 * thread pool, one step after the other: writing, finishing a segment with its footer, syncing and dropping. After a
 * failed step, the archive stops for good. Compactions and repairs need a step only to replace the file.
 *
 * A full disk does not count as a failure. When the reserve is used up too, records stay in their buffers, where `find`
 * and `read` see them, until `refill` finds room or they are erased. Nothing can be lost meanwhile: `sync`
 * rejects with `DiskFull`, so no snapshot completes and the log keeps the entries from which replay writes the records
 * again.
 */
export class ArchiveSegments implements RepairableArchive, SpaceReserve {
  onDamaged: RepairableArchive["onDamaged"];
  readonly location: ArchiveLocation;
  readonly #files: ArchiveFiles;
  readonly #segments: SegmentSet;
  readonly #lookup: ArchiveLookup;
  readonly #reader: ArchiveFileReader;
  /** The segment that receives the next record. It has no tail until something is appended to it. */
  #openNumber = 1;
  /** Readers that need all records. `dropSegments` and `compact` wait for them. */
  #holds = 0;
  readonly #waitingForHolds: (() => void)[] = [];
  readonly #compactions = new Semaphore(1);
  #repairing: Promise<unknown> | undefined;
  #steps: Promise<void> = Promise.resolve();
  #failure: Error | undefined;
  /** Whether records wait in memory because the disk is full. */
  #isStalled = false;
  /** No snapshot depends on the records after this place, so replay writes them again after a crash. */
  #synced: ArchivePlace = { segment: 1, offset: 0 };
  #rewound = false;
  #closed = false;

  private constructor(private readonly options: ArchiveSegmentsOptions) {
    const { disk, identity, directory = archiveDirectory, reserveBytes = archiveSegmentBytesMax } = options;
    this.location = { directory, clusterId: identity.clusterId, shard: identity.shard };
    this.#files = new ArchiveFiles(disk, this.location, reserveBytes);
    this.#segments = new SegmentSet(this.#files, (place) => this.onDamaged?.(place));
    this.#lookup = new ArchiveLookup(this.#segments);
    this.#reader = new ArchiveFileReader(disk, this.location);
  }

  static async open(options: ArchiveSegmentsOptions): Promise<ArchiveSegments> {
    const archive = new ArchiveSegments(options);
    const { directory } = archive.#files;
    for (const name of await options.disk.list(directory))
      if (name.endsWith(".tmp")) await options.disk.remove(`${directory}/${name}`);
    void archive.refill();
    return archive;
  }

  get bytes(): number {
    let sum = this.#segments.tail === undefined ? 0 : this.segmentBytes(this.#openNumber);
    for (const number of this.#segments.finished.keys()) sum += this.segmentBytes(number);
    return sum;
  }

  segments(): number[] {
    const { dropped, tail } = this.#segments;
    return dropped.othersBetween(1, this.#openNumber - (tail === undefined ? 1 : 0));
  }

  storedBytes(number: number): number {
    return (this.#segments.get(number)?.end ?? 0) - this.erasedBytes(number);
  }

  erasedBytes(number: number): number {
    const segment = this.#segments.get(number);
    return (segment?.gaps ?? segment?.footer)?.erasedBytes ?? 0;
  }

  segmentBytes(number: number): number {
    const segment = this.#segments.get(number);
    return segment === undefined ? 0 : segment.end - (segment.gaps ?? segment.footer!).holeBytes;
  }

  /** The appended bytes that the operating system does not have yet. */
  get backlogBytes(): number {
    let sum = 0;
    for (const tail of this.#segments.tails.values()) sum += tail.backlogBytes;
    return sum;
  }

  get pressure(): DiskPressure {
    if (this.#isStalled) return "exhausted";
    return this.options.reserveBytes === 0 ? "none" : this.#files.reserve.pressure;
  }

  async refill(): Promise<void> {
    if (this.options.reserveBytes === 0 || this.#closed) return;
    if (this.#isStalled) await this.#step(() => this.#catchUp()).catch(() => {}); // `onFailure` gets the error.
    if (!this.#isStalled && !this.#closed) await this.#files.reserve.refill().catch((error) => this.#fail(error));
  }

  /** Turns the reserve into free space, for a snapshot that lets the log be deleted. */
  releaseReserve(): Promise<void> {
    return this.#step(async () => void (await this.#files.reserve.release()));
  }

  async rewindTo(end: ArchivePlace, hasPeers = false): Promise<void> {
    if (this.#rewound)
      throw new Error("internal error: the store of finished jobs was rolled back twice during startup");
    const files = this.#files;
    const segments = this.#segments;
    const { dropped } = await readDropped(files.disk, this.location);
    const hasTail = end.offset > 0 && !dropped.has(end.segment);
    dropped.removeFrom(end.segment);
    segments.dropped = dropped;
    if (dropped.isUnsaved) await emptyTombstones(files.disk, this.location);
    for (const number of dropped.othersBetween(1, end.segment - 1))
      segments.finished.set(number, await openFinished(files, segments, number));
    // Move the mark back first, because records that are truncated and written again are not durable until the next
    // sync.
    if (await files.disk.exists(`${files.directory}/synced`))
      await files.markSynced(hasTail ? end : { segment: end.segment, offset: 0 });
    const isKept = (number: number) =>
      number < end.segment ? !dropped.has(number) : number === end.segment && hasTail;
    await removeSegments(files, isKept);
    this.#openNumber = Math.max(1, end.segment);
    segments.tail = hasTail ? await reopenTail(files, end, hasPeers) : undefined;
    this.#synced = { ...end };
    this.#rewound = true;
    if (segments.tail !== undefined) segments.tails.set(end.segment, segments.tail);
    else if (end.offset > 0) {
      // The snapshot ends in a segment that was dropped later. Replay appends to it and drops it again.
      this.skipTo(end);
      this.#flushAll();
      await this.#step(async () => {});
    }
  }

  append(place: ArchivePlace, seq: number, bytes: Uint8Array, isValue = false): void {
    if (this.#failure !== undefined) throw this.#failure;
    let tail = this.#segments.tail;
    if (tail === undefined || tail.number !== place.segment || tail.end !== place.offset) {
      this.skipTo(place);
      tail = this.#segments.tail ?? this.#begin();
    }
    if (tail.put(seq, bytes, isValue)) this.#flushFull(tail);
    this.options.failpoint?.("archive.append");
  }

  skipTo(place: ArchivePlace, lost?: LostRecord): void {
    const { segment, offset } = place;
    this.#assertReady();
    const segments = this.#segments;
    const end = this.#end;
    if (isBefore(place, end))
      throw new Error(
        `internal error: cannot append to archive segment ${segment} at offset ${offset}, because the archive ends in segment ${end.segment} at offset ${end.offset}`,
      );
    if (segment > end.segment) {
      this.#finishTail();
      segments.dropped.add(this.#openNumber, segment - 1);
      this.#openNumber = segment;
    }
    if (offset === (segments.tail?.end ?? 0)) return;
    const tail = segments.tail ?? this.#begin();
    tail.skipTo(offset, lost);
    if (lost !== undefined) segments.indexChanged();
    if (offset === restOfSegment) this.#finishTail();
    else this.#flushFull(tail);
  }

  backPressure(): Promise<void> | undefined {
    if (this.backlogBytes <= backlogBytesMax || this.#isStalled || this.#failure !== undefined) return undefined;
    this.#flushAll();
    return this.#steps;
  }

  async written(): Promise<void> {
    this.#assertReady();
    if (this.backlogBytes === 0 && !this.#segments.dropped.isUnsaved) return;
    this.#flushAll();
    return this.#step(async () => {
      this.#assertWritten();
      if (this.#segments.dropped.isUnsaved) await this.#syncFiles();
    });
  }

  readValue(place: ArchivePlace, seq: number, length: number): Uint8Array | undefined {
    this.#assertReady();
    const { tails, finished, dropped } = this.#segments;
    const tail = tails.get(place.segment);
    if (tail === undefined && !finished.has(place.segment) && dropped.has(place.segment)) return undefined;
    if (tail?.gaps.endOfGapAt(place.offset) !== undefined) return undefined;
    try {
      const buffered = tail?.peek(place.offset);
      if (buffered === undefined) return this.#reader.readValue(place, seq, length);
      const mismatch = mismatchOf(buffered, seq, length);
      if (mismatch !== undefined) throw new ArchiveDamaged(place.segment, place.offset, mismatch);
      return buffered.body;
    } catch (cause) {
      return this.#reportDamage(cause);
    }
  }

  async warm(values: readonly { place: ArchivePlace; length: number }[]): Promise<void> {
    if (this.#rewound && !this.#closed) await this.#lookup.warm(values);
  }

  async find(seq: number): Promise<{ place: ArchivePlace; bytes: Uint8Array } | undefined> {
    this.#assertReady();
    let found = this.#lookup.buffered(seq);
    if (found === undefined) await this.findEach([seq], ({ place, bytes }) => (found = { place, bytes }));
    return found;
  }

  findEach(seqs: readonly number[], visit: VisitRecord, onDamaged?: VisitDamage): Promise<void> {
    this.#assertReady();
    return this.#lookup.findEach(seqs, visit, (seq, damage) => {
      this.onDamaged?.(damage);
      if (onDamaged === undefined) throw damage;
      onDamaged(seq, damage);
    });
  }

  async read(place: ArchivePlace): Promise<Uint8Array> {
    this.#assertReady();
    const record = await this.#lookup.read(place);
    if (record === undefined) throw new ArchiveDamaged(place.segment, place.offset, "the record was erased");
    return record instanceof ArchiveDamaged ? this.#reportDamage(record) : record.bytes;
  }

  async *recordsBetween(
    from: ArchivePlace,
    to: ArchivePlace,
    { values = false, onDamaged }: Parameters<ArchiveStore["recordsBetween"]>[2] = {},
  ): AsyncIterable<ArchivedRecord> {
    const end = this.#end;
    await this.written();
    for await (const items of readItems(this.#segments, from, isBefore(end, to) ? end : to, values))
      for (const item of items) {
        if ("place" in item) yield item;
        else if (item.lost !== undefined && (values || !item.lost.isValue)) onDamaged?.(item.lost);
      }
  }

  async sync(): Promise<void> {
    this.#assertReady();
    this.#flushAll();
    const end = this.#end;
    return this.#step(async () => {
      this.#assertWritten();
      this.options.failpoint?.("archive.beforeSync");
      await this.#syncFiles();
      this.#synced = end;
      if (end.segment > 1 || end.offset > 0) await this.#files.markSynced(end);
    });
  }

  hold(): () => void {
    let isHeld = true;
    this.#holds++;
    return () => {
      if (isHeld && --this.#holds === 0) for (const resume of this.#waitingForHolds.splice(0)) resume();
      isHeld = false;
    };
  }

  async *records(end: ArchivePlace, { from = { segment: 1, offset: 0 } } = {}): AsyncIterable<CheckedItem> {
    const own = this.#end;
    // The engine can seal a segment before anything is appended to the next one.
    const last = { ...end };
    const to = last.offset === 0 && last.segment > own.segment ? own : last;
    await this.written();
    let reached = from;
    for await (const items of readItems(this.#segments, from, to, true))
      for (const item of items) {
        reached = "skipTo" in item ? item.skipTo : item.place;
        yield item;
      }
    // The last segment may be dropped or still empty.
    if (reached.segment < last.segment || (reached === from && isBefore(from, last))) yield { skipTo: last };
  }

  /** Reports a reader's error if it is damage, and rethrows it. */
  readonly #reportDamage = (cause: unknown): never => {
    if (cause instanceof ArchiveDamaged) this.onDamaged?.(cause);
    throw cause;
  };

  readRange(range: ArchiveRange): AsyncIterable<CheckedItem[]> {
    return reporting(this.#segments, this.#readWhileOpen(range));
  }

  async *#readWhileOpen(range: ArchiveRange): AsyncIterable<CheckedItem[]> {
    this.#assertOpen();
    for await (const items of readSegment(this.#segments, range)) {
      yield items;
      this.#assertOpen();
    }
  }

  unindexedSegments(): readonly number[] {
    return this.#segments.unindexed();
  }

  async check(number: number, pace?: (bytes: number) => Promise<void>): Promise<SegmentDamage> {
    const segments = this.#segments;
    const ranges: DamagedRange[] = [];
    if (segments.get(number) === undefined) return { ranges, hasDamagedMetadata: false };
    segments.cache.forget(this.#files.path(number)); // An open file would hide that it has been deleted or replaced.
    if (segments.get(number)?.isTruncated) await segments.reload(number);
    const end = segments.tail?.number === number ? segments.tail.end : restOfSegment;
    for await (const items of this.#readWhileOpen({ segment: number, offset: 0, end })) {
      for (const range of damageAmong(items)) ranges.push(range);
      await pace?.(items.reduce((sum, item) => sum + recordHeaderBytes + ("place" in item ? item.bytes.length : 0), 0));
    }
    const isIntact = await segments.use(number, async (segment, file) => {
      const { footer, seed } = segment;
      const tail = segments.tails.get(number);
      if (tail?.hasHeader === false) return true;
      // The index lacks jobs that were unreadable when it was built, but are readable now.
      if (isUnindexed(segment) && !ranges.some(({ seq, isValue }) => seq === unknownSeq && !isValue)) return false;
      if (headerProblem(await file.read(0, segmentHeaderBytes), archiveSegmentIdentity(this.location, number)))
        return false;
      return tail !== undefined || (footer !== undefined && isFooterIntact(file, footer, seed));
    });
    return { ranges, hasDamagedMetadata: isIntact === false };
  }

  /**
   * Reads a segment in order to rewrite it. Throws at unreadable bytes that are neither patched nor given up, because the
   * old file may have their only copy.
   */
  async *#readPatched(
    segment: number,
    offset = 0,
    end = restOfSegment,
    patches: readonly ArchivePatch[] = [],
    givenUp: readonly ArchiveRange[] = [],
  ): Batches {
    for await (const items of this.#readWhileOpen({ segment, offset, end })) {
      const patched = items.flatMap((item) =>
        "place" in item || !item.lost ? item : applyPatches(item.lost, patches),
      );
      for (const lost of damageAmong(patched))
        if (!lost.isBlank && (rangeAt(givenUp, lost.offset)?.end ?? 0) < lost.end)
          this.#reportDamage(new ArchiveDamaged(segment, lost.offset, lost.what));
      yield patched;
    }
  }

  async repair(number: number, patches: readonly ArchivePatch[], givenUp: readonly ArchiveRange[] = []): Promise<void> {
    this.#assertOpen();
    const segment = this.#segments.get(number);
    const tail = this.#segments.tails.get(number);
    if (segment === undefined) return;
    const repairing = this.#withCopy(number, "repair.tmp", async (copy) => {
      await copy.append(this.#readPatched(number, 0, tail?.end, patches, mergeRanges(givenUp)));
      if (tail !== undefined) return this.#replaceTail(tail, copy);
      const repaired = await copy.finish();
      await this.#commit(segment, () => this.#replace(repaired, copy));
    });
    this.#repairing = repairing.catch(() => {});
    await repairing.catch((cause) => Promise.reject(isNoSpace(cause) ? new DiskFull() : cause));
  }

  /** Adds the newest records to the copy of a segment that is still being written, and continues in that copy. */
  async #replaceTail(old: ArchiveTail, copy: SegmentCopy): Promise<void> {
    const files = this.#files;
    const segments = this.#segments;
    const { number } = old;
    const { tail } = copy;
    let failure: unknown;
    await this.#step(async () => {
      try {
        if (segments.tails.get(number) !== old) throw replacedMeanwhile(number);
        await copy.append(this.#readPatched(number, tail.end, old.end));
        await copy.file.sync();
      } catch (cause) {
        failure = cause; // Nothing has changed yet, so the archive keeps working.
        return;
      }
      await segments.change(number, async () => {
        await files.withReserve(() => files.disk.rename(copy.file.path, files.path(number)));
        tail.file = await files.disk.open(files.path(number), "write");
        // Nothing is written during a step, so the records that have arrived since it began are all in buffers.
        while (tail.end < old.end) {
          const { kind, index, body } = old.peek(tail.end)!;
          tail.put(index, body, kind === kinds.value);
        }
        segments.tails.set(number, tail);
        if (segments.tail === old) segments.tail = tail;
        else segments.finished.set(number, segmentOf(tail));
        this.#reader.closeSegment(number);
      });
      if (old.file !== undefined) files.addUnsynced(old.file); // This makes `abandon` close it.
      await files.abandon(number);
      await files.syncDirectory();
      await this.#catchUp(); // The writes that were queued for the old tail do nothing.
    });
    if (failure !== undefined) throw failure;
  }

  async dropSegments(numbers: readonly number[]): Promise<void> {
    while (this.#isHeld) await this.#holdsReleased();
    this.#assertReady();
    if (numbers.includes(this.#openNumber)) this.#finishTail();
    const closed = numbers.filter((number) => number >= 1 && number < this.#openNumber);
    return this.#step(async () => {
      const { dropped } = this.#segments;
      const fresh = [...new Set(closed)].filter((number) => !dropped.has(number));
      if (fresh.length === 0) return;
      for (const number of fresh) await this.#segments.change(number, () => this.#bury(number));
      await this.#files.syncDirectory();
      try {
        this.#assertWritten();
        await this.#syncFiles((save) => save());
      } catch (error) {
        if (!(error instanceof DiskFull || isNoSpace(error))) throw error;
        await emptyTombstones(this.#files.disk, this.location); // The next sync saves the list.
      }
    });
  }

  /** Forgets a segment, closes its file and renames it to a tombstone. */
  async #bury(number: number): Promise<void> {
    const files = this.#files;
    const { finished, tails, dropped } = this.#segments;
    const path = files.path(number);
    if (await files.disk.exists(path))
      await files.withReserve(() => files.disk.rename(path, tombstonePath(this.location, number)));
    const unwritten = tails.get(number)?.file;
    if (unwritten !== undefined) files.addUnsynced(unwritten); // This makes `abandon` close it.
    finished.delete(number);
    tails.delete(number);
    dropped.add(number);
    this.#reader.closeSegment(number);
    await files.abandon(number);
  }

  /** Finishes a segment and runs a compaction of it, unless it has been dropped. Only one runs at a time. */
  #runCompaction(number: number, run: (segment: Segment) => Promise<void>): Promise<void> {
    return this.#compactions.run(async () => {
      while (this.#isHeld) await this.#holdsReleased();
      this.#assertOpen();
      if (number === this.#openNumber) this.#finishTail();
      await this.#step(async () => {}); // Wait for the segment's footer.
      if (this.#segments.get(number)?.isTruncated) await this.#segments.reload(number);
      const segment = this.#segments.finished.get(number);
      if (segment === undefined) return;
      await run(segment).catch((cause) => {
        if (!this.#segments.dropped.has(number)) throw isNoSpace(cause) ? new DiskFull() : cause;
      });
    });
  }

  /** Runs the step in which a compaction takes effect. */
  async #commitCompaction(segment: Segment, commit: () => Promise<void>): Promise<void> {
    // A backup that has started in the meantime can need records that `keep` has given up since.
    while (this.#isHeld) await this.#holdsReleased();
    await this.#commit(segment, commit);
  }

  /** Runs a step that replaces a finished segment. Throws if something else has replaced or dropped it first. */
  async #commit(segment: Segment, commit: () => Promise<void>): Promise<void> {
    this.#assertOpen();
    let isCurrent = false;
    await this.#step(async () => {
      isCurrent = this.#segments.finished.get(segment.number) === segment;
      if (isCurrent) await commit();
    });
    if (!isCurrent) throw replacedMeanwhile(segment.number);
  }

  compact(number: number, keep: KeepRecords): Promise<void> {
    return this.#runCompaction(number, async (segment) => {
      if (this.#segments.tails.has(number)) throw new DiskFull();
      await this.#withCopy(number, "tmp", async (copy) => {
        await copy.append(onlyKept(this.#readPatched(number), keep));
        const compacted = await copy.finish();
        await this.#commitCompaction(segment, () => this.#replace(compacted, copy));
      });
    });
  }

  /** Creates a temporary file for a segment, and deletes it afterwards unless `run` has renamed it. */
  async #withCopy(number: number, extension: string, run: (copy: SegmentCopy) => Promise<void>): Promise<void> {
    const { disk } = this.#files;
    const file = await disk.open(`${this.#files.path(number)}.${extension}`, "create");
    try {
      await run(new SegmentCopy(this.location, number, file));
    } finally {
      await file.close();
      if (await disk.exists(file.path)) await disk.remove(file.path);
    }
  }

  async #replace(segment: Segment, { file }: SegmentCopy): Promise<void> {
    const { number } = segment;
    const files = this.#files;
    await this.#segments.change(number, async () => {
      await files.withReserve(() => files.disk.rename(file.path, files.path(number)));
      this.#segments.finished.set(number, segment);
      this.#reader.closeSegment(number);
    });
    await files.abandon(number);
    await files.syncDirectory();
  }

  compactInPlace(number: number, keep: KeepRecords): Promise<void> {
    return this.#runCompaction(number, async (segment) => {
      const synced = this.#synced;
      if (!isBefore(synced, { segment: number, offset: segment.end })) return;
      const start = synced.segment === number ? synced.offset : 0;
      const kept = await this.#segments.use(number, ({ seed }, file) =>
        scanArchiveSegment(file, seed, { limit: start }),
      );
      // A repair can have left a gap across the synced place, whose header must not be rewritten.
      if (kept === undefined || kept.cutGap !== undefined) return;
      const compacted = new ArchiveTail(number, segment.seed, kept);
      await appendItems(compacted, onlyKept(this.#readPatched(number, start), keep));
      if (compacted.gaps.erasedBytes <= this.erasedBytes(number)) return;
      await this.#commitCompaction(segment, async () => {
        // After another sync, the log may no longer have the records that would be cut off.
        if (this.#synced !== synced) return;
        await this.#segments.change(number, () => this.#replaceEnd(compacted, start));
        await this.#catchUp();
      });
    });
  }

  /** Cuts off the old end of a segment's file. The new end then waits for room, like any records on a full disk. */
  async #replaceEnd(tail: ArchiveTail, start: number): Promise<void> {
    const files = this.#files;
    const { number } = tail;
    const old = this.#segments.tails.get(number);
    tail.hasHeader = old?.hasHeader ?? true;
    tail.file = old ? old.file : (files.unsynced(number) ?? (await files.disk.open(files.path(number), "write")));
    if (tail.file !== undefined) files.addUnsynced(tail.file);
    this.#segments.tails.set(number, tail);
    this.#segments.finished.set(number, segmentOf(tail));
    this.#reader.closeSegment(number);
    this.#isStalled = true;
    if (tail.hasHeader) await fileOf(tail).truncate(segmentHeaderBytes + start);
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    for (const resume of this.#waitingForHolds.splice(0)) resume();
    this.#flushAll();
    if (this.#repairing !== undefined) await this.#repairing;
    await this.#compactions.run(() => this.#steps);
    try {
      if (this.#failure !== undefined) throw this.#failure;
    } finally {
      this.#failure ??= new Error(alreadyClosed);
      await this.#files.reserve.settled();
      this.#segments.cache.close();
      this.#reader.close();
      for (const file of new Set([...this.#files.allUnsynced, ...this.#openFiles()])) await file.close();
    }
  }

  /** The place of the next record. */
  get #end(): ArchivePlace {
    return { segment: this.#openNumber, offset: this.#segments.tail?.end ?? 0 };
  }

  get #isHeld(): boolean {
    return this.#holds > 0 && !this.#closed;
  }

  #holdsReleased(): Promise<void> {
    return new Promise((resolve) => this.#waitingForHolds.push(resolve));
  }

  /** Returns the files that records are being written to. */
  #openFiles(): Set<DiskFile> {
    return new Set([...this.#segments.tails.values()].flatMap((tail) => tail.file ?? []));
  }

  /**
   * Syncs the segments, and then saves the list of dropped ones. The order matters, because a segment that replay has
   * created again leaves that list.
   */
  async #syncFiles(attempt = (save: () => Promise<void>) => this.#files.withReserve(save)): Promise<void> {
    const { dropped } = this.#segments;
    await this.#files.sync((file) => this.#openFiles().has(file));
    if (dropped.isUnsaved) await attempt(() => saveDropped(this.#files.disk, this.location, dropped));
  }

  /** Creates the open segment. */
  #begin(): ArchiveTail {
    const tail = new ArchiveTail(this.#openNumber, archiveSegmentSeed(this.location, this.#openNumber));
    this.#segments.tail = tail;
    this.#segments.tails.set(tail.number, tail);
    void this.#write(tail, () => this.#writeHeader(tail));
    return tail;
  }

  async #writeHeader(tail: ArchiveTail): Promise<void> {
    if (tail.hasHeader) return;
    const header = encodeSegmentHeader(archiveSegmentIdentity(this.options.identity, tail.number));
    tail.file ??= await this.#files.create(tail.number);
    await this.#files.write(tail.file, [header], 0);
    tail.hasHeader = true;
  }

  /** Gives the open segment its footer, if it has any records. The next record starts a new segment. */
  #finishTail(): void {
    const { tail } = this.#segments;
    if (tail === undefined) return;
    const { number } = tail;
    const segment = segmentOf(tail);
    this.#segments.finished.set(number, segment);
    this.#segments.tail = undefined;
    this.#openNumber = number + 1;
    void this.#write(tail, () => this.#flush(tail, true));
    void this.#write(tail, () => this.#writeFooter(tail, segment));
  }

  async #writeFooter(tail: ArchiveTail, segment: Segment): Promise<void> {
    const file = fileOf(tail);
    segment.footer = await this.#files.withReserve(() => writeFooter(file, tail, tail.seed));
    segment.index = undefined;
    this.#segments.limitGapLists(segment);
    this.#segments.tails.delete(tail.number);
    this.#files.addUnsynced(file); // It is closed after the next sync.
  }

  /** Queues a write to a segment. While the disk is full it is left to `#catchUp`, which may also have done it already. */
  #write(tail: ArchiveTail, write: () => Promise<void>): Promise<void> {
    return this.#step(async () => {
      if (!this.#isStalled && this.#segments.tails.get(tail.number) === tail) await write().catch(this.#stall);
    });
  }

  readonly #stall = (error: unknown): void => {
    if (!this.#survives(error)) throw error;
    this.#isStalled = true;
  };

  #survives(error: unknown): boolean {
    return error instanceof DiskFull && this.options.reserveBytes !== 0;
  }

  /** Writes what a full disk has held back, as far as there is room now. */
  async #catchUp(): Promise<void> {
    try {
      for (const tail of [...this.#segments.tails.values()]) {
        const finished = this.#segments.finished.get(tail.number);
        await this.#writeHeader(tail);
        await this.#flush(tail, true);
        if (finished !== undefined) await this.#writeFooter(tail, finished);
      }
      this.#isStalled = false;
    } catch (error) {
      this.#stall(error);
    }
  }

  #assertWritten(): void {
    if (this.#isStalled) throw new DiskFull();
  }

  #flushAll(): void {
    for (const tail of this.#segments.tails.values()) void this.#write(tail, () => this.#flush(tail, true));
  }

  #flushFull(tail: ArchiveTail): void {
    void this.#write(tail, () => this.#flush(tail, false));
  }

  #flush(tail: ArchiveTail, all: boolean): Promise<void> {
    const file = fileOf(tail);
    return tail.flush(all, (buffers, offset) => this.#files.write(file, buffers, segmentHeaderBytes + offset));
  }

  #assertReady(): void {
    if (!this.#rewound) throw new Error("rewindTo must be called before the archive is used");
    if (this.#failure !== undefined) throw this.#failure;
  }

  #assertOpen(): void {
    this.#assertReady();
    if (this.#closed) throw new Error(alreadyClosed);
  }

  /** Queues a step. The first step that fails stops the archive, unless the disk was merely full. */
  #step(run: () => Promise<void>): Promise<void> {
    const done = this.#steps.then(async () => {
      if (this.#failure !== undefined) throw this.#failure;
      await run();
    });
    this.#steps = done.catch((error) => (this.#survives(error) ? undefined : this.#fail(error)));
    return done;
  }

  #fail(error: unknown): void {
    if (this.#failure !== undefined) return;
    this.#failure = error instanceof Error ? error : new Error(String(error));
    this.options.onFailure?.(this.#failure);
  }
}

const alreadyClosed = "the store of finished jobs has already been closed";

function replacedMeanwhile(number: number): ArchiveDamaged {
  return new ArchiveDamaged(number, 0, "the segment has changed while it was being rewritten");
}

function isBefore(a: ArchivePlace, b: ArchivePlace): boolean {
  return a.segment < b.segment || (a.segment === b.segment && a.offset < b.offset);
}

function segmentOf({ number, seed, end, values, index, gaps }: ArchiveTail): Segment {
  return { number, seed, end, values, index, gaps };
}

function fileOf(tail: ArchiveTail): DiskFile {
  if (tail.file === undefined)
    throw new Error(`internal error: file ${tail.number} of finished jobs has not been created`);
  return tail.file;
}

if (archiveRecordOverheadBytes !== recordHeaderBytes)
  throw new Error("archiveRecordOverheadBytes does not match the file format");
