import { resolve } from "node:path";
import type { OpenedReplica } from "@corvo/replica";
import type { Storage } from "@corvo/storage";
import { removeViews, View } from "@corvo/view";
import type { Log } from "../log.js";
import { indexDeletedMessage, spareBytes } from "../space/reclaimer.js";
import type { ServerOptions } from "./options.js";

/** Interval in which changes are collected for the read view. */
const intervalMs = 100;

const directoryOf = ({ dataDir }: ServerOptions): string => resolve(dataDir, "view");

/** Deletes the read view if disk space is short, before the start needs any. Returns whether it is short. All shards share the disk, so only one passes a log. */
export async function dropViewIfShort(options: ServerOptions, log?: Log): Promise<boolean> {
  if ((await spareBytes(options)) >= 0) return false;
  removeViews(directoryOf(options));
  if (options.readView) log?.warn(indexDeletedMessage);
  return true;
}

/** Opens the read view or creates a new one. Undefined: the server runs without one. */
export async function openView(
  options: ServerOptions,
  log: Log,
  stores: Storage,
  opened: OpenedReplica,
  isSuspended: boolean,
): Promise<View | undefined> {
  if (!options.readView) return undefined;
  const { identity } = stores;
  return View.open({
    engine: opened.replica.engine,
    clock: options.clock,
    records: (from, to) => stores.archive.recordsBetween(from, to),
    directory: directoryOf(options),
    isSuspended,
    owner: `${identity.clusterId}/${identity.nodeId}/${identity.salt}`,
    restoredIndex: opened.restoredFrom?.index ?? 0,
    intervalMs,
    warn: (what, facts) => log.warn(what, facts),
  });
}
