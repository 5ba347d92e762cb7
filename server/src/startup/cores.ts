import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";

/** On two cores, threads for shards cost more than they bring: the clients' port and the read view need both. */
export function hasCoresForThreads(): boolean {
  return cores() > 2;
}

/** Cores that this process may use: those of the machine, or the quota of its container if that is lower. */
export function cores(ofMachine = availableParallelism(), root = "/sys/fs/cgroup"): number {
  // Control groups version 2, then version 1. Without a limit, the quota is `max` or -1.
  const texts =
    read(`${root}/cpu.max`) || `${read(`${root}/cpu/cpu.cfs_quota_us`)} ${read(`${root}/cpu/cpu.cfs_period_us`)}`;
  const [quota, period] = texts.split(" ").map(Number);
  return quota > 0 && period > 0 ? Math.min(ofMachine, quota / period) : ofMachine;
}

function read(file: string): string {
  try {
    return readFileSync(file, "utf8").trim();
  } catch {
    return "";
  }
}
