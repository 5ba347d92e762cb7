// What is special to steps in TypeScript, on a real server. The rules of the loop have shared cases in conformance/sdks.
import { AsyncLocalStorage } from "node:async_hooks";
import { setImmediate } from "node:timers/promises";
import { create } from "@bufbuild/protobuf";
import { GetServerInfoResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { defineJob, type JobContext, outcome } from "../index.js";
import { serveJobs } from "../testing/jobs.js";
import { StepBackend } from "./step-backend.js";

const { client, start, work } = await serveJobs();

function countUpdates() {
  const write = vi.spyOn(StepBackend.prototype, "write");
  onTestFinished(() => write.mockRestore());
  return write.mock.calls;
}

test("ten steps in a row take eleven updates", async () => {
  const updates = countUpdates();
  const job = await start(async (job) => {
    for (let i = 0; i < 10; i++) await job.step(`step-${i}`, () => i);
  });
  expect(await job.end()).toMatchObject({ state: "completed" });
  expect(updates).toHaveLength(11);
});

test("an update starts at most 500 steps", async () => {
  const updates = countUpdates();
  const items = Array.from({ length: 600 }, (_, i) => i);
  const job = await start((job) => job.map("each", items, (item, job) => job.step("echo", () => item)));
  expect(await job.end()).toMatchObject({ result: items });
  expect(updates.slice(0, 2).map(([{ start }]) => start?.length)).toEqual([500, 101]);
});

test("a job that wakes up on the same worker asks only for the records that have changed", async () => {
  const updates = countUpdates();
  const job = await start(async (job) => {
    await job.step("first", () => 1);
    await job.sleep("pause", 50);
  });
  await job.end();
  expect(updates.map(([{ cursor }]) => cursor !== "")).toEqual([false, true, true]);
});

test("functions and branches run in the asynchronous context of their call", async () => {
  const storage = new AsyncLocalStorage<string>();
  onTestFinished(() => storage.disable());
  const read = (job: JobContext) => job.step("read", () => storage.getStore());
  const job = await start(async (job) => [
    await storage.run("step", () => read(job)),
    await storage.run("group", () => job.map("branches", [1, 2], (_, job) => read(job), { concurrency: 1 })),
  ]);
  expect(await job.end()).toMatchObject({ result: ["step", ["group", "group"]] });
});

test("overlapping calls park the job, and never settle", async () => {
  const settled = vi.fn();
  const job = await start(async (job) => {
    const calls = ["a", "b", "c"].map((name) => job.step(name, settled).finally(settled));
    await calls[0];
  });
  expect(await job.end()).toMatchObject({ state: "parked", error: expect.stringMatching(/^OVERLAPPING_CALLS/) });
  await setImmediate();
  expect(settled).not.toHaveBeenCalled();
});

test("an undo has the options of its definition, and its schema checks the payload before the step runs", async () => {
  const schema = z.object({ usd: z.number().positive() });
  const refund = defineJob(
    work(() => {}),
    { schema, maxAttempts: 17 },
  );
  const charge = vi.fn();
  const order = (usd: number) =>
    start(async (job) => {
      await job.step("charge", charge, { undo: { job: refund, payload: { usd } } });
      outcome.discard();
    });
  expect(await (await order(-1)).end()).toMatchObject({ state: "parked", error: expect.stringMatching(/payload.usd/) });
  expect(charge).not.toHaveBeenCalled();
  const discarded = await order(5);
  await discarded.end();
  const [{ undos }] = await discarded.steps();
  expect(await client.job(undos[0].jobId)).toMatchObject({ state: "completed", maxAttempts: 17, payload: { usd: 5 } });
});

const withKey = z.object({ key: z.string().default(() => crypto.randomUUID()) });

test("a random default in a step's result or a child's payload is chosen once", async () => {
  const child = defineJob(
    work((job) => job.payload),
    { schema: withKey },
  );
  const seen = new Set<string>();
  const job = await start(async (job) => {
    seen.add((await job.step("result", () => ({}), { schema: withKey })).key);
    const results = [await job.call("one", child, {}), ...(await job.callAll("all", child, [{}]))];
    await job.sleep("pause", 50);
    return results;
  });
  expect(await job.end()).toMatchObject({ state: "completed" });
  expect(seen.size).toBe(1);
  const [, { childJobId }] = await job.steps();
  expect((await client.job(childJobId!)).payload).toEqual({ key: expect.any(String) });
});

test("a schema that reads a signal differently in each replay parks the job", async () => {
  const job = await start((job) => job.waitFor("paid", { schema: withKey }));
  await client.signal(job.id, "paid", {});
  expect(await job.end()).toMatchObject({ state: "parked", error: expect.stringMatching(/^INVALID_STEP.*random/) });
});

test("middleware that discards before a replay does not end the job", async () => {
  let runs = 0;
  const job = await start(
    (job) => job.sleep("pause", 1),
    (_, next) => (++runs === 1 ? next() : outcome.discard()),
  );
  expect(await job.handedBack()).toMatch(/^HISTORY_CHANGED/);
});

test("a server at engine level 1 gets no names of fields, and failed attempts instead of a hand-back", async () => {
  const levelOne = create(GetServerInfoResponseSchema, { features: ["flow", "steps"] });
  const info = vi.spyOn(client.rpc.worker, "getServerInfo").mockResolvedValue(levelOne);
  onTestFinished(() => info.mockRestore());
  const updates = countUpdates();
  const payload: Record<string, number> = { id: 1 };
  const job = await start(async (job) => {
    await job.start("child", "nobody", payload);
    payload.added = 2;
    await job.sleep("pause", 1);
  });
  expect(await job.end()).toMatchObject({ state: "parked", attempt: 3, error: expect.stringMatching(/^STEP_CHANGED/) });
  expect(updates.flatMap(([{ start = [] }]) => start).filter((one) => one.fingerprintFields)).toEqual([]);
});
