// Builds the list of nodes and the leader history for the cluster status, combining what this node knows from all
// shards.
import type { MessageInitShape } from "@bufbuild/protobuf";
import type { Timestamp } from "@bufbuild/protobuf/wkt";
import type { ClusterNodeSchema, LeaderChangeSchema } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { followerLags, type GroupFacts, groupFacts, type NodeInGroup } from "../cluster/group-facts.js";
import { describeBuild } from "../cluster/node-info.js";
import { timestamp } from "../util/messages.js";
import type { NodeDeps } from "./deps.js";
import type { Shard } from "./shard.js";

/** What cannot be known about a node that does not respond. A new leader has not even seen the end of its log. */
const unmeasured = { lag: 0n, entriesPerSecond: 0, roundTripUs: 0n, syncP50Us: 0n, syncP99Us: 0n, clockOffsetMs: 0n };

/** Reports whether a condition holds for the named node in the Raft groups of all shards. */
function isEverywhere(groups: readonly GroupFacts[], name: string, holds: (node: NodeInGroup) => boolean): boolean {
  return groups.every(({ nodes }) => {
    const node = nodes.find((other) => other.name === name);
    return node !== undefined && holds(node);
  });
}

/**
 * Returns one row of the cluster status for each node, which combines that node's status in all shards. `state` is the
 * role to show for the local node.
 */
export function nodeRows(
  deps: Pick<NodeDeps, "membership" | "shards" | "clock" | "options" | "reports">,
  state: string,
): MessageInitShape<typeof ClusterNodeSchema>[] {
  const { membership, options, reports } = deps;
  const [{ raft, replica }] = deps.shards;
  const own = {
    // This node reports the applied index of shard 0, because that is what the other nodes report too.
    ...reports.ofSelf(replica.engine.appliedIndex, deps.clock.nowMs()),
    ...membership?.copyProgress,
  };
  const nodes = membership?.nodes.all() ?? [];
  // A single node, or a node that has not received the cluster's state yet, lists only itself.
  if (membership === undefined || nodes.length === 0) {
    const [voter, { engineLevelMax }] = [membership?.hasPeers !== true, describeBuild(options)];
    return [{ id: options.nodeId, voter, role: state, self: true, reachable: true, engineLevelMax, ...own }];
  }
  const groups = membership.inAllShards.map(groupFacts);
  const lags = membership.inAllShards.map((one, shard) => {
    const group = deps.shards[shard].raft;
    return group.role === "leader" ? followerLags(one, group) : one.reports.lagsFrom(group.leaderId);
  });
  return nodes.map((node) => {
    const { id, name, clientUrl, version, engineLevelMax } = node;
    const self = id === membership.self.id;
    const voter = isEverywhere(groups, name, ({ voter }) => voter);
    const rejoining = !isEverywhere(groups, name, ({ rejoining }) => !rejoining);
    const reachable = isEverywhere(groups, name, ({ isReachable }) => isReachable);
    const behind = reachable && !isEverywhere(groups, name, ({ isBehind }) => !isBehind);
    const others = !reachable ? "" : id === raft.leaderId ? "Leader" : "Follower";
    const role = rejoining ? "Rejoining" : self ? state : others;
    const lag = BigInt(lags.reduce((sum, one) => sum + (one.get(name) ?? 0), 0));
    const address = self ? membership.self.peerAddress : membership.addresses.of(node);
    const facts = self ? own : reports.of(id);
    return {
      id: name,
      address,
      voter,
      role,
      self,
      clientUrl,
      version,
      engineLevelMax,
      reachable,
      behind,
      drained: node.drained,
      lag,
      ...facts,
      ...(!reachable && unmeasured),
    };
  });
}

/** Returns the name of a shard's leader, or an empty string if none is known. */
export function leaderName({ membership }: Shard, { nodeId }: NodeDeps["options"]): string {
  return membership === undefined ? nodeId : (membership.leader?.name ?? "");
}

/** Returns when the current leader was elected, or undefined if there is no leader. */
export function leaderSince({
  membership,
  clock,
  shards: [{ raft }],
}: Pick<NodeDeps, "membership" | "clock" | "shards">): Timestamp | undefined {
  // A standalone server has been the leader since its process started, which is time 0 on the monotonic clock.
  const sinceMs = membership?.elections.sinceMs ?? (raft.role === "leader" ? 0 : undefined);
  return sinceMs === undefined ? undefined : timestamp(Math.round(clock.nowMs() - clock.monotonicMs() + sinceMs));
}

/** Returns the recent leader changes of shard 0, newest first. */
export function leaderChanges({
  membership,
  clock,
}: Pick<NodeDeps, "membership" | "clock">): MessageInitShape<typeof LeaderChangeSchema>[] {
  if (membership === undefined) return [];
  const aheadMs = clock.nowMs() - clock.monotonicMs();
  return membership.elections.changes.map(({ leader, atMs, gapMs }) => ({
    leaderId: membership.nodes.all().find(({ id }) => id === leader)?.name ?? "",
    at: timestamp(Math.round(aheadMs + atMs)),
    gapMs: BigInt(Math.round(gapMs)),
  }));
}
