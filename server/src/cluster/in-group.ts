import type { Refusal } from "@corvo/protocol";
import type { RaftNode } from "@corvo/raft";
import { atLeader, type Change, moveLeader, type Outcome } from "./in-all-shards.js";
import type { Membership } from "./membership.js";
import { isReachable } from "./status.js";

/** This node in the Raft group of one shard, for what concerns the groups of all shards. */
export interface InGroup extends Pick<Membership, "confirm" | "isRecent" | "leave" | "moveTo" | "whenReady"> {
  facts(): GroupFacts;
  /** Log entries that the other members lack, by their names. Empty: this node does not lead. */
  lags(): Map<string, number>;
  /** See `atLeader`. */
  change(wanted: Change): Promise<Outcome>;
  /** See `moveLeader`. */
  moveLeader(name: string): Promise<Refusal | undefined>;
  /** See `Membership.mustReopen`. */
  whenMustReopen(): Promise<void>;
}

export interface GroupFacts extends Pick<Membership, "hasPeers" | "isBehind" | "receivesCopy" | "takesWrites"> {
  /** Its name. */
  leader: string | undefined;
  members: MemberInGroup[];
  /** A copy of the state is being written to disk. */
  isCopyArriving: boolean;
  /** Why this node cannot take one. */
  noRoom: string | undefined;
  copiesSent: number;
  /** How often it has joined again with damaged data. */
  repairs: number;
  /** The replica has stopped because of damage, and answers no calls any more. */
  hasStopped: boolean;
}

export interface MemberInGroup {
  name: string;
  voter: boolean;
  rejoining: boolean;
  isReachable: boolean;
  /** It has reported that its state is not recent. */
  isBehind: boolean;
  /** Nothing speaks against it as the leader. */
  mayLead: boolean;
}

export function inGroupOf(membership: Membership, raft: RaftNode): InGroup {
  return {
    facts: () => factsOf(membership),
    lags: () => lagsOf(membership, raft),
    change: (wanted) => atLeader(membership, wanted),
    moveLeader: (name) => moveLeader(membership, name),
    whenMustReopen: () => membership.mustReopen,
    confirm: (timeoutMs) => membership.confirm(timeoutMs),
    leave: () => membership.leave(),
    moveTo: (host) => membership.moveTo(host),
    whenReady: () => membership.whenReady(),
    get isRecent() {
      return membership.isRecent;
    },
  };
}

function factsOf(membership: Membership): GroupFacts {
  const { hasPeers, isBehind, receivesCopy, takesWrites, self, health, reports, copies } = membership;
  const members = membership.members.all().map(({ id, name, voter, rejoining }) => ({
    name,
    voter,
    rejoining: rejoining === true,
    isReachable: isReachable(membership, id),
    isBehind: reports.isBehind(id),
    mayLead: (id === self.id ? health?.mayLead : health?.otherMayLead(id)) === true,
  }));
  return {
    ...{ hasPeers, isBehind, receivesCopy, takesWrites, members },
    leader: membership.leader?.name,
    isCopyArriving: copies?.receiving === true,
    noRoom: copies?.noRoom,
    copiesSent: copies?.sent ?? 0,
    repairs: membership.file.rejoinedMs?.length ?? 0,
    hasStopped: membership.mender.hasStopped,
  };
}

function lagsOf({ members }: Membership, raft: RaftNode): Map<string, number> {
  const lags = new Map<string, number>();
  if (raft.role !== "leader") return lags;
  const names = new Map(members.all().map(({ id, name }) => [id, name]));
  for (const { id, match } of raft.status().progress) {
    const name = id === raft.id ? undefined : names.get(id);
    if (name !== undefined) lags.set(name, (lags.get(name) ?? 0) + Math.max(0, raft.lastIndex - match));
  }
  return lags;
}
