// The interface of the archive, which holds finished jobs and large values on disk so that they take no memory. Records
// are appended to segments and never move. Space is reclaimed by dropping a whole segment, or by compacting it, which
// turns the records that nothing uses any more into gaps.
//
// A record inside a gap or a dropped segment is "erased". That is no error, and the archive always has checksummed
// proof of it. Any other record that cannot be read is "damaged". It stays damaged in every copy and through every
// compaction, until a repair replaces it.

/** A position in the archive. It is part of the engine's state and the same on every replica. */
export interface ArchivePlace {
  /** The segment's number, an unsigned 32-bit integer from 1 on. Later segments have higher numbers. */
  segment: number;
  /** The total size of the segment's earlier records. The header does not count, so the first record has offset 0. */
  offset: number;
}

/**
 * Stores finished jobs and values. The engine decides the place of each record. Records are not synced one by one:
 * `sync` is called before a snapshot lets the replica delete the log.
 */
export interface ArchiveStore {
  /**
   * Deletes all records after `end`, which is the place in the restored snapshot, or the start of the first segment if
   * there is no snapshot. Replay writes them again. Call this once after opening, before any other method. Damage does
   * not keep the archive from opening. If the whole file of `end` is missing, it throws `DataDirectoryError`, unless
   * `hasPeers` says that other nodes have a copy.
   */
  rewindTo(end: ArchivePlace, hasPeers?: boolean): Promise<void>;
  /**
   * Copies a record into a buffer, from which the thread pool writes it soon after. `seq` is the creation sequence of
   * the finished job, or of the job that owns the value. If `place` lies beyond the end of the archive, everything in
   * between counts as erased (see `skipTo`). A record never spans two segments. When the next segment starts, the
   * previous one gets a footer with the sorted IDs of its finished jobs.
   */
  append(place: ArchivePlace, seq: number, bytes: Uint8Array, isValue?: boolean): void;
  /**
   * Moves the end of the archive forward. Skipped segments count as dropped. Skipped offsets become a gap, or with `lost`
   * a damaged range.
   */
  skipTo(place: ArchivePlace, lost?: LostRecord): void;
  /**
   * Returns a promise while too many appended bytes wait in memory, and otherwise undefined. Wait for it before you
   * append more. It never rejects, and it does not wait for space on a full disk.
   */
  backPressure(): Promise<void> | undefined;
  /**
   * Resolves when another thread can read everything that was appended so far from the files. Rejects with `DiskFull`
   * while some records wait for room.
   */
  written(): Promise<void>;
  /**
   * Reads a value of `length` bytes on the calling thread, and checks its checksum and that the job `seq` owns it.
   * Returns undefined if it was erased, and throws `ArchiveDamaged`. The result is valid until the next call or `await`.
   */
  readValue(place: ArchivePlace, seq: number, length: number): Uint8Array | undefined;
  /**
   * Loads values into the page cache in the thread pool, so that `readValue` does not wait for the disk. It never
   * rejects, because `readValue` reports any problem.
   */
  warm(values: readonly { place: ArchivePlace; length: number }[]): Promise<void>;
  /**
   * Returns the latest record of a finished job that has not been erased, or undefined if it has none. Throws
   * `ArchiveDamaged` if that record is damaged. See also `unindexedSegments`.
   */
  find(seq: number): Promise<{ place: ArchivePlace; bytes: Uint8Array } | undefined>;
  /**
   * Visits the latest record of each job, in any order, until `visit` returns false. Jobs without a record are skipped.
   * Neighbouring records are read together, about a megabyte at a time, so only what `visit` keeps takes memory.
   * Damaged records go to `onDamaged`. Without it, the first one is thrown.
   */
  findEach(seqs: readonly number[], visit: VisitRecord, onDamaged?: VisitDamage): Promise<void>;
  /** Returns the finished job at this place. Throws `ArchiveDamaged` if it is damaged or was erased. */
  read(place: ArchivePlace): Promise<Uint8Array>;
  /**
   * Reads the finished jobs between two places in order, a megabyte at a time, and with `values` also the values. Erased
   * records are left out, and so are damaged ones, which go to `onDamaged`.
   */
  recordsBetween(
    from: ArchivePlace,
    to: ArchivePlace,
    options?: { values?: boolean; onDamaged?: (range: DamagedRange) => void },
  ): AsyncIterable<ArchivedRecord>;
  /** Makes all appended records durable. Rejects with `DiskFull` while some of them wait for room. */
  sync(): Promise<void>;
  /** Deletes any whole segments. The open segment can be among them if nothing will be appended to it. */
  dropSegments(segments: readonly number[]): Promise<void>;
  /**
   * Erases the records of a segment for which `keep` returns false, and frees their space. `keep` receives the records
   * in order, about a megabyte at a time. Nothing may be appended to the segment afterwards. It rejects with
   * `ArchiveDamaged` if any bytes are unreadable, because only `repair` may give those up. If this rejects
   * with `DiskFull`, `ArchiveDamaged` or an error from `keep`, the segment is unchanged and the archive keeps working.
   */
  compact(segment: number, keep: KeepRecords): Promise<void>;
  /**
   * Like `compact`, but it needs no free space, and also works while records wait for room. It rewrites only the records
   * that were appended since the last `sync`, because replay restores those after a crash.
   */
  compactInPlace(segment: number, keep: KeepRecords): Promise<void>;
  /** Returns the ascending numbers of the segments that have not been dropped, including those whose file is lost. */
  segments(): number[];
  /** Returns the size of a segment's records that have not been erased, including `archiveRecordOverheadBytes` for each. */
  storedBytes(segment: number): number;
  /** Returns the size of a segment's gaps. */
  erasedBytes(segment: number): number;
  /** Returns the disk space that a segment's records take. A gap frees only the whole blocks of 4 KiB inside it. */
  segmentBytes(segment: number): number;
  /** The sum of `segmentBytes` over all segments. */
  readonly bytes: number;
  /** What another thread needs to create an `ArchiveFileReader`, besides the disk. It is plain data. */
  readonly location: ArchiveLocation;
  /** Writes the buffers without a sync. Replay writes again what `sync` did not cover. */
  close(): Promise<void>;
}

/** One record of the archive. */
export interface ArchivedRecord {
  place: ArchivePlace;
  /** The creation sequence of the finished job, or of the job that owns the value. */
  seq: number;
  bytes: Uint8Array;
  isValue: boolean;
}

/** Returns false if it wants no more records. */
export type VisitRecord = (record: ArchivedRecord) => unknown;

/** Receives the sequence of a job whose record is damaged. */
export type VisitDamage = (seq: number, damage: ArchiveDamaged) => void;

/**
 * Decides for each record whether it is still in use. It may replace a record's `bytes` with others of the same length.
 * "lost" erases a record, but leaves a marker of damage instead of a gap.
 */
export type KeepRecords = (records: ArchivedRecord[]) => Promise<(boolean | "lost")[]>;

/** Says where an archive's files are on its disk, and to which cluster and shard they belong. */
export interface ArchiveLocation {
  directory: string;
  clusterId: string;
  shard: number;
}

/** A part of the archive without records, which reaches from the end of the previous item to this place. */
export interface ArchiveSkip<Lost = LostRecord> {
  skipTo: ArchivePlace;
  /** It is set if the part is damaged. Otherwise it was erased. */
  lost?: Lost;
}

/** What is known about the first record of a damaged range. */
export interface LostRecord {
  /** The sequence of the finished job or of the value's owner, or `unknownSeq`. */
  seq: number;
  /** Whether the range contains no finished job. Otherwise it has one, or any number if `seq` is unknown. */
  isValue: boolean;
}

/** No job has this sequence. A segment's index lists it for each damaged range whose jobs are unknown. */
export const unknownSeq = 0;

/** A part of a segment that starts and ends between two records. `end` is an offset, or `restOfSegment`. */
export interface ArchiveRange extends ArchivePlace {
  end: number;
}

export interface DamagedRange extends ArchiveRange, LostRecord {
  /** Describes the damage for operators. */
  what: string;
  /** Whether the file has only a marker here, and none of the damaged bytes. */
  isBlank: boolean;
}

/** Replaces damaged bytes with an intact record or, if there is none, with a gap. */
export interface ArchivePatch {
  offset: number;
  end: number;
  record?: ArchivedRecord;
}

/** An `ArchiveItem` as the archive has read it. */
export type CheckedItem = ArchivedRecord | ArchiveSkip<DamagedRange>;

/** What a copy of the archive consists of. `copyInto` appends the items to another archive. */
export type ArchiveItem = ArchivedRecord | ArchiveSkip;

/** The offset for `skipTo` that erases the rest of a segment whose size is not known any more. */
export const restOfSegment = 0xffff_ffff;

/** Reads the whole archive, for backups and snapshot transfers. */
export interface ArchiveExport {
  /**
   * Returns every record, gap and damaged range between `from` (by default the start) and `end`, oldest first, and leaves
   * out dropped segments. Without `hold`, records can be erased before they are reached.
   */
  records(end: ArchivePlace, options?: { from?: ArchivePlace }): AsyncIterable<CheckedItem>;
  /** Keeps all records until the returned function is called. `dropSegments` and `compact` wait until then. */
  hold(): () => void;
}

/** What is wrong with a segment. */
export interface SegmentDamage {
  /** The ranges whose records cannot be read, in ascending order. */
  ranges: DamagedRange[];
  /** Whether the file's header or footer is damaged. `repair` rebuilds both without any patch. */
  hasDamagedMetadata: boolean;
}

/** Finds and repairs damage. */
export interface RepairableArchive extends ArchiveStore, ArchiveExport {
  /** Called whenever a reader other than `check` meets damage. */
  onDamaged: ((place: ArchivePlace) => void) | undefined;
  /** Reads and verifies a whole segment. It awaits `pace` after about every megabyte. */
  check(segment: number, pace?: (bytes: number) => Promise<void>): Promise<SegmentDamage>;
  /** Yields what a range contains, about a megabyte at a time. It also works on a full disk. */
  readRange(range: ArchiveRange): AsyncIterable<CheckedItem[]>;
  /**
   * Replaces a segment's file with a copy in which ascending `patches` fill the damaged ranges. The ascending ranges in
   * `givenUp` become markers, and any other unreadable bytes make it reject like `compact`. Intact records and gaps never
   * change, and a crash leaves the old or the new file. It works on the open segment too, and does not wait for `hold`.
   * Calls must not overlap.
   */
  repair(segment: number, patches: readonly ArchivePatch[], givenUp?: readonly ArchiveRange[]): Promise<void>;
  /** Returns the segments in which damage hides unknown jobs. While there are any, `find` can miss a job. */
  unindexedSegments(): readonly number[];
}

/** The size of a record beyond its content. It belongs to the engine level, so it never changes within one. */
export const archiveRecordOverheadBytes = 24;
/** The engine starts the next segment if a record would end after this offset. */
export const archiveSegmentBytesMax = 64 * 1024 * 1024;

/**
 * Thrown if a record that must exist is damaged or missing. The message names the place; other replicas have the same
 * bytes.
 */
export class ArchiveDamaged extends Error {
  constructor(
    readonly segment: number,
    readonly offset: number,
    readonly what: string,
  ) {
    super(`archive segment ${segment} at offset ${offset}: ${what}`);
    this.name = "ArchiveDamaged";
  }
}
