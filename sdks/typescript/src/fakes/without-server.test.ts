import { expect, onTestFinished, test, vi } from "vitest";
import { agent, connect, defineJob, type EnqueueOptions, outcome, Worker } from "../index.js";
import { recorder, work } from "./without-server.js";

const book = defineJob<{ pages: number }, { pages: number }>("book", { agent: {} });

test("work: the result, what was reported, and what was added", async () => {
  const worker = new Worker(connect()).use((_, next) => next());
  worker.handle(book, async ({ pages }, { attempt, checkpoint, progress, usage, commit }) => {
    await checkpoint({ page: attempt });
    await progress({ percent: 50 });
    await usage({ costUsd: 0.5, model: "m" });
    await commit({ keep: true, jobs: [{ job: "page", payload: { n: 1 } }] });
    return agent.done({ pages }, { checkpoint: { page: pages } });
  });
  expect(await work(worker, book, { pages: 7 }, { attempt: 2 })).toMatchObject({
    ...{ outcome: "complete", result: { pages: 7 }, error: undefined, progress: [{ percent: 50 }] },
    ...{ checkpoints: [{ page: 2 }, { page: 7 }], usage: [{ costUsd: 0.5, model: "m" }] },
    added: [{ queue: "page", payload: { n: 1 } }],
  });
});

test("work: the handler gets the options of the definition and of the call", async () => {
  const urgent = defineJob<number, unknown[]>("urgent", { priority: "high" });
  const worker = new Worker(connect()).handle(urgent, (_, job) => [job.priority, job.uniqueKey, job.traceparent]);
  const { result } = await work(worker, urgent, 1, { uniqueKey: "k", traceparent: "t" });
  expect(result).toEqual(["high", "k", "t"]);
});

test("work: outcomes and errors", async () => {
  const worker = new Worker(connect(), { onError: (error) => (error === "known" ? outcome.discard() : undefined) });
  worker.handle("ends", (how) => {
    if (how === "snooze") return outcome.snooze({ delayMs: 5, checkpoint: { at: 1 } });
    throw how;
  });
  expect(await work(worker, "ends", "snooze")).toMatchObject({
    outcome: "snooze",
    delayMs: 5,
    checkpoints: [{ at: 1 }],
  });
  expect(await work(worker, "ends", "known")).toMatchObject({ outcome: "discard" });
  expect(await work(worker, "ends", "unknown")).toMatchObject({ outcome: "fail", error: "unknown" });
  expect(await work(worker, "nobody", 1)).toMatchObject({
    outcome: "fail",
    error: new Error(`This worker has no handler for queue "nobody". Add one with worker.handle().`),
  });
});

test.each([
  ["continue", "continue", "pending"],
  ["hold", "hold", "held"],
  ["done", "complete", "completed"],
] as const)("work: a step with %s decides, whatever the handler does then", async (agentStatus, outcome, state) => {
  let stepped: unknown;
  const worker = new Worker(connect()).handle(book, async (_, { commit }) => {
    stepped = await commit({ agentStatus, checkpoint: { page: 1 } });
    throw new Error("too late");
  });
  const worked = await work(worker, book, { pages: 7 });
  expect(worked).toMatchObject({ outcome, error: undefined, checkpoints: [{ page: 1 }] });
  expect(stepped).toMatchObject({ state });
});

test("work: a step is rejected before it runs, and an undo's handler gets its step", async () => {
  const charge = vi.fn();
  const worker = new Worker(connect())
    .handle("order", (_, job) => job.step("charge", charge).catch(() => {}))
    .handle("refund", (_, job) => [job.undoing?.key, job.undoing?.result]);
  await expect(work(worker, "order", {})).rejects.toThrow(/"order" uses steps.*startServer/);
  expect(charge).not.toHaveBeenCalled();
  expect(await work(worker, "refund", {}, { undoing: { key: "k", result: 7 } })).toMatchObject({ result: ["k", 7] });
});

test.each<[string, unknown, object]>([
  ["a Response", new Response(), { outcome: "complete", resultError: expect.stringContaining("Response") }],
  ["a function", () => {}, { outcome: "fail" }],
  ["a generator", (function* () {})(), { outcome: "fail" }],
  ["an asynchronous generator", (async function* () {})(), { outcome: "fail" }],
  ["a list of promises", [Promise.resolve()], { outcome: "fail" }],
])("work: a result that is %s fails the job only if its work has not run", async (_, result, expected) => {
  const worker = new Worker(connect()).handle("q", () => result);
  expect(await work(worker, "q", {})).toMatchObject({ ...expected, result: undefined });
});

test("recorder: remembers jobs; what needs a server is refused", async () => {
  const client = recorder();
  await client.enqueue(book, { pages: 1 }, { priority: "high" });
  await client.enqueueMany([{ job: "mail", payload: "hello" }]);
  expect(client.added).toMatchObject([
    { queue: "book", payload: { pages: 1 }, options: { priority: "high", agent: {} } },
    { queue: "mail", payload: "hello" },
  ]);
  // At once: a pause before another try would never end.
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  await expect(client.job("job_1")).rejects.toMatchObject({ code: "unimplemented" });
});

test("recorder: has the options as they were given, and no others", async () => {
  const all: EnqueueOptions = {
    tracestate: "a=1",
    ...{ traceparent: "00-1-2-01", priority: "high", uniqueKey: "key", uniquePeriodSeconds: 1, maxAttempts: 2 },
    ...{ backoff: "fixed", backoffBaseMs: 0, backoffMaxMs: 4, delayMs: 5, expireAfterMs: 6 },
    ...{ tags: { a: 7 }, checkpoint: [8], parentId: "parent", dependsOn: ["other"], batchId: "batch" },
    ...{ ignoreMissingDependencies: true, idempotencyKey: "once", callbackUrl: "https://app.example" },
    creator: "caller_1",
    flow: { group: "g", limits: { a: { key: "k", cost: 2 }, b: {} }, sequence: { key: "s", holdOnFailure: true } },
    timeLimitMs: 12,
    agent: { maxIterations: 9, maxCostUsd: 0.5, iterationTimeoutMs: 10 },
  };
  const given = [all, { scheduledAt: new Date(11), backoffMaxMs: Number.POSITIVE_INFINITY }, {}];
  const client = recorder();
  for (const options of given) await client.enqueue("q", 1, options);
  expect(client.added.map(({ options }) => options)).toStrictEqual(given);
});

test("recorder: accepts an empty batch", async () => {
  expect(await recorder().enqueueBatch([])).toEqual({ batchId: "batch_1", jobs: [] });
});
