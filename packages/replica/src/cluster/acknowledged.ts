// Detects a node whose data directory was rolled back, before it can vote without entries that it acknowledged.

import type { Acknowledged, RaftNode } from "@corvo/raft";

/**
 * Thrown if this node lacks entries that it once acknowledged, which means that its disk was rolled back. Such a node
 * must not vote.
 */
export class LogTooShort extends Error {
  override name = "LogTooShort";
}

/**
 * Remembers the last log entry that each node has acknowledged. The leader sends these positions to all nodes every
 * second, and every node tells a connecting peer what that peer has acknowledged. A node whose disk was rolled back
 * therefore finds out before it votes, unless all its peers have restarted and forgotten the positions.
 */
export class Acknowledgements {
  private readonly known = new Map<number, Acknowledged>();

  constructor(private readonly raft: Pick<RaftNode, "role" | "term" | "lastIndex" | "status">) {}

  /** Returns the value of `PeerReport.acknowledged`, which is empty unless this node is the leader. */
  report(): { member: bigint; term: bigint; index: bigint }[] {
    this.recordProgress();
    if (this.raft.role !== "leader") return [];
    return [...this.known].map(([raftId, { term, index }]) => {
      return { member: BigInt(raftId), term: BigInt(term), index: BigInt(index) };
    });
  }

  /** Records the acknowledged positions from a report of the leader. */
  observe(reported: readonly { member: bigint; term: bigint; index: bigint }[]): void {
    for (const { member: raftId, term, index } of reported)
      this.note(Number(raftId), { term: Number(term), index: Number(index) });
  }

  /** Returns the last entry that a node is known to have acknowledged. */
  by(raftId: number): Acknowledged | undefined {
    this.recordProgress();
    return this.known.get(raftId);
  }

  /** Throws LogTooShort if this node lacks entries that, according to another node, it has acknowledged. */
  assertHeld(told: { term: bigint; index: bigint } | undefined): void {
    if (told === undefined) return;
    const { term, lastIndex } = this.raft;
    const [toldTerm, toldIndex] = [Number(told.term), Number(told.index)];
    if (toldTerm < term || (toldTerm === term && toldIndex <= lastIndex)) return;
    throw new LogTooShort(
      `this node acknowledged entry ${toldIndex} in term ${toldTerm}, but its log ends at entry ${lastIndex} in term ${term}, so its data directory is an old copy`,
    );
  }

  /** On the leader, records how far each node's log matches, according to Raft. */
  private recordProgress(): void {
    const { raft } = this;
    if (raft.role !== "leader") return;
    for (const { id, match } of raft.status().progress) if (match > 0) this.note(id, { term: raft.term, index: match });
  }

  /** Records a node's position unless a later one is already known. Within a term, a node's position only advances. */
  private note(raftId: number, next: Acknowledged): void {
    const last = this.known.get(raftId);
    if (last !== undefined && (last.term > next.term || (last.term === next.term && last.index >= next.index))) return;
    this.known.set(raftId, next);
  }
}
