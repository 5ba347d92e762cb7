import { Worker } from "node:worker_threads";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeEnqueueRequest, encodeFetchRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { formatJobId, isRefusal, shardOfQueue, Verb } from "@corvo/protocol";
import { type Command, internalCommand, type WaitingFetch } from "@corvo/replica";
import { ArchiveDamaged } from "@corvo/storage";
import { afterEach, beforeAll, describe, expect, test, vi } from "vitest";
import { resolveServerOptions } from "../src/index.js";
import { openShards } from "../src/shards/open.js";
import type { Shard } from "../src/shards/shard.js";
import { ShardStopped } from "../src/shards/thread/errors.js";
import { Link } from "../src/shards/thread/link.js";
import { compileCore } from "../src/startup/replica.js";
import { cleanUps } from "./clean-up.js";
import { serve, type TestServer, temporaryDirectory } from "./harness.js";
import { Stream } from "./lifecycle-stream.js";
import { smallFiles, withThreads } from "./small-files.js";

afterEach(() => void vi.restoreAllMocks());

/** Names of queues in one shard of several. */
function queuesIn(shard: number, shards: number, prefix: string, count = 1): string[] {
  const names = Array.from({ length: 20 + count * shards * 2 }, (_, n) => `${prefix}-${n}`);
  return names.filter((name) => shardOfQueue(Buffer.from(name), shards) === shard).slice(0, count);
}

function enqueue(queue: string): Command {
  const w = new Writer(64);
  encodeEnqueueRequest(w, { queue });
  return internalCommand(Verb.ENQUEUE, w.copy());
}

/** The second of two shards. */
async function inThread() {
  const flags = { "data-dir": temporaryDirectory(), "raft-shards": "2", "read-view": "false" };
  const options = resolveServerOptions({ ...flags, ...smallFiles, ...withThreads }, {});
  const silent = (): void => {};
  const log = { debug: silent, info: silent, warn: silent, error: silent };
  const fatal: unknown[] = [];
  const { shards, close } = await openShards({ options, log, core: compileCore(), onFatal: (why) => fatal.push(why) });
  cleanUps.push(close);
  return { shard: shards[1], close, fatal };
}

const block = (ms: number) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

describe("a shard in another thread", () => {
  let shard: Shard;
  beforeAll(async () => {
    ({ shard } = await inThread());
  });

  /** Resolves with the number of jobs that it got. `onSleep` is called each time when it waits. */
  function fetch(queue: string, onSleep: (waiting: WaitingFetch) => void): Promise<number> {
    const w = new Writer(64);
    encodeFetchRequest(w, { queues: [queue], workerId: "w", leaseDuration: 3600 });
    return new Promise((resolve, refused) => {
      const reply = { answer: (_: unknown, jobs: number) => resolve(jobs), none: () => resolve(0), refused };
      shard.replica.fetch(internalCommand(Verb.FETCH, w.copy()), [queue], 60_000, reply, onSleep);
    });
  }

  test("does not change while one task of the main thread reads it", async () => {
    const { engine } = shard.replica;
    const before = engine.liveJobs;
    const added = shard.replica.call(enqueue(queuesIn(1, 2, "held")[0]));
    expect(engine.liveJobs).toBe(before); // this read brings the command there
    await undefined;
    block(100);
    expect(engine.liveJobs).toBe(before);
    await added;
    expect(engine.liveJobs).toBe(before + 1);
  });

  test("lists more queues than one result has", async () => {
    const queues = queuesIn(1, 2, "many", 600);
    await Promise.all(queues.map((queue) => shard.replica.call(enqueue(queue))));
    const listed = Array.from(shard.replica.engine.eachQueue(), ({ name }) => name);
    expect(listed.filter((name) => name.startsWith("many"))).toEqual(queues);
  });

  test("forgets a walk through the usage when it ends, and a list when its reader leaves", async () => {
    const { engine } = shard.replica;
    await Promise.all(queuesIn(1, 2, "unread", 300).map((queue) => shard.replica.call(enqueue(queue))));
    const told = vi.spyOn(Link.prototype, "tell");
    const walk = engine.usageWalk(0, "queue");
    expect(walk.step(1000)).toBe(true);
    for (const _ of engine.eachQueue()) break;
    expect(told.mock.calls.map(([name]) => name)).toEqual(["forget", "forget"]);
    expect([walk.groups.size, walk.totals.count, walk.restarts]).toEqual([0, 0, 0]);
  });

  test("throws errors of the same class", async () => {
    const cause = await shard.archive.read({ segment: 77, offset: 0 }).catch((error) => error);
    expect(cause).toBeInstanceOf(ArchiveDamaged);
    expect(cause.name).toBe("ArchiveDamaged");
  });

  test("wakes a fetch for a job that came before it began to wait", async () => {
    const [queue] = queuesIn(1, 2, "early");
    await shard.replica.call(enqueue(queue));
    const byDeadline = await new Promise((woken) => shard.replica.longPolls.wait([queue], 60_000, woken));
    expect(byDeadline).toBe(false);
  });

  test("gives a job to the next fetch if the first one leaves while its wake-up is on the way", async () => {
    const [queue] = queuesIn(1, 2, "left");
    const first = await new Promise<WaitingFetch>((asleep) => void fetch(queue, asleep));
    let second: Promise<number> | undefined;
    await new Promise((asleep) => {
      second = fetch(queue, asleep);
    });
    shard.replica.submit(enqueue(queue), { answer: () => void first.cancel(), refused() {} });
    expect(await second).toBe(1);
  });

  test("does not look up a finished job for a caller that has lost its access", async () => {
    const w = new Writer(64);
    encodeEnqueueRequest(w, { queue: queuesIn(1, 2, "lost")[0], dependsOn: ["job_18ea0fd52f904a400000000001"] });
    const answer = shard.replica.call({ ...internalCommand(Verb.ENQUEUE, w.copy()), mayGoOn: () => false });
    shard.accessChanged();
    expect(await answer).toMatchObject({ message: expect.stringContaining("access of the caller has changed") });
  });
});

test("a shard that has stopped refuses commands, and reads say why they fail", async () => {
  const { shard, close, fatal } = await inThread();
  const added = shard.replica.call(enqueue(queuesIn(1, 2, "last")[0]));
  await close();
  expect(isRefusal(await added)).toBe(false);
  expect(await shard.replica.call(enqueue("late"))).toMatchObject({ reason: "SHUTTING_DOWN" });
  expect(() => shard.replica.engine.liveJobs).toThrow(ShardStopped);
  expect(fatal).toEqual([]);
});

test("the end of a thread is fatal, and nothing waits for it", async () => {
  const { shard, close, fatal } = await inThread();
  const posted = vi.spyOn(Worker.prototype, "postMessage");
  shard.facts();
  await (posted.mock.contexts[0] as Worker).terminate();
  expect(String(fatal)).toContain("the thread of shard 1 has ended");
  expect(() => shard.replica.engine.liveJobs).toThrow(ShardStopped);
  await close();
});

test("the main thread waits for no other one on the path of jobs, also after a job has moved", async () => {
  const { rest, rpc } = await serve({ "raft-shards": "3", "idle-fetch-sleep": "10ms" });
  const queues = [0, 1, 2].map((shard) => queuesIn(shard, 3, "hot")[0]);
  const worker = { workerId: "w", leaseDuration: 3600 };
  const stream = new Stream(rpc.worker);
  const work = async (round: string): Promise<void> => {
    for (const [i, names] of [[queues[1]], queues].entries()) {
      const requestId = (what: string): string => `${round} ${i} ${what}`;
      await rpc.worker.enqueue({ queue: queues[1], requestId: requestId("add"), idempotencyKey: requestId("key") });
      const { jobId, fence } = await rpc.worker.fetch({ queues: names, ...worker, requestId: requestId("fetch") });
      await rpc.worker.heartbeat({ jobs: { [jobId]: { fence } } });
      await rpc.worker.ack({ jobId, fence, requestId: requestId("ack") });
      await stream.ask({ retryId: requestId("jobs"), enqueues: names.map((queue) => ({ queue })) });
      const { jobs } = await stream.ask({ retryId: requestId("lease"), queues: names, ...worker, fetchCount: 9 });
      const acks = jobs.map(({ jobId, fence }) => ({ jobId, fence }));
      const last = await stream.ask({ retryId: requestId("end"), queues: names, ...worker, fetchCount: 9, acks });
      expect(last.acked).toBeGreaterThanOrEqual(names.length);
    }
  };
  await work("first"); // the deliverers of webhooks read theirs once
  const calls = vi.spyOn(Link.prototype, "call");
  // Timers use other parts than the engine once a second.
  const reads = (): unknown[] => calls.mock.calls.filter(([name]) => name !== "use");
  await work("before");
  expect(reads()).toEqual([]);
  const moved = await rest.add(queues[2]);
  expect((await rest.post(`jobs/${moved}/move`, { queue: queues[1] })).status).toBe(200);
  expect(reads()).not.toEqual([]);
  calls.mockClear();
  await work("after");
  expect(reads()).toEqual([]);
  expect((await rest.job(moved)).state).toBe("completed");
  stream.end();
});

describe("the number of waits for other threads does not grow with", () => {
  const [first, second] = [1, 2].map((shard) => queuesIn(shard, 3, "items")[0]);
  /** Their IDs name the shard of the first queue. */
  const unknown = Array.from({ length: 500 }, (_, i) => formatJobId(1.7e12, 3 * (1000 + i) + 1));
  let server: TestServer;
  beforeAll(async () => {
    server = await serve({ "raft-shards": "3", "read-view": "false" });
    const moved = await server.rest.add(second);
    await server.rest.post(`jobs/${moved}/move`, { queue: first });
  });

  async function waitsOf(request: () => Promise<unknown>): Promise<number> {
    const calls = vi.spyOn(Link.prototype, "call");
    await request();
    return calls.mock.calls.filter(([name]) => name !== "use").length;
  }

  test("dependencies", async () => {
    const jobs = unknown.map((id) => ({ queue: second, dependsOn: [id] }));
    expect(await waitsOf(() => server.rpc.worker.enqueueBatch({ jobs }))).toBeLessThan(50);
  });

  test("batches", async () => {
    const jobs = unknown.map((id) => ({ queue: second, batchId: id.replace("job_", "batch_").replace(/.$/, "0") }));
    expect(await waitsOf(() => server.rpc.worker.enqueueBatch({ jobs }).catch(() => {}))).toBeLessThan(50);
  });

  test("acknowledgements and heartbeats of jobs that are not live", async () => {
    const { worker } = server.rpc;
    const acks = unknown.map((jobId) => ({ jobId }));
    const stream = new Stream(worker);
    const waits = await waitsOf(async () => {
      await worker.ackBatch({ items: acks });
      await worker.heartbeat({ jobs: Object.fromEntries(unknown.map((id) => [id, {}])) });
      await stream.ask({ acks });
    });
    stream.end();
    expect(waits).toBeLessThan(50);
  });

  test("the jobs of a bulk operation in the background", async () => {
    const start = async (): Promise<void> => {
      const { status } = await server.rest.post("jobs/bulk", { action: "cancel", job_ids: unknown, async: true });
      expect(status).toBe(202);
    };
    expect(await waitsOf(start)).toBeLessThan(50);
  });
});
