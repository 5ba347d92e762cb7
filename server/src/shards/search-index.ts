// Opens the search index of a shard. The index can be rebuilt at any time, so it is the first thing to be deleted when
// disk space is short.
import { resolve } from "node:path";
import type { OpenedReplica } from "@corvo/replica";
import type { LogStore, Storage } from "@corvo/storage";
import { removeViews, View } from "@corvo/view";
import type { ServerOptions } from "../config/options.js";
import { freeBytesOf } from "../util/free-space.js";
import type { Log } from "../util/log.js";

/** How often changes are collected and written to the search index. */
const intervalMs = 100;

const directoryOf = ({ dataDir }: ServerOptions): string => resolve(dataDir, "view");

/**
 * Deletes the search index if disk space is short, so that the server has room to start, and reports whether space is
 * short. All shards share the disk, so only one of them passes `log` for the warning.
 */
export async function dropViewIfShort(options: ServerOptions, log?: Log): Promise<boolean> {
  if ((await spareBytes(options)) >= 0) return false;
  removeViews(directoryOf(options));
  if (options.readView) log?.warn(indexDeletedMessage);
  return true;
}

/** Opens or creates the search index. Returns undefined if search is turned off. */
export async function openView(
  options: ServerOptions,
  log: Log,
  stores: Storage,
  opened: OpenedReplica,
  isSuspended: boolean,
): Promise<View | undefined> {
  if (!options.readView) {
    // An index that no longer follows the engine would keep the tags and errors of deleted jobs.
    removeViews(directoryOf(options));
    return undefined;
  }
  const { identity } = stores;
  return View.open({
    engine: opened.replica.engine,
    clock: options.clock,
    archive: stores.archive,
    dataDirectory: resolve(options.dataDir),
    directory: directoryOf(options),
    isSuspended,
    owner: `${identity.clusterId}/${identity.nodeId}/${identity.salt}`,
    restoredIndex: opened.restoredFrom?.index ?? 0,
    hasEntry: ({ index, term }) => hasEntry(stores.log, index, term),
    intervalMs,
    warn: (what, facts) => log.warn(what, facts),
  });
}

/**
 * Reports whether this node's history includes an entry. An entry before the start of the log counts as included,
 * because only committed entries are deleted from the log.
 */
async function hasEntry(log: LogStore, index: number, term: number): Promise<boolean> {
  try {
    if (index >= log.firstIndex && index <= log.lastIndex)
      for await (const [entry] of log.read(index, index)) return entry.term === term;
  } catch {
    // The entry may have been deleted during the read. If it is damaged instead, the search index is rebuilt.
  }
  return index < log.firstIndex;
}

export const indexDeletedMessage =
  "deleted the search index to free disk space; searches will fail until there is enough space to rebuild it";

/**
 * Returns the free disk space minus the space that the shards need for their reserves. It is negative if space is
 * short.
 */
export async function spareBytes(options: ServerOptions): Promise<number> {
  const { dataDir, shards, logSegmentBytes, archiveReserveBytes } = options;
  // Errors count as enough space: a directory that does not exist yet has no index, and `/healthz` reports an
  // unreadable one.
  const freeBytes = await freeBytesOf(dataDir).catch(() => Number.POSITIVE_INFINITY);
  return freeBytes - 1.5 * shards * Math.max(logSegmentBytes, archiveReserveBytes);
}
