// Lowers the connection limits to fit the process's limit on open files, so that sockets cannot use up the file
// descriptors that the Raft log needs.
import { readFileSync } from "node:fs";
import { socketsPerConnection } from "@corvo/transport";
import type { ServerOptions } from "../config/options.js";
import type { Log } from "../util/log.js";

/**
 * The number of file descriptors reserved for Node.js itself, outgoing requests such as webhooks, backups, and the
 * dashboard's files.
 */
const reserveOfProcess = 1024;
/**
 * The number of file descriptors reserved for each shard. It covers 512 incoming connections from other nodes, the
 * outgoing connections to those nodes, the Raft log, and 64 archive files.
 */
const reserveOfShard = 768;
/**
 * The fraction of the process's file descriptors that each of these may use: webhooks, notifications, health checks,
 * and unauthenticated connections from other nodes. Together they use at most a quarter, so that enough descriptors
 * remain for clients and files.
 */
const shareOfUse = 1 / 16;
/**
 * Even if file descriptors are scarce, each purpose, such as webhooks or health checks, may use at least this many
 * sockets. The minimum matters for incoming connections from other nodes, because a node opens several at once.
 */
const socketsPerUseMin = 8;

/** Returns how many files and sockets this process may have open, or undefined if there is no limit. */
export function descriptorsMax(limitsFile = "/proc/self/limits"): number | undefined {
  try {
    const found = /^Max open files +(\d+)/m.exec(readFileSync(limitsFile, "latin1"));
    return found === null ? undefined : Number(found[1]);
  } catch {
    // Only Linux has `/proc/self/limits`. Elsewhere, the limit comes from Node's slower diagnostic report.
    // `excludeNetwork` stops the report from looking up the host name of every open socket.
    Object.assign(process.report, { excludeNetwork: true });
    const { userLimits } = process.report.getReport() as {
      userLimits?: { open_files?: { soft: number | "unlimited" } };
    };
    return Number(userLimits?.open_files?.soft) || undefined;
  }
}

/**
 * Returns the options with their connection limits lowered, if necessary, so that enough file descriptors remain for
 * files. Without this, connections could use up all descriptors, and the server would have to stop when it failed to
 * open its Raft log.
 */
export function fitConnections(options: ServerOptions, descriptors: number | undefined, log: Log): ServerOptions {
  if (descriptors === undefined) return options;
  const reserve = reserveOfProcess + options.shards * reserveOfShard;
  const connectionsMax = Math.floor(Math.max(descriptors - reserve, descriptors / 4) / socketsPerConnection);
  const share = Math.max(socketsPerUseMin, Math.floor((descriptors * shareOfUse) / options.shards));
  const socketsPerUseMax = Math.min(options.socketsPerUseMax, share);
  if (connectionsMax >= options.connectionsMax) return { ...options, socketsPerUseMax };
  log.warn(
    "lowered --max-connections to fit the open file limit; raise the limit (ulimit -n) to allow more connections",
    {
      max_connections: connectionsMax,
      open_files: descriptors,
      hint: `ulimit -n ${Math.ceil(options.connectionsMax * socketsPerConnection) + reserve}`,
    },
  );
  return { ...options, connectionsMax, socketsPerUseMax };
}
