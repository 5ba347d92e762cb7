// Chooses which timeline (one cluster's history in the bucket) to restore, and restores all of its shards into a
// directory.
import { randomBytes } from "node:crypto";
import { fenceFloorAt, type Holdings } from "@corvo/engine";
import { type BackupContent, backupFile, type RestoredBackup, restoreBackup } from "@corvo/replica";
import { directoryOfShard, noteShards } from "../../config/shard-directories.js";
import { isoTime } from "../../util/times.js";
import { openFresh, together } from "../restore-parts.js";
import type { RestoreWarnings } from "../restore-warnings.js";
import { noteSource } from "../source-file.js";
import type { Bucket } from "./bucket.js";
import { BackupError, ObjectDamaged } from "./errors.js";
import { ShardRestore } from "./restore-shard.js";
import { hasBases, noBackup, overlap, periodsOf, type Timeline } from "./timelines.js";

export interface TimelineRestore {
  /** The point in time to restore, in Unix milliseconds. By default, the latest state of each shard is restored. */
  atMs?: number;
  /** The current time in Unix milliseconds. The restored server's fencing tokens start from a value derived from it. */
  nowMs: number;
  logBackend?: "segments" | "level";
  warnings: RestoreWarnings;
  /** Receives the fraction of the work that is done, from 0 to 1. */
  onProgress?: (share: number) => void;
}

export interface RestoredTimeline extends RestoredBackup {
  timeline: number;
  shards: number;
  /** All changes up to this time, in Unix milliseconds, were restored in every shard. */
  timeMs: number;
  /** The ID of the new cluster. */
  clusterId: string;
  /** An error message for each damaged object that the restore was able to work around. */
  damagedObjects: string[];
}

/**
 * Chooses which timeline (one cluster's history in the bucket) to restore. If `atMs` is set, it is the timeline that
 * covers that time. Otherwise it is the newest timeline whose server has accepted requests. Throws `BackupError` if no
 * timeline fits, or if several do.
 */
export async function chooseTimeline(
  bucket: Bucket,
  all: readonly Timeline[],
  { atMs, warnings }: Pick<TimelineRestore, "atMs" | "warnings">,
): Promise<Timeline> {
  const usable: Timeline[] = [];
  for (const one of all) if (await hasBases(one)) usable.push(one);
  const newest = usable.at(-1);
  if (newest === undefined) throw noBackup(bucket);
  if (atMs === undefined)
    for (const { claim } of all.slice(all.indexOf(newest) + 1)) {
      const problem = `timeline ${claim.number} is the newest, but cannot be restored because it has no complete base`;
      if (!claim.isStarting)
        throw new BackupError(
          problem,
          `if its server is running, wait for the upload; to do without its changes, use corvo restore --timeline ${newest.claim.number}`,
        );
      warnings.add(`timeline ${claim.number} was skipped, because its server has not finished starting`);
    }
  const candidates =
    atMs === undefined
      ? usable.filter((one) => one === newest || overlap(one, newest))
      : await containing(usable, atMs);
  if (candidates.length === 1) return candidates[0];
  throw new BackupError(
    `timelines ${candidates.map(({ claim }) => claim.number).join(" and ")} were written at the same time by different servers`,
    `compare them with corvo backup list ${bucket.url}, and choose one with corvo restore --timeline`,
  );
}

async function containing(timelines: readonly Timeline[], atMs: number): Promise<Timeline[]> {
  const found = new Set<Timeline>();
  const texts: string[] = [];
  for (const one of timelines)
    for (const { fromMs, toMs } of await periodsOf(one)) {
      if (fromMs <= atMs && atMs <= toMs) found.add(one);
      texts.push(`${isoTime(fromMs)} to ${isoTime(toMs)} (timeline ${one.claim.number})`);
    }
  if (found.size > 0) return [...found];
  throw new BackupError(
    `the backup does not contain ${isoTime(atMs)}; it covers ${texts.join(", ") || "no period yet"}`,
    "choose a time within a period, or omit --at to restore the latest state",
  );
}

/**
 * Restores one cluster's backup history (`timeline`) into the directory `root`. If this throws, the caller must delete
 * the directory.
 */
export async function restoreTimeline(
  timeline: Timeline,
  root: string,
  request: TimelineRestore,
): Promise<RestoredTimeline> {
  const { atMs = Infinity, logBackend = "segments", warnings } = request;
  const { number, shards } = timeline.claim;
  const [{ bucket }] = timeline.shards;
  bucket.isPatient = true;
  const clusterId = randomBytes(16).toString("hex");
  const holdings: Holdings[] = [];
  const restored: RestoredBackup[] = [];
  const damagedObjects: string[] = [];
  let timeMs = Infinity;
  // Shard 0 is restored last, because it needs to know which namespaces the other shards contain.
  for (let shard = shards - 1; shard >= 0; shard--) {
    const directory = shards === 1 ? root : directoryOfShard(root, shard);
    const restore = new ShardRestore({
      history: timeline.shards[shard],
      directory,
      atMs,
      write(file, replay) {
        const base = warnings.watch(backupFile(file, shards === 1 ? undefined : { shard, shards }));
        const content: BackupContent = {
          ...base,
          replay,
          holdings: shards === 1 ? undefined : holdings,
          onExamined(engine) {
            holdings[shard] = engine.holdings;
            base.onExamined?.(engine);
          },
        };
        const open = () => openFresh(directory, logBackend, { shard, clusterId });
        return restoreBackup(content, open, fenceFloorAt(request.nowMs), timeline.claim.clusterId);
      },
      onProgress: (share) => request.onProgress?.((shards - 1 - shard + share) / shards),
      onWarning: (warning) => warnings.add(warning),
    });
    restored[shard] = await restore.run().catch(async (cause) => {
      throw cause instanceof ObjectDamaged ? await withLatestTime(cause, timeline, restore.timeMs) : cause;
    });
    damagedObjects.push(...restore.damage.map(({ message }) => message));
    timeMs = Math.min(timeMs, restore.timeMs);
  }
  // From here on, requests must fail during a bucket outage instead of being retried. `--restore-if-empty` is about to
  // check that the previous server has stopped, by looking for new uploads from it. Right after an outage, even a
  // running server would have no new uploads, so a retried check could wrongly pass.
  bucket.isPatient = false;
  if (shards > 1) await noteShards(root, shards);
  if (request.atMs === undefined) await noteSource(root, restored);
  return { ...together(restored), timeline: number, shards, timeMs, clusterId, damagedObjects };
}

/**
 * Adds a suggestion to the error's hint: a point in time that the operator can still restore. It is the latest time up
 * to `reachedMs` that the backup covers for all shards.
 */
async function withLatestTime(error: ObjectDamaged, timeline: Timeline, reachedMs: number): Promise<BackupError> {
  const period = (await periodsOf(timeline)).findLast(({ fromMs }) => fromMs <= reachedMs);
  if (period === undefined) return error;
  const at = isoTime(Math.min(reachedMs, period.toMs));
  return new BackupError(error.message, `${error.hint}, or restore the state before it with corvo restore --at ${at}`);
}
