// Provides the details that a node sends to other nodes when it joins or connects: its Raft ID, its URL and its
// version.
import { randomBytes } from "node:crypto";
import type { PeerHello } from "@corvo/gen/corvo/internal/v1/peer_pb.js";
import type { Self } from "@corvo/raft";
import { buildLevels, type NodeInfo } from "@corvo/replica";
import type { ServerOptions } from "../config/options.js";
import { serverVersion } from "../util/version.js";

/** Returns a random Raft ID. The ID 1 is reserved for the node that bootstraps a cluster. */
export const randomRaftId = (): number => 2 + Number(randomBytes(8).readBigUInt64LE() >> 12n);

/** Returns a node's default URL for clients, which has the host of its peer address. `--advertise` overrides it. */
export function defaultClientUrl({ tls }: ServerOptions, peerAddress: string, port: number): string {
  return `${tls === undefined ? "http" : "https"}://${peerAddress.slice(0, peerAddress.lastIndexOf(":"))}:${port}`;
}

/**
 * Returns this build's Corvo version, and the highest engine level (the version of the state machine's behavior) that
 * it supports.
 */
export function describeBuild({ levels = buildLevels }: ServerOptions): Pick<NodeInfo, "version" | "engineLevelMax"> {
  return { version: serverVersion, engineLevelMax: levels.max };
}

export function nodeInfoOf(self: Self | PeerHello): NodeInfo {
  const { name, peerAddress, clientUrl, version, engineLevelMax, settings } = self;
  const id = Number("sender" in self ? self.sender : self.id);
  return { id, name, peerAddress, clientUrl, version, engineLevelMax, settings };
}
