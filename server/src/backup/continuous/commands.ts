import { type Clock, systemClock } from "@corvo/protocol";
import type { BucketOptions } from "../../config/backup-flags.js";
import { withScratch } from "../../util/files.js";
import { recoverDirectory } from "../recover-cluster.js";
import { fillDirectory, withArchive } from "../restore.js";
import { type RestoredShards, type RestoreRequest, restoreInto } from "../restore-parts.js";
import { RestoreWarnings } from "../restore-warnings.js";
import { Bucket } from "./bucket.js";
import { BackupError } from "./errors.js";
import type { Period } from "./history.js";
import { takeOver } from "./owner.js";
import { chooseTimeline, type RestoredTimeline, restoreTimeline, type TimelineRestore } from "./restore-timeline.js";
import { listTimelines, noBackup, periodsOf, readTimeline, readTimelines } from "./timelines.js";

export interface BackupPeriod extends Period {
  timeline: number;
  clusterId: string;
  shards: number;
  /**
   * How this restorable period ends. It is `gap` if the backup is missing data after the period, `stopped` if the
   * server uploaded its last changes, `replaced` if another one took over before that, and `open` if it may still be uploading.
   */
  end: "gap" | "stopped" | "replaced" | "open";
}

/** Lists the time ranges for which the bucket allows a point-in-time restore, oldest first. Throws `BackupError`. */
export async function listBackupPeriods(options: BucketOptions): Promise<BackupPeriod[]> {
  const bucket = new Bucket(options, systemClock);
  const timelines = await readTimelines(bucket);
  if (timelines.length === 0) throw noBackup(bucket);
  const ownerNumber = Math.max(...timelines.map(({ claim }) => claim.number));
  const all: BackupPeriod[] = [];
  for (const timeline of timelines) {
    const { number, clusterId, shards } = timeline.claim;
    const periods = await periodsOf(timeline);
    const lastEnd = timeline.isStopped ? "stopped" : number < ownerNumber ? "replaced" : "open";
    for (const period of periods)
      all.push({ ...period, timeline: number, clusterId, shards, end: period === periods.at(-1) ? lastEnd : "gap" });
  }
  return all;
}

/** What all commands that write a data directory have in common. */
export interface DirectoryRequest {
  /** The bucket of which the new cluster becomes the owner. */
  takeOver?: BucketOptions;
  warnings?: RestoreWarnings;
  /** The shell command that repeats this request. */
  command?: string;
  /** Aborting this signal stops all use of the bucket. The request then fails and deletes what it has written. */
  signal?: AbortSignal;
  /** Called before a takeover waits for a previous owner that may still be running. */
  onWait?(ms: number): void;
  clock?: Clock;
}

/** Calls `write` to fill the directory `root`, as part of a takeover if the request asks for one. */
async function writeCluster<T extends RestoredShards>(
  root: string,
  request: DirectoryRequest,
  write: (clusterId?: string) => Promise<T>,
  followsBucket = false,
): Promise<T> {
  if (request.takeOver === undefined) return write();
  const { clock = systemClock, signal = new AbortController().signal, warnings = new RestoreWarnings() } = request;
  return Bucket.use(request.takeOver, { clock, signal }, async (bucket) => {
    const timelines = await readTimelines(bucket);
    bucket.isPatient = true;
    return await takeOver(bucket, root, { ...request, clock, signal, warnings, timelines, write, followsBucket });
  });
}

/** Restores a backup file into a directory without data. An error leaves no data behind. */
export function restoreDirectory(path: string, dataDir: string, request: RestoreRequest & DirectoryRequest = {}) {
  return fillDirectory(dataDir, request.command, (root, scratch) =>
    withArchive(path, scratch, (file) =>
      writeCluster(root, request, (clusterId) => restoreInto(root, file, { ...request, clusterId })),
    ),
  );
}

export function recoverCluster(dataDir: string, request: { examine?: boolean } & DirectoryRequest = {}) {
  return recoverDirectory(dataDir, request.examine ?? false, (root, copy) => writeCluster(root, request, copy));
}

export interface BucketRestore extends TimelineRestore, Omit<DirectoryRequest, "warnings"> {
  /** The new or empty directory to restore into. Without it, the backup is only verified, in a temporary directory. */
  dataDir?: string;
  timeline?: number;
}

/**
 * Restores a continuous backup. If the restore fails with `BackupError`, `RestoreRejected` or `OtherVersion`, it leaves
 * no partial data behind.
 */
export function restoreFromBucket(options: BucketOptions, request: BucketRestore): Promise<RestoredTimeline> {
  const { dataDir, signal, command, atMs, timeline } = request;
  return Bucket.use(options, { clock: systemClock, signal }, (bucket) => {
    if (dataDir === undefined) return withScratch("verify", (root) => restoreChosen(bucket, root, request));
    const followsBucket = (atMs ?? timeline) === undefined;
    return fillDirectory(dataDir, command, (root) =>
      writeCluster(root, request, (clusterId) => restoreChosen(bucket, root, { ...request, clusterId }), followsBucket),
    );
  });
}

async function restoreChosen(bucket: Bucket, root: string, request: BucketRestore): Promise<RestoredTimeline> {
  const { timeline: number, cluster, clusterId } = request;
  const listHint = `list the timelines with corvo backup list ${bucket.url}`;
  if (number !== undefined && !(await listTimelines(bucket)).some((one) => one.number === number))
    throw new BackupError(`the backup has no timeline ${number}`, listHint);
  const all = number === undefined ? await readTimelines(bucket) : [await readTimeline(bucket, number)];
  // A takeover restores a second time if the previous owner has uploaded more, and by then has its own timeline.
  const others = all.filter(({ claim }) => claim.clusterId !== clusterId);
  const timeline = await chooseTimeline(bucket, others, request);
  if (cluster !== undefined && cluster !== timeline.claim.clusterId)
    throw new BackupError(`the backup belongs to cluster ${timeline.claim.clusterId}, not to ${cluster}`, listHint);
  return restoreTimeline(timeline, root, request);
}
