// Checks that a restored or recovered data directory is not missing any changes that are in the continuous backup. If
// it is, the server must not start backing it up, because later restores would use that newer backup and lose those
// changes. For this check, the directory records which cluster it came from (its source), and how much of that
// cluster's Raft log it contains.
import { join } from "node:path";
import type { BackupOptions } from "../../config/backup-flags.js";
import type { ServerOptions } from "../../config/options.js";
import { readSource, sourceFileName } from "../source-file.js";
import { Bucket } from "./bucket.js";
import { BackupError, HistoryDiffers, ignoreDamage } from "./errors.js";
import { decodeLog } from "./history.js";
import { readTimelines, type Timeline } from "./timelines.js";

/**
 * Checks that a recovered or restored data directory is not missing any of the old cluster's changes, by comparing it
 * with the backup in the bucket. Throws `BackupError` if that cannot be confirmed. Call it before the node accepts
 * requests or lets other nodes join, because a joining node does not know about the old cluster and cannot make this
 * check.
 */
export async function checkSourceAtStart(
  { dataDir, clock }: ServerOptions,
  backup: BackupOptions,
  signal: AbortSignal,
): Promise<void> {
  if ((await readSource(dataDir)) === undefined) return;
  const bucket = new Bucket(backup, clock);
  const close = (): void => bucket.close();
  signal.addEventListener("abort", close);
  try {
    await assertContinuesSource(dataDir, await readTimelines(bucket));
  } catch (cause) {
    if (!(cause instanceof BackupError) || cause instanceof HistoryDiffers) throw cause;
    throw new BackupError(
      `a restored or recovered server must first check that its backup has no later changes: ${cause.message}`,
      `${cause.hint}; to start anyway, and possibly repeat finished jobs, delete ${join(dataDir, sourceFileName)}`,
    );
  } finally {
    signal.removeEventListener("abort", close);
    close();
  }
}

/**
 * Throws `HistoryDiffers` if this data directory was restored or recovered from an earlier cluster, but lacks log
 * entries that are in that cluster's continuous backup.
 */
export async function assertContinuesSource(root: string, timelines: readonly Timeline[]): Promise<void> {
  const source = await readSource(root);
  if (source === undefined) return;
  const { clusterId, ends } = source;
  const timeline = timelines.find(({ claim }) => claim.clusterId === clusterId);
  if (timeline === undefined) return;
  for (const [shard, history] of timeline.shards.entries()) {
    const [own, status] = [ends[shard], timeline.statuses[shard]];
    const log = await history.log(status?.index);
    const last = log.sort((a, b) => a.index - b.index).at(-1);
    const bytes = last && (await history.bucket.get(last.path).catch(ignoreDamage));
    const index = Math.max(status?.index ?? 0, last?.index ?? 0, (await history.bases()).at(-1)?.index ?? 0);
    // Terms are compared as well as indexes, because a former leader's log can be longer than the log in the bucket and
    // still lack the entries of a later term.
    const term = (bytes ? decodeLog(last, bytes).entries.at(-1) : status?.span)?.term ?? 0;
    if (index > own.index || term > own.term)
      throw new HistoryDiffers(
        timeline.claim.number,
        "timeline",
        "recovered from a node that was behind, or restored while the old server was still running",
      );
  }
}
