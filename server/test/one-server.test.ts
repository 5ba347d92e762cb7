import { spawn, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { staging } from "../src/admin/restore.js";
import { cleanUps } from "./clean-up.js";
import { temporaryDirectory } from "./harness.js";
import { corvo, ServerProcess, spawnServer, startProcess } from "./process.js";

/** A data directory belongs to one process at a time; dead processes do not count. */

const refused = /error: .*the data directory is in use by .*\nhint: {2}stop that server/;

/** A server whose parent runs `script`. `"$@"` is its command line. */
async function startBelow(script: string, dir: string): Promise<ServerProcess> {
  const args = [
    "-c",
    script,
    "sh",
    process.execPath,
    corvo,
    "server",
    "--bind",
    "127.0.0.1:0",
    "--data-dir",
    dir,
    "--log-segment-size",
    "1MiB",
  ];
  const server = new ServerProcess(spawn("bash", args, { stdio: ["ignore", "ignore", "pipe"], detached: true }), dir);
  cleanUps.push(() => void spawnSync("kill", ["-KILL", "--", `-${server.child.pid}`])); // the group may have ended
  await server.line(/corvo server ready/);
  return server;
}

test("a server that was killed holds nothing, also while its parent has not reaped it", async () => {
  const dir = temporaryDirectory();
  const first = await startBelow('"$@" & echo "pid $!" >&2; exec sleep 600', dir);
  const [, pid] = await first.line(/^pid (\d+)$/);
  process.kill(Number(pid), "SIGKILL");
  while (!/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, "latin1")))
    await new Promise((resolve) => setTimeout(resolve, 5));
  const second = await startProcess(dir);
  expect(existsSync(`/proc/${pid}`)).toBe(true);
  expect(await second.signal("SIGTERM")).toBe(0);
});

const mayUnshare = spawnSync("unshare", ["--pid", "--fork", "true"]).status === 0;

test.skipIf(!mayUnshare)("a server in another container with the same volume is refused, on either side", async () => {
  const dir = temporaryDirectory();
  const inside = await startBelow('exec unshare --pid --fork --kill-child "$@"', dir);
  const outside = spawnServer(dir);
  expect(await outside.exit).toBe(1);
  expect(outside.lines.join("\n")).toMatch(refused);
  process.kill(-(inside.child.pid as number), "SIGKILL");
  await inside.exit;
  const next = await startProcess(dir);
  await expect(startBelow('exec unshare --pid --fork --kill-child "$@"', dir)).rejects.toThrow(refused);
  expect(await next.signal("SIGTERM")).toBe(0);
});

test("the commands that change or read a data directory are refused while a server has it, and leave what it has staged", async () => {
  const dir = temporaryDirectory();
  const server = await startProcess(dir);
  mkdirSync(join(dir, staging));
  writeFileSync(join(dir, staging, "archive"), "an upload that is under way");
  const run = (...args: string[]) => {
    const { status, stderr } = spawnSync(process.execPath, [corvo, ...args], { encoding: "utf8" });
    return { status, stderr };
  };
  for (const args of [
    ["server", "--bind", "127.0.0.1:0", "--data-dir", dir],
    ["dev", "--bind", "127.0.0.1:1", "--data-dir", dir],
    ["verify", dir],
    ["verify", dir, "--repair"],
  ]) {
    const { status, stderr } = run(...args);
    expect([args[0], status]).not.toEqual([args[0], 0]);
    expect(stderr).toMatch(/in use by process \d+/);
  }
  expect(readFileSync(join(dir, staging, "archive"), "utf8")).toBe("an upload that is under way");
  expect(await server.signal("SIGTERM")).toBe(0);
});
