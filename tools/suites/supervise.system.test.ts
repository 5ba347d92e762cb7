// Tests that a suite leaves nothing behind when it is stopped.
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { canMakeMachines } from "../../conformance/test/cluster/machines.js";

const { supervise } = await import(new URL("supervise.mjs", import.meta.url).href);

/** Runs a program that hangs, stops it when it has sent a message, and returns that message. */
async function stopAfterMessage<T>(program: string): Promise<T> {
  const stop = new AbortController();
  const args = ["--import", "./tools/typescript-loader.mjs", "-e", `${program}; setTimeout(() => {}, 300_000)`];
  const onMessage = (message: T) => stop.abort(message);
  expect(await supervise(args, { signal: stop.signal, onLine: console.error, onMessage })).toBe(false);
  return stop.signal.reason;
}

test.runIf(process.platform === "linux")("detached and orphaned processes are killed", async () => {
  const pids = await stopAfterMessage<number[]>(`
    import { execSync, spawn } from "node:child_process";
    process.send([
      spawn("sleep", ["300"], { detached: true, env: {}, stdio: "ignore" }).pid,
      Number(execSync("setsid sleep 300 >/dev/null 2>&1 & echo $!")),
    ])`);
  // A process that has exited has no command line, even before its parent has noticed.
  await expect
    .poll(() => pids.map((pid) => String(spawnSync("cat", [`/proc/${pid}/cmdline`]).stdout)))
    .toEqual(["", ""]);
});

test.runIf(await canMakeMachines())("disks, networks and temporary files are removed", async () => {
  const [folder, name] = await stopAfterMessage<string[]>(`
    import { mkdtempSync } from "node:fs";
    import { makeMachines } from "./conformance/test/cluster/machines.ts";
    const folder = mkdtempSync(process.env.TMPDIR + "/machines-");
    process.send([folder, makeMachines(1, folder, 1)[0].name])`);
  expect(readFileSync("/proc/mounts", "utf8")).not.toContain(folder);
  expect([folder, `/run/netns/${name}`, `/sys/class/net/${name.replace(/-1$/, "")}`].filter(existsSync)).toEqual([]);
});
