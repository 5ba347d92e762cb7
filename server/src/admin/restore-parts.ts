import { mkdir } from "node:fs/promises";
import { fenceFloorAt } from "@corvo/engine";
import {
  backupFile,
  divideBackup,
  examineBackup,
  type RestoredBackup,
  RestoreImpossible,
  restoreBackup,
} from "@corvo/replica";
import { type BackupFile, nodeDisk, openStorage, partsOfBackup, type Storage } from "@corvo/storage";
import { directoryOfShard, noteShards } from "../shards/directory.js";
import { nodeRandom } from "../startup/node-platform.js";

export interface RestoreRequest {
  /** The only cluster from which the backup may come. */
  cluster?: string;
  logBackend?: "segments" | "level";
  /** Of the restored server. Undefined: as many as the backup has. */
  shards?: number;
  /** Fences of all shards continue above it. Default: that of the present time. */
  fenceFloor?: number;
}

/**
 * Restores a backup, of one shard or of several, into an empty directory. One of a single shard can be divided: throws
 * `RestoreImpossible` for others.
 */
export async function restoreInto(root: string, file: BackupFile, request: RestoreRequest): Promise<RestoredBackup> {
  const { cluster, logBackend = "segments", fenceFloor = fenceFloorAt(Date.now()) } = request;
  const parts = await partsOfBackup(file);
  const { shards = parts.length } = request;
  if (shards !== parts.length && parts.length > 1)
    throw new RestoreImpossible(
      `the backup has ${parts.length} shards and cannot be restored into ${shards}: restore it into a directory of its own, and start a server there with --raft-shards ${parts.length}`,
    );
  if (shards === 1) return restoreBackup(backupFile(file), () => openFresh(root, logBackend), fenceFloor, cluster);
  let clusterId: string | undefined;
  const open = async (shard: number): Promise<Storage> => {
    const directory = directoryOfShard(root, shard);
    await mkdir(directory, { recursive: true });
    const stores = await openFresh(directory, logBackend, { shard, clusterId });
    ({ clusterId } = stores.identity);
    return stores;
  };
  const restored: RestoredBackup[] = [];
  if (parts.length === 1) restored.push(await divideBackup(backupFile(file), shards, open, fenceFloor, cluster));
  else
    for (const [shard, part] of parts.entries())
      restored.push(await restoreBackup(backupFile(part, { shard, shards }), () => open(shard), fenceFloor, cluster));
  await noteShards(root, shards);
  return together(restored);
}

/** Reads a backup to its end, without writing anything. */
export async function examine(file: BackupFile, cluster?: string): Promise<RestoredBackup> {
  const parts = await partsOfBackup(file);
  const found: RestoredBackup[] = [];
  for (const [shard, part] of parts.entries()) {
    const place = parts.length === 1 ? undefined : { shard, shards: parts.length };
    const { engine: _, ...one } = await examineBackup(backupFile(part, place), cluster);
    found.push(one);
  }
  return together(found);
}

/** The parts of a server with several shards, or its only one. */
export function together(parts: readonly RestoredBackup[]): RestoredBackup {
  const sum = (of: (part: RestoredBackup) => number): number => parts.reduce((all, part) => all + of(part), 0);
  return {
    meta: { ...parts[0].meta, index: sum(({ meta }) => meta.index) },
    contentDigest: parts.map(({ contentDigest }) => contentDigest).join("-"),
    liveJobs: sum(({ liveJobs }) => liveJobs),
    finishedJobs: sum(({ finishedJobs }) => finishedJobs),
    queues: sum(({ queues }) => queues),
  };
}

export function openFresh(
  root: string,
  logBackend: "segments" | "level",
  identity?: { shard: number; clusterId?: string },
): Promise<Storage> {
  return openStorage({
    disk: nodeDisk(root),
    random: nodeRandom,
    identity,
    logBackend,
    levelPath: `${root}/log-level`,
    durable: true,
    monotonicMs: () => performance.now(),
    archiveReserveBytes: 0,
  });
}
