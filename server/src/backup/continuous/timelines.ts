// Manages the timelines in a backup bucket. A timeline holds the backup history of one cluster ID. Every restore
// creates a new cluster ID, so a restored server never writes into the history that it was restored from. Timelines are
// numbered, and a server claims the next number by creating `timelines/NUMBER` with a conditional write.
import type { Bucket } from "./bucket.js";
import { BackupError, HistoryDiffers, ignoreDamage } from "./errors.js";
import { type Period, ShardHistory, type Status } from "./history.js";

/**
 * The record that reserves a timeline (a numbered backup history in the bucket) for one cluster. It is stored in the
 * object `timelines/NUMBER`, and may only gain fields (see `formats.backupCatalog`).
 */
export interface Claim {
  number: number;
  clusterId: string;
  shards: number;
  createdMs: number;
  /**
   * The retention period that the cluster last used, in milliseconds. It still applies if `--backup-retention` is
   * omitted later, so that a forgotten flag does not delete history.
   */
  retentionMs: number;
  /**
   * Whether the server created this timeline by restoring the backup with `--restore-if-empty`. If so, it replaces the
   * previous standalone server, which becomes read-only when it reads this record.
   */
  isTakeover: boolean;
  /**
   * True while a standalone server that started with an empty data directory is uploading its first base backups. That
   * server has not accepted any requests yet, so if it dies, this timeline can be ignored without losing data.
   */
  isStarting: boolean;
  /**
   * Maps the number of each earlier timeline to the time of its last write, as of when this timeline was created.
   * `overlap` uses these times to detect that an earlier server kept writing afterwards.
   */
  earlier: Record<number, number>;
  /**
   * The cluster IDs of all earlier timelines, including deleted timelines. These clusters have been replaced, and may
   * not start another timeline.
   */
  formerClusterIds: string[];
}

/** Describes one timeline (one cluster's history in the bucket) at the time that it was read. */
export interface Timeline {
  claim: Claim;
  shards: ShardHistory[];
  /** Each shard's status, or undefined if it is missing or damaged. */
  statuses: (Status | undefined)[];
  /** When the timeline's server last wrote a status object, in Unix milliseconds by that server's clock. */
  writtenMs: number;
  isStopped: boolean;
}

/** How often each shard's leader rewrites the shard's status object in the bucket. */
export const statusIntervalMs = 15_000;
/** A server is considered gone if its status objects in the bucket have not changed for this long. */
export const silenceMs = 60_000;

const padded = (number: number): string => String(number).padStart(6, "0");

export const claimPath = (number: number): string => `timelines/${padded(number)}`;

export const historyOf = (bucket: Bucket, { number, clusterId }: Claim, shard: number): ShardHistory =>
  new ShardHistory(bucket, `${padded(number)}-${clusterId}`, shard);

/** Lists the numbers of all timelines, in ascending order. The numbers are taken from the object names in `folders`. */
export async function timelineNumbers(bucket: Bucket, folders = ["status", "timelines"]): Promise<number[]> {
  const numbers = new Set<number>();
  for (const folder of folders)
    for (const { name } of await bucket.list(folder))
      if (/^\d{6}(-\w+-shard-\d+)?$/.test(name)) numbers.add(Number.parseInt(name, 10));
  return [...numbers].sort((a, b) => a - b);
}

export async function readTimeline(bucket: Bucket, number: number): Promise<Timeline> {
  const claim = await bucket.getJson<Claim>(claimPath(number));
  const shards = Array.from({ length: claim.shards }, (_, shard) => historyOf(bucket, claim, shard));
  const statuses = await Promise.all(shards.map((shard) => shard.status().catch(ignoreDamage)));
  const writtenMs = Math.max(claim.createdMs, ...statuses.map((status) => status?.writtenMs ?? 0));
  return { claim, shards, statuses, writtenMs, isStopped: statuses.every((status) => status?.isStopped) };
}

/**
 * Reads all timelines from the bucket, oldest first. Throws if a timeline has status objects but its `timelines/NUMBER`
 * record is missing, so that a damaged timeline is never silently overlooked.
 */
export async function readTimelines(bucket: Bucket): Promise<Timeline[]> {
  return Promise.all((await timelineNumbers(bucket)).map((number) => readTimeline(bucket, number)));
}

/**
 * Claims the next timeline number after those in `known`. Resolves to undefined if another cluster claimed that number
 * first. Throws `HistoryDiffers` if this cluster has already been replaced by a later timeline. The claim starts with
 * the longest retention period of all timelines, because its server also deletes the objects of the earlier ones.
 */
export async function claimNext(
  bucket: Bucket,
  known: readonly Timeline[],
  own: Omit<Claim, "number" | "earlier" | "formerClusterIds">,
): Promise<Claim | undefined> {
  const last = known.at(-1)?.claim;
  if (last?.formerClusterIds.includes(own.clusterId)) throw new HistoryDiffers(last.number, "timeline");
  const formerClusterIds = last ? [...last.formerClusterIds, last.clusterId] : [];
  const number = (last?.number ?? 0) + 1;
  const earlier = Object.fromEntries(known.map(({ claim, writtenMs }) => [claim.number, writtenMs]));
  const retentionMs = Math.max(own.retentionMs, ...known.map(({ claim }) => claim.retentionMs));
  await bucket.putJson(claimPath(number), { ...own, number, retentionMs, earlier, formerClusterIds }, true);
  // The record is read back to see which cluster got the timeline number. A failed conditional write does not prove
  // that another cluster got it: another node of this cluster may have written first, or our own write may have been
  // retried after a lost response.
  const winner = await bucket.getJson<Claim>(claimPath(number));
  return winner.clusterId === own.clusterId ? winner : undefined;
}

/**
 * Reports whether the older of two timelines was still being written after the newer timeline began. Both compared
 * times come from the older timeline's server, so clock skew between the servers does not matter.
 */
export function overlap(a: Timeline, b: Timeline): boolean {
  const [older, newer] = a.claim.number < b.claim.number ? [a, b] : [b, a];
  return a !== b && older.writtenMs > (newer.claim.earlier[older.claim.number] ?? 0);
}

/** Reports whether every shard has uploaded a base backup. Until then, nothing can be restored from the timeline. */
export async function hasBases({ shards, statuses }: Timeline): Promise<boolean> {
  for (const [shard, history] of shards.entries())
    if (statuses[shard]?.base === undefined && (await history.bases()).length === 0) return false;
  return true;
}

/**
 * Reports whether the bucket holds a backup. That is the case if, in any timeline, every shard has a base backup, or
 * the server finished starting and so may have accepted writes.
 */
export async function hasBackup(timelines: readonly Timeline[]): Promise<boolean> {
  for (const one of timelines) if (!one.claim.isStarting || (await hasBases(one))) return true;
  return false;
}

/** Returns the periods in which all shards can be restored. */
export async function periodsOf({ shards, statuses }: Timeline): Promise<Period[]> {
  let common: Period[] = [{ fromMs: 0, toMs: Infinity }];
  for (const [shard, history] of shards.entries()) {
    const periods = await history.periods(statuses[shard]);
    common = common
      .flatMap((a) => periods.map((b) => ({ fromMs: Math.max(a.fromMs, b.fromMs), toMs: Math.min(a.toMs, b.toMs) })))
      .filter(({ fromMs, toMs }) => fromMs <= toMs);
  }
  return common;
}

export const noBackup = ({ url }: Bucket): BackupError =>
  new BackupError(
    `${url} contains no complete backup`,
    "use the same URL as the server's --backup-url; if that server was lost before it had uploaded a base, start a new one with a new prefix",
  );
