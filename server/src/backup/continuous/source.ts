// A recovery, or a restore of the latest state, is meant to continue where another cluster has ended. Its data directory notes
// how much of that cluster's log it has, so that it cannot become the newest timeline while the bucket has later changes.
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import type { RestoredBackup } from "@corvo/replica";
import { replaceFile } from "../../util/files.js";
import { HistoryDiffers, ignoreDamage } from "./errors.js";
import { decodeLog } from "./history.js";
import type { Timeline } from "./timelines.js";

const fileName = "source.json";

interface Source {
  clusterId: string;
  /** The last log entry of each shard. */
  ends: { index: number; term: number }[];
}

export function noteSource(root: string, shards: readonly RestoredBackup[]): Promise<void> {
  const ends = shards.map(({ meta: { index, term } }) => ({ index, term }));
  return replaceFile(root, fileName, JSON.stringify({ clusterId: shards[0].meta.clusterId, ends } satisfies Source));
}

/** Throws `HistoryDiffers` if the timeline from which this data directory came has entries that the directory lacks. */
export async function assertContinuesSource(root: string, timelines: readonly Timeline[]): Promise<void> {
  const path = join(root, fileName);
  if (!existsSync(path)) return;
  const { clusterId, ends }: Source = JSON.parse(await readFile(path, "utf8"));
  const timeline = timelines.find(({ claim }) => claim.clusterId === clusterId);
  if (timeline === undefined) return;
  for (const [shard, history] of timeline.shards.entries()) {
    const [own, status] = [ends[shard], timeline.statuses[shard]];
    const log = await history.log(status?.index);
    const last = log.sort((a, b) => a.index - b.index).at(-1);
    const bytes = last && (await history.bucket.get(last.path).catch(ignoreDamage));
    const index = Math.max(status?.index ?? 0, last?.index ?? 0, (await history.bases()).at(-1)?.index ?? 0);
    // A former leader's log can be longer than the bucket's, and still lack the entries of a later term.
    const term = (bytes ? decodeLog(last, bytes).entries.at(-1) : status?.span)?.term ?? 0;
    if (index > own.index || term > own.term)
      throw new HistoryDiffers(
        timeline.claim.number,
        "timeline",
        "recovered from a node that was behind, or restored while the old server was still running",
      );
  }
}
