// Implements `ArchiveStore`. It coordinates the other files in this folder.

import type { Disk, DiskFile } from "../disk/disk.js";
import type { FailpointHook } from "../disk/failpoints.js";
import { DiskFull, type DiskPressure, type SpaceReserve } from "../disk/space.js";
import type { StorageIdentity } from "../format/identity.js";
import { encodeSegmentHeader, recordHeaderBytes, seedOf, segmentHeaderBytes } from "../format/segment.js";
import {
  ArchiveDamaged,
  type ArchivedRecord,
  type ArchiveExport,
  type ArchivePlace,
  type ArchiveStore,
  archiveRecordOverheadBytes,
  archiveSegmentBytesMax,
  type VisitRecord,
} from "./archive-store.js";
import { FileCache } from "./file-cache.js";
import { ArchiveFiles } from "./files.js";
import { writeFooter } from "./footer.js";
import { ArchiveLookup, type FinishedSegment } from "./lookup.js";
import { readDroppedMark } from "./marks.js";
import { checkedRecords, readRecords } from "./records.js";
import { openFinished, rebuildFooter, recreateTail, removeSegmentsFrom, reopenTail } from "./recovery.js";
import { archiveDirectory, archiveSegmentIdentity } from "./scan.js";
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
  /** Called when a reader finds damage. */
  onDamaged?: (error: ArchiveDamaged) => void;
}

/** The most files that stay open for reads. */
const openFilesMax = 64;

/**
 * Stores finished jobs in segment files. `append` only copies into a buffer. Everything else happens in the thread
 * pool, one step after the other: writing, finishing a segment with its footer, syncing and dropping. After a failed
 * step, the archive stops for good.
 *
 * A full disk does not count as a failure. When the reserve is used up too, records stay in their buffers, where `find`
 * and `read` see them, until `refill` finds room or their segment is dropped. Nothing can be lost meanwhile: `sync`
 * rejects with `DiskFull`, so no snapshot completes and the log keeps the entries from which replay writes the records
 * again.
 */
export class ArchiveSegments implements ArchiveStore, ArchiveExport, SpaceReserve {
  declare skipTo: ArchiveStore["skipTo"];
  declare backPressure: ArchiveStore["backPressure"];
  declare written: ArchiveStore["written"];
  declare readValue: ArchiveStore["readValue"];
  declare warm: ArchiveStore["warm"];
  declare compact: ArchiveStore["compact"];
  declare segments: ArchiveStore["segments"];
  declare storedBytes: ArchiveStore["storedBytes"];
  declare segmentBytes: ArchiveStore["segmentBytes"];
  declare location: ArchiveStore["location"];
  readonly #files: ArchiveFiles;
  /** Files that are open for reads. */
  readonly #cache: FileCache;
  readonly #lookup: ArchiveLookup;
  readonly #finished = new Map<number, FinishedSegment>();
  #tail: ArchiveTail | undefined;
  /** The segments whose last records are still in buffers, by number. This includes the open segment. */
  readonly #tails = new Map<number, ArchiveTail>();
  /** The highest segment that was ever dropped, or 0. */
  #lastDropped = 0;
  /** Readers that need all segments. `dropSegments` waits for them. */
  readonly #holds = new Set<Promise<void>>();
  #steps: Promise<void> = Promise.resolve();
  #failure: Error | undefined;
  /** Whether records wait in memory because the disk is full. */
  #isStalled = false;
  #rewound = false;
  #closed = false;

  private constructor(private readonly options: ArchiveSegmentsOptions) {
    const { disk, identity, directory = archiveDirectory, reserveBytes = archiveSegmentBytesMax } = options;
    this.#files = new ArchiveFiles(disk, directory, identity, reserveBytes);
    this.#cache = new FileCache(disk, openFilesMax);
    const tail = (): ArchiveTail | undefined => this.#tail;
    this.#lookup = new ArchiveLookup({
      get tail() {
        return tail();
      },
      tails: this.#tails,
      finished: this.#finished,
      files: this.#cache,
      path: (number) => this.#files.path(number),
      rebuild: (segment) => this.#rebuild(segment),
    });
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
    let sum = 0;
    for (const segment of this.#finished.values()) sum += segment.recordsBytes;
    return sum + (this.#tail?.end ?? 0);
  }

  /** The appended bytes that the operating system does not have yet. */
  get backlogBytes(): number {
    let sum = 0;
    for (const tail of this.#tails.values()) sum += tail.backlogBytes;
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
    return this.#step(async () => void (await this.#files.releaseReserve()));
  }

  async rewindTo(end: ArchivePlace): Promise<void> {
    if (this.#rewound)
      throw new Error("internal error: the store of finished jobs was rolled back twice during startup");
    const files = this.#files;
    const dropped = await readDroppedMark(files.disk, files.directory, files.identity);
    this.#lastDropped = typeof dropped === "object" ? dropped.segment : 0;
    const wasDropped = end.offset > 0 && end.segment <= this.#lastDropped;
    // Move the mark back first, because records that are truncated and written again are not durable until the next
    // sync.
    if (await files.disk.exists(`${files.directory}/synced`))
      await files.markSynced(wasDropped ? { segment: end.segment, offset: 0 } : end);
    for (const number of await removeSegmentsFrom(files, end, end.offset > 0 && !wasDropped))
      this.#finished.set(number, await openFinished(files, this.#cache, number));
    if (end.offset > 0) {
      const tail = wasDropped ? recreateTail(files, end) : await reopenTail(files, end);
      this.#tail = tail;
      this.#tails.set(end.segment, tail);
      if (wasDropped) await this.#write(tail, () => this.#writeHeader(tail));
    }
    this.#rewound = true;
  }

  append(place: ArchivePlace, seq: number, bytes: Uint8Array): void {
    if (this.#failure !== undefined) throw this.#failure;
    let tail = this.#tail;
    if (tail === undefined || tail.number !== place.segment) tail = this.#begin(place.segment);
    if (place.offset !== tail.end)
      throw new Error(
        `internal error: cannot store a finished job in file ${place.segment} at offset ${place.offset}, because the stored jobs end in file ${tail.number} at offset ${tail.end}`,
      );
    if (tail.put(seq, bytes)) void this.#write(tail, () => this.#flush(tail, false));
    this.options.failpoint?.("archive.append");
  }

  async find(seq: number): Promise<{ place: ArchivePlace; bytes: Uint8Array } | undefined> {
    this.#assertReady();
    let found = this.#lookup.buffered(seq);
    if (found === undefined) await this.findEach([seq], ({ place, bytes }) => (found = { place, bytes }));
    return found;
  }

  findEach(seqs: readonly number[], visit: VisitRecord): Promise<void> {
    this.#assertReady();
    return this.#lookup.findEach(seqs, visit).catch(this.#reportDamage);
  }

  async read(place: ArchivePlace): Promise<Uint8Array> {
    this.#assertReady();
    return (await this.#lookup.read(place).catch(this.#reportDamage)).bytes;
  }

  async *recordsBetween(
    from: ArchivePlace,
    to: ArchivePlace,
  ): AsyncIterable<ArchivedRecord> {
    this.#assertReady();
    this.#flushAll();
    await this.#step(async () => this.#assertWritten()); // Wait until all appended records are in their files.
    const numbers = [...new Set([...this.#finished.keys(), ...this.#tails.keys()])].filter(
      (number) => number >= from.segment && number <= to.segment,
    );
    for (const number of numbers.sort((a, b) => a - b)) {
      let offset = number === from.segment ? from.offset : 0;
      for (;;) {
        const segment = this.#finished.get(number) ?? this.#tails.get(number);
        if (segment === undefined) break; // It was dropped in the meantime.
        const end = number === to.segment ? to.offset : "recordsBytes" in segment ? segment.recordsBytes : segment.end;
        if (offset >= end) break;
        const path = this.#files.path(number);
        const found = await this.#cache
          .use(path, (file) => readRecords(file, segment, offset, end))
          .catch(this.#reportDamage);
        for (const one of found) yield { ...one, isValue: false };
        offset = found[found.length - 1].next;
      }
    }
  }

  async sync(): Promise<void> {
    this.#assertReady();
    this.#flushAll();
    const end = this.#tail === undefined ? undefined : { segment: this.#tail.number, offset: this.#tail.end };
    return this.#step(async () => {
      this.#assertWritten();
      this.options.failpoint?.("archive.beforeSync");
      await this.#files.sync((file) => this.#openFiles().has(file));
      if (end !== undefined) await this.#files.markSynced(end);
    });
  }

  recordsIn(segment: number): number {
    const finished = this.#finished.get(segment);
    return finished?.footer?.records ?? finished?.index?.count ?? this.#tails.get(segment)?.index.count ?? 0;
  }

  hold(): () => void {
    let release: () => void = () => {};
    const held = new Promise<void>((resolve) => {
      release = resolve;
    });
    this.#holds.add(held);
    return () => {
      this.#holds.delete(held);
      release();
    };
  }

  async *records(end: ArchivePlace): AsyncIterable<ArchivedRecord> {
    this.#assertReady();
    await this.sync();
    const open = this.#tail;
    const numbers = [...this.#finished.keys(), ...(open === undefined ? [] : [open.number])].sort((a, b) => a - b);
    for (const number of numbers) {
      if (number > end.segment || (number === end.segment && end.offset === 0)) break;
      const all = number === open?.number ? open.end : (this.#finished.get(number)?.recordsBytes ?? 0);
      try {
        yield* checkedRecords(this.#files, number, number === end.segment ? end.offset : all);
      } catch (cause) {
        this.#reportDamage(cause);
      }
    }
  }

  /** Reports a reader's error if it is damage, and rethrows it. */
  readonly #reportDamage = (cause: unknown): never => {
    if (cause instanceof ArchiveDamaged) this.options.onDamaged?.(cause);
    throw cause;
  };

  async dropSegments(segments: readonly number[]): Promise<void> {
    while (this.#holds.size > 0) await Promise.all(this.#holds);
    this.#assertReady();
    const open = this.#tail;
    if (open !== undefined && segments.includes(open.number)) {
      // The open segment is being dropped, so the next record starts a new one.
      this.#tail = undefined;
      this.#finish(open);
    }
    const dropped = segments.filter((number) => this.#finished.has(number));
    return this.#step(async () => {
      if (dropped.length === 0) return;
      this.#lastDropped = Math.max(this.#lastDropped, ...dropped);
      await this.#files.markDropped(dropped, this.#lastDropped);
      for (const number of dropped) {
        this.#finished.delete(number);
        this.#cache.forget(this.#files.path(number));
        const unwritten = this.#tails.get(number);
        this.#tails.delete(number);
        if (unwritten?.file !== undefined) this.#files.addUnsynced(unwritten.file); // This makes `remove` close it.
        if (unwritten === undefined || unwritten.file !== undefined) await this.#files.remove(number);
      }
      await this.#files.syncDirectory();
    });
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#flushAll();
    await this.#steps;
    try {
      if (this.#failure !== undefined) throw this.#failure;
    } finally {
      this.#failure ??= new Error("the store of finished jobs has already been closed");
      await this.#files.reserve.settled();
      this.#cache.close();
      for (const file of new Set([...this.#files.allUnsynced, ...this.#openFiles()])) await file.close();
    }
  }

  /** Returns the files that records are being written to. */
  #openFiles(): Set<DiskFile> {
    return new Set([...this.#tails.values()].flatMap((tail) => tail.file ?? []));
  }

  /** Opens the next segment. The previous one gets its footer. */
  #begin(number: number): ArchiveTail {
    if (!this.#rewound) throw new Error("rewindTo must be called before records are appended to the archive");
    const previous = this.#tail;
    if (previous !== undefined) {
      if (number < previous.number)
        throw new Error(
          `internal error: cannot start file ${number} of finished jobs while file ${previous.number} is still open`,
        );
      this.#finish(previous);
    }
    const header = encodeSegmentHeader(archiveSegmentIdentity(this.options.identity, number));
    const tail = new ArchiveTail(number, seedOf(header));
    this.#tail = tail;
    this.#tails.set(number, tail);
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

  #finish(tail: ArchiveTail): void {
    const segment: FinishedSegment = {
      number: tail.number,
      seed: tail.seed,
      recordsBytes: tail.end,
      footer: undefined,
      index: tail.index,
      firstSeqs: undefined,
    };
    this.#finished.set(tail.number, segment);
    void this.#write(tail, () => this.#flush(tail, true));
    void this.#write(tail, () => this.#writeFooter(tail, segment));
  }

  async #writeFooter(tail: ArchiveTail, segment: FinishedSegment): Promise<void> {
    const file = fileOf(tail);
    segment.footer = await this.#files.withReserve(() =>
      writeFooter(file, segmentHeaderBytes + tail.end, tail.index, tail.seed, tail.chain),
    );
    segment.index = undefined;
    this.#tails.delete(tail.number);
    this.#files.addUnsynced(file); // It is closed after the next sync.
  }

  /** Queues a write to a segment. While the disk is full it is left to `#catchUp`, which may also have done it already. */
  #write(tail: ArchiveTail, write: () => Promise<void>): Promise<void> {
    return this.#step(async () => {
      if (!this.#isStalled && this.#tails.has(tail.number)) await write().catch(this.#stall);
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
      for (const tail of [...this.#tails.values()]) {
        const finished = this.#finished.get(tail.number);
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
    for (const tail of this.#tails.values()) void this.#write(tail, () => this.#flush(tail, true));
  }

  async #flush(tail: ArchiveTail, all: boolean): Promise<void> {
    const file = fileOf(tail);
    const part = tail.takeUnwritten(all);
    if (part === undefined) return;
    try {
      await this.#files.write(file, part.buffers, segmentHeaderBytes + part.offset);
    } catch (error) {
      tail.notWritten(part);
      throw error;
    }
    tail.written(part);
  }

  /**
   * Rebuilds a footer while the archive is in use. If the records are damaged, only the caller fails, not the archive.
   */
  async #rebuild(segment: FinishedSegment): Promise<void> {
    let damaged: ArchiveDamaged | undefined;
    await this.#step(() =>
      rebuildFooter(this.#files, this.#cache, segment).catch((error) => {
        if (!(error instanceof ArchiveDamaged)) throw error;
        damaged = error;
      }),
    );
    if (damaged !== undefined) throw damaged;
  }

  #assertReady(): void {
    if (!this.#rewound) throw new Error("rewindTo must be called before the archive is used");
    if (this.#failure !== undefined) throw this.#failure;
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

function fileOf(tail: ArchiveTail): DiskFile {
  if (tail.file === undefined)
    throw new Error(`internal error: file ${tail.number} of finished jobs has not been created`);
  return tail.file;
}

if (archiveRecordOverheadBytes !== recordHeaderBytes)
  throw new Error("archiveRecordOverheadBytes does not match the file format");
