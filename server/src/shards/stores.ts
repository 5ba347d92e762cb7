// Opens and closes the files of one shard: its log, snapshots and archive. It logs any entries that were lost in a
// crash, and rejects a log that has lost acknowledged entries.
import { resolve } from "node:path";
import { failpoint } from "@corvo/protocol";
import { nodeDisk, openStorage, type Storage } from "@corvo/storage";
import type { ClusterFile } from "../cluster/cluster-file.js";
import { assertAlone, assertLogReachesSnapshot, assertSynced, machineBootId } from "../cluster/log-end.js";
import type { ServerOptions } from "../config/options.js";
import { atStorageFailpoint } from "../util/failpoints.js";
import type { Log } from "../util/log.js";
import { nodeRandom } from "../util/random.js";

/** Opens the files of one shard, given the options of that shard. The data directory must be locked. */
export async function openStoresOfShard(
  options: ServerOptions,
  identity: { shard: number; clusterId?: string },
  log: Log,
  onFailure: (cause: Error) => void,
  clusterFile: ClusterFile | undefined,
): Promise<Storage> {
  const stores = await openFiles(options, identity, log, onFailure, clusterFile);
  try {
    if (clusterFile === undefined) await assertAlone(stores, options.cluster);
    else assertSynced(stores.log.found, clusterFile, machineBootId());
    await assertLogReachesSnapshot(stores, options.durable, log);
    return stores;
  } catch (cause) {
    await stores.close();
    throw cause;
  }
}

/** Marks the log as cleanly closed, and closes all of the shard's files. */
export async function closeStores(stores: Storage): Promise<void> {
  failpoint("stop-before-seal");
  await stores.close();
  failpoint("stop-after-seal");
}

/**
 * Opens the shard's files, creates missing ones, and logs any lost entries. Rejects with a message for the operator if
 * the server cannot use the directory.
 */
async function openFiles(
  options: ServerOptions,
  { shard, clusterId }: { shard: number; clusterId?: string },
  log: Log,
  onFailure: (cause: Error) => void,
  clusterFile?: ClusterFile,
): Promise<Storage> {
  const root = resolve(options.dataDir);
  const storage = await openStorage({
    disk: nodeDisk(root),
    random: nodeRandom,
    identity: { clusterId: clusterFile?.clusterId ?? clusterId, nodeId: clusterFile?.member, shard },
    logBackend: options.logBackend,
    levelPath: `${root}/log-level`,
    durable: options.durable,
    // If the last entries of the Raft log were lost, only a standalone node may continue without them. A node in a
    // cluster must get those entries back from the other nodes.
    acceptLostEnd: !options.durable && (clusterFile?.others ?? []).length === 0,
    segmentBytes: options.logSegmentBytes,
    archiveReserveBytes: options.archiveReserveBytes,
    failpoint: atStorageFailpoint,
    monotonicMs: () => options.clock.monotonicMs(),
    after: (delayMs, run) => options.clock.after(delayMs, run, { unref: true }),
    inlineSyncMsMax: 1,
    onFailure,
  });
  const { lastIndex, cut, lostEnd } = storage.found.log;
  if (lostEnd !== undefined)
    log.warn(
      `continuing without the end of the log; entries after ${lastIndex} are lost and may have been acknowledged`,
      {
        reason: lostEnd,
      },
    );
  // With `--durable=false`, the server responds before a write is on disk, so a lost write may have been acknowledged.
  const acknowledged = options.durable ? "was never acknowledged" : "may have been acknowledged";
  if (cut)
    log.warn(`removed an incomplete record from the end of the log; the write was interrupted and ${acknowledged}`, {
      segment: cut.segment,
      offset: cut.offset,
      bytes: cut.bytes,
      reason: cut.reason,
    });
  return storage;
}
