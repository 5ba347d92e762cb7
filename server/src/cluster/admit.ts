// Handles the JoinCluster request on the leader. It checks that the new node is compatible and reachable, adds it to
// the cluster, and tells it how to connect to the other nodes. The joining node's side is in join.ts.

import type { MessageInitShape } from "@bufbuild/protobuf";
import type { JoinClusterRequest, JoinClusterResponseSchema } from "@corvo/gen/corvo/v1/cluster_pb.js";
import { isRefusal } from "@corvo/protocol";
import { corvoVersion, isPrerelease } from "@corvo/protocol/formats";
import type { NodeInfo } from "@corvo/replica";
import { RpcError, rejected } from "@corvo/transport";
import { addressOfShard } from "../config/shard-directories.js";
import { toRpcError } from "../util/messages.js";
import { adopt } from "./adopt.js";
import { addressesWithout, clusterKeys } from "./cluster-file.js";
import type { Membership } from "./membership.js";
import { addNode } from "./membership-changes.js";
import type { Introduction } from "./peer-input.js";
import { probe } from "./probe.js";

/**
 * Adds a node to the cluster, or throws an `RpcError` that tells the operator what to fix. `host` is the host name to
 * which the joining node sent its request, or empty if that is unknown.
 */
export async function admit(
  membership: Membership | undefined,
  request: JoinClusterRequest,
  host: string,
): Promise<MessageInitShape<typeof JoinClusterResponseSchema>> {
  const { nodeId, addr, clientUrl, version } = request;
  if (membership === undefined)
    throw joinError(
      "This node is not listening for other nodes. Restart it with --raft-bind, for example --raft-bind :9000.",
    );
  assertFits(request, membership.options.shards);
  if (request.member === 0n) return await addWaiting(membership, nodeId, addr);
  const key = Buffer.from(request.probeKey, "hex");
  if (key.length !== 32) throw joinError("probe_key must have 64 hexadecimal digits");
  await assertResponds(request, key);
  await assertReachable(membership, request, host);
  const engineLevelMax = request.engineLevelMax || 1;
  const node = { id: Number(request.member), name: nodeId, peerAddress: addr, clientUrl, version, engineLevelMax };
  const added = await add(membership, node);
  const { clusterId, founders, key: clusterKey, others } = await introduction(membership, node);
  const response = { status: "ok", added, nodeId, addr };
  return { ...response, clusterId, founders: founders.map(BigInt), clusterKey, peerAddresses: [...others] };
}

/**
 * Returns what a new node needs to know: the cluster's ID, the cluster key and the other nodes' addresses. It first
 * saves the new node's address in this node's `cluster.json`, so that this node can ask the new node for a fresh copy
 * if its own data gets corrupted.
 */
async function introduction({ nodes, fileStore, keyForNew }: Membership, added: NodeInfo): Promise<Introduction> {
  const all = nodes.all();
  await fileStore.saveNodes(all);
  const { clusterId, founders } = fileStore.content;
  return { clusterId, founders, key: keyForNew, others: addressesWithout(added.id, all) };
}

/** Adds the node to all shards. Returns false if it was already in the cluster. */
async function add(membership: Membership, node: NodeInfo): Promise<boolean> {
  if (isPrerelease(node.version))
    throw joinError(
      `Node ${node.name} runs Corvo ${node.version}, which cannot read the data of Corvo ${corvoVersion}. Upgrade the node before it joins.`,
    );
  const joined = await addNode(membership, node);
  if (isRefusal(joined)) throw toRpcError(joined);
  return joined.added;
}

/** Adds a node that was started without `--join` and is listening on its peer port until a leader adds it. */
async function addWaiting(membership: Membership, nodeId: string, addr: string) {
  const response = { status: "ok", added: false, nodeId, addr };
  if (membership.nodes.all().some(({ name, peerAddress }) => name === nodeId && peerAddress === addr)) return response;
  try {
    await adopt(addr, clusterKeys(membership.options.cluster.keys, membership.file), async (node) => {
      if (node.name !== nodeId)
        throw joinError(`The node at ${addr} is named ${node.name}, not ${nodeId}. Check the name and the address.`);
      assertShards(node.shards ?? 1, membership.options.shards);
      response.added = await add(membership, node);
      return await introduction(membership, node);
    });
  } catch (cause) {
    if (cause instanceof RpcError) throw cause;
    throw joinError(
      `No node is waiting to be added at ${addr} (${(cause as Error).message}). Start ${nodeId} with --bootstrap=false, the cluster key and an empty data directory, or with --join and the URL of a node in the cluster.`,
    );
  }
  return response;
}

/** Checks that the new node can be reached at the peer port of each shard. */
async function assertResponds({ nodeId, addr, shardCount }: JoinClusterRequest, key: Buffer): Promise<void> {
  const ports = Array.from({ length: shardCount || 1 }, (_, shard) =>
    shard === 0 ? addr : addressOfShard(addr, shard),
  );
  const faults = await Promise.all(ports.map((port) => probe(port, key)));
  const at = faults.findIndex((why) => why !== undefined);
  if (at === -1) return;
  const ofShard = at === 0 ? "" : `, the port of shard ${at}`;
  throw joinError(
    `Node ${nodeId} cannot be reached at ${ports[at]}${ofShard}: ${faults[at]}. Start it with --raft-advertise set to an address that the other nodes can reach.`,
  );
}

function assertShards(given: number, shards: number): void {
  if (given !== shards)
    throw rejected(
      "SHARD_COUNT_MISMATCH",
      `shard_count mismatch: this cluster has ${shards === 1 ? "1 shard" : `${shards} shards`}`,
      { field: "shard_count" },
    );
}

function assertFits({ shardCount, shard, member: node }: JoinClusterRequest, shards: number): void {
  // Skip the comparison of shard counts if the request has neither a Raft ID nor a shard count. Such a request comes
  // from `corvo cluster add`, and the new node reports its shard count later, when the leader connects to it.
  if (node !== 0n || shardCount !== 0) assertShards(shard === 0 ? shardCount || 1 : 0, shards);
  if (node > BigInt(Number.MAX_SAFE_INTEGER))
    throw joinError("The field `member` must be a node number of at most 2^53 - 1.");
}

/**
 * Throws if the cluster would mix loopback addresses with other addresses, because 127.0.0.1 works only if all nodes
 * run on one machine. There is one exception: if this node is the only node and no flag sets its address, it replaces
 * its loopback address with `host`, the host name at which the new node reached it.
 */
async function assertReachable(membership: Membership, { nodeId, addr }: JoinClusterRequest, host: string) {
  const nodes = membership.nodes.all();
  if (isLoopback(addr) === nodes.every(({ peerAddress }) => isLoopback(peerAddress))) return;
  if (nodes.length === 1 && !isLoopback(addr) && host !== "" && !isLoopback(host) && (await membership.moveTo(host))) {
    for (const one of membership.inAllShards.slice(1)) await one.moveTo(host);
    return;
  }
  const local = isLoopback(addr)
    ? { name: nodeId, peerAddress: addr }
    : nodes.find(({ peerAddress }) => isLoopback(peerAddress));
  if (local !== undefined)
    throw joinError(
      `Other machines cannot reach node ${local.name} at ${local.peerAddress}. Restart it with --raft-advertise HOST:PORT.`,
    );
}

const isLoopback = (address: string): boolean => /^(127\.|localhost(:|$)|\[::1\])/.test(address);

const joinError = (message: string): RpcError => rejected("JOIN_ERROR", message);
