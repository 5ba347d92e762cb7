// Finds out how much memory this process may use, taking the limit of a container into account.
import { readFileSync } from "node:fs";
import { totalmem } from "node:os";

/** The files that hold a container's memory limit, in cgroups version 2 and version 1. */
const limitFiles = ["/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"];

/** Returns how much memory this process may use: the machine's memory, or its container's limit if that is lower. */
export function memoryBytes(
  machineBytes = totalmem(),
  constrainedBytes = process.constrainedMemory(),
  files: readonly string[] = limitFiles,
): number {
  const limits = [constrainedBytes, ...files.map(limitIn)].filter((limit) => limit > 0);
  return Math.min(machineBytes, ...limits);
}

/** Returns the limit in a cgroup file, or 0 if the file is missing or says `max`. */
function limitIn(file: string): number {
  try {
    const bytes = Number(readFileSync(file, "utf8"));
    return Number.isFinite(bytes) ? bytes : 0;
  } catch {
    return 0;
  }
}
