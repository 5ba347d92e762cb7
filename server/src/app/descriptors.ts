// Fits the connection limits to the process's limit on file descriptors, so that sockets cannot use up the descriptors
// that the log needs.
import { readFileSync } from "node:fs";
import { socketsPerConnection } from "@corvo/transport";
import type { ServerOptions } from "../config/options.js";
import type { Log } from "../util/log.js";

/** Descriptors reserved for Node itself, outgoing requests such as webhooks, backups, and the dashboard's files. */
const reserveOfProcess = 1024;
/**
 * Descriptors reserved for each shard: 512 connections at its peer port, its connections to other nodes, its log, and
 * 64 archive files.
 */
const reserveOfShard = 768;
/**
 * The fraction of all file descriptors that each kind of socket limited by `socketsPerUseMax` (webhook sockets, for
 * example) may use. It is small enough to leave more than half of the descriptors for files, even when the open file
 * limit is so low that clients get only their minimum of a quarter.
 */
const shareOfUse = 1 / 16;
/** `socketsPerUseMax` is never lowered below this, because other nodes open several connections at the same time. */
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
 * Returns the options with their connection limits lowered far enough to leave descriptors for files. That matters
 * because a server that cannot open its log has to stop.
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
