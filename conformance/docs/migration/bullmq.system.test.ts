// Runs each comparison of docs/migration/bullmq.md, first on BullMQ with a real Redis and then on Corvo. Most cases take
// jobs by hand instead of starting a worker, because an empty response shows without waiting that no job may start.
// biome-ignore-all lint/suspicious/noExplicitAny: BullMQ is installed when the test runs, so the compiler has no types for it.
import { once } from "node:events";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { transform } from "@swc/core";
import { build } from "esbuild";
import { expect, onTestFinished, vi } from "vitest";
import {
  type CorvoClient,
  connect,
  defineJob,
  outcome,
  Worker,
  type WorkerOptions,
} from "../../../sdks/typescript/src/index.js";
import { temporaryDirectory } from "../../../server/test/harness.js";
import { install, run } from "../../deploy/programs.js";
import { Guide, type Servers } from "./compare.js";

const nest = ["@nestjs/bullmq@12.0.0", "@nestjs/common@12.9.0", "@nestjs/core@12.9.0"];
const packages = ["bullmq@6.9.0", "ioredis@6.1.0", ...nest];
const folder = await install(`migration-${packages.join().replaceAll(/[^\w.]+/g, "-")}`, (cwd) => {
  mkdirSync(cwd, { recursive: true });
  writeFileSync(join(cwd, "package.json"), "{}");
  return run("npm", ["install", "--no-fund", "--no-audit", "--ignore-scripts", ...packages], { cwd });
});
const [bull, Redis] = ["bullmq", "ioredis"].map(createRequire(join(folder, "package.json")));

const [minute, hour, day] = [60_000, 3_600_000, 86_400_000];
const token = "lock";
const guide = new Guide("BullMQ");

let servers: Servers;
let corvo: CorvoClient;
let connection: object;
let redis: any;
/** BullMQ's queue `q`, its events, and a worker of it that has no processor. */
let queue: any;
let events: any;
let manual: any;

function compare(name: string, rows: string[], body: () => Promise<void>, source = String(body)): void {
  guide.check(name, rows, source, async (started) => {
    servers = started;
    corvo = closing(connect({ url: servers.url, apiKey: servers.apiKey }));
    connection = { host: "127.0.0.1", port: servers.redisPort };
    redis = new Redis(connection);
    onTestFinished(() => redis.disconnect());
    await redis.flushall();
    queue = closing(new bull.Queue("q", { connection }));
    events = closing(new bull.QueueEvents("q", { connection, lastEventId: "0" }));
    manual = bullWorker(null, { lockDuration: hour }); // Nothing renews its locks.
    await Promise.all([queue, events, manual].map((part) => part.waitUntilReady()));
    await body();
  });
}

function closing<T extends { close(): unknown }>(resource: T): T {
  onTestFinished(async () => void (await resource.close()));
  return resource;
}

function bullWorker(processor: ((job: any, token: string) => unknown) | null, options = {}): any {
  return closing(
    new bull.Worker("q", processor && (async (job: any, token: string) => processor(job, token)), {
      connection,
      ...options,
    }),
  );
}

/** The worker starts at the case's next `await`, when it has its handlers. */
function corvoWorker(options: WorkerOptions = {}): Worker {
  const worker = new Worker(corvo, { shutdownSignals: false, onEvent: () => {}, ...options });
  const running = Promise.resolve().then(() => worker.run());
  onTestFinished(async () => {
    worker.stop();
    await running;
  });
  return worker;
}

/** Moves Corvo's clock, and returns its time. */
async function advance(ms: number): Promise<number> {
  const response = await fetch(`${servers.url}/api/v1/dev/clock`, {
    method: "POST",
    headers: { "X-API-Key": servers.adminPassword, "Content-Type": "application/json" },
    body: JSON.stringify({ duration_ms: ms, settle: false }),
  });
  expect(response.status).toBe(200);
  return Date.parse((await response.json()).now);
}

const bullNext = (worker = manual) => worker.getNextJob(token, { block: false });
const corvoNext = async (name = "q") => (await corvo.fetch([name], { waitMs: 0 }))[0];

/** Starts all jobs that may start now, and returns their payloads. */
async function bullTake(worker = manual): Promise<unknown[]> {
  const job = await bullNext(worker);
  return job ? [job.data, ...(await bullTake(worker))] : [];
}
const corvoTake = async (names = ["q"]) =>
  (await corvo.fetch(names, { count: 100, waitMs: 0 })).map((job) => job.payload);

const bullComplete = async () => (await bullNext()).moveToCompleted("done", token, false);
const bullFail = async () => (await bullNext()).moveToFailed(new Error("broken"), token, false);
const corvoComplete = async () => corvo.ack((await corvoNext()).id, { result: "done" });
const corvoFail = async () => corvo.fail((await corvoNext()).id, "broken");

const stateOf = async (id: string) => (await corvo.job(id)).state;
const reaches = (id: string, state: string) => expect.poll(() => stateOf(id)).toBe(state);
const bullReaches = (job: any, state: string) => expect.poll(() => job.getState()).toBe(state);

async function dueIn(id: string): Promise<number> {
  const now = await advance(0);
  const { state, scheduledAt } = await corvo.job(id);
  return state === "pending" ? 0 : Number(scheduledAt) - now;
}

function broken(): never {
  throw new Error("broken");
}

compare("jobs are added in order, with their defaults", ["`queue.add`"], async () => {
  const withDefaults = closing(new bull.Queue("q", { connection, defaultJobOptions: { attempts: 7 } }));
  expect((await withDefaults.add("a", 1)).opts.attempts).toBe(7);
  await queue.addBulk([2, 3].map((data) => ({ name: "a", data })));

  const { id } = await corvo.enqueue(defineJob<number>("q", { maxAttempts: 7 }), 1);
  const [byName] = await corvo.enqueueMany([2, 3].map((payload) => ({ job: "q", payload })));
  expect(await corvo.jobs([id, byName.id])).toMatchObject([{ maxAttempts: 7 }, { maxAttempts: 3 }]);
  both(await bullTake(), await corvoTake(), [1, 2, 3]);
  const overridden = await corvo.enqueue(defineJob<number>("q", { maxAttempts: 7 }), 4, { maxAttempts: 2 });
  both(
    (await withDefaults.add("a", 4, { attempts: 2 })).opts.attempts,
    (await corvo.job(overridden.id)).maxAttempts,
    2,
  );
});

function both(inBullMq: unknown, inCorvo: unknown, expected: unknown): void {
  expect({ inBullMq, inCorvo }).toEqual({ inBullMq: expected, inCorvo: expected });
}

compare("a caller gets the result or the error", ["`job.waitUntilFinished`"], async () => {
  bullWorker(({ data }) => data || broken());
  const [good, bad] = [await queue.add("a", 1), await queue.add("a", 0)];
  await expect(bad.waitUntilFinished(events)).rejects.toThrow("broken");

  const job = defineJob<number, number>("q", { maxAttempts: 1 });
  corvoWorker().handle(job, (data) => data || broken());
  await expect(corvo.call(job, 0)).rejects.toThrow("broken");
  both(await good.waitUntilFinished(events), await corvo.call(job, 1), 1);
  const finish = async (payload: number) => corvo.finished((await corvo.enqueue(job, payload)).id);
  both((await queue.getJob(good.id)).returnvalue, (await finish(1)).result, 1);
  const { state, errors } = await finish(0);
  expect(state).toBe("dead");
  both((await queue.getJob(bad.id)).failedReason, errors.at(-1)!.error, expect.stringContaining("broken"));
});

compare("attempts are counted", ["Attempts", "`job.attemptsMade`"], async () => {
  const seen: number[] = [];
  bullWorker((job) => seen.push(job.attemptsMade) && broken());
  for (const options of [{}, { attempts: 4 }]) await bullReaches(await queue.add("a", 1, options), "failed");
  expect(seen.splice(0)).toEqual([0, 0, 1, 2, 3]);

  corvoWorker().handle("q", (_, job) => seen.push(job.attempt) && broken());
  for (const maxAttempts of [1, 4, undefined])
    await reaches((await corvo.enqueue("q", 1, { maxAttempts, backoff: "none" })).id, "dead");
  expect(seen).toEqual([1, 1, 2, 3, 4, 1, 2, 3]);
});

compare("retries are delayed", ["Delay before"], async () => {
  async function bullDelays(backoff?: object): Promise<number[]> {
    const job = await queue.add("a", 1, { attempts: 4, backoff });
    const delays: number[] = [];
    while (delays.length < 3) {
      await bullFail();
      delays.push((await queue.getJob(job.id)).delay);
      await queue.promoteJobs();
    }
    await bullFail();
    return delays;
  }
  async function corvoDelays(options: object): Promise<number[]> {
    const { id } = await corvo.enqueue("q", 1, { maxAttempts: 4, ...options });
    const delays: number[] = [];
    while (delays.length < 3) {
      await corvoFail();
      delays.push(await dueIn(id));
      await advance(delays.at(-1)!);
    }
    await corvoFail();
    return delays;
  }
  both(await bullDelays(), await corvoDelays({ backoff: "none" }), [0, 0, 0]);
  for (const [n, delay] of (await corvoDelays({})).entries())
    expect(delay / 2 ** n).toSatisfy((ms) => ms >= 2500 && ms <= 5000);
  both(await bullDelays({ type: "fixed", delay: hour }), await corvoDelays({ backoff: "fixed", backoffBaseMs: hour }), [
    hour,
    hour,
    hour,
  ]);
  const growing = { backoff: "exponential", backoffBaseMs: 4 * minute };
  both(
    await bullDelays({ type: "exponential", delay: 4 * minute }),
    await corvoDelays({ ...growing, backoffMaxMs: day }),
    [4 * minute, 8 * minute, 16 * minute],
  );
  expect(await corvoDelays(growing)).toEqual([4 * minute, 8 * minute, 10 * minute]);
});

compare("a handler postpones its job, and then gives up", ["`job.moveToDelayed`", "`UnrecoverableError`"], async () => {
  let isEarly = true;
  bullWorker(async (job, token) => {
    if (!isEarly) throw new bull.UnrecoverableError("broken");
    await job.moveToDelayed(Date.now() + hour, token);
    throw new bull.DelayedError();
  });
  corvoWorker().handle("q", () => {
    if (!isEarly) outcome.discard({ cause: new Error("broken") });
    outcome.snooze({ delayMs: hour });
  });
  const [job, { id }] = [await queue.add("a", 1, { attempts: 3 }), await corvo.enqueue("q", 1)];
  await Promise.all([bullReaches(job, "delayed"), reaches(id, "scheduled")]);
  isEarly = false;
  await Promise.all([job.promote(), advance(hour)]);
  await Promise.all([bullReaches(job, "failed"), reaches(id, "dead")]);
  both((await queue.getJob(job.id)).attemptsMade, (await corvo.job(id)).attempt, 1);
});

compare("a crash uses an attempt only in Corvo", ["A worker crashes"], async () => {
  const job = await queue.add("a", 1);
  await bullNext(bullWorker(null, { lockDuration: 1 }));
  bullWorker(({ attemptsMade }) => attemptsMade, { stalledInterval: 50 });
  expect(await job.waitUntilFinished(events)).toBe(0);

  const [one, two] = await corvo.enqueueMany(
    [1, 2].map((maxAttempts) => ({ job: "q", payload: 1, options: { maxAttempts } })),
  );
  await corvoTake();
  await advance(minute - 1);
  expect(await stateOf(one.id)).toBe("active");
  await advance(minute);
  corvoWorker().handle("q", (data) => data || broken(), { onError: (cause) => outcome.discard({ cause }) });
  await Promise.all([reaches(one.id, "dead"), reaches(two.id, "completed")]);
  const { id } = await corvo.enqueue("q", 0, { maxAttempts: 2 });
  expect(await corvo.finished(id)).toMatchObject({ state: "dead", attempt: 1 });
});

compare("a worker that stops finishes as many jobs as it runs at once", ["Jobs that a worker"], async () => {
  const gate = Promise.withResolvers<void>();
  const started = { bull: 0, byDefault: 0, alone: 0 };
  const handler = (name: keyof typeof started) => () => {
    started[name]++;
    return gate.promise;
  };
  for (let n = 0; n < 12; n++)
    await Promise.all([queue.add("a", n), ...["a", "b", "c"].map((name) => corvo.enqueue(name, n))]);
  const old = bullWorker(handler("bull"));
  const workers = [
    new Worker(corvo, { shutdownSignals: false }).handle("a", handler("byDefault")).handle("b", handler("byDefault")),
    new Worker(corvo, { shutdownSignals: false, concurrency: 1 }).handle("c", handler("alone")),
  ];
  const running = workers.map((worker) => worker.run());
  await expect.poll(() => started).toEqual({ bull: 1, byDefault: 10, alone: 1 });
  running.push(old.close());
  for (const worker of workers) worker.stop();
  gate.resolve();
  await Promise.all(running);
  expect(started).toEqual({ bull: 1, byDefault: 10, alone: 1 });
  both(await queue.getCompletedCount(), (await corvo.queue("c")).completed, 1);
});

compare("a waiting job is changed", ["`job.changeDelay`"], async () => {
  const job = await queue.add("a", "old", { delay: hour });
  const { id } = await corvo.enqueue("q", "old", { delayMs: hour });
  await job.updateData("new");
  await job.changePriority({ priority: 5 });
  await job.changeDelay(0);
  await corvo.changeJob({ jobId: id, payload: "new", priority: "5", delayMs: 0 });
  both(await bullTake(), await corvoTake(), ["new"]);
  await expect(corvo.changeJob({ jobId: id, payload: "late" })).rejects.toMatchObject({ reason: "WRONG_STATE" });
});

compare("lower numbers run first", ["Jobs without a priority"], async () => {
  for (const priority of [9, 3, 1, undefined]) await queue.add("a", priority ?? "none", { priority });
  await (await queue.add("a", "changed")).changePriority({ priority: 5 });
  expect(await bullTake()).toEqual(["none", 1, 3, "changed", 9]);

  for (const priority of ["9", "3", undefined, "high", "critical"] as const)
    await corvo.enqueue("q", priority ?? "none", { priority });
  await corvo.setPriority((await corvo.enqueue("q", "changed")).id, "5");
  expect(await corvoTake()).toEqual(["critical", "high", "none", "3", "changed", "9"]);
});

compare("priorities do not reach across Corvo's queues", ["Order between"], async () => {
  for (const name of "bbbaaa") await queue.add(name, name, { priority: name === "a" ? 3 : 9 });
  async function corvoOrder(prefix: string, options: WorkerOptions): Promise<string> {
    for (const name of "bbbaaa") await corvo.enqueue(prefix + name, name, { priority: name === "a" ? "3" : "9" });
    const seen: unknown[] = [];
    const worker = corvoWorker({ concurrency: 1, prefetch: 0, ...options });
    for (const name of "ab") worker.handle(prefix + name, (data) => seen.push(data));
    await expect.poll(() => seen).toHaveLength(6);
    return seen.join("");
  }
  both((await bullTake()).join(""), await corvoOrder("one.", { order: "strict" }), "aaabbb");
  expect(await corvoOrder("two.", {})).toContain("ba");
});

/** Finishes two jobs in BullMQ, the first of them as if it were `ageMs` ago, and returns whether it still exists. */
async function bullKeeps(ageMs: number, finish: () => Promise<unknown>, options = {}): Promise<boolean> {
  const past = vi.spyOn(Date, "now").mockReturnValue(Date.now() - ageMs);
  const { id } = await queue.add("a", 1, options);
  await finish().finally(() => past.mockRestore());
  await queue.add("a", 2, options);
  await finish();
  return (await queue.getJob(id)) !== undefined;
}

async function corvoKeeps(ageMs: number, finish: () => Promise<unknown>): Promise<boolean> {
  const { id } = await corvo.enqueue("q", 1, { maxAttempts: 1 });
  await finish();
  await advance(ageMs);
  return (await corvo.jobs([id])).some(Boolean);
}

compare("finished jobs expire", ["Finished jobs"], async () => {
  const endings = [
    [bullComplete, corvoComplete],
    [bullFail, corvoFail],
  ];
  for (const [inBull, inCorvo] of endings) {
    both(await bullKeeps(365 * day, inBull), await corvoKeeps(6 * day, inCorvo), true);
    expect(await corvoKeeps(8 * day, inCorvo)).toBe(false);
  }
  const options = { removeOnComplete: { age: 3600 }, removeOnFail: { age: 3600 } };
  await corvo.setRetention("q", { completedMs: hour, deadMs: hour });
  for (const [inBull, inCorvo] of endings)
    for (const age of [minute, 2 * hour])
      both(await bullKeeps(age, inBull, options), await corvoKeeps(age, inCorvo), age < hour);
});

compare("a job passes through the states", ["The states", "`delay`", "`job.retry()`"], async () => {
  const job = await queue.add("a", 1, { delay: hour, attempts: 2, backoff: hour });
  const { id } = await corvo.enqueue("q", 1, { delayMs: hour, maxAttempts: 2 });
  const after = async (...actions: Promise<unknown>[]) =>
    Promise.all(actions).then(async () => `${await job.getState()} ${await stateOf(id)}`);
  both(job.delay, await dueIn(id), hour);
  expect(await after()).toBe("delayed scheduled");
  expect(await after(job.promote(), corvo.retry(id, { ifState: ["scheduled", "retrying"] }))).toBe("waiting pending");
  expect(await after(bullFail(), corvoFail())).toBe("delayed retrying");
  await after(job.promote(), advance(hour));
  expect(await after(bullFail(), corvoFail())).toBe("failed dead");
  expect(await after(job.retry(), corvo.retry(id, { ifState: ["dead"] }))).toBe("waiting pending");
  expect(await after(bullFail(), corvoFail())).toBe("failed retrying");
});

compare("progress and logs are stored with the job", ["`job.updateProgress"], async () => {
  bullWorker((job) => Promise.all([job.updateProgress(50), job.log("halfway")]));
  const job = await queue.add("a", 1);
  await job.waitUntilFinished(events);

  corvoWorker().handle("q", async (_, context) => {
    await context.progress({ percent: 50 });
    context.log("halfway");
  });
  const { id } = await corvo.enqueue("q", 1);
  const lines: string[] = [];
  for await (const { kind, text } of corvo.output(id)) if (kind === "log") lines.push(text);
  both((await queue.getJobLogs(job.id)).logs, lines, ["halfway"]);
  both({ percent: (await queue.getJob(job.id)).progress }, (await corvo.job(id)).progress, { percent: 50 });
});

compare("workers and subscribers see failures", ["The worker's events", "`QueueEvents`"], async () => {
  const [inBull, inCorvo, types]: unknown[][] = [[], [], []];
  const listener = closing(new bull.QueueEvents("q", { connection, lastEventId: "0" }));
  for (const type of ["failed", "completed"]) listener.on(type, () => types.push(type));
  const worker = bullWorker(({ data }) => data || broken());
  worker.on("failed", (_: unknown, error: Error) => inBull.push(error.message));
  worker.on("completed", (_: unknown, result: unknown) => inBull.push(result));
  await bullReaches(await queue.add("a", 0, { attempts: 2 }), "failed");
  await Promise.all([once(listener, "completed"), once(worker, "completed"), queue.add("a", 1)]);
  expect(types.splice(0)).toEqual(["failed", "completed"]);

  corvoWorker()
    .handle("q", (data) => data || broken())
    .use(async (_, next) => {
      try {
        inCorvo.push(await next());
      } catch (error) {
        inCorvo.push((error as Error).message);
        throw error;
      }
    });
  for (const data of [0, 1])
    await corvo.finished((await corvo.enqueue("q", data, { maxAttempts: 2, backoff: "none" })).id);
  both(inBull, inCorvo, ["broken", "broken", 1]);
  for await (const { type } of corvo.subscribe({ queues: ["q"], types: ["failed", "dead", "completed"] })) {
    if (type === "completed") break;
    types.push(type);
  }
  expect(types).toEqual(["failed", "failed", "dead"]);
});

compare("an idempotency key outlasts its job by a limited time", ["`jobId` |"], async () => {
  const add = (n: number) =>
    Promise.all([queue.add("a", n, { jobId: "k" }), corvo.enqueue("q", n, { idempotencyKey: "k" })]);
  await add(1);
  await Promise.all([bullComplete(), corvoComplete()]);
  await advance(day - minute);
  await add(2);
  both(await bullTake(), await corvoTake(), []);
  await expect(corvo.enqueue("other", 2, { idempotencyKey: "k" })).rejects.toMatchObject({ reason: "ALREADY_EXISTS" });
  await advance(2 * hour);
  await add(3);
  await advance(3 * day);
  await add(4);
  expect([await bullTake(), await corvoTake()]).toEqual([[], [3]]);
});

compare("a unique key is free when its job has finished", ["`jobId` with"], async () => {
  for (const options of [{ jobId: "k", removeOnComplete: true, removeOnFail: true }, { deduplication: { id: "k" } }])
    for (const finish of [
      [bullComplete, corvoComplete],
      [bullFail, corvoFail],
      [bullComplete, corvoComplete],
    ]) {
      for (const name of "ab")
        await Promise.all([queue.add(name, 1, options), corvo.enqueue("q", 1, { uniqueKey: "k", maxAttempts: 1 })]);
      both(await queue.getWaitingCount(), (await corvo.queue("q")).pending, 1);
      for (const side of finish) await side();
    }
  for (const name of "ab") expect((await corvo.enqueue(name, 1, { uniqueKey: "k" })).duplicate).toBe(false);
});

compare("a finished job blocks its ID until it is removed", ["`job.remove()`"], async () => {
  const options = { uniqueKey: "k", uniquePeriodSeconds: 86_400 };
  const add = (n: number) => Promise.all([queue.add("a", n, { jobId: "k" }), corvo.enqueue("q", n, options)]);
  for (const finish of [[], [bullComplete, corvoComplete]]) {
    await add(1);
    for (const side of finish) await side();
    await add(2);
    const [job, { id, payload }] = [await queue.getJob("k"), await corvo.findJob({ queue: "q", uniqueKey: "k" })];
    both(job.data, payload, 1);
    await Promise.all([job.remove(), corvo.delete(id)]);
  }
  const [job, { id }] = await add(3);
  both(await bullTake(), await corvoTake(), [3]);
  await expect(job.remove()).rejects.toThrow("locked");
  await corvo.delete(id);
  await expect(corvo.delete(id)).rejects.toMatchObject({ reason: "NOT_FOUND" });
});

compare("a unique period blocks an ID after a long delay", ["`jobId` that must"], async () => {
  const options = { uniqueKey: "k", uniquePeriodSeconds: 7 * 86_400, maxAttempts: 1 };
  const add = (n: number) => Promise.all([queue.add("a", n, { jobId: "k" }), corvo.enqueue("q", n, options)]);
  const [job] = await add(1);
  await advance(30 * day);
  await Promise.all([bullComplete(), corvoComplete()]);
  await advance(6 * day);
  await add(2);
  both(await bullTake(), await corvoTake(), []);
  await Promise.all([job.remove(), corvo.delete((await corvo.findJob({ queue: "q", uniqueKey: "k" })).id)]);
  await add(3);
  await Promise.all([bullFail(), corvoFail()]);
  await add(4);
  expect([await bullTake(), await corvoTake()]).toEqual([[], [4]]);
});

compare("a waiting parent is removed with its children", ["`job.remove()`"], async () => {
  await (await addFlow()).job.remove();
  corvoWorker().handle("parent", (_, context) => context.callAll("parts", "q", [1, 2]));
  for (const remove of ["cancel", "delete"] as const) {
    const { id, duplicate } = await corvo.enqueue("parent", 0, { uniqueKey: "k" });
    expect(duplicate).toBe(false);
    await reaches(id, "waiting");
    await corvo[remove](id, { force: true });
    both(await bullTake(), await corvoTake(), []);
  }
});

compare("a job is found by the application's name for it", ["`queue.getJob(jobId)`"], async () => {
  await queue.add("a", 1, { jobId: "k" });
  await corvo.enqueue("q", 1, { idempotencyKey: "k", uniqueKey: "k" });
  both((await queue.getJob("k")).data, (await corvo.findJob({ queue: "q", uniqueKey: "k" })).payload, 1);
  await Promise.all([bullComplete(), corvoComplete()]);
  both((await queue.getJob("k")).returnvalue, (await corvo.findJob({ idempotencyKey: "k" })).result, "done");
  expect(await queue.getJob("unknown")).toBeUndefined();
  await advance(3 * day);
  for (const key of [{ idempotencyKey: "unknown" }, { queue: "q", uniqueKey: "k" }])
    await expect(corvo.findJob(key)).rejects.toMatchObject({ reason: "NOT_FOUND" });
});

compare("a period blocks duplicates, even of a job that has failed", ["`deduplication: { id, ttl }`"], async () => {
  const bullAdd = async (id: string, ttl: number) => (await queue.add("a", 1, { deduplication: { id, ttl } })).id;
  async function corvoAdd(afterMs: number): Promise<boolean> {
    const idempotencyKey = `q:k:${Math.floor((await advance(afterMs)) / hour)}`;
    return (await corvo.enqueue("q", 1, { idempotencyKey, maxAttempts: 1 })).duplicate;
  }
  const first = await bullAdd("long", hour);
  await corvoAdd(hour - ((await advance(0)) % hour));
  await Promise.all([bullFail(), corvoFail()]);
  both((await bullAdd("long", hour)) === first, await corvoAdd(hour - 1), true);
  const withPeriod = { uniqueKey: "k", uniquePeriodSeconds: 3600, maxAttempts: 1 };
  await corvo.enqueue("q", 1, withPeriod).then(corvoFail);
  expect((await corvo.enqueue("q", 1, withPeriod)).duplicate).toBe(false);

  const waiting = await bullAdd("short", 1);
  await expect.poll(() => bullAdd("short", 1)).not.toBe(waiting);
  expect([await corvoAdd(1), await corvoAdd(hour)]).toEqual([false, false]);
});

compare("a delay can be negative, but not longer than a year", ["`delay`"], async () => {
  await Promise.all([queue.add("a", 1, { delay: -500 }), corvo.enqueue("q", 1, { delayMs: -500 })]);
  both(await bullTake(), await corvoTake(), [1]);
  await expect(corvo.enqueue("q", 1, { delayMs: 400 * day })).rejects.toThrow("366 days");
  const { id } = await corvo.enqueue("q", 1, { scheduledAt: new Date((await advance(0)) + 400 * day) });
  both((await queue.add("a", 1, { delay: 400 * day })).delay, await dueIn(id), 400 * day);
});

compare("a debounced job has the last payload", ["`deduplication` with `extend`"], async () => {
  for (const n of [1, 2, 3]) {
    await queue.add("a", n, { delay: hour, deduplication: { id: "k", ttl: hour, extend: true, replace: true } });
    await corvo.enqueue("q", n, { delayMs: hour, flow: { sequence: { key: "k", mode: "replace" } } });
    await advance(hour - minute);
    both(await bullTake(), await corvoTake(), []);
  }
  await Promise.all([queue.promoteJobs(), advance(minute)]);
  both(await bullTake(), await corvoTake(), [3]);
});

compare("a change during a run causes one more run", ["`deduplication` with `keepLastIfActive`"], async () => {
  async function add(n: number): Promise<void> {
    await queue.add("a", n, { deduplication: { id: "k", keepLastIfActive: true } });
    await corvo.enqueue("q", n, { flow: { sequence: { key: "k", mode: "replace" } } });
  }
  for (const n of [1, 2]) await add(n);
  const [job, { id, payload }] = [await bullNext(), await corvoNext()];
  expect([job.data, payload]).toEqual([1, 2]);
  for (const n of [3, 4]) await add(n);
  both(await bullTake(), await corvoTake(), []);
  await Promise.all([job.moveToCompleted("done", token, false), corvo.ack(id)]);
  both(await bullTake(), await corvoTake(), [4]);
});

const node = (data: number, children?: object[], opts = {}) => ({ name: "a", queueName: "q", data, children, opts });
const addFlow = (opts = {}) =>
  closing(new bull.FlowProducer({ connection })).add(
    node(
      0,
      [1, 2].map((n) => node(n, undefined, opts)),
    ),
  );

compare("a parent gets the results of nested children", ["`FlowProducer`"], async () => {
  bullWorker(async (job) => [job.data, ...Object.values(await job.getChildrenValues()).sort()]);
  const { job } = await closing(new bull.FlowProducer({ connection })).add(
    node(1, [node(2, [node(3), node(4)]), node(5)]),
  );

  corvoWorker({ concurrency: 1 })
    .handle("leaf", (n) => [n])
    .handle("branch", async (n, context) => [n, ...(await context.callAll("leaves", "leaf", [3, 4]))])
    .handle("root", async (n, context) => {
      const { a, b } = await context.all("children", {
        a: (context) => context.call("call", "branch", 2),
        b: (context) => context.call("call", "leaf", 5),
      });
      return [n, a, b];
    });
  both(await job.waitUntilFinished(events), await corvo.call("root", 1), [1, [2, [3], [4]], [5]]);
});

compare("a failed child stops its parent", ["A child fails"], async () => {
  const { job, children } = await addFlow();
  await bullFail().then(bullComplete);
  expect(await job.getState()).toBe("waiting-children");
  await children[0].job.retry();
  await bullComplete();
  expect(await bullTake()).toEqual([0]);
  const failing = await addFlow({ failParentOnFailure: true });
  const [first, _stillRunning] = [await bullNext(), await bullNext()];
  await first.moveToFailed(new Error("broken"), token, false);
  bullWorker(() => {});
  await bullReaches(failing.job, "failed");

  corvoWorker().handle("parent", (_, context) => context.callAll("parts", "q", [1, 2], { maxAttempts: 1 }));
  const { id } = await corvo.enqueue("parent", 0);
  await reaches(id, "waiting");
  await corvoFail();
  await reaches(id, "waiting");
  await corvoComplete();
  await reaches(id, "dead");
  await corvo.retry(id);
  corvoWorker().handle("q", () => "repeated");
  expect((await corvo.finished(id)).result).toEqual(["repeated", "done"]);
});

const queues = ["q.a", "q.b"];
const patterns = ["q.*"];

async function addTwoOfEachName(): Promise<void> {
  for (const name of "abab") await Promise.all([queue.add(name, 1), corvo.enqueue(`q.${name}`, 1)]);
}

compare("a concurrency covers all names and workers", ["`queue.setGlobalConcurrency`"], async () => {
  await queue.setGlobalConcurrency(3);
  await corvo.limits.put("shared", { patterns, concurrency: 3 });
  await addTwoOfEachName();
  both(await bullTake(), await corvoTake(queues), [1, 1, 1]);
  both(await bullTake(bullWorker(null)), await corvo.fetch(queues, { workerId: "other", waitMs: 0 }), []);
});

compare("a rate covers all names and workers", ["`queue.setGlobalConcurrency`"], async () => {
  const limiter = { max: 2, duration: hour };
  await corvo.limits.put("shared", { patterns, rate: 2, periodMs: hour });
  await addTwoOfEachName();
  expect([await bullTake(bullWorker(null, { limiter })), await bullTake(bullWorker(null, { limiter }))]).toEqual([
    [1, 1],
    [],
  ]);
  const starts: number[] = [];
  for (const workerId of "abcd") {
    starts.push((await corvo.fetch(queues, { workerId, count: 9, waitMs: 0 })).length);
    await advance(16 * minute);
  }
  expect(starts).toEqual([1, 0, 1, 0]);
});

/** Returns the next run of a BullMQ scheduler, counted from the time of Corvo's clock. */
async function bullNextRun(repeat: object): Promise<number> {
  await queue.upsertJobScheduler("s", { ...repeat, startDate: await advance(0) });
  const { next } = await queue.getJobScheduler("s");
  await queue.removeJobScheduler("s");
  return next;
}

const corvoNextRun = async () => (await corvo.schedules.nextRuns({ name: "s" }))[0];

compare("cron expressions mean the same", ["`upsertJobScheduler"], async () => {
  await advance(day);
  for (const pattern of [
    "30 9 * * *",
    "15 30 9 * * *",
    "0 9 * * 0",
    "0 9 * * 7",
    "0 9 * * MON-FRI",
    "0 9 13 * 5",
    "0 9 */10 2 *",
    "0 9 L * *",
    "0 9 * * 1#2",
  ]) {
    await corvo.schedules.put("s", pattern, "q", 1, { timezone: "Asia/Tokyo" });
    expect(await corvoNextRun(), pattern).toEqual(new Date(await bullNextRun({ pattern, tz: "Asia/Tokyo" })));
  }
  await queue.upsertJobScheduler("s", { pattern: "0 0 * * *" });
  await corvo.schedules.put("s", "@daily", "other", 1);
  await Promise.all([queue.removeJobScheduler("s"), corvo.schedules.delete("s")]);
  both(await queue.getJobSchedulers(), (await corvo.schedules.listPage()).items, []);
  expect(await queue.removeJobScheduler("s")).toBe(false);
  await expect(corvo.schedules.delete("s")).rejects.toMatchObject({ reason: "NOT_FOUND" });
});

compare("only BullMQ uses the local time zone", ["A schedule's time zone"], async () => {
  vi.stubEnv("TZ", "Asia/Tokyo");
  onTestFinished(() => void vi.unstubAllEnvs());
  const hourOf = async (timezone?: string) =>
    (await corvo.schedules.put("s", "0 10 * * *", "q", 1, { timezone }).then(corvoNextRun)).getUTCHours();
  both(new Date(await bullNextRun({ pattern: "0 10 * * *" })).getUTCHours(), await hourOf("Asia/Tokyo"), 1);
  expect(await hourOf()).toBe(10);
});

compare("only BullMQ starts an interval with a run", ["`every:"], async () => {
  await queue.upsertJobScheduler("s", { every: day }, { data: 1 });
  await expect.poll(() => bullTake()).toEqual([1]);
  await expect(corvo.schedules.put("s", "@every 500ms", "q", 1)).rejects.toThrow("500ms");
  await corvo.schedules.put("s", "@every 60s", "q", 1);
  expect(Number(await corvoNextRun()) - (await advance(0))).toBe(minute);
  expect(await corvoTake()).toEqual([]);
  await corvo.schedules.run("s");
  expect(await corvoTake()).toEqual([1]);
});

compare("a pattern counts all names", ["`queue.getJobs`"], async () => {
  await addTwoOfEachName();
  both((await queue.getJobCounts()).waiting, (await corvo.countQueues("q.*")).pending, 4);
});

compare("delayed jobs include retries, but not waiting parents", ["`queue.getJobs`"], async () => {
  await Promise.all([queue.add("a", 1, { attempts: 2, backoff: hour }), corvo.enqueue("q", 1)]);
  await Promise.all([bullFail(), corvoFail()]);
  await Promise.all([queue.add("a", 2, { delay: hour }), corvo.enqueue("q", 2, { delayMs: hour }), addFlow()]);
  corvoWorker().handle("q.parent", (_, context) => context.callAll("parts", "q", [1]));
  await reaches((await corvo.enqueue("q.parent", 0)).id, "waiting");
  const { scheduled, retrying } = await corvo.countQueues("q*");
  both((await queue.getJobCounts()).delayed, scheduled + retrying, 2);
});

compare("a prefix finds all names", ["`queue.getJobs`"], async () => {
  await addTwoOfEachName();
  both((await queue.getJobs()).length, (await corvo.search.page({ queuePrefix: "q." })).total, 4);
});

compare("dead jobs are retried together, and children through their root", ["`queue.retryJobs`"], async () => {
  await Promise.all([queue.add("a", 1), corvo.enqueue("q", 1, { maxAttempts: 1 })]);
  await Promise.all([bullFail(), corvoFail()]);
  corvoWorker().handle("parent", (_, context) => context.callAll("parts", "q", [2], { maxAttempts: 1 }));
  const { id } = await corvo.enqueue("parent", 0);
  await reaches(id, "waiting");
  await corvoFail();
  await reaches(id, "dead");
  await Promise.all([queue.retryJobs(), bulkBySearch("retry", { queuePrefix: "q", state: ["dead"] })]);
  both(await bullTake(), await corvoTake(), [1]);
  await corvo.retry(id);
  await expect.poll(() => corvoTake()).toEqual([2]);
});

async function bulkBySearch(...[action, filter]: Parameters<typeof corvo.search.preview>) {
  return corvo.search.bulk(action, await corvo.search.preview(action, filter));
}

compare("old completed jobs are deleted together", ["`queue.retryJobs`"], async () => {
  for (const n of [1, 2]) await Promise.all([queue.add("a", n), corvo.enqueue("q", n)]);
  await Promise.all([bullComplete(), corvoComplete()]);
  await expect.poll(() => queue.clean(0, 0, "completed")).toHaveLength(1);
  const completedBefore = new Date(await advance(hour));
  const { affected } = await bulkBySearch("delete", { queuePrefix: "q", state: ["completed"], completedBefore });
  expect(affected).toBe(1);
  both(await bullTake(), await corvoTake(), [2]);
});

compare("a pattern pauses all names", ["`queue.pause`"], async () => {
  await Promise.all([queue.pause(), corvo.pauseQueues("q.*")]);
  await addTwoOfEachName();
  both(await bullTake(), await corvoTake(queues), []);
  const isPaused = async () => (await corvo.countQueues("q.*")).pausedPatterns.includes("q.*");
  both(await queue.isPaused(), await isPaused(), true);
  expect((await corvo.queue(queues[0])).paused).toBe(true);
  await Promise.all([queue.resume(), corvo.resumeQueues("q.*")]);
  both(await queue.isPaused(), await isPaused(), false);
  both(await bullTake(), await corvoTake(queues), [1, 1, 1, 1]);
});

/** Fills both queues, and returns a function that lists what is left. Corvo also gets a workflow between two steps. */
async function fillQueues(): Promise<() => Promise<string[]>> {
  await queue.add("a", "retry", { attempts: 2, backoff: hour });
  const retry = await corvo.enqueue("q", "retry");
  await Promise.all([bullFail(), corvoFail()]);
  const workflow = await corvo.enqueue("q", "workflow");
  const worker = new Worker(corvo, { shutdownSignals: false }).handle("q", async (_, context) => {
    await context.step("charge", () => worker.stop());
    await context.step("ship", () => {});
  });
  await worker.run();
  expect(await stateOf(workflow.id)).toBe("pending");
  await Promise.all([queue.add("a", "waiting"), queue.add("a", "delayed", { delay: hour })]);
  const added = [
    retry,
    workflow,
    await corvo.enqueue("q", "waiting"),
    await corvo.enqueue("q", "delayed", { delayMs: hour }),
  ];
  return async () => {
    const inBull = (await queue.getJobs()).map((job: any) => job.data);
    const inCorvo = (await corvo.jobs(added.map(({ id }) => id))).flatMap((job) =>
      job && job.state !== "cancelled" ? [job.payload] : [],
    );
    return [inBull, inCorvo].map((left) => left.sort().join(" "));
  };
}

compare("jobs are listed by their state", ["`queue.getJobs`"], async () => {
  await fillQueues();
  expect(await queue.getJobs(["waiting"])).toMatchObject([{ data: "waiting" }]);
  await expect
    .poll(async () => {
      const found: unknown[] = [];
      for await (const { payload } of corvo.search.jobs({ queue: "q", state: ["pending"] })) found.push(payload);
      return found.sort();
    })
    .toEqual(["waiting", "workflow"]);
});

compare("draining keeps only delayed jobs", ["`queue.drain()`"], async () => {
  const left = await fillQueues();
  await Promise.all([queue.drain(), corvo.clearQueue("q", { keepDelayed: true })]);
  expect(await left()).toEqual(["delayed retry", "delayed retry workflow"]);
  await corvo.clearQueue("q", { keepDelayed: true, includeWorkflows: true });
  expect(await left()).toEqual(["delayed retry", "delayed retry"]);
});

compare("draining deletes children", ["`queue.drain()`"], async () => {
  const { job } = await addFlow();
  const producer = closing(new bull.FlowProducer({ connection }));
  const elsewhere = await producer.add({ ...node(0, [node(1)]), queueName: "parent" });
  corvoWorker().handle("parent", (_, context) => context.callAll("parts", "q", [1, 2]));
  const { id } = await corvo.enqueue("parent", 0);
  await reaches(id, "waiting");
  await Promise.all([queue.drain(), corvo.clearQueue("q", { keepDelayed: true, includeWorkflows: true })]);
  both(await bullTake(), await corvoTake(), []);
  expect([await job.getState(), await elsewhere.job.getState()]).toEqual(["unknown", "waiting"]);
  await reaches(id, "dead");
});

compare("destroying keeps nothing", ["`queue.obliterate`"], async () => {
  const left = await fillQueues();
  await expect(corvo.destroyQueue("q")).rejects.toThrow("unfinished workflows");
  await corvo.cancel((await corvo.fetch(["q"]))[0].id, { force: true });
  await Promise.all([queue.obliterate(), corvo.destroyQueue("q")]);
  expect(await left()).toEqual(["", ""]);
});

compare("the guide's script moves each delayed job once, even if it is interrupted", [], async () => {
  await queue.add("welcome", "retry", { attempts: 2, backoff: hour });
  await bullFail();
  await queue.add("receipt", "other name", { delay: hour });
  await queue.add("welcome", "throttled", { delay: hour, deduplication: { id: "t", ttl: hour } });
  await queue.add("welcome", "named", { delay: day, jobId: "ada" });
  await queue.add("welcome", "deduplicated", { delay: day, deduplication: { id: "grace" } });
  await queue.upsertJobScheduler("welcome", { pattern: "0 0 29 2 *" }, { data: "schedule" });
  const plain = await queue.add("welcome", "plain", { delay: day });
  await corvo.enqueue("other", "the application's own job", { idempotencyKey: `emails.welcome:${plain.id}` });
  await (await queue.add("welcome", "changed", { delay: 30 * day, timestamp: Date.now() - 9 * day })).changeDelay(
    2 * day,
  );

  const script = new Function(
    "emails",
    "redis",
    "corvo",
    "welcomeEmail",
    `return (async () => {${guide.code("getDelayed")}})()`,
  );
  const remove = vi.spyOn(bull.Job.prototype, "remove").mockImplementationOnce(broken);
  onTestFinished(() => remove.mockRestore());
  await expect(script(queue, redis, corvo, "q")).rejects.toThrow("broken");
  await script(queue, redis, corvo, "q");
  expect((await queue.getDelayed()).map((job: any) => job.data).sort()).toEqual([
    "other name",
    "retry",
    "schedule",
    "throttled",
  ]);
  for (const key of [{ idempotencyKey: "emails.welcome:ada" }, { uniqueKey: "grace" }]) {
    const { id, duplicate } = await corvo.enqueue("q", "from a switched producer", key);
    expect(duplicate).toBe(true);
    await corvo.cancel(id);
  }
  await advance(hour);
  for (const payload of ["plain", "changed"]) {
    expect(await corvoTake()).toEqual([]);
    await advance(day);
    const job = await corvoNext();
    expect(job.payload).toBe(payload);
    await corvo.ack(job.id);
  }
  expect(await corvo.queue("q")).toMatchObject({ pending: 0, scheduled: 0 });
});

const nestSource =
  guide.code("CorvoModule.forRoot") + readFileSync(join(import.meta.dirname, "with_nestjs.mts"), "utf8");

async function runNestApplication(): Promise<void> {
  const outfile = join(temporaryDirectory(), "main.mjs");
  symlinkSync(join(folder, "node_modules"), join(outfile, "../node_modules"));
  const decorators = { legacyDecorator: true, decoratorMetadata: true };
  const { code } = await transform(nestSource, {
    jsc: { target: "es2022", parser: { syntax: "typescript", decorators: true }, transform: decorators },
  });
  // The SDK is bundled so that it finds the same copy of NestJS as the application.
  const stdin = { contents: code, resolveDir: import.meta.dirname };
  await build({ stdin, outfile, bundle: true, platform: "node", format: "esm", external: ["@nestjs/*"] });
  const env = { ...process.env, CORVO_SERVER: servers.url, CORVO_API_KEY: servers.apiKey };
  const { stdout } = await run(process.execPath, [outfile, JSON.stringify(connection)], { env, timeout: 120_000 });
  const [inBullMq, inCorvo] = JSON.parse(stdout);
  both(inBullMq, inCorvo, ["Sent a welcome email to ada", 1]);
}

compare("both NestJS modules work in one application", ["`@Processor"], runNestApplication, nestSource);
