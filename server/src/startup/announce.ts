import type { AddressInfo } from "node:net";
import type { SharedParts } from "../group.js";
import type { Log } from "../log.js";
import { serverVersion } from "../version.js";
import { saferNode } from "./node-version.js";
import type { ServerOptions } from "./options.js";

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
    log.warn("with this release of Node, one request can stop the server for minutes", { node, needed });
  if (!options.durable)
    log.warn("responses do not wait for the disk; a power failure loses the last writes", { flag: "--durable=false" });
}

/** `open`: no credential exists. */
export function announceReady(address: AddressInfo, open: boolean, options: ServerOptions, log: Log): void {
  if (open) warnUnauthenticated(options, log);
  if (options.adminPassword !== "" && options.adminPassword.length < passwordLengthMin)
    log.warn("the admin password is easy to guess", { hint: `use ${passwordLengthMin} characters or more` });
  log.info("corvo server ready", { bind: `${hostOf(address)}:${address.port}`, url: urlOf(address, options) });
}

export function warnIfShardsAreIdle({ shards, namespaces, membership, log }: SharedParts): void {
  if (shards.length === 1 || membership?.receivesCopy || namespaces.byShard().flat().length > 1) return;
  log.warn("this server has several shards but only one namespace, so only shard 0 is used", {
    shards: shards.length,
    hint: "a namespace lives in one shard; to spread the load, give each application its own: corvo namespaces create NAME",
  });
}

/** How programs on this machine reach the server. */
export function urlOf(address: AddressInfo, { tls }: Pick<ServerOptions, "tls">): string {
  const everywhere = address.address === "::" || address.address === "0.0.0.0";
  return `${tls === undefined ? "http" : "https"}://${everywhere ? "localhost" : hostOf(address)}:${address.port}`;
}

function hostOf({ address, family }: AddressInfo): string {
  return family === "IPv6" ? `[${address}]` : address;
}

function warnUnauthenticated({ host, insecureOpen }: ServerOptions, log: Log): void {
  const hint = "corvo keys create admin --role admin; from then on every call needs the key";
  if (!insecureOpen)
    return log.warn("no key and no admin password: only programs on this machine have access, as admin", { hint });
  const everywhere = host === "" || host === "0.0.0.0" || host === "::";
  const line = "*".repeat(72);
  log.warn(line);
  log.warn("THE SERVER IS OPEN: every client that can reach it is admin", {
    reachable_from: everywhere ? "every address of this machine" : host,
    hint,
  });
  log.warn(line);
}
