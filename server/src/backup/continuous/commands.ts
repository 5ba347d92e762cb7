// Implements `corvo backup list`, `corvo restore` and `corvo verify` for a continuous backup. They only read the bucket.
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "@corvo/protocol";
import type { BucketOptions } from "../../config/backup-flags.js";
import { fillDirectory } from "../restore.js";
import { Bucket } from "./bucket.js";
import { BackupError } from "./errors.js";
import type { Period } from "./history.js";
import { chooseTimeline, type RestoredTimeline, restoreTimeline, type TimelineRestore } from "./restore-timeline.js";
import { noBackup, periodsOf, readTimeline, readTimelines, timelineNumbers } from "./timelines.js";

export interface BackupPeriod extends Period {
  timeline: number;
  clusterId: string;
  shards: number;
  /**
   * How this restorable period ends. It is `gap` if the backup is missing data after the period, `stopped` if the
   * server shut down cleanly, and `open` if the server may still be uploading.
   */
  end: "gap" | "stopped" | "open";
}

/** Lists the time ranges for which the bucket allows a point-in-time restore, oldest first. Throws `BackupError`. */
export async function listBackupPeriods(options: BucketOptions): Promise<BackupPeriod[]> {
  const bucket = new Bucket(options, systemClock);
  const timelines = await readTimelines(bucket);
  if (timelines.length === 0) throw noBackup(bucket);
  const all: BackupPeriod[] = [];
  for (const timeline of timelines) {
    const { number, clusterId, shards } = timeline.claim;
    const periods = await periodsOf(timeline);
    const lastEnd = timeline.isStopped ? "stopped" : "open";
    for (const period of periods)
      all.push({ ...period, timeline: number, clusterId, shards, end: period === periods.at(-1) ? lastEnd : "gap" });
  }
  return all;
}

export interface BucketRestore extends Omit<TimelineRestore, "nowMs"> {
  /** The new or empty directory to restore into. Without it, the backup is only verified, in a temporary directory. */
  dataDir?: string;
  timeline?: number;
  /** If this cluster ID is set, a backup of any other cluster is rejected. */
  cluster?: string;
  /** Aborting this signal stops the download. The restore then fails and deletes what it has written. */
  signal?: AbortSignal;
}

/**
 * Restores a continuous backup. If the restore fails with `BackupError`, `RestoreRejected` or `OtherVersion`, it leaves
 * no partial data behind.
 */
export async function restoreFromBucket(options: BucketOptions, request: BucketRestore): Promise<RestoredTimeline> {
  const bucket = new Bucket(options, systemClock);
  request.signal?.addEventListener("abort", () => bucket.close());
  const restore = async (root: string): Promise<RestoredTimeline> => {
    const { timeline: number, cluster } = request;
    const listHint = `list the timelines with corvo backup list ${bucket.url}`;
    if (number !== undefined && !(await timelineNumbers(bucket)).includes(number))
      throw new BackupError(`the backup has no timeline ${number}`, listHint);
    const all = number === undefined ? await readTimelines(bucket) : [await readTimeline(bucket, number)];
    const timeline = await chooseTimeline(bucket, all, request);
    if (cluster !== undefined && cluster !== timeline.claim.clusterId)
      throw new BackupError(`the backup belongs to cluster ${timeline.claim.clusterId}, not to ${cluster}`, listHint);
    return restoreTimeline(timeline, root, { ...request, nowMs: systemClock.nowMs() });
  };
  try {
    if (request.dataDir !== undefined) return await fillDirectory(request.dataDir, restore);
    const scratch = await mkdtemp(join(tmpdir(), "corvo-verify-"));
    return await restore(scratch).finally(() => rm(scratch, { recursive: true, force: true }));
  } finally {
    bucket.close();
  }
}
