// Lets a node whose data is corrupt rejoin the cluster as a new Raft member, by asking the leader to replace the node's
// Raft ID. This file has both the client and the leader's handler for that request.
import { once } from "node:events";
import type { ServerHttp2Stream } from "node:http2";
import { isRefusal } from "@corvo/protocol";
import type { ClusterNodes, NodeInfo } from "@corvo/replica";
import type { PeerHttp } from "./peer-http.js";
import { checkedNode } from "./peer-input.js";

const path = "/peer/rejoin";
const textBytesMax = 64 * 1024;
const responseMsMax = 10_000;

/** Asks the leader to replace the sender's old Raft ID with a new one. */
export interface RejoinRequest {
  /**
   * The ID of the sender's cluster. It is checked because another cluster may use the same key and the same Raft IDs.
   */
  clusterId: string;
  /** The Raft ID that the node had before its data was damaged. */
  former: number;
  member: NodeInfo;
}

export interface RejoinResponse {
  accepted: boolean;
  /** Whether this response comes from the leader. */
  leads?: boolean;
  /** Why the request was rejected, for operators. */
  reason: string;
  /** Whether the rejection is permanent, so that the node must stop retrying. */
  final?: boolean;
  /**
   * The leader's peer address. A follower sets this field if it knows the leader, so that the sender can retry there.
   */
  leader?: string;
}

/** Sends a rejoin request to a node's peer port. Rejects if that node does not respond. */
export async function askToRejoin(http: PeerHttp, address: string, request: RejoinRequest): Promise<RejoinResponse> {
  const stream = http.request(address, { ":method": "POST", ":path": path }, { endStream: false });
  stream.setTimeout(responseMsMax, () => stream.destroy(new Error("no response")));
  stream.end(JSON.stringify(request));
  const response = JSON.parse(await textOf(stream)) as RejoinResponse | null;
  if (typeof response?.accepted !== "boolean") throw new Error(`${address} sent an invalid response`);
  return response;
}

/**
 * Registers the handler for rejoin requests, which nodes with damaged data send to get a new Raft ID. `accepted` is
 * called for each node whose request the leader accepts.
 */
export function readmit(
  http: Pick<PeerHttp, "on">,
  clusterId: string,
  nodes: Pick<ClusterNodes, "rejoin" | "leader">,
  accepted: (node: NodeInfo) => void,
): void {
  const respond = async (stream: ServerHttp2Stream): Promise<void> => {
    const request = JSON.parse(await textOf(stream)) as RejoinRequest;
    const given = request.clusterId === clusterId ? await decide(nodes, request) : elsewhere;
    if (given.accepted) accepted(request.member);
    stream.respond({ ":status": 200 });
    stream.end(JSON.stringify(given));
    await once(stream, "close");
  };
  http.on(path, (stream) => {
    // Stream errors can be ignored here, because reading the stream fails with the same error.
    stream.on("error", () => {});
    respond(stream).catch(() => stream.destroy());
  });
}

const elsewhere: RejoinResponse = { accepted: false, reason: "a node at a known address belongs to another cluster" };

async function decide(
  nodes: Pick<ClusterNodes, "rejoin" | "leader">,
  { former, member: node }: RejoinRequest,
): Promise<RejoinResponse> {
  const refusal = await nodes.rejoin(former, checkedNode(node));
  if (!isRefusal(refusal)) return { accepted: true, leads: true, reason: "" };
  const { reason, message } = refusal;
  if (reason === "NOT_LEADER") {
    const { leader } = nodes;
    return leader === undefined
      ? { accepted: false, reason: "the cluster has no leader" }
      : { accepted: false, reason: message, leader: leader.peerAddress };
  }
  return { accepted: false, leads: true, reason: message, final: reason === "NOT_FOUND" };
}

async function textOf(stream: AsyncIterable<Buffer>): Promise<string> {
  const parts: Buffer[] = [];
  let bytes = 0;
  for await (const part of stream) {
    bytes += part.length;
    if (bytes > textBytesMax) throw new Error("the other node sent an oversized message");
    parts.push(part);
  }
  return Buffer.concat(parts).toString();
}
