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
 * Deletes the search index if disk space is short, so that the server has room to start. Returns true if space was
 * short. All shards share the disk, so pass `log` for only one shard to avoid duplicate warnings.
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
    // Search is turned off, so any existing index is deleted. It would no longer be updated, and would keep the tags
    // and errors of deleted jobs on disk.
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
 * Reports whether this node's Raft log has, or once had, the entry with this index and term. An index before the start
 * of the log counts as a match, because only committed entries are removed from the start.
 */
async function hasEntry(log: LogStore, index: number, term: number): Promise<boolean> {
  try {
    if (index >= log.firstIndex && index <= log.lastIndex)
      for await (const [entry] of log.read(index, index)) return entry.term === term;
  } catch {
    // The read fails if the entry has just been removed by log compaction or is damaged. The check below returns true
    // for a removed entry. For a damaged entry it returns false, which causes the search index to be rebuilt.
  }
  return index < log.firstIndex;
}

export const indexDeletedMessage =
  "deleted the search index to free disk space; searches will fail until there is enough space to rebuild it";

/**
 * Returns the free disk space in bytes, minus the space that the shards reserve for recovering from a full disk. The
 * result is negative if space is short.
 */
export async function spareBytes(options: ServerOptions): Promise<number> {
  const { dataDir, shards, logSegmentBytes, archiveReserveBytes } = options;
  // If the free space cannot be measured, it is assumed to be enough. Either the directory does not exist yet and has
  // no search index to delete, or it is unreadable, which `/healthz` reports.
  const freeBytes = await freeBytesOf(dataDir).catch(() => Number.POSITIVE_INFINITY);
  return freeBytes - 1.5 * shards * Math.max(logSegmentBytes, archiveReserveBytes);
}
