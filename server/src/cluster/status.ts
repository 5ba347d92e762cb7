import type { MessageInitShape } from "@bufbuild/protobuf";
import type { Timestamp } from "@bufbuild/protobuf/wkt";
import type { ClusterNodeSchema, LeaderChangeSchema } from "@corvo/gen/corvo/v1/cluster_pb.js";
import type { Group } from "../group.js";
import { timestamp } from "../rpc/messages.js";
import type { Shard } from "../shards/shard.js";
import { followerLags, type GroupFacts, groupFacts, type MemberInGroup } from "./group-facts.js";
import type { Membership } from "./membership.js";
import { programOf } from "./new-member.js";

/** Members report every second. */
const reachableMs = 2000;

/** Whether this node is connected with a member and heard it within the last 2 s. A process that has ended does not count for a moment longer. */
export function isReachable({ self, peers, clock }: Pick<Membership, "self" | "peers" | "clock">, id: number): boolean {
  if (id === self.id) return true;
  return peers.isConnected(id) && clock.monotonicMs() - peers.heardMs(id) < reachableMs;
}

/** Whether something is true of the member with this name in the groups of all shards. */
function isEverywhere(groups: readonly GroupFacts[], name: string, holds: (member: MemberInGroup) => boolean): boolean {
  return groups.every(({ members }) => {
    const member = members.find((other) => other.name === name);
    return member !== undefined && holds(member);
  });
}

/** The members, for the status: what they are in all shards. `state`: of this node. */
export function memberRows(
  group: Pick<Group, "membership" | "shards" | "clock" | "options" | "reports">,
  state: string,
): MessageInitShape<typeof ClusterNodeSchema>[] {
  const { membership, options, reports } = group;
  const [{ raft, replica }] = group.shards;
  const own = reports.ofSelf(replica.engine.appliedIndex, group.clock.nowMs()); // of shard 0, as the others report it
  const members = membership?.members.all() ?? [];
  // Alone, or without a copy of the state yet.
  if (membership === undefined || members.length === 0) {
    const [voter, { engineLevelMax }] = [membership?.hasPeers !== true, programOf(options)];
    return [{ id: options.nodeId, voter, role: state, self: true, reachable: true, engineLevelMax, ...own }];
  }
  const groups = membership.inAllShards.map(groupFacts);
  const lags = membership.inAllShards.map((one, shard) => followerLags(one, group.shards[shard].raft));
  return members.map((member) => {
    const { id, name, clientUrl, version, engineLevelMax } = member;
    const self = id === membership.self.id;
    const voter = isEverywhere(groups, name, ({ voter }) => voter);
    const rejoining = !isEverywhere(groups, name, ({ rejoining }) => !rejoining);
    const reachable = isEverywhere(groups, name, ({ isReachable }) => isReachable);
    const behind = reachable && !isEverywhere(groups, name, ({ isBehind }) => !isBehind);
    const others = !reachable ? "" : id === raft.leaderId ? "Leader" : "Follower";
    const role = rejoining ? "Rejoining" : self ? state : others;
    const lag = BigInt(lags.reduce((sum, one) => sum + (one.get(name) ?? 0), 0));
    const address = self ? membership.self.peerAddress : membership.addresses.of(member);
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
      lag,
      ...facts,
    };
  });
}

/** Returns the name of the node that leads a shard, or an empty text if none is known. */
export function leaderName({ membership }: Shard, { nodeId }: Group["options"]): string {
  return membership === undefined ? nodeId : (membership.leader?.name ?? "");
}

/** Since when the leader leads. Undefined: there is none. */
export function leaderSince({
  membership,
  clock,
  shards: [{ raft }],
}: Pick<Group, "membership" | "clock" | "shards">): Timestamp | undefined {
  // A node without a port for others has led since its process started, which is at the monotonic time 0.
  const sinceMs = membership?.elections.sinceMs ?? (raft.role === "leader" ? 0 : undefined);
  return sinceMs === undefined ? undefined : timestamp(Math.round(clock.nowMs() - clock.monotonicMs() + sinceMs));
}

/** Changes of the leader, newest first. */
export function leaderChanges({
  membership,
  clock,
}: Pick<Group, "membership" | "clock">): MessageInitShape<typeof LeaderChangeSchema>[] {
  if (membership === undefined) return [];
  const aheadMs = clock.nowMs() - clock.monotonicMs();
  return membership.elections.changes.map(({ leader, atMs, gapMs }) => ({
    leaderId: membership.members.all().find(({ id }) => id === leader)?.name ?? "",
    at: timestamp(Math.round(aheadMs + atMs)),
    gapMs: BigInt(Math.round(gapMs)),
  }));
}
