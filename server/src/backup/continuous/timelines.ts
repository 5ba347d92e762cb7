// A timeline is the history of one cluster ID. Every restore creates a new cluster ID, so a restored server never writes into
// the history that it came from. A server claims the next number by creating `timelines/NUMBER` with a conditional write.
import type { Bucket } from "./bucket.js";
import { BackupError, HistoryDiffers, ignoreDamage } from "./errors.js";
import { type Period, ShardHistory, type Status } from "./history.js";

/** The content of `timelines/NUMBER`, which assigns a timeline to one cluster. */
export interface Claim {
  number: number;
  clusterId: string;
  shards: number;
  createdMs: number;
  /** Whether `--restore-if-empty` made this claim. Single servers on earlier timelines then stop accepting writes. */
  isTakeover: boolean;
  /**
   * It is true while a single server that began with an empty directory waits for its first bases. That server has accepted no
   * requests, so nothing is lost with the timeline if it dies.
   */
  isStarting: boolean;
  /** The `writtenMs` of each earlier timeline at the time of this claim, by number. */
  earlier: Record<number, number>;
  /** The cluster IDs of all earlier timelines, including deleted ones. None of them may claim a timeline again. */
  formerClusterIds: string[];
}

/** A timeline as it was when it was read. */
export interface Timeline {
  claim: Claim;
  shards: ShardHistory[];
  /** Each shard's status, or undefined if it is missing or damaged. */
  statuses: (Status | undefined)[];
  /** When its server last wrote a status, by that server's clock. */
  writtenMs: number;
  isStopped: boolean;
}

/** How often each shard's leader rewrites its status. */
export const statusIntervalMs = 15_000;
/** A server whose status has not changed for this long is considered gone. */
export const silenceMs = 60_000;

const padded = (number: number): string => String(number).padStart(6, "0");

export const claimPath = (number: number): string => `timelines/${padded(number)}`;

export const historyOf = (bucket: Bucket, { number, clusterId }: Claim, shard: number): ShardHistory =>
  new ShardHistory(bucket, `${padded(number)}-${clusterId}`, shard);

/** Returns the numbers of the timelines that have an object in one of the folders, in ascending order. */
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

/** Reads all timelines, oldest first. A status without its claim is an error, so that no timeline is overlooked. */
export async function readTimelines(bucket: Bucket): Promise<Timeline[]> {
  return Promise.all((await timelineNumbers(bucket)).map((number) => readTimeline(bucket, number)));
}

/** Claims the number after `known`. Resolves to undefined if another cluster was faster. Throws `HistoryDiffers` for a former cluster. */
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
  await bucket.putJson(claimPath(number), { ...own, number, earlier, formerClusterIds }, true);
  // The write also fails if another node of this cluster has won, or if it was retried after a lost response.
  const winner = await bucket.getJson<Claim>(claimPath(number));
  return winner.clusterId === own.clusterId ? winner : undefined;
}

/** Reports whether the older of two timelines was still written after the newer one began. It compares no clocks. */
export function overlap(a: Timeline, b: Timeline): boolean {
  const [older, newer] = a.claim.number < b.claim.number ? [a, b] : [b, a];
  return a !== b && older.writtenMs > (newer.claim.earlier[older.claim.number] ?? 0);
}

/** Reports whether every shard has had a base. Before that, nothing can be restored from the timeline. */
export async function hasBases({ shards, statuses }: Timeline): Promise<boolean> {
  for (const [shard, history] of shards.entries())
    if (statuses[shard]?.base === undefined && (await history.bases()).length === 0) return false;
  return true;
}

/** Reports whether any of the timelines has data, or should have. */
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
