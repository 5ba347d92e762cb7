import { create, type DescMessage, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { PurgeCommandSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { CancelJobRequestSchema, MoveJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { QueueService } from "@corvo/gen/corvo/v1/queue_pb.js";
import { StorageService } from "@corvo/gen/corvo/v1/storage_pb.js";
import {
  AckRequestSchema,
  EnqueueRequestSchema,
  EnqueueResponseSchema,
  FetchRequestSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { findVerb, parseJobId, Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import type { State } from "../src/core/state.js";
import { JobState } from "../src/core/tables/job-table.js";
import { Dice } from "./dice.js";
import { Bench } from "./kit.js";

const hourMs = 3_600_000;
const defaults = { completedMs: BigInt(hourMs), deadMs: BigInt(hourMs), cancelledMs: BigInt(hourMs) };
/** Makes a few jobs behave like a large archive. */
const shared = { sharedLedgersFrom: 0, archiveSegmentBytesMax: 4000 };
const names = (count: number) => Array.from({ length: count }, (_, i) => `q${i}`);
const text = (bytes: number) => JSON.stringify("x".repeat(bytes));

class Server extends Bench {
  get state(): State {
    return (this.engine as unknown as { state: State }).state;
  }
  cohortsOf(queue: string): number {
    return this.state.queues.byName.get(queue)!.cohorts.flat().length;
  }
  send<S extends DescMessage>(verb: number, schema: S, request: MessageInitShape<S>): Uint8Array {
    const { bytes, refusal } = this.apply({ verb: verb as Verb, body: toBinary(schema, create(schema, request)) });
    if (refusal !== undefined) throw new Error(refusal.message);
    return bytes!;
  }
  add(queue: string, payloadJson = "{}", callbackUrl = ""): string {
    const response = this.send(Verb.ENQUEUE, EnqueueRequestSchema, { queue, payloadJson, callbackUrl });
    return fromBinary(EnqueueResponseSchema, response).jobId;
  }
  act(verb: Verb, jobId: string): string {
    this.send(verb, CancelJobRequestSchema, { jobId });
    return jobId;
  }
  cancelled(queue: string, payloadJson?: string): string {
    return this.act(Verb.CANCEL, this.add(queue, payloadJson));
  }
  complete(queue: string, jobId = this.add(queue)): string {
    this.send(Verb.FETCH, FetchRequestSchema, { queues: [queue], workerId: "w" });
    this.send(Verb.ACK, AckRequestSchema, { jobId });
    return jobId;
  }
  setRetention(request: MessageInitShape<typeof setRetention.input>): void {
    this.send(findVerb(setRetention)!, setRetention.input, request);
  }
  /** Lets time pass, and purges like the leader. Returns whether that took a log entry. */
  expire(afterMs: number, retention: object = {}): boolean {
    this.nowMs += afterMs;
    const request = create(PurgeCommandSchema, { retention: { ...defaults, ...retention } });
    const body = toBinary(PurgeCommandSchema, request);
    const isNeeded = this.engine.wouldPurge(body, this.nowMs);
    if (isNeeded) this.apply({ verb: Verb.PURGE, body });
    this.engine.checkInvariants();
    return isNeeded;
  }
  exist(...ids: string[]): boolean[] {
    return ids.map((id) => this.job(id) !== undefined);
  }
}
const { setRetention } = StorageService.method;

test("each queue and state has its own retention, and a purge is needed only when something expires", async () => {
  const server = new Server();
  server.setRetention({ name: "short", completedMs: 1000n });
  server.setRetention({ name: "short", deadMs: 5n });
  const ids = [server.complete("short"), server.cancelled("short"), server.complete("other")];
  expect([server.expire(0), server.expire(1000)]).toEqual([true, false]);
  expect(server.exist(...ids)).toEqual([true, true, true]);
  expect([server.expire(1), server.expire(1000)]).toEqual([true, false]);
  expect(server.exist(...ids)).toEqual([false, true, true]);
  expect(server.engine.queues()[1]).toMatchObject({
    completed: 0,
    cancelled: 1,
    retention: { completedMs: 1000, deadMs: 5, cancelledMs: undefined },
  });
  expect((await server.restored()).contentDigest()).toBe(server.engine.contentDigest());
  server.expire(hourMs);
  expect(server.exist(...ids)).toEqual([false, false, false]);
  expect([server.engine.archiveSegments, server.engine.archiveUsage.finishedBytes]).toEqual([[], 0]);
});

test("a restored replica purges to the same state, although it lists the queues in another order", async () => {
  const server = new Server();
  server.keepLog = true;
  for (const queue of ["a", "b"]) server.cancelled(queue);
  server.send(Verb.DESTROY_QUEUE, QueueService.method.destroyQueue.input, { name: "a" });
  server.cancelled("c");
  server.expire(2 * hourMs);
  expect(await server.differsAfterRestart()).toBeUndefined();
});

test.each([{}, shared])(
  "a job never expires early, and at most half a percent of its retention late: %o",
  (options) => {
    const server = new Server(options);
    server.cancelled("other");
    server.expire(0);
    const ended: [id: string, atMs: number][] = [];
    for (let step = 0; step < 40; step++) {
      ended.push([server.cancelled("q"), server.nowMs]);
      server.expire(5000);
    }
    server.expire(hourMs - 250_000);
    for (let step = 0; step < 60; step++) {
      server.expire(5000);
      for (const [id, atMs] of ended) {
        const ageMs = server.nowMs - atMs;
        if (ageMs <= hourMs || ageMs > hourMs * 1.005) expect(server.exist(id)).toEqual([ageMs <= hourMs]);
      }
    }
  },
);

test("a limit in bytes deletes the oldest finished jobs, of one queue or of all", () => {
  const server = new Server();
  server.setRetention({ name: "limited", maxBytes: 5000n });
  const payload = JSON.stringify("x".repeat(400));
  const [other, pending] = [server.cancelled("other", payload), server.add("limited", payload)];
  const ids = Array.from({ length: 30 }, () => server.cancelled("limited", payload));
  server.expire(0);
  const { cancelled, finishedBytes } = server.engine.queues()[0];
  expect(finishedBytes).toBeLessThanOrEqual(5000);
  expect(finishedBytes).toBeGreaterThan(4400);
  expect(server.exist(...ids)).toEqual(ids.map((_, i) => i >= ids.length - cancelled));
  expect(server.exist(other, pending)).toEqual([true, true]);
  server.expire(0, { maxBytes: 1200n, shardMaxBytes: 1200n });
  expect(server.exist(other, pending, ...ids.slice(-3))).toEqual([false, true, false, true, true]);
});

test("the server's limit in bytes deletes jobs of the namespaces that use the most", async () => {
  const server = new Server();
  server.keepLog = true;
  const limit = { maxBytes: 10_000n, shardMaxBytes: 10_000n };
  const payload = JSON.stringify("x".repeat(400));
  const finish = (queue: string, count: number) =>
    Array.from({ length: count }, () => server.cancelled(queue, payload));
  server.add("q");
  server.expire(0, limit);
  const modest = finish("modest::q", 2);
  finish("q", 20);
  for (const queue of ["flood::a", "flood::b"]) finish(queue, 30);
  server.expire(0, limit);
  expect(server.exist(...modest)).toEqual([true, true]);
  const kept = Object.fromEntries(server.engine.queues().map(({ name, cancelled }) => [name, cancelled]));
  expect(kept).toEqual({ "modest::q": 2, q: 9, "flood::a": 0, "flood::b": 9 });
  expect(server.engine.archiveUsage.finishedBytes).toBeLessThanOrEqual(10_000);
  expect(await server.differsAfterRestart()).toBeUndefined();
});

test("the old record of a job stays invalid when an earlier cohort could grow past it", () => {
  const server = new Server();
  server.setRetention({ name: "q", completedMs: 0n, cancelledMs: BigInt(10 * hourMs) });
  const [older, moved] = [server.cancelled("q"), server.cancelled("other")];
  server.nowMs += hourMs / 2;
  const jobId = server.cancelled("q");
  const { seq40: seq } = parseJobId(jobId)!;
  const old = server.archive.records.get(seq)!;
  server.complete("q", server.act(Verb.RETRY, jobId));
  server.send(Verb.MOVE, MoveJobRequestSchema, { jobId: moved, queue: "q" });
  server.expire(1001);
  server.archive.records.set(seq, old); // Compaction has erased the new record.
  expect(server.exist(older, moved, jobId)).toEqual([true, true, false]);
  expect(() => server.act(Verb.DELETE, jobId)).toThrow(/not found/);
});

test("a limit in bytes that is set after the jobs have finished keeps the newest ones", () => {
  const server = new Server({ archiveSegmentBytesMax: 64 * 1024 * 1024 });
  const payload = JSON.stringify("x".repeat(200_000));
  const ids = Array.from({ length: 30 }, () => server.cancelled("q", payload));
  server.setRetention({ name: "q", maxBytes: 3_000_000n });
  server.expire(0);
  const { cancelled, finishedBytes } = server.engine.queues()[0];
  expect(finishedBytes).toBeLessThanOrEqual(3_000_000);
  expect(finishedBytes).toBeGreaterThan(3_000_000 - 1024 * 1024 - payload.length);
  expect(server.exist(...ids)).toEqual(ids.map((_, i) => i >= ids.length - cancelled));
});

test("segments, marks and tombstones go although an older job stays", () => {
  const server = new Server({ archiveSegmentBytesMax: 1000 });
  server.setRetention({ name: "kept", cancelledMs: BigInt(1000 * hourMs) });
  const kept = server.cancelled("kept");
  for (let i = 0; i < 50; i++) {
    const id = server.act(Verb.CANCEL, server.act(Verb.RETRY, server.cancelled("q")));
    if (i % 2 === 0) server.act(Verb.DELETE, id);
  }
  const { marks, deleted } = server.state;
  expect([marks.used, deleted.used > 1]).toEqual([25, true]);
  server.expire(2 * hourMs);
  server.send(Verb.PURGE, PurgeCommandSchema, { forgetAfterMs: 0n });
  expect([marks.used, deleted.used, server.engine.archiveSegments.length]).toEqual([0, 0, 1]);
  expect(server.exist(kept)).toEqual([true]);
});

test.each(["retried", "moved"])("the old record of a %s job stays invalid after the new one has expired", (how) => {
  const server = new Server();
  server.setRetention({ name: "q", completedMs: 0n });
  server.setRetention({ name: "short", cancelledMs: 0n });
  const [neighbour, jobId] = [server.cancelled("q"), server.cancelled("q")];
  const { seq40: seq } = parseJobId(jobId)!;
  const old = server.archive.records.get(seq)!;
  if (how === "retried") server.complete("q", server.act(Verb.RETRY, jobId));
  else server.send(Verb.MOVE, MoveJobRequestSchema, { jobId, queue: "short" });
  server.expire(1001);
  server.archive.records.set(seq, old); // Compaction has erased the new record.
  expect(server.exist(neighbour, jobId)).toEqual([true, false]);
  expect(() => server.act(Verb.RETRY, jobId)).toThrow(/not found/);
});

test("a pending callback keeps its job from expiring, and the job's record on disk after a deletion", () => {
  const server = new Server();
  server.setRetention({ name: "q", completedMs: 0n });
  const id = server.complete("q", server.add("q", "{}", "https://example.com/done"));
  server.expire(2000);
  expect(server.exist(id)).toEqual([true]);
  server.act(Verb.DELETE, id);
  server.expire(1000);
  expect([server.archive.records.size, server.engine.pinnedSegments, server.expire(1000)]).toEqual([
    1,
    new Set([1]),
    false,
  ]);
});

test("a snapshot has neither the payloads nor the rows of deleted jobs", async () => {
  const server = new Server({ eventsKept: 16 });
  const ids = Array.from({ length: 4000 }, (_, i) => server.add("q", i % 2 === 0 && i < 500 ? '"kept"' : '"secret"'));
  const snapshot = (whileRunning = () => {}): Buffer => {
    const cut = server.engine.cut();
    whileRunning();
    const chunks: Uint8Array[] = [];
    for (let chunk = cut.next(); chunk !== undefined; chunk = cut.next()) chunks.push(chunk);
    cut.release();
    return Buffer.concat(chunks);
  };
  const secrets = ids.filter((_, i) => i % 2 === 1 || i >= 500);
  const count = (bytes: Buffer, text: string) => bytes.toString("latin1").split(text).length - 1;
  for (const id of secrets.splice(0, 1000)) server.act(Verb.DELETE, id);
  const before = snapshot(() => secrets.map((id) => server.act(Verb.DELETE, id)));
  expect(count(before, "secret")).toBe(secrets.length);
  const after = snapshot();
  expect([count(after, "secret"), count(after, "kept")]).toEqual([0, 250]);
  expect(before.length - after.length).toBeGreaterThan(300_000);
  const restored = await server.restored();
  restored.checkInvariants();
  expect(restored.contentDigest()).toBe(server.engine.contentDigest());
});

test.each([200, -200])("setting the clock by %d ms moves the time of a deletion, but invents none", (stepMs) => {
  const server = new Server();
  const jobId = server.add("q");
  server.setClock(stepMs);
  server.add("q");
  expect(server.engine.deletedSinceMs).toBe(0);

  server.act(Verb.DELETE, jobId);
  const { deletedSinceMs } = server.engine;
  server.setClock(stepMs);
  server.add("q");
  expect(server.engine.deletedSinceMs).toBe(deletedSinceMs + stepMs);
});

test("a deletion while the leader looks for quotes gets another erasure", () => {
  const server = new Server();
  const erase = (deletions: number) =>
    server.send(Verb.PURGE, PurgeCommandSchema, { erase: true, checkedDeletions: BigInt(deletions) });
  server.act(Verb.DELETE, server.add("q"));
  const { deletions } = server.engine;
  server.act(Verb.DELETE, server.add("q"));
  erase(deletions);
  expect(server.engine.deletedSinceMs).toBeGreaterThan(0);
  erase(server.engine.deletions);
  expect(server.engine.deletedSinceMs).toBe(0);
});

test("with default settings, more segments stop adding cohorts, and the memory is counted", () => {
  const server = new Server();
  for (const name of names(500)) server.add(name);
  const { archive, queues } = server.state;
  const fillSegments = (count: number) => {
    for (let i = 0; i < count; i++, archive.seal())
      for (const queue of queues.bySerial.values())
        archive.append(1, new Uint8Array(1), server.nowMs, server.nowMs, queue, JobState.dead);
    return { cohorts: server.cohortsOf("q0"), bytes: server.engine.stateBytes };
  };
  const [empty, some, more] = [0, 40, 40].map(fillSegments);
  expect(more.cohorts).toBe(some.cohorts);
  expect(some.bytes - empty.bytes).toBeGreaterThan(500 * some.cohorts * 64);
  expect(more.bytes - some.bytes).toBeLessThan(40 * 1000);
  server.expire(2 * hourMs);
  expect(server.engine.stateBytes - empty.bytes).toBeLessThan(100_000);
});

test("cohorts that share a ledger expire together, so their segments are dropped", () => {
  const server = new Server(shared);
  for (let step = 0; step < 800; step++) {
    server.cancelled(`q${step % 3}`, text(1500));
    server.expire(200, { cancelledMs: 60_000n });
    expect(server.engine.unplacedGarbageBytes).toBe(0);
  }
  expect(server.cohortsOf("q0")).toBeLessThanOrEqual(62);
  expect(server.engine.archiveSegments.length).toBeLessThanOrEqual(156);
});

test("a namespace that keeps the server at its limit does not multiply the cohorts of another", () => {
  const server = new Server(shared);
  for (let step = 0; step < 300; step++) {
    server.cancelled("modest::q");
    server.cancelled("q", text(1500));
    server.expire(0, { maxBytes: 100_000n, shardMaxBytes: 100_000n });
  }
  expect(server.engine.queues()[0]).toMatchObject({ name: "modest::q", cancelled: 300 });
  expect(server.cohortsOf("modest::q")).toBeLessThan(220);
});

test("a purge looks only at the queues that have changed or have something to delete", () => {
  const server = new Server();
  for (const name of names(200)) {
    server.cancelled(name);
    server.nowMs += 1000;
  }
  server.expire(0);
  const visited = new Set<string>();
  for (const queue of server.state.queues.bySerial.values()) {
    const { name, cohorts } = queue;
    Object.defineProperty(queue, "cohorts", { get: () => visited.add(name) && cohorts });
  }
  const visitedBy = (afterMs: number, limit = {}): string[] => {
    visited.clear();
    server.nowMs += afterMs;
    server.send(Verb.PURGE, PurgeCommandSchema, { retention: { ...defaults, ...limit } });
    return [...visited].sort();
  };
  expect(visitedBy(1000)).toEqual([]);
  expect(visitedBy(0, { shardMaxBytes: BigInt(server.engine.archiveUsage.finishedBytes - 1) })).toEqual(["q0", "q1"]);
  expect(visitedBy(hourMs - 198_500)).toEqual(["q1", "q2"]);
  expect(server.engine.finishedJobs).toBe(197);
});

test.each([1, 2])("shared ledgers keep the counts, the limits and the replicas right (seed %d)", async (seed) => {
  const dice = new Dice(seed);
  const server = new Server({ ...shared, sharedLedgersFrom: 10 });
  const limit = { maxBytes: 100_000_000n, shardMaxBytes: 60_000n, cancelledMs: 20_000n };
  const ids: string[] = [];
  let estimates = 0;
  for (let round = 0; round < 40; round++) {
    const follower = await server.restored();
    server.keepLog = true;
    for (let step = 0; step < 15; step++) {
      const name = `${dice.one(["", "acme::"])}q${dice.below(4)}`;
      ids.push(server.cancelled(name, text(dice.one([10, 500, 1500]))));
      const jobId = dice.one(ids.slice(-40));
      const action = server.job(jobId) ? dice.below(30) : -1;
      if (action === 0) server.send(Verb.DESTROY_QUEUE, QueueService.method.destroyQueue.input, { name });
      else if (action === 1) server.setRetention({ name, cancelledMs: BigInt(dice.below(9000)), maxBytes: 8000n });
      else if (action === 2) server.act(Verb.DELETE, jobId);
      else if (action > 26) server.act(Verb.CANCEL, server.act(Verb.RETRY, jobId));
      server.nowMs += dice.below(100);
    }
    server.expire(0, limit);
    const { engine } = server;
    for (const { entry, index } of server.log.splice(0)) follower.apply(entry, index, 1);
    expect(follower.contentDigest()).toBe(engine.contentDigest());
    expect(engine.archiveUsage.finishedBytes).toBeLessThanOrEqual(60_000);
    for (const { finishedBytes, retention } of engine.queues())
      if (retention) expect(finishedBytes).toBeLessThanOrEqual(8000);

    const valid = [...server.archive.records.values()].filter(({ bytes, place }) => engine.ownsArchived(bytes, place));
    expect(valid.length).toBe(engine.finishedJobs);
    const parts = valid.flatMap(({ bytes, place }) => [
      { ...place, length: bytes.length },
      ...engine.valuesOfRecord(bytes),
    ]);
    for (const number of new Set([...engine.archiveSegments, ...parts.map(({ segment }) => segment)])) {
      const bytes = parts.reduce((sum, { segment, length }) => sum + (segment === number ? length + 24 : 0), 0);
      const { bytesMin, bytesMax } = engine.usageOfSegment(number)!;
      expect([bytesMin <= bytes, bytes <= bytesMax]).toEqual([true, true]);
      if (bytesMin < bytesMax) estimates++;
    }
  }
  expect(estimates).toBeGreaterThan(0);
  server.expire(2 * hourMs);
  expect([server.engine.archiveSegments, server.state.archive.bytes]).toEqual([[], 0]);
});

test("a restore without one segment of a shared ledger keeps the jobs in its other segments", () => {
  const server = new Server({ ...shared, archiveSegmentBytesMax: 1000 });
  const ids = ["q", "gone", "q"].map((queue) => server.cancelled(queue, text(600)));
  server.engine.restoredWithoutSegments((segment) => segment === 2);
  server.engine.checkInvariants();
  expect([server.exist(...ids), server.engine.archiveSegments]).toEqual([
    [true, false, true],
    [1, 3],
  ]);
});

test("garbage that a ledger cannot place does not make every purge start a segment", () => {
  const server = new Server(shared);
  server.cancelled("q");
  for (let i = 0; i < 12; i++) server.cancelled("gone", text(600));
  server.send(Verb.DESTROY_QUEUE, QueueService.method.destroyQueue.input, { name: "gone" });
  const { segment } = server.engine.archiveEnd;
  for (let i = 0; i < 5; i++) {
    server.cancelled("q");
    server.expire(1000);
  }
  expect(server.engine.archiveEnd.segment).toBeLessThanOrEqual(segment + 1);
});
