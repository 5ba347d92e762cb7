// Reads from /proc how much CPU time and memory processes have used. On systems other than Linux, the results are NaN.
import { readdirSync, readFileSync } from "node:fs";

/** Linux counts the CPU time of a process in hundredths of a second. */
const tickMs = 10;

/**
 * Returns the user and system time of all threads of these processes. It includes their children, whether they are
 * running or have ended, because Redis and PostgreSQL do some of their work there.
 */
export function cpuMsOf(pids: readonly number[]): number {
  if (process.platform !== "linux") return Number.NaN;
  let ticks = 0;
  for (const pid of readdirSync("/proc").map(Number).filter(Boolean)) {
    const stat = procFile(pid, "stat");
    // These are the fields of proc_pid_stat(5) from the state on.
    const fields = stat
      .slice(stat.lastIndexOf(")") + 2)
      .split(" ")
      .map(Number);
    const [parent, times] = [fields[1], fields.slice(11, 15)];
    if (pids.includes(pid) || pids.includes(parent)) for (const time of times) ticks += time;
  }
  return ticks * tickMs;
}

/** Returns the current (`VmRSS`) or the highest (`VmHWM`) resident memory of a process. */
export function megabytesOf(pid: number, field: "VmRSS" | "VmHWM"): number {
  const kibibytes = procFile(pid, "status").split(`${field}:`)[1];
  return Math.round((Number.parseInt(kibibytes, 10) * 1024) / 1e6);
}

function procFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, "utf8");
  } catch {
    return ""; // The process has ended.
  }
}
