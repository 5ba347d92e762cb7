// Implements `LogStore` with preallocated segment files. This is the default backend.
//
// A segment is filled with zeros before it is used, because overwriting them makes a small sync faster than appending
// does, and cannot fail for lack of space. For large records, the zeros would only double the writes. So while records
// are large and the disk has plenty of room, a full segment grows instead of being closed. If the disk fills up
// meanwhile, the log continues in the next preallocated segment.

import { isNoSpace } from "../disk/disk.js";
import type { FailpointHook } from "../disk/failpoints.js";
import type { DiskPressure, SpaceReserve } from "../disk/space.js";
import { pastEndOfFile, toEndOfBlock, writeZeros } from "../format/preallocate.js";
import { aligned, alignmentOf, encodeRecord, kinds, segmentHeaderBytes } from "../format/segment.js";
import type { BatchIndex } from "./batch-index.js";
import { BatchEncoder, type LogPosition } from "./batch-record.js";
import { type Append, GroupCommit } from "./group-commit.js";
import type { HardStateFile, HardStateOptions } from "./hard-state.js";
import { type LogSegment, openedSegment, readEntries } from "./log-segment.js";
import { type HardState, LogCounters, type LogFound, type LoggedEntry, type LogStore } from "./log-store.js";
import { logSegmentIdentity, logSegmentName } from "./segment-log-scan.js";
import { SegmentReserve, type Spare } from "./segment-reserve.js";

export interface SegmentLogOptions extends HardStateOptions {
  /** The default is `log`. */
  directory?: string;
  /**
   * Opens a log that has lost its end instead of throwing `LogEndLost`, and reports the loss in `found.lostEnd`. Never
   * set it for a node that has peers, because that node would vote without the entries that it has acknowledged.
   */
  acceptLostEnd?: boolean;
  /**
   * With false, nothing is synced, and promises resolve when the operating system has the bytes. The default is true.
   */
  durable?: boolean;
  /**
   * The preallocated size of a segment; the default is 24 MiB. Each segment costs one sync and that many bytes of zeros.
   * The space kept for acks on a full disk is a multiple of it.
   */
  segmentBytes?: number;
  /** A full segment grows while the average record has at least this size. The default is 32 KiB. */
  largeRecordBytes?: number;
  /** The number of preallocated segments. The default is 2. */
  reserveSegments?: number;
  failpoint?: FailpointHook;
  /** The clock that measures syncs. Without it, all durations are 0. */
  monotonicMs?: () => number;
  /**
   * While the average sync takes less than this, a single small record is synced on the calling thread, because waking
   * two threads takes as long as syncing a fast disk. With the default of 0, every sync runs in the thread pool.
   */
  inlineSyncMsMax?: number;
  /** Called once, when the log stops permanently. */
  onFailure?: (error: Error) => void;
}

/** A server's largest entry has about 20 MiB, and must fit into a preallocated segment when the disk is full. */
export const logSegmentBytesDefault = 24 * 1024 * 1024;
/** A segment grows to at most this many times its preallocated size, so that old entries can still be deleted soon. */
const growthFactor = 6;
const largeRecordBytesDefault = 32 * 1024;
/** The space kept at the end of a segment for the record that closes it. */
const closingBytes = 64;
/**
 * The largest record that is synced on the calling thread. Under load records are larger, and a sync in the thread pool
 * leaves the thread free to collect the next one.
 */
const inlineBytesMax = 4096;

/** The state that `openSegmentLog` has recovered from the files. */
export interface OpenedLog {
  segments: LogSegment[];
  spares: Spare[];
  index: BatchIndex;
  last: LogPosition;
  hardState: HardState | undefined;
  hardStateFile: HardStateFile;
  chain: number;
  found: LogFound;
}

/**
 * Each batch becomes one record. It is written with `writev` on the calling thread, and then synced in the thread pool
 * while the next batch is collected (but see `inlineSyncMsMax`). After a failed write or sync, nothing more is written.
 */
export class SegmentLog implements LogStore, SpaceReserve {
  readonly found: LogFound;
  readonly counters = new LogCounters();
  /** The segments, oldest first. The last one receives new records. */
  readonly #segments: LogSegment[];
  readonly #index: BatchIndex;
  readonly #reserve: SegmentReserve;
  readonly #commits: GroupCommit;
  readonly #encoder = new BatchEncoder();
  readonly #hardStateFile: HardStateFile;
  readonly #durable: boolean;
  readonly #alignment = alignmentOf("log");
  /** The checksum of the last record. */
  #chain: number;
  #hardState: HardState | undefined;
  /** The last entry that has been written. Its index is never above `#accepted`. */
  #written: LogPosition;
  /** The index of the last entry that `append` has accepted. */
  #accepted: number;
  /** The newest segment with a durable batch, and therefore with hard state and base. Older segments can be deleted. */
  #newestWithBase: number;
  #bytes = 0;
  #dropping: Promise<void> = Promise.resolve();
  /** A moving average of the sync durations, in which each new one has a weight of one eighth. */
  #syncMs = Number.POSITIVE_INFINITY;
  /** A moving average of the record sizes, in which each new one has a weight of one sixteenth. */
  #recordBytes = 0;
  /** The size to which the active segment may grow. It is undefined until that segment is full for the first time. */
  #growthLimit: number | undefined;

  constructor(
    private readonly options: SegmentLogOptions,
    opened: OpenedLog,
  ) {
    this.found = opened.found;
    this.#segments = opened.segments;
    this.#index = opened.index;
    this.#hardStateFile = opened.hardStateFile;
    this.#hardState = opened.hardState;
    this.#chain = opened.chain;
    this.#written = opened.last;
    this.#accepted = opened.last.index;
    this.#durable = options.durable ?? true;
    this.#newestWithBase = this.#segments.findLast((segment) => segment.batches > 0)?.number ?? 0;
    for (const segment of this.#segments) this.#bytes += segment.end - segmentHeaderBytes;
    this.#commits = new GroupCommit((appends) => this.#commit(appends), options.onFailure);
    this.#hardStateFile.onFailure = (error) => this.#commits.fail(error);
    const directory = options.directory ?? "log";
    this.#reserve = new SegmentReserve(
      {
        disk: options.disk,
        pathOf: (number) => `${directory}/${logSegmentName(number)}`,
        headerOf: (number, bytes) => logSegmentIdentity(options.identity, number, bytes),
        bytes: options.segmentBytes ?? logSegmentBytesDefault,
        wanted: options.reserveSegments ?? 2,
        // Old segments can be deleted only after a snapshot, so a spare must not take the last room for one.
        headroomBytes: () => (this.#segments.length > 1 ? this.#active.sizeBytes / 4 : 0),
        onFailure: (error) => this.#commits.fail(error),
      },
      this.#active.number + 1,
    );
    for (const spare of opened.spares) this.#reserve.adopt(spare);
    void this.#reserve.refill();
  }

  get firstIndex(): number {
    return this.#index.count === 0 ? this.#written.index + 1 : this.#index.firstOf(0);
  }

  get lastIndex(): number {
    return this.#accepted;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get pressure(): DiskPressure {
    return this.#reserve.pressure;
  }

  /** How much callers may still write. The second half of the last segment is kept for starting the node and freeing space. */
  get roomBytes(): number {
    return this.pressure === "exhausted" ? this.#active.sizeBytes / 2 - this.#active.end : Number.POSITIVE_INFINITY;
  }

  refill(): Promise<void> {
    return this.#reserve.refill();
  }

  append(batch: { entries: readonly LoggedEntry[]; hardState?: HardState }): Promise<void> {
    const { entries } = batch;
    if (this.#commits.failure !== undefined) return Promise.reject(this.#commits.failure);
    if (entries.length > 0) {
      const first = entries[0].index;
      if (first > this.#accepted + 1 || first < this.firstIndex) {
        throw new Error(
          `cannot append entry ${first} to the Raft log, which holds entries ${this.firstIndex} to ${this.#accepted}`,
        );
      }
      for (let at = 1; at < entries.length; at++)
        if (entries[at].index !== first + at) throw new Error("the entries of a batch must have consecutive indexes");
      this.#accepted = first + entries.length - 1;
    }
    this.counters.appends++;
    return this.#commits.add({ entries, hardState: batch.hardState });
  }

  async *read(from: number, to: number): AsyncIterable<LoggedEntry[]> {
    if (from < this.firstIndex || to > this.#accepted)
      throw new RangeError(
        `cannot read entries ${from} to ${to} from the Raft log, which holds entries ${this.firstIndex} to ${this.#accepted}`,
      );
    // Running appends can also replace existing entries.
    if (!this.#commits.idle) await this.#commits.alone(async () => {});
    for (let next = from; next <= to;) {
      const slice = await readEntries(this.#segments, this.#index, this.#written.index, next, to);
      yield slice;
      next = slice[slice.length - 1].index + 1;
    }
  }

  async dropThrough(index: number): Promise<void> {
    if (this.#commits.failure !== undefined) throw this.#commits.failure;
    // A segment can be deleted if the next segment with batches begins at or before `index` + 1.
    let keep = this.#segments[0].number;
    for (const segment of this.#segments) {
      if (segment.number > this.#newestWithBase) break;
      if (this.#firstIndexFrom(segment.number) <= index + 1) keep = segment.number;
    }
    await this.#dropBefore(keep);
  }

  roll(): Promise<void> {
    return this.#commits.alone(async () => {
      const hasEntries = this.#index.findSegment(this.#active.number) < this.#index.count;
      if (hasEntries) {
        await this.#reserve.refill();
        if (this.pressure !== "none") return; // The spare segments are for commands that free space.
        await this.#roll();
      }
      // Older segments can be deleted only after this one has a batch.
      if (this.#active.batches === 0) await this.#write([]);
    });
  }

  resetTo(index: number, term: number): Promise<void> {
    this.#accepted = index;
    return this.#commits.alone(async () => {
      await this.#roll();
      const base = { index, term };
      const buffers = this.#encoder.encode(
        [],
        this.#hardState,
        base,
        index,
        this.#active.seed,
        this.#chain,
        kinds.reset,
      );
      this.#put(buffers, this.#encoder.bytes, this.#encoder.sum);
      if (this.#durable) await this.#active.file.sync();
      this.#active.batches++;
      this.#newestWithBase = this.#active.number;
      this.#index.clear();
      this.#written = base;
      if (this.#durable) this.#markSynced();
      await this.#dropBefore(this.#active.number);
    });
  }

  async close(): Promise<void> {
    try {
      await this.#commits.alone(async () => {
        this.#mark(kinds.seal);
        await this.#active.file.sync();
        await this.#hardStateFile.flush();
      });
    } finally {
      this.#commits.close();
      await this.#reserve.close();
      await this.#dropping.catch(() => {
        /** The caller of the drop got the error. */
      });
      await this.#hardStateFile.close();
      for (const segment of this.#segments) await segment.file.close();
    }
  }

  get #active(): LogSegment {
    return this.#segments[this.#segments.length - 1];
  }

  #commit(appends: readonly Append[]): Promise<void> | undefined {
    const active = this.#active;
    const bytes = this.#encoder.sizeOf(appends);
    this.#recordBytes += (bytes - this.#recordBytes) / 16;
    const end = active.end + bytes + closingBytes;
    if (active.batches === 0 || end <= active.sizeBytes) return this.#write(appends);
    if (this.#recordBytes < (this.options.largeRecordBytes ?? largeRecordBytesDefault))
      return this.#rollAndWrite(appends);
    if (this.#growthLimit !== undefined) return this.#grow(appends, end, this.#growthLimit);
    return this.#findGrowthLimit().then((limit) => this.#grow(appends, end, (this.#growthLimit = limit)));
  }

  #rollAndWrite(appends: readonly Append[]): Promise<void> {
    return this.#roll().then(() => this.#write(appends));
  }

  /**
   * Returns the size to which the active segment may grow. The log notices a filling disk when it cannot create a spare
   * segment, and that must happen while the archive and snapshots still have room. So it grows only on a disk with
   * several times the space.
   */
  async #findGrowthLimit(): Promise<number> {
    const limit = growthFactor * (this.options.segmentBytes ?? logSegmentBytesDefault);
    const freeBytes = await this.options.disk.freeBytes().catch(() => 0);
    return this.pressure === "none" && freeBytes >= 4 * limit ? limit : 0;
  }

  /** Writes a record that ends at `end`, after the preallocated part of the active segment, or else in the next segment. */
  #grow(appends: readonly Append[], end: number, limit: number): Promise<void> | undefined {
    if (end > limit) return this.#rollAndWrite(appends);
    try {
      return this.#write(appends, true);
    } catch (error) {
      // A write that found no room can be repeated elsewhere. This error is not from a sync, because a growing
      // segment is synced in the thread pool.
      if (!isNoSpace(error)) throw error;
      return this.#erasePartialWrite().then(() => this.#rollAndWrite(appends));
    }
  }

  /** Removes what a failed write has left after the last record, so that the segment can be closed. */
  async #erasePartialWrite(): Promise<void> {
    const { file, end, sizeBytes } = this.#active;
    const fileBytes = Math.min(await file.size(), Math.max(sizeBytes, end + closingBytes));
    await file.truncate(fileBytes);
    await writeZeros(file, end, fileBytes);
    await file.sync();
  }

  #write(appends: readonly Append[], isGrowing = false): Promise<void> | undefined {
    const { failpoint } = this.options;
    const active = this.#active;
    let hardState: HardState | undefined;
    for (const append of appends) if (append.hardState !== undefined) hardState = append.hardState;
    const voteChanged =
      hardState !== undefined &&
      (hardState.term !== (this.#hardState?.term ?? 0) || hardState.vote !== (this.#hardState?.vote ?? 0));
    const first = active.batches === 0;
    const buffers = this.#encoder.encode(
      appends,
      first ? (hardState ?? this.#hardState) : hardState,
      first ? this.#written : undefined,
      this.#written.index,
      active.seed,
      this.#chain,
    );
    failpoint?.("log.beforeWrite");
    const offset = active.end;
    this.#put(buffers, this.#encoder.bytes, this.#encoder.sum, isGrowing);
    if (hardState !== undefined) this.#hardState = hardState;
    active.batches++;
    this.counters.batches++;
    let indexed = false;
    for (const { entries } of appends) {
      if (entries.length === 0) continue;
      if (!indexed) this.#index.push(entries[0].index, active.number, offset, active.end - offset);
      indexed = true;
      const last = entries[entries.length - 1];
      this.#written = { index: last.index, term: last.term };
      this.counters.entries += entries.length;
    }
    failpoint?.("log.afterWrite");
    // Without syncs the slot file is not updated, because it must never be ahead of the log. The next open updates it.
    if (this.#durable) {
      const isSmall = this.#encoder.bytes <= inlineBytesMax && !isGrowing;
      if (voteChanged || !isSmall || this.#syncMs >= (this.options.inlineSyncMsMax ?? 0))
        return this.#sync(active, voteChanged);
      this.#syncNow(active);
    }
    this.#newestWithBase = active.number;
    return undefined;
  }

  #syncNow(active: LogSegment): void {
    const began = this.options.monotonicMs?.() ?? 0;
    active.file.syncNow();
    this.#synced(began);
    this.options.failpoint?.("log.afterSync");
  }

  #synced(began: number): void {
    const ms = (this.options.monotonicMs?.() ?? 0) - began;
    this.#syncMs = this.#syncMs === Number.POSITIVE_INFINITY ? ms : this.#syncMs + (ms - this.#syncMs) / 8;
    this.counters.synced(ms);
    this.#markSynced();
  }

  #markSynced(): void {
    const { number, end } = this.#active;
    this.#hardStateFile.logSynced({ segment: number, offset: end, index: this.#written.index });
  }

  /** Makes the record durable, and then the file `hard-state` if the term or vote has changed. */
  #sync(active: LogSegment, voteChanged: boolean): Promise<void> {
    const began = this.options.monotonicMs?.() ?? 0;
    this.counters.syncingSinceMs = began;
    const synced = active.file.sync().then(() => {
      this.#synced(began);
      this.#newestWithBase = active.number;
      this.options.failpoint?.(voteChanged ? "hardState.between" : "log.afterSync");
    });
    if (!voteChanged) return synced;
    return synced
      .then(() => this.#hardStateFile.saveVote(this.#hardState?.term ?? 0, this.#hardState?.vote ?? 0))
      .then(() => this.options.failpoint?.("log.afterSync"));
  }

  /** Writes a record at the end of the active segment. If the write fails, the state of the log is unchanged. */
  #put(buffers: readonly Uint8Array[], bytes: number, sum: number, isGrowing = false): void {
    const active = this.#active;
    const padded = isGrowing
      ? pastEndOfFile(buffers, active.end + bytes, 2 * closingBytes)
      : toEndOfBlock(buffers, active.end, active.end + bytes, active.sizeBytes);
    active.file.writeSync(padded, active.end);
    const end = aligned(active.end + bytes, this.#alignment);
    this.#bytes += end - active.end;
    this.counters.bytes += bytes;
    active.end = end;
    this.#chain = sum;
  }

  /** Writes a record without a body. The caller syncs it. */
  #mark(kind: number): void {
    const { bytes, sum } = encodeRecord(this.#active.seed, kind, this.#written.index, new Uint8Array(0), this.#chain);
    this.#put([bytes], bytes.length, sum);
  }

  /**
   * Continues in the next segment. The old segment gets a record that says so, so that a missing segment is detected.
   */
  async #roll(): Promise<void> {
    this.options.failpoint?.("log.roll");
    const spare = await this.#reserve.take();
    this.#mark(kinds.continued);
    if (this.#durable) await this.#active.file.sync();
    this.#segments.push(openedSegment(spare, this.options.identity));
    this.#growthLimit = undefined;
  }

  /** Returns the index that the first stored entry would have if the log began with this segment. */
  #firstIndexFrom(segment: number): number {
    const batch = this.#index.findSegment(segment);
    return batch < this.#index.count ? this.#index.firstOf(batch) : this.#written.index + 1;
  }

  /**
   * Deletes the segments before this one, oldest first. Each deletion is durable before the next, so that a power cut
   * leaves no gap.
   */
  #dropBefore(number: number): Promise<void> {
    const dropped: LogSegment[] = [];
    while (this.#segments.length > 1 && this.#segments[0].number < number) dropped.push(this.#segments.shift()!);
    this.#index.dropBefore(number);
    for (const segment of dropped) this.#bytes -= segment.end - segmentHeaderBytes;
    this.#dropping = this.#dropping.then(async () => {
      for (const segment of dropped) {
        await this.options.disk.remove(segment.path);
        await this.options.disk.syncDirectory(this.options.directory ?? "log");
        segment.dropped = true;
        if (segment.readers === 0) await segment.file.close();
      }
    });
    const done = this.#dropping;
    // Callers get the error from `done`.
    if (dropped.length > 0) void done.then(() => this.#reserve.refill()).catch(() => {});
    return done;
  }
}
