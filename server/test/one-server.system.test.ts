import { spawn, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { available } from "../../tools/testing/available.js";
import { staging } from "../src/backup/restore.js";
import { cleanUps } from "./clean-up.js";
import { failedStart } from "./failed-start.js";
import { serve, temporaryDirectory } from "./harness.js";
import { corvoArgs, ServerProcess } from "./process.js";
import { smallFilesEnv, withoutSearch } from "./small-files.js";

/** A data directory belongs to one process at a time; dead processes do not count. */

const refused = /error: .*the data directory is in use by .*\nhint: {2}stop that server/;

/** A server whose parent runs `script`. `"$@"` is its command line. */
async function startBelow(script: string, dir: string): Promise<ServerProcess> {
  const command = [process.execPath, ...corvoArgs, "server", "--bind", "127.0.0.1:0", "--data-dir", dir];
  const child = spawn("sh", ["-c", script, "sh", ...command], {
    stdio: ["ignore", "ignore", "pipe"],
    detached: true,
    env: { ...process.env, ...smallFilesEnv },
  });
  const server = new ServerProcess(child, dir);
  cleanUps.push(() => void spawnSync("sh", ["-c", `kill -KILL -${child.pid}`])); // The group may have ended.
  await server.line(/corvo server ready/);
  return server;
}

test("a server that was killed holds nothing, also while its parent has not reaped it", async () => {
  const dir = temporaryDirectory();
  const first = await startBelow('"$@" & echo "pid $!" >&2; exec sleep 600', dir);
  const [, pid] = await first.line(/^pid (\d+)$/);
  process.kill(Number(pid), "SIGKILL");
  // The main thread becomes a zombie before the other threads have ended and closed the files.
  while (!/^State:\s+Z.*^Threads:\s+1$/ms.test(readFileSync(`/proc/${pid}/status`, "latin1")))
    await new Promise((resolve) => setTimeout(resolve, 5));
  const second = await serve(withoutSearch, dir);
  expect(existsSync(`/proc/${pid}`)).toBe(true);
  await second.stop();
});

const mayUnshare = available("PID namespaces", spawnSync("unshare", ["--pid", "--fork", "true"]).status === 0);

test.skipIf(!mayUnshare)("a server in another container with the same volume is refused, on either side", async () => {
  const dir = temporaryDirectory();
  const inside = await startBelow('exec unshare --pid --fork --kill-child "$@"', dir);
  expect((await failedStart({}, dir)).message).toContain("the data directory is in use by");
  process.kill(-(inside.child.pid as number), "SIGKILL");
  await inside.exit;
  // The server dies a moment after `unshare`, which is the process that we can wait for.
  const next = await vi.waitFor(() => serve(withoutSearch, dir), { timeout: 60_000 });
  await expect(startBelow('exec unshare --pid --fork --kill-child "$@"', dir)).rejects.toThrow(refused);
  await next.stop();
});

test("the commands that change or read a data directory are refused while a server has it, and leave what it has staged", async () => {
  const dir = temporaryDirectory();
  const server = await serve(withoutSearch, dir);
  mkdirSync(join(dir, staging));
  writeFileSync(join(dir, staging, "archive"), "an upload that is under way");
  const run = (...args: string[]) => {
    const { status, stderr } = spawnSync(process.execPath, [...corvoArgs, ...args], { encoding: "utf8" });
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
    expect(stderr).toContain(`in use by process ${process.pid}`);
    if (args[0] === "server") expect([status, stderr]).toEqual([1, expect.stringMatching(refused)]);
  }
  expect(readFileSync(join(dir, staging, "archive"), "utf8")).toBe("an upload that is under way");
  await server.stop();
});
