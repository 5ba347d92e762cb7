import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { defineJob, Worker } from "@corvo/sdk";
import { afterEach, expect, test, vi } from "vitest";
import { startServer } from "./server.js";

const mail = defineJob<{ to: string }, string>("mail", { backoff: "fixed", backoffBaseMs: 5000 });

afterEach(() => void vi.unstubAllEnvs());

test("the clock stands still, and moves from deadline to deadline", async () => {
  await using server = await startServer();
  const startMs = server.now().getTime();
  const seenAtMs: number[] = [];
  const worker = new Worker(server.client, { shutdownSignals: false });
  worker.handle(mail, async ({ to }, job) => {
    seenAtMs.push((await server.client.job(job.id)).startedAt!.getTime() - startMs);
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

test.each([
  [undefined, 3],
  [false, 1],
])("with forceReplay %s, a handler with two steps runs %i times", async (forceReplay, runs) => {
  await using server = await startServer({ forceReplay });
  const [outside, inside] = [vi.fn(), vi.fn()];
  const worker = new Worker(server.client, { shutdownSignals: false });
  worker.handle("order", async (_, job) => {
    outside();
    await job.step("charge", inside);
    await job.step("ship", inside);
  });
  const running = worker.run();
  await server.client.call("order", {});
  expect([outside.mock.calls.length, inside.mock.calls.length]).toEqual([runs, 2]);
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

test("the server ignores the CORVO_ variables of the test's environment, and a failed start says why", async () => {
  vi.stubEnv("CORVO_LOG_LEVEL", "loud");
  await (await startServer()).stop();
  await expect(startServer({ flags: { "log-level": "loud" } })).rejects.toThrow(/exited with code 2.*log-level/s);
});

test("if the executable is missing, the error says how to install it", async () => {
  vi.stubEnv("CORVO_BIN", "/nowhere/corvo");
  await expect(startServer()).rejects.toThrow(/\/nowhere\/corvo.*Install the package @corvo\/cli/);
});

test("a file of settings applies, whatever namespace the developer's shell has chosen", async () => {
  await using server = await startServer();
  await using folder = await mkdtempDisposable(join(tmpdir(), "corvo-settings-"));
  const file = join(folder.path, "corvo.yaml");
  vi.stubEnv("CORVO_NAMESPACE", "production");
  await writeFile(file, "limits: [{name: crm, queues: [crm.sync], concurrency: 3}]");
  await server.apply(file);
  expect(await server.client.limits.get("crm")).toMatchObject({ concurrency: 3 });
  await writeFile(file, "limit: []");
  await expect(server.apply(file)).rejects.toThrow('did you mean "limits"');
});
