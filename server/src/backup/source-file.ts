// Records in a recovered or restored data directory how much of the old cluster's log it has. `continuous/source.ts` checks that.
// The file exists until the new cluster has its own timeline in the continuous backup.
import { existsSync } from "node:fs";
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import type { RestoredBackup } from "@corvo/replica";
import { replaceFile } from "../util/files.js";

export const sourceFileName = "source.json";

interface Source {
  clusterId: string;
  /** The last log entry of each shard. */
  ends: { index: number; term: number }[];
}

/** `earlier` is the source of the directory that is being recovered. It still applies, because that cluster has no timeline. */
export function noteSource(root: string, shards: readonly RestoredBackup[], earlier?: Source): Promise<void> {
  const ends = shards.map(({ meta: { index, term } }) => ({ index, term }));
  return replaceFile(root, sourceFileName, JSON.stringify(earlier ?? { clusterId: shards[0].meta.clusterId, ends }));
}

export function forgetSource(root: string): Promise<void> {
  return rm(join(root, sourceFileName), { force: true });
}

export async function readSource(root: string): Promise<Source | undefined> {
  const path = join(root, sourceFileName);
  return existsSync(path) ? JSON.parse(await readFile(path, "utf8")) : undefined;
}
