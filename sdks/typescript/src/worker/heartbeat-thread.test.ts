import { once } from "node:events";
import { copyFile, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MessageChannel, Worker as Thread } from "node:worker_threads";
import { expect, onTestFinished, test } from "vitest";
import { WorkerCounters } from "./health.js";
import type { ThreadSettings } from "./heartbeat-thread.js";

test("the heartbeat thread is one file that loads no package", async () => {
  const folder = await mkdtemp(join(tmpdir(), "corvo-thread-"));
  onTestFinished(() => rm(folder, { recursive: true }));
  const file = join(folder, "heartbeat-thread.mjs");
  await copyFile(new URL("../../dist/heartbeat-thread.mjs", import.meta.url), file);
  const thread = new Thread(file, { execArgv: [] });
  onTestFinished(async () => void (await thread.terminate()));
  const { port1, port2 } = new MessageChannel();
  const order: ThreadSettings = {
    connecting: undefined,
    awaitsToken: false,
    facts: undefined,
    leaseMs: 60_000,
    memory: new WorkerCounters().memory,
    health: undefined,
  };
  thread.postMessage({ port: port2, order }, [port2]);
  expect(await Promise.race([once(port1, "message"), once(thread, "error")])).toEqual([{ type: "ready" }]);
});
