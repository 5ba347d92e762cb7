// The interface of the Raft log on disk, its errors and its counters. A write is acknowledged to clients only after
// `append` has resolved.

export interface LoggedEntry {
  /** Indexes start at 1 and have no gaps. Index and term are safe integers. */
  index: number;
  term: number;
  /**
   * Raft's entry type: 0 for a normal entry, and 1 or 2 for a membership change. Storage accepts any unsigned 32-bit
   * number.
   */
  type: number;
  data: Uint8Array;
}
export interface HardState {
  term: number;
  vote: number;
  commit: number;
}

/**
 * The log of one Raft group. Each group commit, with its entries and hard state, is one record with one checksum. It is
 * implemented by `SegmentLog`, which is the default, and by `LevelLog`. `exerciseLogStore` tests both.
 */
export interface LogStore {
  /** The state of the log when it was opened. */
  readonly found: LogFound;
  /** The index of the oldest stored entry, or `lastIndex + 1` if the log is empty. */
  readonly firstIndex: number;
  readonly lastIndex: number;
  /**
   * Appends entries in order. An entry at index i replaces all existing entries from i on. Resolves when the batch is
   * durable (with `durable: false`: when the operating system has it). The caller must not change the bytes of the
   * entries before that. Calls are queued: while one sync runs, the next batch is collected. Promises resolve in order.
   * After a failure every call rejects, and nothing is retried (fail-stop).
   */
  append(batch: { entries: readonly LoggedEntry[]; hardState?: HardState }): Promise<void>;
  /** Reads entries from..to inclusive, in order, in parts of limited size. Checks checksums. Throws `LogDamaged`. */
  read(from: number, to: number): AsyncIterable<LoggedEntry[]>;
  /**
   * Deletes entries up to and including `index`: whole segments at once, the rest later. A durable snapshot must
   * contain them.
   */
  dropThrough(index: number): Promise<void>;
  /**
   * Prepares the erasure of all entries so far: a later `dropThrough` that includes them leaves none of their bytes in
   * the log's files. It may do nothing while the disk is full.
   */
  roll(): Promise<void>;
  /** Replaces the log with an empty one after a received snapshot. The next entry has the index `index` + 1. */
  resetTo(index: number, term: number): Promise<void>;
  readonly bytes: number;
  /** Writes a seal, which marks a clean stop, and closes the files. */
  close(): Promise<void>;
}

export interface LogFound {
  firstIndex: number;
  lastIndex: number;
  lastTerm: number;
  hardState: HardState | undefined;
  /** Whether the log was closed cleanly. */
  sealed: boolean;
  /** An incomplete last record that was removed. Nothing shows that it was ever synced. */
  cut?: { segment: string; offset: number; bytes: number; reason: string };
  /** Why the log may lack acknowledged entries. It is set only if the caller has accepted that with `acceptLostEnd`. */
  lostEnd?: string;
}

/**
 * Thrown at startup for damage other than a torn last record. The node must not serve. The message names the record.
 */
export class LogDamaged extends Error {
  constructor(
    readonly segment: string,
    readonly offset: number,
    readonly what: string,
  ) {
    super(`${segment} at offset ${offset}: ${what}`);
    this.name = "LogDamaged";
  }
}

/** The log has lost its end, or may have, and everything before that is intact. `acceptLostEnd` opens it anyway. */
export class LogEndLost extends LogDamaged {}

/**
 * The upper bounds of the histogram buckets for sync durations, in milliseconds. One more bucket counts longer syncs.
 */
export const syncMsBuckets: readonly number[] = [0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000];

/** What a log has done since it was opened, for metrics. */
export class LogCounters {
  /** The number of calls of `append`. */
  appends = 0;
  /** The number of records, each of which is one group commit. */
  batches = 0;
  entries = 0;
  /** The size of all records, including their headers. */
  bytes = 0;
  syncs = 0;
  syncMsSum = 0;
  syncMsLast = 0;
  syncMsLongest = 0;
  /** When the current sync began, in monotonic milliseconds. It is undefined between syncs. */
  syncingSinceMs: number | undefined;
  readonly syncMsCounts: number[] = new Array(syncMsBuckets.length + 1).fill(0);
  /** Called with the duration of each sync. */
  onSynced: ((durationMs: number) => void) | undefined;

  synced(durationMs: number): void {
    this.syncingSinceMs = undefined;
    this.syncs++;
    this.syncMsSum += durationMs;
    this.syncMsLast = durationMs;
    if (durationMs > this.syncMsLongest) this.syncMsLongest = durationMs;
    let bucket = 0;
    while (bucket < syncMsBuckets.length && durationMs > syncMsBuckets[bucket]) bucket++;
    this.syncMsCounts[bucket]++;
    this.onSynced?.(durationMs);
  }
}
