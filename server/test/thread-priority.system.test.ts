import { spawn } from "node:child_process";
import { readdirSync } from "node:fs";
import { constants, getPriority } from "node:os";
import { expect, it } from "vitest";
import { temporaryDirectory } from "./harness.js";
import { corvoArgs, ServerProcess } from "./process.js";
import { smallFiles } from "./small-files.js";

// Only root may raise a priority. For other users, a thread that tried it would end.
it.runIf(process.platform === "linux")("no thread of a server under `nice` raises its priority", async () => {
  const dir = temporaryDirectory();
  const settings = { bind: "127.0.0.1:0", "data-dir": dir, "otel-endpoint": "127.0.0.1:1", ...smallFiles };
  const flags = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, value]);
  const child = spawn("nice", ["-n", "11", process.execPath, ...corvoArgs, "server", ...flags]);
  const server = new ServerProcess(child, dir);
  const [, url] = await server.line(/corvo server ready.* url=(\S+)/);
  const headers = { "content-type": "application/json" };
  const search = () => fetch(`${url}/api/v1/jobs/search`, { method: "POST", headers, body: "{}" });
  await expect.poll(async () => (await search()).status).toBe(200);
  const priorities = new Set(readdirSync(`/proc/${child.pid}/task`).map((thread) => getPriority(Number(thread))));
  expect([...priorities]).toEqual([Math.min(getPriority() + 11, constants.priority.PRIORITY_LOW)]);
  await server.signal("SIGKILL");
});
