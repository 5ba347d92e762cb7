export interface SnapshotMeta {
  index: number;
  term: number;
  /** Opaque to storage: membership as raft's wire bytes. */
  conf: Uint8Array;
  /** Opaque to storage: Raft's summary of the log up to `index`. A snapshot that was restored from a backup has none. */
  history?: Uint8Array;
  /**
   * Another member has sent it. Only such a snapshot may be ahead of the log, which it is about to replace. If this member's own snapshot is
   * ahead, the log has lost its end. Default: false.
   */
  received?: boolean;
}
export interface StoredSnapshot extends SnapshotMeta {
  name: string;
  bytes: number;
}

/** Snapshots are written to a temporary file with checksums, synced, renamed and read back. Two are kept. */
export interface SnapshotStore {
  /** Newest first. Only files with an intact header. */
  list(): Promise<StoredSnapshot[]>;
  /**
   * Writes chunks as they come; the caller awaits `write` to limit the speed. The snapshot is visible after `finish`
   * resolved.
   */
  create(meta: SnapshotMeta): Promise<SnapshotWriter>;
  /** Returns every chunk after checking it. Throws SnapshotDamaged. */
  read(snapshot: StoredSnapshot): AsyncIterable<Uint8Array>;
  /** Deletes all snapshots except the newest two. With `before`, it deletes those before this index instead. */
  prune(before?: number): Promise<void>;
}
export interface SnapshotWriter {
  write(chunk: Uint8Array): Promise<void>;
  finish(): Promise<StoredSnapshot>;
  abort(): Promise<void>;
}
export class SnapshotDamaged extends Error {
  constructor(
    readonly snapshot: string,
    what: string,
  ) {
    super(`${snapshot}: ${what}`);
    this.name = "SnapshotDamaged";
  }
}
