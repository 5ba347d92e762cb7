// Decides when a new node is close enough to the leader to become a voter.

import type { Clock } from "@corvo/protocol";
import type { RaftNode } from "@corvo/raft";

const behindMs = 1000;

/** Tells the leader whether a learner has caught up, meaning that its log is at most one second behind the leader's. */
export class CatchUp {
  /** The log's last index at recent times, oldest first. */
  private samples: { atMs: number; lastIndex: number }[] = [];

  constructor(
    private readonly raft: RaftNode,
    private readonly clock: Clock,
  ) {}

  /**
   * Discards the samples, so that stale ones are never used. Call it whenever this node is not the leader or has no
   * learners.
   */
  reset(): void {
    this.samples = [];
  }

  /** Takes a sample of the leader's log, and reports whether the learner with this Raft ID has caught up. */
  isDone(id: number): boolean {
    const nowMs = this.clock.monotonicMs();
    this.samples.push({ atMs: nowMs, lastIndex: this.raft.lastIndex });
    const old = this.samples.filter(({ atMs }) => nowMs - atMs >= behindMs);
    this.samples = this.samples.slice(Math.max(old.length - 1, 0));
    const past = old.at(-1);
    if (past === undefined) return false;
    const match = this.raft.status().progress.find((one) => one.id === id)?.match ?? 0;
    return match >= past.lastIndex;
  }
}
