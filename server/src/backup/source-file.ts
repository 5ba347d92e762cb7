// Records in a recovered or restored data directory how much of the old cluster's log it has. `continuous/source.ts` checks that.
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import type { RestoredBackup } from "@corvo/replica";
import { replaceFile } from "../util/files.js";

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

export async function readSource(root: string): Promise<Source | undefined> {
  const path = join(root, fileName);
  return existsSync(path) ? JSON.parse(await readFile(path, "utf8")) : undefined;
}
