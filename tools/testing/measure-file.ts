// Vitest runs this before each test file. It measures the file's CPU time, which `reporter.mjs` prints.
import { readFileSync } from "node:fs";
import { afterAll } from "vitest";

/** The CPU seconds of this process. On Linux, they include the programs that it has started and that have exited. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  const own = (user + system) / 1e6;
  if (process.platform !== "linux") return own;
  // These are the fields `cutime` and `cstime` of proc_pid_stat(5), in hundredths of a second.
  const [childUser, childSystem] = readFileSync("/proc/self/stat", "utf8").replace(/.*\) /, "").split(" ").slice(13);
  return own + (Number(childUser) + Number(childSystem)) / 100;
}

const before = cpuSeconds();
// biome-ignore lint/correctness/noEmptyPattern: Vitest requires the first parameter to be a destructuring pattern.
afterAll(({}, file) => {
  Object.assign(file.meta, { cpuSeconds: cpuSeconds() - before });
});
