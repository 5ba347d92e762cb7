import { afterAll, beforeAll, expect, test } from "vitest";
import { CorvoError, connect, type JobContext, outcome, Worker, type WorkerOptions } from "../index.js";
import { during, Events, gate } from "../testing/events.js";
import { TestServer } from "../testing/server.js";
import { sdkVersion } from "../transport/transport-options.js";

let server: TestServer;
let client: ReturnType<typeof connect>;
beforeAll(async () => {
  server = await TestServer.start();
  client = connect({ url: server.url });
});
afterAll(async () => {
  client.close();
  await server.end();
});

function make(options: WorkerOptions = {}): { worker: Worker; events: Events } {
  const events = new Events();
  return { worker: new Worker(client, { shutdownSignals: false, onEvent: events.onEvent, ...options }), events };
}

test("an idle worker is listed with what it says about itself", async () => {
  const { worker } = make({ workerId: "idle-one", hostname: "far", concurrency: 7, leaseSeconds: 3 });
  worker.handle("facts-a", () => 1).handle("facts-b", () => 2);
  await during(worker, async () => {
    const listed = async () => (await client.workers()).find(({ id }) => id === "idle-one");
    await expect.poll(listed).toMatchObject({
      ...{ id: "idle-one", hostname: "far", queues: ["facts-a", "facts-b"], active: 0 },
      ...{ sdk: "corvo-typescript", sdkVersion, slots: 7 },
    });
    const first = (await listed())!;
    await expect.poll(async () => (await listed())!.lastHeartbeatAt > first.lastHeartbeatAt).toBe(true);
    expect((await listed())!.startedAt).toEqual(first.startedAt);
  });
});

test("a handler knows until when the server has promised its job", async () => {
  const { worker, events } = make();
  worker.handle("promised", async (_, context) => {
    const before = context.leaseExpiresAt;
    await context.progress({ half: true });
    return {
      before: before ?? null,
      after: context.leaseExpiresAt,
      kept: (await client.job(context.id)).leaseExpiresAt,
    };
  });
  const id = await during(worker, async () => {
    const { id } = await client.enqueue("promised", 1);
    await events.until("acked");
    return id;
  });
  const result = (await client.job(id)).result as { before: null; after: string; kept: string };
  expect(result).toEqual({ before: null, after: expect.any(String), kept: result.after });
});

test("a quiet worker finishes what it has and fetches nothing until it is resumed; one that is told to stop leaves", async () => {
  const { worker, events } = make({ workerId: "told", leaseSeconds: 3, waitMs: 60_000 });
  const finish = gate();
  worker.handle("told", () => finish.promise);
  const first = await client.enqueue("told", 1);
  const run = worker.run();
  await events.until("started");
  await client.quietWorker("told");
  await events.until("ordered");
  const second = await client.enqueue("told", 2);
  finish.open();
  await events.until("acked");
  expect(await client.workers()).toContainEqual(
    expect.objectContaining({ id: "told", order: "quiet", capabilities: ["quiet", "stop"] }),
  );
  expect((await client.job(second.id)).state).toBe("pending");
  await client.resumeWorker("told");
  await events.until("acked", 2);
  await client.stopWorker("told");
  await run;
  expect(events.of("ordered").map(({ order }) => order)).toEqual(["quiet", "", "stop"]);
  expect((await client.jobs([first.id, second.id])).map(({ state }) => state)).toEqual(["completed", "completed"]);
  expect((await client.workers()).map(({ id }) => id)).not.toContain("told");
  // It has said that it leaves: the order was for it and not for the next of that name.
  await client.enqueue("told", 3);
  expect(await client.fetch(["told"], { workerId: "told", waitMs: 0 })).toHaveLength(1);
  expect((await client.workers()).find(({ id }) => id === "told")?.order).toBe("");
  await expect(client.stopWorker("nobody")).rejects.toMatchObject({ reason: "NOT_FOUND", field: "id" });
});

test("a handler that throws fails the attempt with its words; the next one finds the checkpoint", async () => {
  const { worker, events } = make();
  const checkpoints: unknown[] = [];
  worker.handle("throws", async (payload, context) => {
    checkpoints.push(context.lastCheckpoint);
    await context.checkpoint({ page: context.attempt });
    await context.progress({ percent: 50 });
    if (context.attempt === 1) throw new Error(`cannot do ${JSON.stringify(payload)}`);
    if (context.attempt === 2) throw { status: 503 };
    return () => {};
  });
  const id = await during(worker, async () => {
    const { id } = await client.enqueue("throws", [1], { backoff: "none" });
    await events.until("failed", 3);
    return id;
  });
  expect(checkpoints).toEqual([undefined, { page: 1 }, { page: 2 }]);
  const job = await client.job(id);
  expect(job).toMatchObject({ state: "dead", attempt: 3, checkpoint: { page: 3 }, progress: { percent: 50 } });
  expect(job.errors.map(({ error }) => error)).toEqual([
    "cannot do [1]",
    "{ status: 503 }",
    expect.stringContaining("is a function"),
  ]);
  expect(job.errors[0].backtrace).toContain("worker.system.test.ts");
  expect(job.errors.map(({ errorType }) => errorType || undefined)).toEqual([undefined, undefined, "TypeError"]);
  expect(events.of("failed").map(({ status }) => status)).toEqual(["retrying", "retrying", "dead"]);
});

test("a cancelled job fires its handler's signal by the next word of the server; its result counts for nothing", async () => {
  const { worker, events } = make({ leaseSeconds: 3 });
  const begun = gate<JobContext>();
  const aborted = gate<unknown>();
  worker.handle("cancelled", async (_, context) => {
    context.signal.addEventListener("abort", () => aborted.open(context.signal.reason));
    begun.open(context);
    await aborted.promise;
    await expect(context.checkpoint({ still: "here" })).rejects.toMatchObject({ reason: "LEASE_LOST" });
    void context.checkpoint({ not: "awaited" });
    return "too late";
  });
  const id = await during(worker, async () => {
    const { id } = await client.enqueue("cancelled", 1);
    await begun.promise;
    expect(await client.cancel(id)).toBe("cancelling");
    expect(await aborted.promise).toBeInstanceOf(CorvoError); // a heartbeat is due after a second
    await events.until("ack_refused");
    return id;
  });
  expect(await client.job(id)).toMatchObject({ state: "cancelled", result: undefined });
  expect(events.aboutJobs).toEqual(["started", "asked_to_stop", "ack_refused"]);
});

test("an idle worker stops at once, and the server grants it nothing any more", { timeout: 50_000 }, async () => {
  const { worker } = make({ waitMs: 60_000, shutdownTimeoutMs: 60_000 }); // both are longer than the test may take
  worker.handle("idle", () => {});
  const run = worker.run();
  await client.serverInfo(); // the same connection: the fetch has arrived
  const { stop } = worker; // as a listener gets it
  stop();
  await run;
  await client.serverInfo();
  const { id } = await client.enqueue("idle", 1);
  expect((await client.job(id)).state).toBe("pending");
});

test("a handler can complete its job with artifacts, and all that is returned about it can be serialized", async () => {
  const { worker, events } = make();
  const artifacts = [{ name: "report", url: "https://files.example/1" }];
  worker.handle("artifacts", () => outcome.complete({ pages: 2 }, { artifacts }));
  const { id } = await client.enqueue("artifacts", 1, { priority: "7" });
  await during(worker, () => events.until("acked"));
  const all = [await client.job(id), await client.events({ jobIds: [id] }), await client.status(), events.all];
  expect(JSON.parse(JSON.stringify(all))[0]).toMatchObject({
    priority: "7",
    payload: 1,
    result: { pages: 2 },
    artifacts,
  });
});

test("stop resolves when the running job has finished, and at once for the handler itself", async () => {
  const { worker } = make({});
  const hasAsked = Promise.withResolvers<void>();
  const mayEnd = Promise.withResolvers<void>();
  worker.handle("stops", async (_, { progress }) => {
    await progress({ percent: 1 });
    await worker.stop();
    hasAsked.resolve();
    await mayEnd.promise;
  });
  const { id } = await client.enqueue("stops", 1);
  const running = worker.run();
  await hasAsked.promise;
  void client
    .job(id)
    .then(() => client.job(id))
    .then(() => mayEnd.resolve());
  await worker.stop();
  expect(await client.job(id)).toMatchObject({ state: "completed", attempt: 1 });
  await running;
});

test.each([
  ["onError", "pending"],
  ["middleware", "pending"],
  ["the handler", "dead"],
])("if %s discards an error after a shutdown, the job is %s", async (who, state) => {
  const { worker } = make({ shutdownTimeoutMs: 0 });
  const work = ({ signal }: { signal: AbortSignal }) => {
    worker.stop();
    return new Promise((resolve) => signal.addEventListener("abort", resolve)).then(() => {
      if (who === "the handler") outcome.discard({ cause: signal.reason });
      throw new Error("killed");
    });
  };
  if (who === "middleware") worker.use((_, next) => next().catch(() => outcome.discard()));
  const queue = `discards.${who.replace(/\W/g, "-")}`;
  worker.handle(queue, (_, job) => work(job), {
    onError: () => outcome.discard(),
  });
  const { id } = await client.enqueue(queue, 1);
  await worker.run();
  expect(await client.job(id)).toMatchObject({ state, attempt: state === "dead" ? 1 : 0 });
});

test("after the end nothing holds the process: no timers, no listeners", async () => {
  const timers = (): number => process.getActiveResourcesInfo().filter((name) => name === "Timeout").length;
  const signals = (): number => process.listenerCount("SIGTERM") + process.listenerCount("SIGINT");
  await client.serverInfo();
  const before = { timers: timers(), signals: signals() };
  const events = new Events();
  const worker = new Worker(client, { onEvent: events.onEvent }).handle("quiet", () => {});
  await client.enqueue("quiet", 1);
  await during(worker, async () => {
    expect(signals()).toBe(before.signals + 2);
    await events.until("acked");
  });
  expect(signals()).toBe(before.signals);
  await expect.poll(timers).toBeLessThanOrEqual(before.timers); // the test runner has its own
});

test("mistakes of the program are named", async () => {
  expect(() => make({ concurrency: 0 })).toThrow("Invalid concurrency 0: use 1 to 10000");
  expect(() => make({ leaseSeconds: 2 })).toThrow("Invalid leaseSeconds 2: use 3 to 86400");
  expect(() => make({ workerId: "w".repeat(256) })).toThrow("Invalid workerId: it has 256 bytes, and the limit is 255");
  expect(() => make({ shutdownTimeoutMs: Number.NaN })).toThrow(/^Invalid shutdownTimeoutMs/);
  await expect(make().worker.run()).rejects.toThrow("has no handlers");
  const { worker } = make();
  worker.handle("twice", () => {});
  expect(() => worker.handle("twice", () => {})).toThrow('Queue "twice" already has a handler');
  expect(() => worker.handle("", () => {})).toThrow("must have 1 to 255");
  worker.stop();
  await worker.run();
  await expect(worker.run()).rejects.toThrow("can run only once");
});

test.each<[string, (job: JobContext) => Promise<unknown>, string]>([
  ["commit", (job) => job.commit({ usage: { costUsd: 2 }, keep: true }), "per-job budget exceeded"],
  ["report", (job) => job.usage({ costUsd: 2 }), "per-job budget exceeded"],
])("a budget stops a handler at its %s, and the worker names that budget", async (queue, spend, budget) => {
  await client.budgets.set({ queue }, { perJobUsd: 1 });
  await client.enqueue(queue, {});
  const { worker, events } = make();
  worker.handle(queue, (_, job) => spend(job));
  const [{ error }] = await during(worker, () => events.until("lease_lost"));
  expect(error.message).toContain(budget);
});
