import type { Clock } from "@corvo/protocol";
import type { RaftNode } from "@corvo/raft";

const behindMs = 1000;

/** Knows on the leader which members hold what was the last entry one second ago. */
export class CatchUp {
  /** Last index of the log at some times, oldest first. */
  private samples: { atMs: number; lastIndex: number }[] = [];

  constructor(
    private readonly raft: RaftNode,
    private readonly clock: Clock,
  ) {}

  /** This node does not lead, or has no learners: what it measured says nothing about the next time. */
  reset(): void {
    this.samples = [];
  }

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
