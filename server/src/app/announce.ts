// Writes the log lines of the server's startup: the version and settings, warnings about unsafe settings, and the line
// that says the server is ready.
import type { AddressInfo } from "node:net";
import type { Guard } from "../auth/guard.js";
import type { ServerOptions } from "../config/options.js";
import type { NodeDeps } from "../shards/deps.js";
import { peerPorts } from "../shards/open.js";
import type { Log } from "../util/log.js";
import { serverVersion } from "../util/version.js";
import type { Listening } from "./listen.js";
import { saferNode } from "./node-version.js";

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
  const { node } = process.versions;
  const needed = saferNode(node);
  if (needed !== undefined)
    log.warn("this Node.js release has a bug that lets one request block the server for minutes; upgrade Node.js", {
      node,
      needed,
    });
  if (!options.durable)
    log.warn(
      "writes are acknowledged before they are synced to disk, so a power failure can lose the most recent ones",
      { flag: "--durable=false" },
    );
}

/** Logs the "corvo server ready" message, which lists every port that the server listens on. */
export function announceReady({ address, streamAddresses }: Listening, node: NodeDeps, guard: Guard): void {
  const { shards, membership, options, log } = node;
  // Warn if authentication is off. We skip the warning on a new node that is still copying the leader's data, because
  // that node does not know yet whether any API keys exist.
  if (guard.directory.open && !membership?.receivesCopy)
    warnUnauthenticated([address, ...streamAddresses.values()], options, log);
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

export function warnIfShardsAreIdle({ shards, namespaces, membership, log }: NodeDeps): void {
  if (shards.length === 1 || membership?.receivesCopy || namespaces.byShard().flat().length > 1) return;
  log.warn("this server has several shards but only one namespace, so only shard 0 is used", {
    shards: shards.length,
    hint: "each namespace is stored in one shard; to spread the load, give each application its own namespace with corvo namespace create NAME",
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

function warnUnauthenticated(addresses: readonly AddressInfo[], { insecureOpen }: ServerOptions, log: Log): void {
  const hint =
    "to turn on authentication, run corvo key create admin --role admin; every request then needs an API key";
  if (!insecureOpen)
    return log.info("authentication is off: local clients have admin access, and remote clients are blocked", { hint });
  const hosts = new Set(addresses.map(({ address }) => address));
  const line = "*".repeat(72);
  log.warn(line);
  log.warn("THE SERVER IS OPEN: every client that can reach it has admin access", {
    reachable_from: addresses.some(isEverywhere) ? "every address of this machine" : [...hosts].join(","),
    hint,
  });
  log.warn(line);
}
