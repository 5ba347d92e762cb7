// Reads and writes `source.json`, which records how much of the old cluster's Raft log a recovered or restored data
// directory contains. `continuous/source.ts` compares that with the continuous backup. The file is deleted once the new
// cluster has its own timeline in the backup.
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

/**
 * Writes `source.json`, which records the cluster and log position that the data came from. If the recovered directory
 * already had such a file, pass its content as `earlier`, and it is written unchanged. The older record still applies,
 * because that directory's cluster never started its own history in the continuous backup.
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
