// Compares the data directory with the bucket before a server opens the directory, so that a refused start changes
// neither. An empty directory needs an empty prefix or `--restore-if-empty`, and any other must belong to the owner.
import { positionFloorAt } from "@corvo/engine";
import { repeat, sleepOrAbort } from "@corvo/protocol";
import { Conflict, chooseOne } from "../../cluster/conflict.js";
import { hasData } from "../../cluster/data-files.js";
import { askNeighbor } from "../../cluster/identity.js";
import { clusterOf } from "../../cluster/other-clusters.js";
import type { BackupOptions } from "../../config/backup-flags.js";
import type { ServerOptions } from "../../config/options.js";
import { forgetShards } from "../../config/shard-directories.js";
import type { Log } from "../../util/log.js";
import { isoTime } from "../../util/times.js";
import { countJobs } from "../count-jobs.js";
import { fillStaging } from "../restore.js";
import { RestoreWarnings } from "../restore-warnings.js";
import { Bucket } from "./bucket.js";
import { BackupError } from "./errors.js";
import { otherOwner, readOwner, restoreCommand, takeOver } from "./owner.js";
import { chooseTimeline, restoreTimeline } from "./restore-timeline.js";
import { newestRestorable, noBackup, readTimelines, type Timeline } from "./timelines.js";

const pollMs = 2000;

/** How long a node with data waits at startup for a slow bucket. It then serves, and keeps asking. */
export const startMsMax = 60_000;
/**
 * A cluster's node waits only this long for the owner's name, because it cannot vote until then. That is enough to load
 * the S3 libraries, get credentials and send two requests.
 */
const withoutVoteMsMax = 3000;

/** `unanswered` means that the bucket could not be read in time. An empty directory gets the number of its timeline. */
export type StartCheck = "passed" | "unanswered" | number;

export interface Starting {
  options: ServerOptions;
  backup: BackupOptions;
  log: Log;
  signal: AbortSignal;
}

/** Throws if the server must not start. Call it after the node has tried to join its cluster. */
export function checkBucketAtStart(starting: Starting): Promise<StartCheck> {
  return withBucket(starting, async (bucket) => {
    if (hasData(starting.options.dataDir)) return await checkOwner(bucket, starting);
    await forgetShards(starting.options);
    return await prepareEmptyDirectory(bucket, starting);
  });
}

/**
 * Throws if the node at `url` is in a cluster that does not own the bucket. An empty node that joined it anyway could
 * become one of its voters, and would then refuse to start.
 */
export async function checkBucketBeforeJoin(url: string, starting: Starting): Promise<void> {
  const { options, backup, signal } = starting;
  const clusterId = (await askNeighbor(url, options, signal).catch(() => undefined))?.clusterId;
  if (!clusterId) return;
  const owner = await withBucket(starting, (bucket) => ownerWithin(startMsMax, bucket, clusterId, starting));
  if (owner === "unanswered" || owner === undefined || owner.clusterId === clusterId) return;
  if (!hasData(options.dataDir)) await forgetShards(options);
  throw new Conflict(
    `${backup.url} belongs to cluster ${owner.clusterId}, but this node was about to join cluster ${clusterId} at ${url}`,
    chooseOne(
      `To join cluster ${owner.clusterId}, give --join the URL of one of its nodes.`,
      `To join cluster ${clusterId}, use the backup settings of its nodes, and leave out --backup-url if they have none.`,
      `If all nodes of cluster ${owner.clusterId} are lost, stop the node at ${url} and move its data directory aside. Then run \`${restoreCommand(backup, options.dataDir)}\` on this node only, and let the others join it.`,
    ),
  );
}

const withBucket = <T>({ options: { clock }, backup, signal }: Starting, use: (bucket: Bucket) => Promise<T>) =>
  Bucket.use(backup, { clock, signal }, use);

async function ownerWithin(ms: number, bucket: Bucket, clusterId: string | undefined, { options, signal }: Starting) {
  const cancel = options.clock.after(ms, () => bucket.close());
  // The running server asks again, and reports the error.
  const owner = await readOwner(bucket, clusterId).catch(() => "unanswered" as const);
  cancel();
  signal.throwIfAborted();
  return owner;
}

async function checkOwner(bucket: Bucket, starting: Starting): Promise<StartCheck> {
  const { options, backup } = starting;
  const { dataDir } = options;
  const { clusterId, hasPeers } = (await clusterOf(dataDir)) ?? {};
  const owner = await ownerWithin(hasPeers ? withoutVoteMsMax : startMsMax, bucket, clusterId, starting);
  if (owner === "unanswered") return owner;
  if (owner === undefined || clusterId === undefined || owner.clusterId === clusterId) return "passed";
  throw otherOwner(backup, owner, { dataDir, clusterId, jobs: await countJobs(dataDir) });
}

async function prepareEmptyDirectory(bucket: Bucket, starting: Starting): Promise<number> {
  const { options, backup } = starting;
  let timelines = await readTimelines(bucket);
  const owner = timelines.at(-1)?.claim;
  const restorable = (await newestRestorable(timelines))?.claim;
  const isReplaceable = backup.restoresIfEmpty && timelines.every(({ claim }) => claim.isUnused);
  if (owner !== undefined && restorable === undefined && !isReplaceable) throw noBackup(bucket);
  if (owner !== undefined && !backup.restoresIfEmpty)
    throw new Conflict(
      `the data directory is empty, but ${bucket.url} contains a backup of cluster ${owner.clusterId}`,
      chooseOne(
        "If other nodes of that cluster still have their data, give --join the URL of one of them.",
        "To start without its jobs, give --backup-url a new prefix.",
        `If this server replaces that cluster, run \`${restoreCommand(backup, options.dataDir)}\` on one node.`,
      ),
    );
  if (restorable !== undefined && restorable.shards !== options.shards)
    throw new Conflict(
      `the backup was written with --raft-shards ${restorable.shards}, not ${options.shards}`,
      `start the server with --raft-shards ${restorable.shards}`,
    );
  // This write also reveals a bucket without write access while the directory is still empty.
  if (!(await bucket.hasConditionalWrites()) && backup.restoresIfEmpty)
    throw new BackupError(
      `${bucket.url} ignores conditional writes, so --restore-if-empty could start two servers from one backup`,
      "leave out --restore-if-empty, and use corvo restore --take-over when you need the backup",
    );
  if (owner !== undefined) timelines = await whenAbandoned(bucket, starting);
  // The owner may have begun to serve during the wait.
  if (timelines.some(({ claim }) => !claim.isUnused) || (await newestRestorable(timelines)))
    await restoreLatest(bucket, timelines, starting);
  return (timelines.at(-1)?.claim.number ?? 0) + 1;
}

const activityOf = (timelines: readonly Timeline[]): string =>
  JSON.stringify(timelines.map(({ claim, statuses }) => [claim.number, statuses]));

/**
 * Returns the bucket's timelines once its owner has shut down cleanly, or has written nothing for its `silenceMs`.
 * Without this wait, a second server that is started by mistake would replace a healthy one.
 */
async function whenAbandoned(bucket: Bucket, { options: { clock }, log, signal }: Starting): Promise<Timeline[]> {
  let seen = { activity: "", sinceMs: 0 };
  for (;;) {
    const timelines = await readTimelines(bucket);
    if (timelines.at(-1)?.isStopped) return timelines;
    const silenceMs = timelines.findLast(({ statuses }) => statuses.some(Boolean))?.silenceMs ?? 0;
    if (activityOf(timelines) !== seen.activity) {
      seen = { activity: activityOf(timelines), sinceMs: clock.monotonicMs() };
      log.warn("waiting until the backup's previous server has stopped or has been silent for a minute");
    } else if (clock.monotonicMs() - seen.sinceMs >= silenceMs) return timelines;
    await sleepOrAbort(clock, pollMs, signal);
  }
}

async function restoreLatest(bucket: Bucket, timelines: Timeline[], { options, log, signal }: Starting): Promise<void> {
  const { clock, dataDir, logBackend } = options;
  const warnings = new RestoreWarnings(false, clock);
  const timeline = await chooseTimeline(bucket, timelines, { warnings });
  let percent = 0;
  const onProgress = (share: number): void => {
    percent = Math.floor(100 * share);
  };
  const report = (): void => log.info("restoring the backup", { timeline: timeline.claim.number, percent });
  const stopReporting = repeat(clock, 10_000, report);
  report();
  const request = { clock, signal, timelines, logBackend, warnings, onProgress };
  const restored = await fillStaging(dataDir, (root) => {
    const write = (clusterId: string) =>
      restoreTimeline(timeline, root, { ...request, clusterId, positionFloor: positionFloorAt(clock.nowMs()) });
    return takeOver(bucket, root, { ...request, write, followsBucket: true, isAbandoned: true });
  }).finally(stopReporting);
  for (const warning of [...restored.damagedObjects, ...warnings.sentences()]) log.warn(warning);
  log.info("restored the backup", {
    at: isoTime(restored.timeMs),
    live_jobs: restored.liveJobs,
    finished_jobs: restored.finishedJobs,
  });
}
