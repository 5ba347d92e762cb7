import { existsSync } from "node:fs";
import { readdir, readFile } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import type { VerifyReport } from "./verify-report.js";

/** The data directory that a server locks, also if `directory` is that of one of its shards. */
export function rootOf(directory: string): string {
  const path = resolve(directory);
  return /^shard-\d\d$/.test(basename(path)) && existsSync(join(dirname(path), "shards.json"))
    ? dirname(path)
    : directory;
}

/** The directories that the shards of a server must have, also those that are missing. Empty: it has one shard. */
export async function shardDirectories(root: string): Promise<string[]> {
  const names = await readdir(root).catch(() => []);
  const noted = /"shards":(\d{1,2})\}/.exec(await readFile(`${root}/shards.json`, "utf8").catch(() => ""))?.[1];
  const found = names.flatMap((name) => /^shard-(\d\d)$/.exec(name)?.[1] ?? []).map((number) => Number(number) + 1);
  const length = Math.max(Number(noted ?? 0), ...found);
  return Array.from({ length }, (_, shard) => `shard-${String(shard).padStart(2, "0")}`);
}

/** One report with the paths in the whole data directory. Each shard has a log of its own, so it has none. */
export function reportOfShards(directories: readonly string[], reports: readonly VerifyReport[]): VerifyReport {
  const all = <T extends { path: string }>(of: (report: VerifyReport) => T[]): T[] =>
    reports.flatMap((report, i) => of(report).map((one) => ({ ...one, path: `${directories[i]}/${one.path}` })));
  const totals = { files: 0, bytes: 0, records: 0, problems: 0, repaired: 0 };
  for (const name of Object.keys(totals) as (keyof typeof totals)[])
    for (const report of reports) totals[name] += report.totals[name];
  const [files, problems] = [all(({ files }) => files), all(({ problems }) => problems)];
  return { identity: reports[0].identity, files, problems, log: undefined, totals };
}
