// Applies a membership change to the Raft groups of all shards. Each shard can have a different leader, so the node
// that handles the request sends the change to each of them.
import { once } from "node:events";
import type { ServerHttp2Stream } from "node:http2";
import { json } from "node:stream/consumers";
import { isRefusal, type Refusal, refuse, sleep } from "@corvo/protocol";
import { type ClusterNodes, type NodeInfo, notLeader } from "@corvo/replica";
import { addressOfShard } from "../config/shard-directories.js";
import type { Membership } from "./membership.js";
import { checkedNode } from "./peer-input.js";

const path = "/peer/members";
const leaderMsMax = 10_000;
const responseMsMax = 10_000;
const pauseMs = 25;

/**
 * A change to one shard's Raft group, which adds a node, removes the named node, or makes the named node the leader.
 */
export type Change = { join: NodeInfo } | { remove: string } | { lead: string };
export type Outcome = { added: boolean } | Refusal;

/**
 * Adds a node to the Raft groups of all shards, with the same Raft ID in each. In the result, `added` is false if the
 * node was already in the cluster.
 */
export async function addNode(membership: Membership, node: NodeInfo): Promise<Outcome> {
  const joined = await membership.nodes.join(node);
  if (isRefusal(joined)) return joined;
  for (const [i, one] of membership.inAllShards.slice(1).entries()) {
    const peerAddress = addressOfShard(node.peerAddress, i + 1);
    const there = await atLeader(one, { join: { ...node, peerAddress } });
    if (isRefusal(there)) return there;
  }
  return joined;
}

/**
 * Removes a node from the Raft groups of all shards. The node is removed from shard 0 last, so that it stays listed as
 * part of the cluster until the end and an interrupted removal can be retried.
 */
export async function requestRemoval(membership: Membership, name: string): Promise<Refusal | undefined> {
  for (const one of membership.inAllShards.slice(1)) {
    const there = await atLeader(one, { remove: name });
    if (isRefusal(there) && there.reason !== "NOT_FOUND") return there;
  }
  return membership.nodes.remove(name);
}

/**
 * Asks a shard's leader to transfer leadership to the named node, without retrying. Returns an error with the reason
 * `TRANSFER_FAILED` if that node did not take over.
 */
export async function moveLeader(ofShard: Membership, name: string): Promise<Refusal | undefined> {
  const outcome = await ask(ofShard, { lead: name }, pauseMs).catch(notLeader);
  return isRefusal(outcome) ? outcome : undefined;
}

/** Registers the handler for the membership changes that other nodes send to this shard's leader. */
export function acceptChanges(http: Pick<Membership["http"], "on">, nodes: ClusterNodes): void {
  const respond = async (stream: ServerHttp2Stream): Promise<void> => {
    const outcome = await change(nodes, (await json(stream)) as Change);
    stream.respond({ ":status": 200 });
    stream.end(JSON.stringify(outcome));
    await once(stream, "close");
  };
  http.on(path, (stream) => {
    // Stream errors can be ignored here, because reading the stream fails with the same error.
    stream.on("error", () => {});
    respond(stream).catch(() => stream.destroy());
  });
}

async function change(nodes: ClusterNodes, wanted: Change): Promise<Outcome> {
  if ("join" in wanted) return nodes.join(checkedNode(wanted.join));
  return (await ("lead" in wanted ? handOver(nodes, wanted.lead) : nodes.remove(wanted.remove))) ?? { added: false };
}

/**
 * Transfers leadership to the named node if its log has caught up. Otherwise it returns an error, because writes would
 * be blocked while that node catches up. This runs on the leader, because only the leader knows how much of the log
 * each node has.
 */
async function handOver(nodes: ClusterNodes, name: string): Promise<Refusal | undefined> {
  const next = nodes.all().find((node) => node.name === name);
  if (next === undefined || !nodes.isCurrent(next.id))
    return refuse("UNAVAILABLE", `Node ${name} cannot become the leader because it has not caught up yet.`);
  return (await nodes.handOver(name))
    ? undefined
    : refuse("TRANSFER_FAILED", `Node ${name} did not take over as leader.`);
}

/**
 * Sends a membership change to the shard's leader. If the leader changes meanwhile, the request is retried with the new
 * leader, which is safe because joins and removals are idempotent.
 */
async function atLeader(membership: Membership, wanted: Change): Promise<Outcome> {
  const { clock } = membership;
  const untilMs = clock.monotonicMs() + leaderMsMax;
  for (;;) {
    const outcome = await ask(membership, wanted, untilMs - clock.monotonicMs()).catch(notLeader);
    const isOver = !isRefusal(outcome) || outcome.reason !== "NOT_LEADER" || clock.monotonicMs() >= untilMs;
    if (isOver) return outcome;
    await sleep(clock, pauseMs);
  }
}

async function ask(membership: Membership, wanted: Change, waitMs: number): Promise<Outcome> {
  const leader = await membership.whenLeader(waitMs);
  if (leader === undefined) return notLeader();
  if (leader.id === membership.self.id) return change(membership.nodes, wanted);
  const stream = membership.http.request(
    leader.peerAddress,
    { ":method": "POST", ":path": path },
    { endStream: false },
  );
  stream.setTimeout(responseMsMax, () => stream.destroy(new Error("no response")));
  stream.end(JSON.stringify(wanted));
  return (await json(stream)) as Outcome;
}
