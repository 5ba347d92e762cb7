// Implements `corvo cluster recover`, which turns the data of one stopped node into a new single-node cluster after the
// majority is lost for good.
import { existsSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import type { Engine } from "@corvo/engine";
import { engineLevel, systemClock } from "@corvo/protocol";
import { type BackupContent, chunksOfCut, openReplica, type RestoredBackup } from "@corvo/replica";
import {
  assertDirectoryVersion,
  type BackupStep,
  type LogStore,
  nodeDisk,
  openStorage,
  type Storage,
} from "@corvo/storage";
import { damageIn } from "../cluster/damage.js";
import { directoryOfShard, shardsOf } from "../config/shard-directories.js";
import { compileCore } from "../shards/replica.js";
import { nodeRandom } from "../util/random.js";
import { serverVersion } from "../util/version.js";
import { fillStaging, lockForRestore, previousData, RestoreRejected, staging } from "./restore.js";
import { type RestoredShards, restoreShards } from "./restore-parts.js";

/** Describes the data that `recoverDirectory` has recovered. */
export interface RecoveredCluster extends Omit<RestoredBackup, "meta"> {
  /**
   * The Raft term and index of this node's last log entry. With several shards, `term` is the highest term and `index`
   * is the sum of the indexes. Operators should recover the node with the highest term, and use the index to break
   * ties.
   */
  term: number;
  index: number;
  /** The directory to which the old cluster's data was moved. */
  previous: string;
}

/** Reports that the node's state could not be read or copied. The node's data stays where it is. */
class RecoveryFailed extends Error {
  override name = "RecoveryFailed";
  /** The next step for the operator. */
  readonly hint: string;

  constructor(root: string, cause: NodeJS.ErrnoException) {
    super(`${root} cannot be recovered: ${cause.message}`, { cause });
    const isFull = cause.name === "DiskFull" || cause.code === "ENOSPC" || cause.code === "EDQUOT";
    if (isFull) this.hint = "recovery needs space for a second copy of the data; free some disk space and try again";
    else if (damageIn(cause))
      this.hint = `recover from another node, or restore a backup; to see what is damaged, run corvo verify ${root}`;
    else this.hint = "fix the problem and try again, or recover from another node";
  }
}

/**
 * Creates a new single-node cluster from the data of a stopped node. Every entry in the node's Raft log is treated as
 * committed, because the old cluster may have committed the last entries without this node learning of it. The old data
 * is kept in `before-restore`. With `examine`, nothing is changed. `write` calls `copy`, and may take over a backup.
 */
export async function recoverDirectory(
  dataDir: string,
  examine: boolean,
  write: <T extends RestoredShards>(target: string, copy: (clusterId?: string) => Promise<T>) => Promise<T>,
): Promise<RecoveredCluster> {
  const root = resolve(dataDir);
  // The path must be the whole data directory and not one shard's folder. The server locks only the whole directory,
  // and recovering one shard without the others would lose finished jobs.
  if (/^shard-\d+$/.test(basename(root)))
    throw new RestoreRejected(
      `${root} is only one shard of a data directory. Use the whole directory: ${dirname(root)}`,
    );
  assertNoPendingData(root);
  const shards = await shardsOf(root);
  const dirs = shards === 1 ? [root] : Array.from({ length: shards }, (_, shard) => directoryOfShard(root, shard));
  const missing = dirs.find((dir) => !existsSync(join(dir, "identity")));
  if (missing !== undefined)
    throw new RestoreRejected(`${missing} contains no Corvo data. Check the path of the data directory.`);
  const unlock = await lockForRestore(root);
  try {
    assertNoPendingData(root); // A server may have prepared a restore before it released the lock.
    await assertDirectoryVersion(root, engineLevel);
    const fill = (target: string) =>
      write(target, (clusterId) =>
        copyStates(dirs, target, clusterId).catch((cause) => {
          throw new RecoveryFailed(root, cause);
        }),
      );
    const {
      meta: _,
      ends: __,
      ...found
    } = await fillStaging(root, fill, { markers: examine ? [] : ["keep", "ready"] });
    return { ...found, previous: join(root, previousData) };
  } finally {
    unlock();
  }
}

/**
 * Throws if a restore or recovery is waiting to be applied, because its staging directory may have the only copy of the
 * data.
 */
function assertNoPendingData(root: string): void {
  if (existsSync(join(root, staging, "ready")))
    throw new RestoreRejected(
      `An earlier recovery or restore of ${root} has not finished. Start the server to complete it.`,
    );
}

/**
 * Replays the Raft log of each shard, and writes the resulting states to a new data directory in the same way as a
 * restore from a backup.
 */
async function copyStates(
  dirs: readonly string[],
  target: string,
  clusterId: string | undefined,
): Promise<RestoredShards & Pick<RecoveredCluster, "term" | "index">> {
  let [term, index] = [0, 0];
  const copied = await restoreShards(target, dirs.length, { clusterId }, (shard, write) =>
    withReplayed(dirs[shard], dirs.length, (engine, stores) => {
      term = Math.max(term, engine.appliedTerm);
      // Counting from the latest restore keeps the sum a safe integer.
      index += engine.appliedIndex - engine.events.restoredPosition;
      return write(contentOf(stores, engine), stores.identity.log);
    }),
  );
  return { ...copied, term, index };
}

/** Opens a shard's directory, and calls `use` with the state after its whole log. */
export async function withReplayed<T>(
  dir: string,
  shards: number,
  use: (engine: Engine, stores: Storage) => Promise<T> | T,
  disk = nodeDisk(dir),
): Promise<T> {
  const stores = await openStorage({ disk, random: nodeRandom, levelPath: join(dir, "log-level") });
  try {
    return await use(await replayed(stores, shards), stores);
  } finally {
    await stores.close();
  }
}

/** Replays a shard's whole log, and returns the engine with the resulting state. */
async function replayed(stores: Storage, shards: number): Promise<Engine> {
  const { identity, archive, snapshots } = stores;
  let failure: unknown;
  const opened = await openReplica({
    log: wholeLog(stores.log),
    archive,
    snapshots,
    core: await compileCore(),
    clock: systemClock,
    random: nodeRandom,
    id: identity.nodeId,
    nodes: [identity.nodeId],
    shard: identity.shard,
    shards,
    keepsLevel: true,
    eventsKept: 1024,
    snapshotThresholdEntries: Number.POSITIVE_INFINITY,
    snapshotLogBytesMin: 0,
    pendingMax: 16,
    entriesInFlightMax: 1,
    memoryBytesMax: Number.POSITIVE_INFINITY,
    stateHashEntries: Number.POSITIVE_INFINITY,
    hashSeed: Number.parseInt(identity.salt.slice(0, 7), 16),
    diskPressure: () => false,
    onDamagedSnapshot: () => {},
    onFatal: (cause) => {
      failure ??= cause;
    },
  });
  await opened.stop();
  if (failure !== undefined) throw failure;
  await archive.sync();
  return opened.replica.engine;
}

/**
 * Wraps an engine's state and its archive of finished jobs as a `BackupContent`, so that they can be restored like a
 * backup.
 */
function contentOf({ identity, archive }: Storage, engine: Engine): BackupContent {
  async function* steps(): AsyncGenerator<BackupStep> {
    for await (const bytes of chunksOfCut(engine)) yield { type: "chunk", bytes };
    for await (const record of archive.records(engine.archiveEnd)) yield { type: "record", record };
  }
  const meta = async () => ({
    clusterId: identity.clusterId,
    index: engine.appliedIndex,
    term: engine.appliedTerm,
    createdMs: systemClock.nowMs(),
    archiveEnd: engine.archiveEnd,
    serverVersion,
  });
  return { meta, steps };
}

/**
 * Wraps a Raft log so that every entry counts as committed. The wrapper ignores writes, so the log on disk is not
 * changed.
 */
function wholeLog(log: LogStore): LogStore {
  const { found } = log;
  const hardState = { term: found.lastTerm, vote: 0, ...found.hardState, commit: found.lastIndex };
  return {
    // The log of a restored directory is empty until its first start, which resets it to the snapshot.
    found: found.lastIndex === 0 ? found : { ...found, hardState },
    firstIndex: log.firstIndex,
    lastIndex: log.lastIndex,
    bytes: log.bytes,
    read: (from, to) => log.read(from, to),
    append: async () => {},
    dropThrough: async () => {},
    roll: async () => {},
    async resetTo(index) {
      Object.assign(this, { firstIndex: index + 1, lastIndex: index });
    },
    close: async () => {},
  };
}
