import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeBulkStartCommand } from "@corvo/gen/corvo/internal/v1/bulk_fast.js";
import { encodeMoveJobRequest, encodeRetryJobRequest } from "@corvo/gen/corvo/v1/job_fast.js";
import { encodePutScheduleRequest, encodeRunScheduleRequest } from "@corvo/gen/corvo/v1/schedule_fast.js";
import { encodeSetWebhookRequest } from "@corvo/gen/corvo/v1/webhook_fast.js";
import {
  encodeAckRequest,
  encodeCommitRequest,
  encodeEnqueueBatchRequest,
  encodeEnqueueRequest,
  encodeFailRequest,
  encodeFetchRequest,
  encodeLifecycleStreamRequest,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  EnqueueResponseSchema,
  FetchResponseSchema,
  HeartbeatRequestSchema,
  LifecycleStreamResponseSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { type Answer, Bench } from "./kit.js";

/** Tags stay in memory, unlike a payload of this size. */
const tagsJson = JSON.stringify({ filler: "x".repeat(10_000) });

function send(bench: Bench, namespace: string | undefined, verb: Verb, write: (w: Writer) => void): Answer {
  const w = new Writer();
  write(w);
  return bench.apply({ verb, namespace, body: w.copy() });
}
const enqueue = (bench: Bench, namespace: string | undefined, queue = "mail"): string => {
  const { bytes, refusal } = send(bench, namespace, Verb.ENQUEUE, (w) => encodeEnqueueRequest(w, { queue, tagsJson }));
  return bytes ? fromBinary(EnqueueResponseSchema, bytes).jobId : refusal!.reason;
};

test("a namespace adds jobs while it holds at most what is free, and others go on", () => {
  const bench = new Bench();
  for (let i = 0; i < 10; i++) enqueue(bench, "acme");
  enqueue(bench, "default");
  bench.freeMemoryBytes = 50_000;
  const { refusal } = send(bench, "acme", Verb.ENQUEUE, (w) => encodeEnqueueRequest(w, { queue: "other" }));
  expect(refusal).toMatchObject({ code: "resource_exhausted", reason: "MEMORY_FULL", retryAfterMs: 1000 });
  expect(refusal?.message).toContain(
    "Namespace acme has 1 MiB of unfinished jobs, which uses up its share of the memory",
  );
  expect([enqueue(bench, "beta"), enqueue(bench, "default")]).toEqual([
    expect.stringMatching(/^job_/),
    expect.stringMatching(/^job_/),
  ]);
  // An administrator adds jobs for the namespace of their queue.
  expect([enqueue(bench, undefined, "acme::mail"), enqueue(bench, undefined, "beta::mail")]).toEqual([
    "MEMORY_FULL",
    expect.stringMatching(/^job_/),
  ]);
  bench.freeMemoryBytes = undefined;
  expect(enqueue(bench, "acme")).toMatch(/^job_/);
});

test("default alone may use all memory, and nobody more than that", () => {
  const bench = new Bench();
  for (let i = 0; i < 10; i++) enqueue(bench, "default");
  bench.freeMemoryBytes = 1;
  expect(enqueue(bench, "default", "second")).toMatch(/^job_/);
  bench.freeMemoryBytes = 0;
  expect(enqueue(bench, "default", "third")).toBe("MEMORY_FULL");
});

test.each([1, 7, 40])("a flood in lists of %i jobs leaves the last part of the memory to other queues", (length) => {
  const bench = new Bench();
  bench.memoryLimitBytes = 1_000_000;
  const jobs = Array.from({ length }, () => ({ queue: "flood", tagsJson }));
  const w = new Writer();
  encodeEnqueueBatchRequest(w, { jobs });
  // The lists share one entry, and with it the leader's measurement.
  const answers = bench.applyAll(Array.from({ length: 100 }, () => ({ verb: Verb.ENQUEUE_BATCH, body: w.copy() })));
  expect(answers.at(-1)?.refusal?.reason).toBe("MEMORY_FULL");
  expect(bench.engine.memoryOf("")).toBeGreaterThan(800_000);
  expect(enqueue(bench, "default", "password-resets")).toMatch(/^job_/);
});

test("the children of a commit may use the reserve, but not all of it", () => {
  const bench = new Bench();
  for (let i = 0; i < 20; i++) enqueue(bench, "default");
  const { bytes } = send(bench, "default", Verb.FETCH, (w) => encodeFetchRequest(w, { queues: ["mail"] }));
  const request = {
    jobId: fromBinary(FetchResponseSchema, bytes!).jobId,
    keep: true,
    jobs: [{ queue: "mail", tagsJson }],
  };
  bench.memoryLimitBytes = bench.engine.memoryOf("");
  const commit = () => send(bench, "default", Verb.COMMIT, (w) => encodeCommitRequest(w, request)).refusal?.reason;
  expect([commit(), commit(), commit(), commit()]).toEqual([undefined, undefined, undefined, "MEMORY_FULL"]);
});

test("no other way of adding jobs goes around the share", () => {
  const bench = new Bench();
  const done = enqueue(bench, "acme");
  send(bench, "acme", Verb.FETCH, (w) => encodeFetchRequest(w, { queues: ["mail"] }));
  send(bench, "acme", Verb.ACK, (w) => encodeAckRequest(w, { jobId: done }));
  const slot = { name: "often", cron: "@every 1s", job: { queue: "mail", tagsJson } };
  send(bench, "acme", Verb.PUT_SCHEDULE, (w) => encodePutScheduleRequest(w, slot));
  bench.freeMemoryBytes = 100;
  const one = { queue: "mail", tagsJson };
  const refusals = [
    send(bench, "acme", Verb.ENQUEUE_BATCH, (w) => encodeEnqueueBatchRequest(w, { jobs: [one] })),
    send(bench, "acme", Verb.RUN_SCHEDULE, (w) => encodeRunScheduleRequest(w, { name: "often" })),
    send(bench, "acme", Verb.RETRY, (w) => encodeRetryJobRequest(w, { jobId: done })),
  ].map(({ refusal }) => refusal?.reason);
  expect(refusals).toEqual(["MEMORY_FULL", "MEMORY_FULL", "MEMORY_FULL"]);
  const frame = send(bench, "acme", Verb.LIFECYCLE, (w) => encodeLifecycleStreamRequest(w, { enqueues: [one] }));
  expect(fromBinary(LifecycleStreamResponseSchema, frame.bytes!).error).toContain("its share of the memory");
  bench.nowMs += 1500;
  bench.apply({ verb: Verb.TICK });
  expect(bench.engine.liveJobs).toBe(0);
});

test("memory is counted for the namespace in which a job is, over moves, restores and its end", async () => {
  const bench = new Bench();
  const id = enqueue(bench, "acme");
  const bytes = bench.engine.memoryOf("acme");
  expect(bytes).toBeGreaterThan(10_000);
  const target = { jobId: id, queue: "beta::mail" };
  expect(send(bench, undefined, Verb.MOVE, (w) => encodeMoveJobRequest(w, target)).refusal).toBeUndefined();
  const movedBytes = bytes + 16; // The job now has a document, which says when it was moved.
  expect([bench.engine.memoryOf("acme"), bench.engine.memoryOf("beta")]).toEqual([0, movedBytes]);
  const restored = await bench.restored();
  expect(restored.memoryOf("beta")).toBe(movedBytes);
  restored.checkInvariants();
  send(bench, "beta", Verb.FETCH, (w) => encodeFetchRequest(w, { queues: ["mail"] }));
  send(bench, "beta", Verb.ACK, (w) => encodeAckRequest(w, { jobId: id }));
  expect(bench.engine.memoryOf("beta")).toBe(0);
});

test("live jobs of a namespace with too much memory get no longer texts, keep what they have, and can end", () => {
  const bench = new Bench();
  for (let i = 0; i < 10; i++) enqueue(bench, "acme");
  const take = (queue: string): string => {
    const { bytes } = send(bench, "acme", Verb.FETCH, (w) => encodeFetchRequest(w, { queues: [queue] }));
    return fromBinary(FetchResponseSchema, bytes!).jobId;
  };
  const beat = (jobId: string, size: number): string => {
    const checkpointJson = JSON.stringify({ at: "x".repeat(size) });
    const value = { jobs: { [jobId]: { checkpointJson } } };
    const body = toBinary(HeartbeatRequestSchema, create(HeartbeatRequestSchema, value));
    const { refusal } = bench.apply({ verb: Verb.HEARTBEAT, namespace: "acme", body });
    return refusal ? `${refusal.reason} ${refusal.field?.split(".").pop()}` : "ok";
  };
  const [one, two] = [take("mail"), take("mail")];
  expect(beat(one, 900)).toBe("ok");
  const memoryOf = (): number => bench.engine.memoryOf("acme");
  bench.freeMemoryBytes = memoryOf() / 2 + 1000; // no new jobs, but data for those that run
  expect([enqueue(bench, "acme"), beat(two, 500)]).toEqual(["MEMORY_FULL", "ok"]);
  bench.freeMemoryBytes = 1000;
  expect([beat(one, 900), beat(one, 901), beat(two, 501), beat(two, 10)]).toEqual([
    "ok",
    "MEMORY_FULL checkpoint_json",
    "MEMORY_FULL checkpoint_json",
    "ok",
  ]);
  expect(beat(two, 5000)).toBe("ok"); // A checkpoint of this size takes no memory.
  const before = memoryOf();
  const error = "e".repeat(50_000);
  send(bench, "acme", Verb.FAIL, (w) => encodeFailRequest(w, { jobId: one, error, backtrace: error }));
  expect(memoryOf() - before).toBeLessThan(1000);
  expect(send(bench, "acme", Verb.ACK, (w) => encodeAckRequest(w, { jobId: two })).refusal).toBeUndefined();
  bench.engine.checkInvariants();
});

test("an agent job that goes on keeps only its last iteration while its namespace has too much memory", () => {
  const bench = new Bench();
  for (let i = 0; i < 10; i++) enqueue(bench, "acme");
  const job = { queue: "agent", agent: { maxIterations: 100 } };
  const added = send(bench, "acme", Verb.ENQUEUE, (w) => encodeEnqueueRequest(w, job));
  const { jobId } = fromBinary(EnqueueResponseSchema, added.bytes!);
  const goOn = (size: number): string | undefined => {
    send(bench, "acme", Verb.FETCH, (w) => encodeFetchRequest(w, { queues: ["agent"] }));
    const checkpointJson = JSON.stringify({ at: "x".repeat(size) });
    const ack = { jobId, agentStatus: "continue", checkpointJson };
    return send(bench, "acme", Verb.ACK, (w) => encodeAckRequest(w, ack)).refusal?.reason;
  };
  for (let i = 0; i < 5; i++) expect(goOn(900)).toBeUndefined();
  const before = bench.engine.memoryOf("acme");
  bench.freeMemoryBytes = 1000;
  expect([goOn(1000), goOn(900)]).toEqual(["MEMORY_FULL", undefined]);
  expect(bench.engine.memoryOf("acme")).toBeLessThan(before - 4 * 900);
  bench.engine.checkInvariants();
});

test("the jobs of default alone may grow beyond the limit by a third", () => {
  const bench = new Bench();
  for (let i = 0; i < 10; i++) enqueue(bench, "default");
  const { bytes } = send(bench, "default", Verb.FETCH, (w) => encodeFetchRequest(w, { queues: ["mail"] }));
  const { jobId } = fromBinary(FetchResponseSchema, bytes!);
  /** Returns the size of the stored progress. Progress without room is dropped, and the lease is still renewed. */
  const beat = (size: number): number => {
    const value = { jobs: { [jobId]: { progressJson: JSON.stringify({ at: "x".repeat(size) }) } } };
    const body = toBinary(HeartbeatRequestSchema, create(HeartbeatRequestSchema, value));
    expect(bench.apply({ verb: Verb.HEARTBEAT, namespace: "default", body }).refusal).toBeUndefined();
    return bench.shown(jobId)!.progressJson.length;
  };
  bench.freeMemoryBytes = -20_000;
  expect(beat(1000)).toBe(1009);
  bench.freeMemoryBytes = -30_000;
  expect(beat(2000)).toBe(1009);
});

test("events for the webhooks of a namespace take no memory that it does not have", () => {
  const bench = new Bench();
  const webhook = { url: "http://example.com", enabled: true, namespace: "acme" };
  send(bench, "acme", Verb.SET_WEBHOOK, (w) => encodeSetWebhookRequest(w, webhook));
  enqueue(bench, "acme");
  const { pending } = bench.engine.webhooks()[0];
  expect(pending).toBeGreaterThan(0);
  bench.freeMemoryBytes = 100;
  send(bench, "acme", Verb.FETCH, (w) => encodeFetchRequest(w, { queues: ["mail"] }));
  expect(bench.engine.webhooks()[0]).toMatchObject({ pending, dropped: 1 });
});

test("no namespace takes all bulk operations", () => {
  const bench = new Bench();
  const start = (namespace: string): string => {
    const task = { action: "cancel", total: 1, blocks: [new Uint8Array(8)] };
    const { refusal } = send(bench, namespace, Verb.BULK_START, (w) => encodeBulkStartCommand(w, task));
    return refusal?.reason ?? "started";
  };
  const started = Array.from({ length: 10 }, () => start("acme")).filter((one) => one === "started");
  expect([started.length, start("acme"), start("beta"), start("default")]).toEqual([
    8,
    "OVERLOADED",
    "started",
    "started",
  ]);
});
