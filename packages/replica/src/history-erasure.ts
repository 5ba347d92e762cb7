// Replaces a node's snapshots and deletes its old log entries, because both still contain the data of deleted jobs.

import { type Clock, Verb } from "@corvo/protocol";
import type { RaftNode } from "@corvo/raft";
import { DiskFull, type LogStore, type SnapshotStore } from "@corvo/storage";
import { internalCommand } from "./internal-commands.js";
import type { Replica } from "./replica.js";
import type { Snapshotter } from "./snapshotter.js";

export interface HistoryParts {
  replica: Replica;
  raft: RaftNode;
  log: LogStore;
  snapshots: SnapshotStore;
  snapshotter: Snapshotter;
  clock: Clock;
}

/**
 * Replaces both snapshots, and deletes all log entries that existed when the erasure began. The node can restart from
 * either of its snapshots at any point in between.
 */
export class HistoryErasure {
  /** The index of the last entry to delete. It is 0 until `advance` is first called. */
  private index = 0;
  private startMs = 0;

  constructor(
    private readonly parts: HistoryParts,
    /** How long a cluster node waits before the second snapshot, so that slower nodes can still get the old entries. */
    private readonly graceMs: number,
    /** Throws if the node is stopping. */
    private readonly assertRunning: () => void,
    /**
     * How long to wait for the continuous backup before deleting entries that it has not uploaded. If this is
     * undefined, those entries are kept.
     */
    private readonly backupWaitMs?: number,
  ) {}

  /**
   * Continues the erasure as far as possible, and resolves to true once it is complete. Rejects if the disk is full.
   */
  async advance(): Promise<boolean> {
    const { replica, raft, log, snapshots, snapshotter, clock } = this.parts;
    if (this.index === 0) {
      await log.roll();
      this.index = log.lastIndex;
      this.startMs = clock.monotonicMs();
    }
    // The log can have become shorter, because a new leader can replace entries that were not committed.
    const index = (this.index = Math.min(this.index, log.lastIndex));
    if (replica.engine.appliedIndex < index) return false;
    await this.snapshotThrough(index);
    const [, older] = await snapshots.list();
    if ((older?.index ?? 0) < index) {
      const waitedMs = clock.monotonicMs() - this.startMs;
      if (raft.nodes.voters.length > 1 && waitedMs < this.graceMs) return false;
      // Two snapshots cannot have the same index, so an idle leader logs a tick. That gives its followers a new index
      // too.
      const next = (snapshotter.latest?.index ?? index) + 1;
      if (replica.engine.appliedIndex < next && replica.serving) await replica.call(internalCommand(Verb.TICK));
      if (replica.engine.appliedIndex >= next) await this.snapshotThrough(next);
      else if (waitedMs < 3 * this.graceMs) return false;
      else {
        this.assertRunning();
        await snapshotter.dropFallback();
      }
    }
    this.assertRunning();
    const deletable = Math.min(index, snapshotter.deletableIndex);
    if (deletable < index && clock.monotonicMs() - this.startMs < (this.backupWaitMs ?? 0)) return false;
    await raft.compact(this.backupWaitMs === undefined ? deletable : index, 0);
    return true;
  }

  private async snapshotThrough(index: number): Promise<void> {
    const { snapshotter } = this.parts;
    const isDone = (): boolean => (snapshotter.latest?.index ?? 0) >= index;
    // Two tries are needed, because the first may only wait for an older snapshot that was already being written.
    for (let tries = 0; tries < 2 && !isDone(); tries++) {
      this.assertRunning();
      await snapshotter.cut({ isQuiet: true });
    }
    if (!isDone()) throw new DiskFull();
    await snapshotter.settled();
  }
}
