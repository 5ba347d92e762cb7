// Restores a backup, which has one part per shard, into an empty data directory. A backup with a single shard can also
// be split into several shards.
import { randomBytes } from "node:crypto";
import { mkdir } from "node:fs/promises";
import { type Engine, type Holdings, positionFloorAt } from "@corvo/engine";
import { systemClock } from "@corvo/protocol";
import {
  type BackupContent,
  backupFile,
  divideBackup,
  examineBackup,
  planDivision,
  type RestoredBackup,
  RestoreImpossible,
  restoreBackup,
} from "@corvo/replica";
import { type BackupFile, nodeDisk, openStorage, partsOfBackup, type Storage } from "@corvo/storage";
import { directoryOfShard, noteShards } from "../config/shard-directories.js";
import { nodeRandom } from "../util/random.js";
import { RestoreWarnings } from "./restore-warnings.js";

export interface RestoreRequest {
  /** If this cluster ID is set, a backup of any other cluster is rejected. */
  cluster?: string;
  /** The ID of the new cluster. It is random by default. */
  clusterId?: string;
  logBackend?: "segments" | "level";
  /** The number of shards that the restored server will have. It defaults to the number of shards in the backup. */
  shards?: number;
  /**
   * All positions that the restored server issues are higher than this value. By default, it is derived from the
   * current time.
   */
  positionFloor?: number;
  warnings?: RestoreWarnings;
}

export interface RestoredShards extends RestoredBackup {
  /** The last log entry of each shard in the backup. */
  ends: { index: number; term: number }[];
}

export const newClusterId = (): string => randomBytes(16).toString("hex");

/**
 * Restores a backup into an empty directory. A backup of a single shard can be split into several shards. Any other
 * change in the number of shards throws `RestoreImpossible`.
 */
export async function restoreInto(root: string, file: BackupFile, request: RestoreRequest): Promise<RestoredShards> {
  const parts = await partsOfBackup(file);
  const shards = shardsFor(parts, request);
  const contents = contentsOf(parts, request);
  if (shards === parts.length) return restoreShards(root, shards, request, (shard, write) => write(contents[shard]));
  const { open, positionFloor } = newCluster(root, shards, request);
  const divided = await divideBackup(contents[0], shards, open, positionFloor, request.cluster);
  await noteShards(root, shards);
  return together([divided]);
}

type WriteShard = (content: BackupContent, logBackend?: RestoreRequest["logBackend"]) => Promise<RestoredBackup>;

/**
 * Writes the data directory `root` of a new cluster. `restoreShard` passes a shard's content to `write`, and may do that
 * again after a failure.
 */
export async function restoreShards(
  root: string,
  shards: number,
  request: RestoreRequest,
  restoreShard: (shard: number, write: WriteShard) => Promise<RestoredBackup>,
): Promise<RestoredShards> {
  const { open, positionFloor } = newCluster(root, shards, request);
  const holdings: Holdings[] = [];
  const restored: RestoredBackup[] = [];
  // Shard 0 is restored last, because it needs to know which namespaces the other shards contain.
  for (let shard = shards - 1; shard >= 0; shard--)
    restored[shard] = await restoreShard(shard, (content, logBackend) => {
      const onExamined = (engine: Engine): void => {
        holdings[shard] = engine.holdings;
        content.onExamined?.(engine);
      };
      const part = shards === 1 ? content : { ...content, place: { shard, shards }, holdings, onExamined };
      return restoreBackup(part, () => open(shard, logBackend), positionFloor, request.cluster);
    });
  if (shards > 1) await noteShards(root, shards);
  return together(restored);
}

/** Returns a function that creates the storage of a new cluster's shard, and the floor of that cluster's positions. */
function newCluster(root: string, shards: number, request: RestoreRequest) {
  const { clusterId = newClusterId() } = request;
  const open = async (shard: number, logBackend = request.logBackend ?? "segments"): Promise<Storage> => {
    const directory = shards === 1 ? root : directoryOfShard(root, shard);
    await mkdir(directory, { recursive: true });
    return openStorage({
      disk: nodeDisk(directory),
      random: nodeRandom,
      identity: { shard, clusterId },
      logBackend,
      levelPath: `${directory}/log-level`,
      durable: true,
      monotonicMs: systemClock.monotonicMs,
      archiveReserveBytes: 0,
    });
  };
  return { open, positionFloor: request.positionFloor ?? positionFloorAt(systemClock.nowMs()) };
}

/** Verifies a backup by reading all of it, and returns a summary of its content. Nothing is written to disk. */
export async function examine(file: BackupFile, request: RestoreRequest = {}): Promise<RestoredBackup> {
  const found: RestoredBackup[] = [];
  const parts = await partsOfBackup(file);
  const shards = shardsFor(parts, request);
  for (const part of contentsOf(parts, request)) {
    const { engine, ...one } = await examineBackup(part, request.cluster);
    if (shards !== parts.length) planDivision(part, engine, shards);
    found.push(one);
  }
  return together(found);
}

/**
 * Returns how many shards the restored server will have. Throws if the request asks to change the number of shards,
 * which is possible only for a single-shard backup.
 */
function shardsFor({ length }: readonly BackupFile[], { shards = length }: RestoreRequest): number {
  if (shards === length || length === 1) return shards;
  throw new RestoreImpossible(
    `The backup has ${length} shards and cannot be restored into ${shards}. Restore it into a new data directory, and start a server there with --raft-shards ${length}.`,
  );
}

function contentsOf(
  parts: readonly BackupFile[],
  { warnings = new RestoreWarnings() }: RestoreRequest,
): BackupContent[] {
  const shards = parts.length;
  return parts.map((part, shard) => warnings.watch(backupFile(part, shards === 1 ? undefined : { shard, shards })));
}

/** Adds up the results of all shards into one summary. */
function together(parts: readonly RestoredBackup[]): RestoredShards {
  const sum = (of: (part: RestoredBackup) => number): number => parts.reduce((all, part) => all + of(part), 0);
  return {
    meta: { ...parts[0].meta, index: sum(({ meta }) => meta.index) },
    ends: parts.map(({ meta: { index, term } }) => ({ index, term })),
    contentDigest: parts.map(({ contentDigest }) => contentDigest).join("-"),
    liveJobs: sum(({ liveJobs }) => liveJobs),
    finishedJobs: sum(({ finishedJobs }) => finishedJobs),
    damagedRecords: sum(({ damagedRecords }) => damagedRecords),
    queues: sum(({ queues }) => queues),
  };
}
