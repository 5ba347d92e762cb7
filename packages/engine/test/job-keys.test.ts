// How long keys identify their jobs and block duplicates. `server/test/job-keys.test.ts` covers access and the API.

import { create, type DescMessage, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { ForgetKeysCommandSchema, ForgetKeysResultSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { RetryJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { ClearQueueRequestSchema } from "@corvo/gen/corvo/v1/queue_pb.js";
import {
  EnqueueRequestSchema,
  EnqueueResponseSchema,
  FetchRequestSchema,
  FetchResponseSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { afterEach, beforeEach, expect, test } from "vitest";
import { keyOfCause } from "../src/lifecycle/stable-keys.js";
import { JobCopies } from "./job-copies.js";
import { Bench } from "./kit.js";

let bench: Bench;
beforeEach(() => void (bench = new Bench()));
afterEach(() => bench.engine.checkInvariants());

function command<S extends DescMessage>(verb: Verb, schema: S, request: MessageInitShape<S>) {
  return { verb, body: toBinary(schema, create(schema, request)) };
}
const enqueue = (options: object) => command(Verb.ENQUEUE, EnqueueRequestSchema, { queue: "q", ...options });
const add = (options: object) => fromBinary(EnqueueResponseSchema, bench.apply(enqueue(options)).bytes!).jobId;
const fetch = () =>
  fromBinary(FetchResponseSchema, bench.apply(command(Verb.FETCH, FetchRequestSchema, { queues: ["q"] })).bytes!);
const onJob = (verb: Verb, jobId: string) => command(verb, RetryJobRequestSchema, { jobId });
const complete = () => bench.apply(onJob(Verb.ACK, fetch().jobId));
const find = (uniqueKey: string) => bench.engine.jobIdOfKey({ queue: "q", uniqueKey });
const findOnce = () => bench.engine.jobIdOfKey(once);
/** Returns the reason of the error, if there is one. */
const act = (verb: Verb, job: string) => bench.apply(onJob(verb, job)).refusal?.reason;

function passDays(days: number): void {
  bench.nowMs += days * 86_400_000;
  bench.applyAll([]);
}

const once = { idempotencyKey: "k" };

test("an idempotency key lasts while its job is unfinished, and again after a retry", () => {
  const id = add(once);
  passDays(30);
  expect(add(once)).toBe(id);
  act(Verb.CANCEL, id);
  passDays(3);
  act(Verb.RETRY, id);
  passDays(30);
  expect(add(once)).toBe(id);
  complete();
  expect(findOnce()).toBe(id);
  expect(add(once)).not.toBe(id);
  expect(act(Verb.RETRY, id)).toBe("ALREADY_EXISTS");
});

test("the keys of codeQ and of absorbed requests last for exactly one day", () => {
  const task = { idempotencyKey: "task", idempotencyFixed: true };
  const ids = [add(task), add({ uniqueKey: "u" })];
  expect([add(task), add({ ...once, uniqueKey: "u" })]).toEqual(ids);
  passDays(1);
  expect(new Set([...ids, add(task), add(once)]).size).toBe(4);
});

test.each([
  ["waiting", "ID", true],
  ["waiting", "queue", true],
  ["cancelled", "ID", true],
  ["running", "ID", false],
  ["completed", "ID", false],
])("deleting a %s job by its %s releases its idempotency key: %s", (state, by, isReleased) => {
  const id = add(once);
  if (state === "cancelled") act(Verb.CANCEL, id);
  if (state === "running") fetch();
  if (state === "completed") complete();
  if (by === "queue") bench.apply(command(Verb.CLEAR_QUEUE, ClearQueueRequestSchema, { name: "q" }));
  if (by === "ID") act(Verb.DELETE, id);
  expect(add(once) !== id).toBe(isReleased);
});

test("a free key identifies a completed job for a day and a cancelled job for a week, also after a restore", async () => {
  const [done, cancelled] = [add({ uniqueKey: "a" }), add({ uniqueKey: "b" })];
  complete();
  act(Verb.CANCEL, cancelled);
  bench.engine = await bench.restored();
  const found = () => [find("a"), find("b")];
  expect(found()).toEqual([done, cancelled]);
  passDays(1);
  expect(found()).toEqual(["", cancelled]);
  passDays(6);
  expect(found()).toEqual(["", ""]);
});

test("remembered keys give way when memory is low, and completed jobs do not displace failed ones", () => {
  const cancelled = add({ uniqueKey: "old" });
  act(Verb.CANCEL, cancelled);
  const ids = Array.from({ length: 1010 }, (_, i) => add({ uniqueKey: `${i}` }));
  for (const _ of ids) complete();
  expect([find("0"), bench.engine.memoryOf("")]).toEqual([ids[0], 0]);
  bench.freeMemoryBytes = 1;
  bench.applyAll([]);
  expect(["9", "10", "old"].map((key) => find(key))).toEqual(["", ids[10], cancelled]);
});

test("an undeleted job takes its keys again, unless another job holds its idempotency key", () => {
  const copies = new JobCopies(bench);
  const id = add({ ...once, uniqueKey: "u" });
  act(Verb.DELETE, id);
  const other = add(once);
  copies.undelete([id]);
  expect([bench.job(id), findOnce()]).toEqual([undefined, other]);
  act(Verb.DELETE, other);
  copies.undelete([id]);
  act(Verb.APPROVE, id);
  passDays(2);
  expect([find("u"), add(once)]).toEqual([id, id]);
});

test("an undeleted finished job holds its keys for the rest of their periods, and is then found by them", () => {
  const copies = new JobCopies(bench);
  const unique = { uniqueKey: "u", uniquePeriod: 2 * 86_400 };
  const id = add({ ...once, ...unique });
  complete();
  passDays(0.5);
  act(Verb.DELETE, id);
  copies.undelete([id]);
  expect([add(once), add(unique)]).toEqual([id, id]);
  passDays(0.6);
  act(Verb.DELETE, id);
  copies.undelete([id]);
  expect([findOnce(), add(unique)]).toEqual([id, id]);
  expect(add(once)).not.toBe(id);
  passDays(1);
  act(Verb.DELETE, id);
  copies.undelete([id]);
  expect(find("u")).toBe(id);
  expect(add(unique)).not.toBe(id);
});

test("only the latest 50,000 free keys are remembered, also by a node that starts from a snapshot", async () => {
  const keys = Array.from({ length: 50_300 }, (_, i) => `${i}`);
  const added = bench.applyAll(keys.map((uniqueKey) => enqueue({ uniqueKey })));
  bench.applyAll(added.map(({ bytes }) => onJob(Verb.CANCEL, fromBinary(EnqueueResponseSchema, bytes!).jobId)));
  const { index } = bench;
  for (const engine of [bench.engine, await bench.restored()]) {
    Object.assign(bench, { engine, index }).applyAll([]);
    expect(keys.filter((key) => find(key) === "")).toEqual(keys.slice(0, 300));
  }
}, 120_000);

test("MEMORY_FULL says whether jobs or keys take the memory", () => {
  add(once);
  expect(bench.engine.memoryRefusal("", 0)?.message).toContain("unfinished jobs");
  complete();
  expect(bench.engine.memoryRefusal("", 0)?.message).toMatch(/idempotency keys.*corvo job forget-keys.*a second job/);
});

/** Adds and completes this many jobs with idempotency keys of a length, or without keys if that is 0. */
function completeWithKeys(count: number, length = 200): void {
  const keys = Array.from({ length: count }, (_, i) => `${i}`.padEnd(length, "-").slice(0, length));
  const added = bench.applyAll(keys.map((idempotencyKey) => enqueue({ idempotencyKey })));
  bench.applyAll(added.map(() => command(Verb.FETCH, FetchRequestSchema, { queues: ["q"] })));
  bench.applyAll(added.map(({ bytes }) => onJob(Verb.ACK, fromBinary(EnqueueResponseSchema, bytes!).jobId)));
}

test("an idempotency key takes at most 64 bytes, whatever its length", () => {
  completeWithKeys(2000, 0);
  const before = bench.engine.stateBytes;
  completeWithKeys(2000);
  expect(bench.engine.memoryOf("")).toBeLessThanOrEqual(2000 * 64);
  expect(bench.engine.stateBytes - before).toBeLessThanOrEqual(2000 * 64);
});

test("keys from level 1 hold beside newer ones, and both expire", async () => {
  bench.level = 1;
  const old = add(once);
  complete();
  bench.level = 2;
  passDays(0.5);
  const newer = add({ idempotencyKey: "newer" });
  complete();
  bench.engine = await bench.restored();
  expect([add(once), add({ idempotencyKey: "newer" })]).toEqual([old, newer]);
  expect(bench.apply(enqueue({ ...once, queue: "other" })).refusal?.message).toContain('in the queue "q"');
  passDays(0.6);
  const again = add(once);
  expect([again === old, add(once), findOnce(), add({ idempotencyKey: "newer" })]).toEqual([
    false,
    again,
    again,
    newer,
  ]);
  complete();
  passDays(1.1);
  expect(bench.engine.memoryOf("")).toBe(0);
});

test("old keys are released in short commands, and those of unfinished jobs stay", () => {
  bench.level = 1;
  const waiting = add({ ...once, queue: "slow" });
  bench.level = 2;
  completeWithKeys(6000);
  const forget = command(Verb.FORGET_KEYS, ForgetKeysCommandSchema, { takenBeforeMs: BigInt(bench.nowMs + 1) });
  const results = [1, 2].map(() => fromBinary(ForgetKeysResultSchema, bench.apply(forget).bytes!));
  expect(results).toMatchObject([
    { keys: 4999, hasMore: true },
    { keys: 1001, hasMore: false },
  ]);
  expect(add({ ...once, queue: "slow" })).toBe(waiting);
  expect(bench.engine.memoryOf("")).toBeLessThan(1000);
});

test("a late scheduled run was due at its planned time", () => {
  add({ scheduleSlotMs: 60_000n });
  expect(fetch().dueMs).toBe(60_000n);
});

test("every version derives the same stable key from a cause, because other systems store it", () => {
  expect(keyOfCause("schedule", "sch_1", 60_000)).toBe("key_6e5f2f5a8ee364d64ec7b6e4ee");
});
