// Manages the timelines in a backup bucket. A timeline holds the backup history of one cluster ID. Every restore
// creates a new cluster ID, so a restored server never writes into the history that it was restored from. Timelines are
// numbered, and a server claims the next number by creating `timelines/NUMBER` with a conditional write.
import type { Bucket } from "./bucket.js";
import { BackupError, HistoryDiffers, ignoreDamage } from "./errors.js";
import { type Period, ShardHistory, type Status, silenceMs } from "./history.js";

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
   * Whether this server started by restoring the backup with `--restore-if-empty`. If so, it replaces the standalone
   * server that wrote the backup. That server becomes read-only when it sees this record in the bucket.
   */
  isTakeover: boolean;
  /**
   * True while a standalone server that started with an empty data directory is uploading its first full backups. That
   * server has not accepted any requests yet, so if it dies, its uploads can be ignored without losing data.
   */
  isStarting: boolean;
  /**
   * Records when each earlier cluster had last written to the bucket, at the moment this record was created. The key is
   * the number of that cluster's backup history. `overlap` uses these times to detect that a replaced cluster kept
   * writing afterwards.
   */
  earlier: Record<number, number>;
  /**
   * The IDs of all clusters that backed up to this bucket earlier, even if their backups have since been deleted. These
   * clusters have been replaced, and may not start a new backup here.
   */
  formerClusterIds: string[];
}

/** Describes one timeline (one cluster's history in the bucket) at the time that it was read. */
export interface Timeline {
  claim: Claim;
  shards: ShardHistory[];
  /**
   * The backup progress that each shard last wrote to the bucket, or undefined if that record is missing or damaged.
   */
  statuses: (Status | undefined)[];
  /**
   * When the server that writes this backup last updated its status in the bucket, in Unix milliseconds by that
   * server's clock.
   */
  writtenMs: number;
  isStopped: boolean;
  /** How long that server must have written nothing before it counts as stopped. */
  silenceMs: number;
}

const padded = (number: number): string => String(number).padStart(6, "0");

export const claimPath = (number: number): string => `timelines/${padded(number)}`;

export const historyOf = (bucket: Bucket, { number, clusterId }: Claim, shard: number): ShardHistory =>
  new ShardHistory(bucket, `${padded(number)}-${clusterId}`, shard);

/**
 * A bucket holds one numbered backup history, called a timeline, for each cluster that has written to it. This function
 * returns their numbers in ascending order, taken from the object names in `folders`.
 */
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
  const isStopped = statuses.every((status) => status?.isStopped);
  const intervalMs = Math.max(...statuses.map((status) => status?.intervalMs ?? 1000));
  return { claim, shards, statuses, writtenMs, isStopped, silenceMs: silenceMs({ intervalMs }) };
}

/**
 * Reads the backup history (timeline) of every cluster that has written to the bucket, oldest first. Throws if a
 * history's `timelines/NUMBER` record is missing, so that a damaged backup is never silently overlooked.
 */
export async function readTimelines(bucket: Bucket): Promise<Timeline[]> {
  return Promise.all((await timelineNumbers(bucket)).map((number) => readTimeline(bucket, number)));
}

/**
 * Reserves the next timeline (a numbered part of the bucket that holds one cluster's backups) for this cluster.
 * Resolves to undefined if another cluster reserved that number first. Throws `HistoryDiffers` if the bucket shows that
 * another cluster has already replaced this one. The new timeline starts with the longest retention period of all
 * timelines, because its server also deletes the objects of the earlier ones.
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
  // Read the record back to see which cluster has reserved this number for its backup history. Our cluster may own the
  // number even if our conditional write failed: another of its nodes may have written first, or our write may have
  // been retried after a lost response.
  const winner = await bucket.getJson<Claim>(claimPath(number));
  return winner.clusterId === own.clusterId ? winner : undefined;
}

/**
 * Reports whether two clusters wrote to the bucket at the same time, which means that the older cluster kept writing
 * after the newer one began its backup. The check compares only times from the older cluster's clock, so clock skew
 * does not matter.
 */
export function overlap(a: Timeline, b: Timeline): boolean {
  const [older, newer] = a.claim.number < b.claim.number ? [a, b] : [b, a];
  return a !== b && older.writtenMs > (newer.claim.earlier[older.claim.number] ?? 0);
}

/**
 * Reports whether every shard has uploaded a full copy of its data (a base backup). Until then, this cluster's backup
 * cannot be restored.
 */
export async function hasBases({ shards, statuses }: Timeline): Promise<boolean> {
  for (const [shard, history] of shards.entries())
    if (statuses[shard]?.base === undefined && (await history.bases()).length === 0) return false;
  return true;
}

/**
 * Reports whether the bucket holds a backup. A server's uploads do not count if it never finished starting and did not
 * upload a full copy of every shard, because such a server cannot have accepted any writes.
 */
export async function hasBackup(timelines: readonly Timeline[]): Promise<boolean> {
  for (const one of timelines) if (!one.claim.isStarting || (await hasBases(one))) return true;
  return false;
}

/** Returns the time ranges in which a point-in-time restore is possible for every shard. */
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
