// Summarizes what this node knows about the Raft group of one shard. The summary is used by the cluster status, the
// health checks, the metrics, and the code that spreads shard leaders over the nodes.
import type { RaftNode } from "@corvo/raft";
import type { Membership } from "./membership.js";

export interface GroupFacts extends Pick<Membership, "hasPeers" | "receivesCopy"> {
  /** The name of the leader, if one is known. */
  leader: string | undefined;
  nodes: NodeInGroup[];
}

export interface NodeInGroup {
  name: string;
  voter: boolean;
  rejoining: boolean;
  isReachable: boolean;
  /** Whether the local node has received any message from this peer since the local node started. */
  wasSeen: boolean;
  /** Whether the node has announced a clean shutdown, and has not connected since. */
  hasStopped: boolean;
  /** Whether the node is still starting, or its state lags behind the leader's. */
  isBehind: boolean;
  /** Whether the node is healthy enough to become the leader, and is not drained. */
  mayLead: boolean;
}

export function groupFacts(membership: Membership): GroupFacts {
  const { hasPeers, receivesCopy, self, health, reports } = membership;
  const nodes = membership.nodes.all().map(({ id, name, voter, rejoining }) => ({
    name,
    voter,
    rejoining: rejoining === true,
    isReachable: isReachable(membership, id),
    wasSeen: id === self.id || membership.peers.lastSeenMs(id) > 0,
    hasStopped: membership.stopped.has(id),
    isBehind: id === self.id ? membership.isBehind : reports.isBehind(id),
    mayLead: (id === self.id ? health?.mayLead : health?.otherMayLead(id)) === true && !membership.isDrained(name),
  }));
  return { hasPeers, receivesCopy, nodes, leader: membership.leader?.name };
}

/** Returns how many log entries each other node lacks, by node name. It is empty unless this node leads the group. */
export function followerLags({ nodes }: Membership, raft: RaftNode): Map<string, number> {
  const lags = new Map<string, number>();
  if (raft.role !== "leader") return lags;
  const names = new Map(nodes.all().map(({ id, name }) => [id, name]));
  for (const { id, match } of raft.status().progress) {
    const name = id === raft.id ? undefined : names.get(id);
    if (name !== undefined) lags.set(name, (lags.get(name) ?? 0) + Math.max(0, raft.lastIndex - match));
  }
  return lags;
}

/** Returns `followerLags` for this node's report, so that the other nodes can show the lags too. */
export function reportedLags(membership: Membership, raft: RaftNode): Record<string, bigint> {
  return Object.fromEntries(Array.from(followerLags(membership, raft), ([name, lag]) => [name, BigInt(lag)]));
}

/**
 * A node counts as unreachable if no message has arrived from it for this long. Healthy nodes send a report every
 * second.
 */
const reachableMs = 2000;

/**
 * Reports whether this node is connected to another node and has heard from it recently. A node that has exited is
 * unreachable at once.
 */
export function isReachable({ self, peers, clock }: Pick<Membership, "self" | "peers" | "clock">, id: number): boolean {
  if (id === self.id) return true;
  return peers.isConnected(id) && clock.monotonicMs() - peers.lastSeenMs(id) < reachableMs;
}
