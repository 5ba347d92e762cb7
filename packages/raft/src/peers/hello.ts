// The handshake between nodes. Each side introduces itself with a PeerHello, and a PeerGoodbye says why one side
// rejects the other or closes the connection.

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  type PeerGoodbye,
  PeerGoodbyeSchema,
  type PeerHello,
  PeerHelloSchema,
  PeerGoodbye_Reason as Reason,
} from "@corvo/gen/corvo/internal/v1/peer_pb.js";
import { formats } from "@corvo/protocol/formats";
import { BadFrame, bodyBytesMax, type OpenLane } from "./frame.js";

const { peerProtocol } = formats;
const bootIdBytes = 16;

/** What this node says about itself. It is read for each PeerHello, so its values may change. */
export interface Self {
  /** The cluster's ID, as 32 hexadecimal digits. */
  readonly clusterId: string;
  readonly shard: number;
  readonly shardCount: number;
  /** The node's Raft ID. */
  readonly id: number;
  /** 16 random bytes, new at each start. */
  readonly bootId: Uint8Array;
  readonly name: string;
  /** The `host:port` at which other nodes reach this one. */
  readonly peerAddress: string;
  readonly clientUrl: string;
  readonly version: string;
  /** The engine level of the last entry that this node has applied. */
  readonly engineLevel: number;
  /** The highest engine level that this version can apply. */
  readonly engineLevelMax: number;
  /** How long this node waits for a silent leader before it helps to elect another one. */
  readonly electionTimeoutMs?: number;
  /** The values of the flags that all nodes should share, by flag name. */
  readonly settings?: Readonly<Record<string, string>>;
  /** This node's wall clock, in Unix milliseconds. */
  readonly wallTimeMs?: bigint;
  /** Returns what another node has acknowledged, as far as this one knows. */
  acknowledgedBy?(node: number): Acknowledged | undefined;
}

/** Says that a node has had the log of this term's leader up to this index. */
export interface Acknowledged {
  term: number;
  index: number;
}

/** What is known here about the sender of a PeerHello. */
export interface PeerStatus {
  membership: "member" | "unknown" | "removed";
  /** Whether another process with the same Raft ID is connected. */
  isDuplicate: boolean;
}

/** Throws a RangeError when `self` does not fit into the frame. */
export function encodeHello(from: Self, lane: OpenLane, receiver: number): Uint8Array {
  const { id, acknowledgedBy: _, ...self } = from;
  const known = from.acknowledgedBy?.(receiver);
  const acknowledged = known && { term: BigInt(known.term), index: BigInt(known.index) };
  const hello = { ...self, protocol: peerProtocol, lane, sender: BigInt(id), receiver: BigInt(receiver), acknowledged };
  const bytes = toBinary(PeerHelloSchema, create(PeerHelloSchema, hello));
  if (bytes.length > bodyBytesMax.hello)
    throw new RangeError(
      `name, peerAddress, clientUrl and version are too long: PeerHello has ${bytes.length} bytes, at most ${bodyBytesMax.hello} are allowed`,
    );
  return bytes;
}

/** Decodes and validates a PeerHello, or throws BadFrame. */
export function decodeHello(bytes: Uint8Array): PeerHello & { lane: OpenLane } {
  const hello = decodeBody("HELLO", () => fromBinary(PeerHelloSchema, bytes));
  const { lane, sender, receiver, bootId } = hello;
  if (!(lane in bodyBytesMax.raft)) throw new BadFrame(`HELLO names the unknown lane ${lane}`);
  if (!isRaftId(sender) || !isRaftId(receiver)) throw new BadFrame("HELLO has no valid sender or receiver");
  if (bootId.length !== bootIdBytes) throw new BadFrame(`HELLO has a boot ID of ${bootId.length} bytes`);
  return hello as PeerHello & { lane: OpenLane };
}

/** Gives the reason why the sender of a PeerHello is rejected, if there is one. */
export function checkHello(hello: PeerHello, self: Self, status: PeerStatus): PeerGoodbye | undefined {
  const { clusterId, shard, shardCount, sender, receiver, engineLevelMax, protocol } = hello;
  if (clusterId !== self.clusterId)
    return goodbye(
      Reason.WRONG_CLUSTER,
      `the node at this address belongs to cluster ${self.clusterId}, not to cluster ${clusterId}`,
    );
  if (shard !== self.shard || shardCount !== self.shardCount)
    return goodbye(
      Reason.WRONG_SHARDS,
      `this port serves shard ${self.shard} of ${self.shardCount}, not shard ${shard} of ${shardCount}; check that all nodes use the same --raft-shards`,
    );
  if (receiver !== BigInt(self.id))
    return goodbye(Reason.NOT_MEMBER, `the node at this address has the Raft ID ${self.id}, not ${receiver}`);
  if (status.membership === "removed")
    return goodbye(Reason.REMOVED, `the node with the Raft ID ${sender} was removed from this cluster`);
  if (status.membership === "unknown")
    return goodbye(Reason.NOT_MEMBER, `the node with the Raft ID ${sender} is not known to node ${self.id}`);
  if (status.isDuplicate || sender === BigInt(self.id))
    return goodbye(Reason.DUPLICATE, `another process is already running with the Raft ID ${sender}`);
  if (protocol < peerProtocol)
    return goodbye(
      Reason.TOO_OLD,
      `version ${protocol} of the cluster protocol is too old; upgrade the node to a release that supports version ${peerProtocol}`,
    );
  if (engineLevelMax < self.engineLevel)
    return goodbye(
      Reason.TOO_OLD,
      `the node with the Raft ID ${sender} runs a Corvo version that is too old: it supports engine level ${engineLevelMax}, but the cluster is at level ${self.engineLevel}`,
    );
  return undefined;
}

export const goodbye = (reason: Reason, message: string): PeerGoodbye => create(PeerGoodbyeSchema, { reason, message });

/** Shortens the message to fit into the frame: a UTF-16 unit takes at most three bytes. */
export function encodeGoodbye({ reason, message }: PeerGoodbye): Uint8Array {
  const lengthMax = Math.floor((bodyBytesMax.goodbye - 16) / 3);
  return toBinary(PeerGoodbyeSchema, goodbye(reason, message.slice(0, lengthMax)));
}

/** Decodes a PeerGoodbye, or throws BadFrame. */
export const decodeGoodbye = (bytes: Uint8Array): PeerGoodbye =>
  decodeBody("GOODBYE", () => fromBinary(PeerGoodbyeSchema, bytes));

/** Runs a decoder; whatever it throws is the sender's fault. */
export function decodeBody<T>(kind: string, decode: () => T): T {
  try {
    return decode();
  } catch (cause) {
    throw new BadFrame(`${kind} is not readable`, { cause });
  }
}

const isRaftId = (id: bigint): boolean => id >= 1n && id <= BigInt(Number.MAX_SAFE_INTEGER);
