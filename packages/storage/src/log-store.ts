export interface LoggedEntry {
  /** From 1, without gaps. A safe integer, like the term. */
  index: number;
  term: number;
  /** 0: normal, 1 and 2: membership changes (Raft's numbers). Storage accepts any unsigned 32-bit number. */
  type: number;
  data: Uint8Array;
}
export interface HardState {
  term: number;
  vote: number;
  commit: number;
}

/**
 * The log of one Raft group. One batch (entries and hard state of one group commit) is one record with one checksum.
 * Implementations: segments (default), LevelDB, and segments on the simulated disk. `exerciseLogStore` tests all.
 */
export interface LogStore {
  /** State of the log when it was opened. */
  readonly found: LogFound;
  /** Index of the oldest stored entry. lastIndex + 1: none. */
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
  /** True after a clean stop. */
  sealed: boolean;
  /** An incomplete last record that was removed. Nothing shows that it was ever synced. */
  cut?: { segment: string; offset: number; bytes: number; reason: string };
  /** Why the log may lack acknowledged entries. It is set only if the caller has accepted that with `acceptLostEnd`. */
  lostEnd?: string;
}

/** Thrown at start for damage that is not a torn last record. The node must not serve. The message names the record. */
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
 * Rejects all appends permanently: the disk is full and the reserve is used up. `SpaceReserve.pressure` reports this
 * long before.
 */
export class DiskFull extends Error {
  constructor() {
    super("no space left on the data disk");
    this.name = "DiskFull";
  }
}
