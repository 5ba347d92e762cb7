// Reads and writes `source.json`, which records how much of the old cluster's Raft log a recovered or restored data
// directory contains. `continuous/source.ts` uses it to check that the directory is not missing changes that are in the
// backup. The file is deleted once the new cluster has started its own backup history in the bucket.
import { existsSync } from "node:fs";
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import type { RestoredBackup } from "@corvo/replica";
import { replaceFile } from "../util/files.js";

export const sourceFileName = "source.json";

interface Source {
  clusterId: string;
  /** The index and term of each shard's last Raft log entry. */
  ends: { index: number; term: number }[];
}

/**
 * Writes `source.json`, which records the cluster and log position that the data came from. If the data already had
 * such a file, pass its content as `earlier`, and it is written unchanged. That content is still correct, because the
 * file is deleted as soon as the new cluster starts its own continuous backup.
 */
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
