// Detects a node whose state has diverged from the cluster's, for example through a bug or a memory error.

import { InvariantBroken } from "@corvo/engine";
import type { RaftNode } from "@corvo/raft";
import type { Replica } from "../replica.js";

/** The hash of the engine's state after the log entry at `index` was applied. */
export interface StateHash {
  index: bigint;
  hash: bigint;
}

/** Thrown if this node's state is wrong, because it differs from that of a majority. */
class StateDiffers extends Error {
  override name = "StateDiffers";
}

/**
 * Compares this node's state hash with those of the other nodes after every 1,024th entry. A node stops if a majority
 * agrees on a different hash. The leader also stops if too many nodes disagree for its own hash to reach a majority.
 */
export class Agreement {
  /** The hashes that each other node has reported, by index. */
  private readonly reported = new Map<number, ReadonlyMap<bigint, bigint>>();

  constructor(private readonly options: { replica: Replica; raft: RaftNode }) {}

  /** Returns the latest hashes, oldest first, for `PeerReport.state_hashes`. */
  hashes(): StateHash[] {
    const { engine } = this.options.replica;
    return engine.hashMarks().map(({ index, low, high }) => {
      return { index: BigInt(index), hash: (BigInt(high) << 32n) | BigInt(low) };
    });
  }

  /** Records another node's hashes, and stops this node if they prove it wrong. */
  compare(from: number, hashes: readonly StateHash[]): void {
    this.reported.set(from, new Map(hashes.map(({ index, hash }) => [index, hash])));
    // A node with a wrong state discards its data. That is safe only while there is a leader, which proves that all
    // committed entries still exist elsewhere.
    if (this.options.raft.leaderId === 0) return;
    for (const { index, hash } of this.hashes()) {
      const fault = this.faultAt(index, hash);
      if (fault !== undefined) return this.options.replica.stopNow(fault);
    }
  }

  private faultAt(index: bigint, own: bigint): Error | undefined {
    const { raft } = this.options;
    const { voters } = raft.nodes;
    const others = voters.flatMap((id) => (id === raft.id ? [] : (this.reported.get(id)?.get(index) ?? [])));
    const countOf = (hash: bigint) => others.filter((other) => other === hash).length;
    const most = Math.max(0, ...others.filter((hash) => hash !== own).map(countOf));
    if (most * 2 > voters.length)
      return new StateDiffers(`this node's state after log index ${index} differs from the state of most other nodes`);
    const votes = voters.includes(raft.id) ? 1 : 0;
    const silent = voters.length - others.length - votes;
    if (raft.role === "leader" && (countOf(own) + votes + silent) * 2 <= voters.length)
      return new InvariantBroken(`this node's state after log index ${index} is not shared by a majority of the nodes`);
    return undefined;
  }
}
