import { refused } from "@corvo/transport";
import { toRpcError } from "../rpc/context.js";
import { removeMember } from "./in-all-shards.js";
import type { Membership } from "./membership.js";

/** The old leader may hear of the new one a moment later. */
const leaderMsMax = 2000;

/** Removes a node for good. */
export async function removeNode(membership: Membership | undefined, name: string) {
  const refusal = await removeMember(withPeers(membership), name);
  if (refusal !== undefined) throw toRpcError(refusal);
  return { status: "removed", nodeId: name };
}

/** Makes another node the leader. `name` empty: the one that is furthest ahead. */
export async function transferLeadership(membership: Membership | undefined, name: string) {
  const { members } = withPeers(membership);
  if (name !== "" && !members.all().some((member) => member.name === name))
    throw refused("NOT_FOUND", `there is no node with the name ${name}`, { field: "node_id" });
  if (name !== "" && members.leader?.name === name) return { status: "ok", leaderId: name };
  if (!(await members.handOver(name || undefined)))
    throw refused("TRANSFER_FAILED", `${name || "no other node"} did not take over in time`);
  return { status: "ok", leaderId: (await members.whenLeader(leaderMsMax))?.name ?? "" };
}

function withPeers(membership: Membership | undefined): Membership {
  if (membership?.hasPeers) return membership;
  throw refused("WRONG_STATE", "this node is the only one of its cluster");
}
