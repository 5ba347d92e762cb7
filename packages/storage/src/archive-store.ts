/** A position in the archive. It is part of the engine's state and the same on every replica. */
export interface ArchivePlace {
  /** Number of the segment, an unsigned 32-bit number. The engine chooses the first one; later ones are higher. */
  segment: number;
  /**
   * Total size of the records before this one in the segment. The first record of a segment has offset 0, because the
   * header does not count.
   */
  offset: number;
}

/**
 * Finished jobs. The engine decides the place of each record. Records are not synced one by one: `sync` is called
 * before a snapshot lets the replica delete the log.
 */
export interface ArchiveStore {
  /**
   * Deletes all records after `end`, the place in the restored snapshot ({segment: first, offset: 0} without a
   * snapshot). Replay writes them again. Must be called once after opening, before any other method. Throws
   * `ArchiveDamaged` if records before `end` are missing or damaged.
   */
  rewindTo(end: ArchivePlace): Promise<void>;
  /**
   * Copies consecutive records into a buffer, starting at `place`; the thread pool writes them soon after. A record has
   * the creation sequence of its job and its bytes, and never spans two segments. When the engine starts the next
   * segment, the previous one gets a footer with sorted ids.
   */
  append(place: ArchivePlace, seq: number, bytes: Uint8Array): void;
  /**
   * Latest record of this job, or undefined. Throws `ArchiveDamaged` if it cannot tell, for example for a wrong
   * checksum.
   */
  find(seq: number): Promise<{ place: ArchivePlace; bytes: Uint8Array } | undefined>;
  /**
   * Same for many jobs, in any order, until `visit` returns false. Jobs without a record are left out. Neighbouring records
   * are read together, about a megabyte at a time, so only what `visit` keeps takes memory.
   */
  findEach(seqs: readonly number[], visit: VisitRecord): Promise<void>;
  /** The record at this place. Throws `ArchiveDamaged`, also if its segment was dropped. */
  read(place: ArchivePlace): Promise<Uint8Array>;
  /**
   * Reads the records between two places in order, without those of dropped segments, a megabyte at a time. Throws
   * `ArchiveDamaged`.
   */
  recordsBetween(from: ArchivePlace, to: ArchivePlace): AsyncIterable<{ place: ArchivePlace; bytes: Uint8Array }>;
  /** Makes all appended records durable. Rejects with `DiskFull` while some of them wait for room. */
  sync(): Promise<void>;
  /** Deletes whole segments. The open segment can be among them if nothing will be appended to it. */
  dropSegments(segments: readonly number[]): Promise<void>;
  /** Total size of all records. */
  readonly bytes: number;
  /** Writes the buffers without a sync. Replay writes again what `sync` did not cover. */
  close(): Promise<void>;
}

/** One record of the archive. */
export interface ArchivedRecord {
  place: ArchivePlace;
  /** Creation sequence of the job. */
  seq: number;
  bytes: Uint8Array;
}

/** Returns false if it wants no more records. */
export type VisitRecord = (record: ArchivedRecord) => unknown;

/** Reads the whole archive, for backups. */
export interface ArchiveExport {
  /**
   * Returns and checks every record before `end`, oldest first. Throws `ArchiveDamaged`. Call `hold` first, so that no
   * segment is dropped.
   */
  records(end: ArchivePlace): AsyncIterable<ArchivedRecord>;
  /** Number of records in a segment. 0: its file is missing. */
  recordsIn(segment: number): number;
  /** Keeps all segments until the returned function is called. `dropSegments` waits until then. */
  hold(): () => void;
}

/** Size of a record in addition to its bytes. Part of the engine level: it never changes within one. */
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
