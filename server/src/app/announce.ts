// Writes the log lines of the server's startup: the version and settings, warnings about unsafe settings, and the line
// that says the server is ready.
import type { AddressInfo } from "node:net";
import type { ServerOptions } from "../config/options.js";
import type { NodeDeps } from "../shards/deps.js";
import { peerPorts } from "../shards/open.js";
import type { Log } from "../util/log.js";
import { serverVersion } from "../util/version.js";
import type { Listening } from "./listen.js";

const passwordLengthMin = 16;

export function announceStart(options: ServerOptions, log: Log): void {
  for (const notice of options.notices) log.warn(notice);
  log.info("starting corvo server", {
    version: serverVersion,
    node_id: options.nodeId,
    data_dir: options.dataDir,
    raft_store: options.logBackend,
    durable: options.durable,
    ...(options.shards > 1 && { shards: options.shards }),
  });
}

/** Logs the "corvo server ready" message, which lists every port that the server listens on. */
export function announceReady({ address, streamAddresses }: Listening, node: NodeDeps): void {
  const { shards, membership, options, log } = node;
  if (options.adminPassword !== "" && options.adminPassword.length < passwordLengthMin)
    log.warn("the admin password is easy to guess", { hint: `use at least ${passwordLengthMin} characters` });
  const peers = peerPorts(shards);
  log.info("corvo server ready", {
    bind: hostAndPort(address),
    url: urlOf(address, options),
    ...(membership?.hasPeers && membership.leader && { leader: membership.leader.name }),
    ...(peers !== "" && { peer_ports: peers }),
    ...Object.fromEntries([...streamAddresses].map(([name, one]) => [name, hostAndPort(one)])),
  });
}

/** Returns the URL at which applications on this machine reach the server. */
export function urlOf(address: AddressInfo, { tls }: Pick<ServerOptions, "tls">): string {
  return `${tls === undefined ? "http" : "https"}://${isEverywhere(address) ? "localhost" : hostOf(address)}:${address.port}`;
}

function hostOf({ address, family }: AddressInfo): string {
  return family === "IPv6" ? `[${address}]` : address;
}

function hostAndPort(address: AddressInfo): string {
  return `${hostOf(address)}:${address.port}`;
}

function isEverywhere({ address }: AddressInfo): boolean {
  return address === "::" || address === "0.0.0.0";
}
