import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { systemClock } from "@corvo/protocol";
import { defineJob, Worker } from "@corvo/sdk";
import { afterEach, expect, test, vi } from "vitest";
import { prepareNode20 } from "../../../sdks/typescript/node20.mjs";
import { startServer } from "./server.js";

const mail = defineJob<{ to: string }, string>("mail", { backoff: "fixed", backoffBaseMs: 5000 });

afterEach(() => void vi.restoreAllMocks());

test("the clock stands still, and moves from deadline to deadline", async () => {
  await using server = await startServer();
  // The server's patience with workers is real time. It must not run out on a slow machine.
  vi.spyOn(systemClock, "monotonicMs").mockReturnValue(systemClock.monotonicMs());
  const startMs = server.now().getTime();
  const seenAtMs: number[] = [];
  const worker = new Worker(server.client, { signals: false });
  worker.handle(mail, ({ to }) => {
    seenAtMs.push(server.now().getTime() - startMs);
    if (seenAtMs.length < 3) throw new Error(`${to} is busy`);
    return "sent";
  });
  const running = worker.run();
  const { id } = await server.client.enqueue(mail, { to: "ada" }, { scheduledAt: new Date(startMs + 3_600_000) });
  await server.advance(3_599_999);
  expect([seenAtMs, (await server.client.job(id)).state]).toEqual([[], "scheduled"]);
  await server.advance(86_400_000);
  expect(seenAtMs).toEqual([3_600_000, 3_605_000, 3_610_000]);
  expect(await server.client.job(id)).toMatchObject({ state: "completed", result: "sent", attempt: 3 });
  expect(server.now().getTime() - startMs).toBe(3_599_999 + 86_400_000);
  worker.stop();
  await running;
});

test("schedules, throttles and retention follow the clock", async () => {
  await using server = await startServer({ flags: { retention: "48h" } });
  const { client } = server;
  await client.schedules.put("hourly", "0 * * * *", "reports", {}, { overlap: "allow" });
  await server.advance(86_400_000);
  expect(await client.schedules.get("hourly")).toMatchObject({ runs: 24, missed: 0 });
  await client.schedules.delete("hourly");

  await client.setThrottle("reports", { rate: 1, windowMs: 60_000 });
  const [first] = await client.fetch(["reports"], { waitMs: 0 });
  await client.ack(first.id);
  const next = client.fetch(["reports"], { waitMs: 10_000 });
  await server.advance(60_001, { settle: false });
  expect(await next).toHaveLength(1);

  await server.advance(49 * 3_600_000, { settle: false });
  await expect(client.job(first.id)).rejects.toMatchObject({ reason: "NOT_FOUND" });
});

test("a worker that does not finish is named, and its lease ends only when told so", async () => {
  await using server = await startServer();
  const { client } = server;
  const { id } = await client.enqueue("slow", {}, { maxAttempts: 1 });
  await client.fetch(["slow"], { leaseSeconds: 30, workerId: "w7" });
  // The server looks at the workers every millisecond for 5 s. Here each look counts as a second.
  const { after, monotonicMs } = systemClock;
  let skippedMs = 0;
  vi.spyOn(systemClock, "monotonicMs").mockImplementation(() => monotonicMs() + skippedMs);
  vi.spyOn(systemClock, "after").mockImplementation((delayMs, ...others) => {
    if (delayMs === 1) skippedMs += 1000;
    return after(delayMs, ...others);
  });
  await expect(server.advance(60_000)).rejects.toMatchObject({
    reason: "WRONG_STATE",
    message: expect.stringMatching(new RegExp(`${id} of queue "slow" is active at worker "w7"`)),
  });
  await server.advance(30_000, { settle: false });
  expect((await client.job(id)).state).toBe("active");
  await server.advance(1, { settle: false });
  expect(await client.job(id)).toMatchObject({
    state: "dead",
    errors: [{ error: "lease expired: the worker stopped responding" }],
  });
});

test("on Node 20, the package loads, and starting a server says which Node it needs", async () => {
  const program = `import("@corvo/testing").then((testing) => testing.startServer().catch((e) => console.log(e.message)))`;
  const { stdout } = await promisify(execFile)(await prepareNode20(), ["-e", program], { cwd: import.meta.dirname });
  expect(stdout).toMatch(/^The Corvo server needs Node 24 or newer, but these tests run on Node 20\./);
});
