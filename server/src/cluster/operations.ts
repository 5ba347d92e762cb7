// Implements `corvo cluster remove`, `transfer`, `drain` and `undrain` on the leader.

import { sleep } from "@corvo/protocol";
import { rejected } from "@corvo/transport";
import { toRpcError } from "../util/messages.js";
import { isReachable } from "./group-facts.js";
import type { Membership } from "./membership.js";
import { requestRemoval } from "./membership-changes.js";

/** After a leadership transfer, the old leader waits at most this long to learn which node is the new leader. */
const leaderMsMax = 2000;
/** How long a request waits for a drained node to give up the leadership of its shards. */
const drainMsMax = 5000;
const drainCheckMs = 50;

/** Permanently removes a node from all shards. */
export async function removeNode(membership: Membership | undefined, name: string) {
  const refusal = await requestRemoval(withPeers(membership), name);
  if (refusal !== undefined) throw toRpcError(refusal);
  return { status: "removed", nodeId: name };
}

/** Makes another node the leader. If `name` is empty, it chooses the node with the longest log. */
export async function transferLeadership(membership: Membership | undefined, name: string) {
  const { nodes } = withPeers(membership);
  const chosen = nodes.all().find((node) => node.name === name);
  if (name !== "" && chosen === undefined)
    throw rejected(
      "NOT_FOUND",
      `The cluster has no node named ${name}. Run \`corvo cluster status\` to list the nodes.`,
      { field: "node_id" },
    );
  if (name !== "" && nodes.leader?.name === name) return { status: "ok", leaderId: name };
  if (membership?.isDrained(name))
    throw rejected("WRONG_STATE", `Node ${name} is drained. Run \`corvo cluster undrain ${name}\` first.`, {
      field: "node_id",
    });
  // Writes would pause for the whole attempt.
  if (chosen !== undefined && !isReachable(withPeers(membership), chosen.id))
    throw rejected("TRANSFER_FAILED", `Node ${name} is not reachable. Start it, or choose another node.`, {
      field: "node_id",
    });
  if (!(await nodes.handOver(name || undefined)))
    throw rejected(
      "TRANSFER_FAILED",
      `Leadership was not transferred, because ${name ? `${name} did not take` : "no other node took"} over in time. Check the nodes with \`corvo cluster status\`, then try again.`,
    );
  return { status: "ok", leaderId: (await nodes.whenLeader(leaderMsMax))?.name ?? "" };
}

/**
 * Marks a node as drained, and waits up to five seconds until it no longer leads any shard. The leadership transfers
 * themselves happen in drain.ts.
 */
export async function drainNode(membership: Membership | undefined, name: string) {
  const { nodes, clock, inAllShards } = withPeers(membership);
  const refusal = await nodes.setDrained(name, true);
  if (refusal !== undefined) throw toRpcError(refusal);
  const isFree = (): boolean => inAllShards.every(({ leader }) => leader !== undefined && leader.name !== name);
  const untilMs = clock.monotonicMs() + drainMsMax;
  while (!isFree() && clock.monotonicMs() < untilMs) await sleep(clock, drainCheckMs);
  return { status: isFree() ? "drained" : "draining" };
}

export async function undrainNode(membership: Membership | undefined, name: string) {
  // An operator must be able to undo a drain (which stops a node from leading) even after all other nodes have been
  // removed. We therefore skip the usual check that the cluster has several nodes if the named node is drained.
  const { nodes } = membership?.isDrained(name) ? membership : withPeers(membership);
  const refusal = await nodes.setDrained(name, false);
  if (refusal !== undefined) throw toRpcError(refusal);
  return { status: "ok" };
}

function withPeers(membership: Membership | undefined): Membership {
  if (membership?.hasPeers) return membership;
  throw rejected("WRONG_STATE", "This request needs a cluster of several nodes, but this node is the only one.");
}
