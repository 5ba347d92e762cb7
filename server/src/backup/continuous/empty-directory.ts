// Decides what a server with `--backup-url` does when its data directory is empty. The server may start without data
// only if the bucket is confirmed to hold no backup. Otherwise it would upload its empty state as the newest backup,
// and a later restore would choose that instead of the real data.
import { readdir } from "node:fs/promises";
import { join, resolve } from "node:path";
import { repeat, sleepOrAbort } from "@corvo/protocol";
import type { BackupOptions } from "../../config/backup-flags.js";
import type { ServerOptions } from "../../config/options.js";
import type { Log } from "../../util/log.js";
import { isoTime } from "../../util/times.js";
import { applyPendingRestore, staging, writeSynced } from "../restore.js";
import { RestoreWarnings } from "../restore-warnings.js";
import { Bucket } from "./bucket.js";
import { BackupError } from "./errors.js";
import { chooseTimeline, restoreTimeline } from "./restore-timeline.js";
import { claimNext, hasBackup, readTimelines, type Timeline } from "./timelines.js";

const pollMs = 2000;

/**
 * If the data directory is empty and `--restore-if-empty` is set, restores the backup into it. Resolves to whether the
 * directory was empty, and throws `BackupError` if the server must not start. Call this only after the node has tried
 * to join its cluster.
 */
export async function prepareEmptyDirectory(
  options: ServerOptions,
  backup: BackupOptions,
  log: Log,
  signal: AbortSignal,
): Promise<boolean> {
  if (await hasData(options.dataDir)) return false;
  const bucket = new Bucket(backup, options.clock);
  const close = (): void => bucket.close();
  signal.addEventListener("abort", close);
  try {
    const found = await readTimelines(bucket);
    const needsRestore = async (timelines: readonly Timeline[]): Promise<boolean> => {
      if (!(await hasBackup(timelines))) return false;
      if (backup.restoresIfEmpty) return true;
      throw new BackupError(
        `the data directory is empty, but ${bucket.url} contains a backup`,
        `run corvo restore ${bucket.url} --data-dir ${options.dataDir}, or add --restore-if-empty on a single server; to start without that data, give --backup-url a new prefix`,
      );
    };
    // Fail early if the bucket has a backup but `--restore-if-empty` is not set. Without this check, the operator would
    // see the error only after the loop below has waited for the previous server to stop.
    await needsRestore(found);
    if (!(await bucket.hasConditionalWrites()) && backup.restoresIfEmpty)
      throw new BackupError(
        `${bucket.url} ignores conditional writes, so --restore-if-empty could start two servers from one backup`,
        "leave out --restore-if-empty, and use corvo restore when you need the backup",
      );
    for (let isDone = found.length === 0; !isDone; ) {
      const timelines = await whenAbandoned(bucket, options, log, signal);
      isDone = !(await needsRestore(timelines)) || (await takeOver(bucket, timelines, options, log));
    }
    return true;
  } finally {
    signal.removeEventListener("abort", close);
    close();
  }
}

/**
 * Reports whether a directory contains a node's data. Empty folders and unrelated files do not count, because a failed
 * start can leave them behind.
 */
async function hasData(directory: string): Promise<boolean> {
  for (const name of await readdir(directory)) {
    if (/^(identity|cluster\.json)(\.copy)?$|\.(seg|snap|ldb)$/.test(name)) return true;
    if (/^(shard-\d+|log|log-level|snapshots|archive)$/.test(name) && (await hasData(join(directory, name))))
      return true;
  }
  return false;
}

const activityOf = (timelines: readonly Timeline[]): string =>
  JSON.stringify(timelines.map(({ claim, statuses }) => [claim.number, statuses]));

/**
 * Waits until the previous server has stopped writing to the bucket, and then returns all backup histories (timelines)
 * in the bucket. The server counts as stopped if it has shut down cleanly, or has written nothing for `silenceMs`.
 */
async function whenAbandoned(
  bucket: Bucket,
  { clock }: ServerOptions,
  log: Log,
  signal: AbortSignal,
): Promise<Timeline[]> {
  let seen = { activity: "", sinceMs: 0 };
  for (;;) {
    const timelines = await readTimelines(bucket);
    if (timelines.at(-1)?.isStopped) return timelines;
    if (activityOf(timelines) !== seen.activity) {
      seen = { activity: activityOf(timelines), sinceMs: clock.monotonicMs() };
      log.warn("waiting until the backup's previous server has stopped or has been silent for a minute");
    } else if (clock.monotonicMs() - seen.sinceMs >= (timelines.at(-1)?.silenceMs ?? 0)) return timelines;
    await sleepOrAbort(clock, pollMs, signal);
  }
}

/**
 * Restores the latest state from the bucket, and registers this server there as the one that continues the backup. If
 * another server wrote to the bucket during the restore, it discards the restored data and resolves to false.
 */
async function takeOver(
  bucket: Bucket,
  timelines: readonly Timeline[],
  options: ServerOptions,
  log: Log,
): Promise<boolean> {
  const { clock, dataDir, logBackend, shards } = options;
  const warnings = new RestoreWarnings(false, clock);
  const timeline = await chooseTimeline(bucket, timelines, { warnings });
  if (timeline.claim.shards !== shards)
    throw new BackupError(
      `the backup was written with --raft-shards ${timeline.claim.shards}, not ${shards}`,
      `start the server with --raft-shards ${timeline.claim.shards}`,
    );
  const directory = join(resolve(dataDir), staging);
  let percent = 0;
  const report = (): void => log.info("restoring the backup", { timeline: timeline.claim.number, percent });
  const stopReporting = repeat(clock, 10_000, report);
  report();
  try {
    const onProgress = (share: number): void => {
      percent = Math.floor(100 * share);
    };
    const request = { nowMs: clock.nowMs(), logBackend, warnings, onProgress };
    const { clusterId, ...restored } = await restoreTimeline(timeline, join(directory, "data"), request);
    if (activityOf(await readTimelines(bucket)) !== activityOf(timelines)) return false;
    const claim = { clusterId, shards, createdMs: clock.nowMs(), retentionMs: 0, isTakeover: true, isStarting: true };
    if (!(await claimNext(bucket, timelines, claim))) return false;
    await writeSynced(join(directory, "ready"));
    for (const warning of [...restored.damagedObjects, ...warnings.sentences()]) log.warn(warning);
    log.info("restored the backup", {
      at: isoTime(restored.timeMs),
      live_jobs: restored.liveJobs,
      finished_jobs: restored.finishedJobs,
    });
    return true;
  } finally {
    stopReporting();
    // This moves the restored data into place if it was marked as ready, and otherwise deletes it.
    await applyPendingRestore(dataDir, log);
  }
}
