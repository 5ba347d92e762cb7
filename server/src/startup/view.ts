import { resolve } from "node:path";
import type { OpenedReplica } from "@corvo/replica";
import type { Storage } from "@corvo/storage";
import { View } from "@corvo/view";
import type { Log } from "../log.js";
import type { ServerOptions } from "./options.js";

/** Interval in which changes are collected for the read view. */
const intervalMs = 100;

/** Opens the read view or creates a new one. Undefined: the server runs without one. */
export async function openView(
  options: ServerOptions,
  log: Log,
  stores: Storage,
  opened: OpenedReplica,
): Promise<View | undefined> {
  if (!options.readView) return undefined;
  const { identity } = stores;
  return View.open({
    engine: opened.replica.engine,
    clock: options.clock,
    records: (from, to) => stores.archive.recordsBetween(from, to),
    directory: resolve(options.dataDir, "view"),
    owner: `${identity.clusterId}/${identity.nodeId}/${identity.salt}`,
    restoredIndex: opened.restoredFrom?.index ?? 0,
    intervalMs,
    warn: (what, facts) => log.warn(what, facts),
  });
}
