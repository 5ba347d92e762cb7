import { execFileSync, spawnSync } from "node:child_process";
import { cpuMs } from "./compare-cpu.js";
import type { Bounds, Measured } from "./loads.js";
import type { ServerProcess } from "./server-process.js";
import { median } from "./test-bed.js";

const windowMs = 1000;

/**
 * How much more processor time the main thread of the second server needs for a job, in per cent. Both threads work at once on one
 * processor, so the kernel gives them turns of milliseconds, and a change in the speed of the machine affects both alike.
 * Undefined: there is no `taskset`.
 */
export async function sideBySide(
  servers: readonly ServerProcess[],
  ms: number,
  load: (side: number, bounds: Bounds) => Promise<Measured>,
): Promise<number | undefined> {
  const { stdout } = spawnSync("taskset", ["-cp", String(process.pid)], { encoding: "utf8" });
  const [allowed, first] = /(\d+)[\d,-]*$/m.exec(stdout ?? "") ?? [];
  if (allowed === undefined) return undefined;
  const runOn = (processors: string): void => {
    for (const { pid } of servers) execFileSync("taskset", ["-cp", processors, String(pid)]);
  };
  const timeOfJob = async ({ pid }: ServerProcess, side: number): Promise<number> => {
    const before = cpuMs(pid, "main");
    const { completed } = await load(side, { jobs: Number.POSITIVE_INFINITY, ms: windowMs });
    return (cpuMs(pid, "main") - before) / completed;
  };
  runOn(first);
  const ratios: number[] = [];
  while (ratios.length < ms / windowMs) {
    const [without, having] = await Promise.all(servers.map(timeOfJob));
    ratios.push(having / without);
  }
  runOn(allowed);
  return 100 * median(ratios) - 100;
}
