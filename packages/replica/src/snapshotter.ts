// Decides when to write a snapshot, and deletes the log that it replaces.

import type { Engine } from "@corvo/engine";
import { type Clock, failpoint } from "@corvo/protocol";
import type { RaftNode } from "@corvo/raft";
import { type ArchiveStore, DiskFull, type LogStore, type SnapshotStore, type StoredSnapshot } from "@corvo/storage";

export interface SnapshotterOptions {
  engine: Engine;
  raft: RaftNode;
  log: LogStore;
  archive: ArchiveStore;
  snapshots: SnapshotStore;
  clock: Clock;
  /**
   * The fewest entries between two snapshots. Fewer are enough if their total size reaches eight times `logBytesMin`.
   */
  thresholdEntries: number;
  /**
   * A snapshot is written only if the log has grown by this many bytes and by more than the size of the state, or if
   * the last snapshot is old. If this is 0, only `thresholdEntries` applies.
   */
  logBytesMin: number;
  /** Returns the size of all values that the engine has appended to the archive since startup. */
  valueBytes?: () => number;
  /** The newest snapshot at startup. */
  latest: StoredSnapshot | undefined;
  onFatal: (cause: unknown) => void;
  /** Called when the disk had no space for a snapshot. The log since the last one is kept, and grows. */
  onNoRoom?: (cause: unknown) => void;
  /**
   * Decides whether the disk has room for the next chunk of a snapshot. `total` is the snapshot's size including that
   * chunk. By default, every chunk is written.
   */
  hasRoom?: ((bytes: number, total: number) => Promise<boolean>) | undefined;
}

/**
 * Writes snapshots while the node keeps working. The order matters: the archive is synced, then the snapshot is made
 * durable and read back, and only then is the log before it deleted.
 */
export class Snapshotter {
  latest: StoredSnapshot | undefined;
  /** When the latest snapshot was written, in Unix milliseconds, or 0 if that was before startup. */
  latestMs = 0;
  /** The engine's log time when the last snapshot began, or 0 if that was before startup. */
  cutLogTimeMs = 0;
  /** The number of snapshots that are being kept, which is at most 2. */
  kept = 0;
  /** The index of the last entry that the continuous backup has uploaded, or Infinity if there is no such backup. */
  backedUpIndex = Infinity;
  /** The snapshot that is being written. At most one is written at a time. */
  private running: Promise<void> | undefined;
  private trimming: Promise<void> | undefined;
  /** The index through which `dropFallback` has deleted the log. */
  private trimmedIndex = 0;
  /** `freeSpace` writes no further snapshot before this monotonic time. */
  private pausedUntilMs = 0;
  /** The monotonic time until which `freeSpace` waits for the continuous backup, if it is waiting. */
  private backupDueMs: number | undefined;
  private isStopped = false;
  /** While this count is above 0, no snapshot starts automatically, but `cut` still works. */
  private holds = 0;
  /** The applied index at which the last snapshot was started, even if it then failed. */
  private lastIndex: number;
  private logBytesAtLast: number;
  private valueBytesAtLast = 0;
  /** The size of the log at startup, plus the size of all entries that have been applied since. */
  private appendedBytes = 0;
  /** Samples of `appendedBytes` at recent entries, for estimating the size of the log after `backedUpIndex`. */
  private readonly marks: { index: number; bytes: number }[];
  /** The monotonic time after which a new snapshot is worth its cost, however small the log is. */
  private oldMs: number;
  private readonly cancelFirst: () => void;

  constructor(private readonly options: SnapshotterOptions) {
    this.latest = options.latest;
    this.kept = options.latest ? 1 : 0;
    this.lastIndex = options.latest?.index ?? 1;
    this.logBytesAtLast = 0;
    this.appendedBytes = options.log.bytes;
    this.marks = [{ index: options.engine.appliedIndex, bytes: this.appendedBytes }];
    this.oldMs = options.clock.monotonicMs() + oldAfterMs;
    this.cancelFirst = options.latest
      ? () => {}
      : options.clock.after(firstAfterMs, () => void (this.latest ?? this.cut()));
  }

  /**
   * The index of the last entry that may be deleted without an urgent reason, because the continuous backup still needs
   * the later ones. It is Infinity if there is no such backup, or if its backlog has grown too large.
   */
  get deletableIndex(): number {
    const uploadedBytes = this.marks.findLast(({ index }) => index <= this.backedUpIndex)?.bytes ?? 0;
    const waitingBytes = Math.min(this.options.log.bytes, this.appendedBytes - uploadedBytes);
    return waitingBytes > backupLogBytesMax ? Infinity : this.backedUpIndex;
  }

  /**
   * Starts a snapshot if one is due. Call it after the entries up to `index`, with a total size of `bytes`, were
   * applied.
   */
  entriesApplied(index: number, bytes: number): void {
    this.appendedBytes += bytes;
    if (this.appendedBytes - this.marks.at(-1)!.bytes >= backupLogBytesMax / marksMax) {
      this.marks.push({ index, bytes: this.appendedBytes });
      if (this.marks.length > marksMax) this.marks.shift();
    }
    if (this.isBusy || !this.hasEnoughEntries(index) || !this.isWorthwhile()) return;
    void this.cut();
  }

  private get isBusy(): boolean {
    return this.isStopped || this.holds > 0 || this.running !== undefined;
  }

  /**
   * Reports whether enough entries have been applied for a snapshot. A few large ones count too, since they fill the
   * disk.
   */
  private hasEnoughEntries(index: number): boolean {
    const { thresholdEntries, logBytesMin } = this.options;
    const isLong = logBytesMin > 0 && this.appendedBytes - this.logBytesAtLast >= 8 * logBytesMin;
    return isLong || index - this.lastIndex >= thresholdEntries;
  }

  /**
   * Reports whether a snapshot, which writes the whole state, would cost less than replaying the log that it replaces.
   */
  private isWorthwhile(): boolean {
    const { logBytesMin, engine, clock } = this.options;
    const valueBytes = (this.options.valueBytes?.() ?? 0) - this.valueBytesAtLast;
    const since = this.appendedBytes - this.logBytesAtLast - (1 - valueWeight) * valueBytes;
    return (
      logBytesMin === 0 || (since >= logBytesMin && since >= engine.stateBytes) || clock.monotonicMs() >= this.oldMs
    );
  }

  /**
   * Writes a snapshot now, or waits for the one that is being written. Resolves when the snapshot is durable and the
   * old log is deleted, or when the attempt has failed. With `isQuiet`, a full disk is not reported to `onNoRoom`.
   */
  cut({ isQuiet = false } = {}): Promise<void> {
    const startMs = this.options.clock.monotonicMs();
    this.running ??= this.cutOnce()
      .catch((cause: unknown) => {
        // A full disk prevents this snapshot, but does not stop the node. The log is kept, and the next attempt follows
        // after the usual number of entries.
        if (!isDiskFull(cause)) this.options.onFatal(cause);
        else if (!isQuiet) this.options.onNoRoom?.(cause);
      })
      .finally(() => {
        this.running = undefined;
        const endMs = this.options.clock.monotonicMs();
        this.oldMs = endMs + Math.max(oldAfterMs, 50 * (endMs - startMs));
      });
    return this.running;
  }

  /**
   * Frees disk space, and should be called regularly while space is short. It deletes the older snapshot and the log
   * that the latest snapshot covers. It then writes a new snapshot, whose log the next call deletes, so that followers
   * have time to receive those entries. If the snapshot does not fit, it calls `makeRoom`, and tries once more if that
   * returns true.
   */
  async freeSpace(makeRoom: () => Promise<boolean>): Promise<void> {
    const { clock, engine } = this.options;
    if (this.isBusy) return;
    if (this.deletableIndex < (this.latest?.index ?? 0)) {
      // A working backup will upload these entries in a moment, and deleting them now would leave a gap in its history.
      this.backupDueMs ??= clock.monotonicMs() + backupWaitMs;
      if (clock.monotonicMs() < this.backupDueMs) return this.dropFallback();
    }
    this.backupDueMs = undefined;
    await this.dropFallback(Infinity);
    const startMs = clock.monotonicMs();
    if (this.isBusy || startMs < this.pausedUntilMs) return;
    const index = engine.appliedIndex;
    await this.cut({ isQuiet: true });
    if ((this.latest?.index ?? 1) < index && (await makeRoom()) && !this.isBusy) await this.cut({ isQuiet: true });
    this.pausedUntilMs = startMs + 5 * (clock.monotonicMs() - startMs);
  }

  /** Deletes the older snapshot, and the log entries that the latest snapshot covers, up to `indexMax` at most. */
  async dropFallback(indexMax = this.deletableIndex): Promise<void> {
    while (this.running !== undefined) await this.running;
    this.trimming = this.trim(indexMax).catch(this.options.onFatal);
    await this.trimming;
  }

  private async trim(indexMax: number): Promise<void> {
    const index = this.latest?.index ?? 0;
    if (index <= this.trimmedIndex) return;
    const through = (this.trimmedIndex = Math.min(index, indexMax));
    await this.options.snapshots.prune(index);
    this.kept = 1;
    await this.options.raft.compact(through, 0);
  }

  /** Makes the next `cut` write a new snapshot, because the latest one cannot be read any more. */
  forgetLatest(): void {
    this.latest = undefined;
    this.lastIndex = 0;
  }

  /** Stops all automatic snapshots. Resolves after a running snapshot has finished. */
  stop(): Promise<void> {
    this.isStopped = true;
    this.cancelFirst();
    return this.settled();
  }

  /**
   * Calls `cutAll` at a moment when none of these snapshotters is writing, so that it can start a snapshot of every
   * shard before any applies another entry.
   */
  static async whenAllSettled<T>(all: readonly Snapshotter[], cutAll: () => Promise<T>): Promise<T> {
    for (const one of all) one.holds++;
    try {
      while (all.some(({ running }) => running !== undefined)) await Promise.all(all.map((one) => one.settled()));
      return await cutAll();
    } finally {
      for (const one of all) one.holds--;
    }
  }

  /** Waits until a running snapshot, and any running deletion of the older snapshot, have finished. */
  async settled(): Promise<void> {
    await this.trimming;
    await this.running;
  }

  private async cutOnce(): Promise<void> {
    const { engine, raft, archive, snapshots, hasRoom } = this.options;
    const index = engine.appliedIndex;
    const term = engine.appliedTerm;
    if (index <= (this.latest?.index ?? 1)) return;
    failpoint("snapshot-before-cut");
    const conf = raft.confState;
    const history = raft.historyThrough(index);
    this.lastIndex = index;
    const logBytes = this.appendedBytes - this.logBytesAtLast;
    this.logBytesAtLast = this.appendedBytes;
    this.valueBytesAtLast = this.options.valueBytes?.() ?? 0;
    const previous = this.latest;
    this.cutLogTimeMs = engine.logTimeMs;
    const cut = engine.cut();
    try {
      const writer = await snapshots.create({ index, term, conf, history });
      try {
        for (let chunk = cut.next(), total = 0; chunk; chunk = cut.next()) {
          total += chunk.length;
          if (hasRoom !== undefined && !(await hasRoom(chunk.length, total))) throw new DiskFull();
          await writer.write(chunk);
          failpoint("snapshot-mid-write");
          await new Promise<void>((resolve) => this.options.clock.soon(resolve));
        }
        failpoint("archive-sync-before");
        await archive.sync();
        failpoint("archive-sync-after");
        failpoint("snapshot-before-finish");
        this.latest = await writer.finish();
        this.latestMs = this.options.clock.nowMs();
        failpoint("snapshot-after-finish");
      } catch (cause) {
        await writer.abort().catch(() => {
          // An error from aborting is ignored, so that it does not hide the original error.
        });
        throw cause;
      }
    } finally {
      cut.release();
    }
    await this.trimming;
    await snapshots.prune();
    this.kept = Math.min(this.kept + 1, 2);
    // Only the log before the older of the two snapshots is deleted, so that the node can start from either snapshot.
    failpoint("log-drop-before");
    if (previous)
      await raft.compact(Math.min(previous.index, this.deletableIndex), logBytes >= followerBytesMin ? 0 : undefined);
    failpoint("log-drop-after");
  }
}

/**
 * Large values count for only this fraction of their size when the log's growth is measured, because they replay
 * quickly.
 */
const valueWeight = 1 / 4;
/**
 * Raft normally keeps thousands of older entries for slow followers, which can add up to gigabytes. It keeps none if
 * the log between the two snapshots has at least this size, because that is enough for them.
 */
const followerBytesMin = 32 * 1024 * 1024;
/** At most this much log waits for the continuous backup, so that an outage of the bucket cannot fill the disk. */
const backupLogBytesMax = 1024 ** 3;
const marksMax = 64;
/** How long a node that is short of disk space keeps entries that the continuous backup has not uploaded. */
const backupWaitMs = 5000;
/** The first snapshot is written after this time, however small the log is, because operators expect to see one. */
const firstAfterMs = 30_000;
/**
 * A snapshot counts as old after this time, or after 50 times as long as it took to write if that is longer. Replacing
 * old snapshots therefore takes at most 2 % of the time.
 */
const oldAfterMs = 60_000;

function isDiskFull(cause: unknown): boolean {
  const code = (cause as { code?: unknown } | undefined)?.code;
  return cause instanceof DiskFull || code === "ENOSPC" || code === "EDQUOT";
}
