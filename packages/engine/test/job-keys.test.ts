// How long keys identify their jobs and block duplicates. `server/test/job-keys.test.ts` covers access and the API.

import { create, type DescMessage, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { ApproveJobRequestSchema, RetryJobRequestSchema, RetryJobResponseSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { ClearQueueRequestSchema } from "@corvo/gen/corvo/v1/queue_pb.js";
import {
  EnqueueRequestSchema,
  EnqueueResponseSchema,
  FetchRequestSchema,
  FetchResponseSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { afterEach, beforeEach, expect, test } from "vitest";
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
const find = (key: string) => bench.engine.jobIdOfKey(key);

/** Returns the ID of the job that a key referred to, or the reason of the error. */
function act(verb: Verb, job: string): string {
  const { bytes, refusal } = bench.apply(onJob(verb, job));
  return refusal?.reason ?? fromBinary(RetryJobResponseSchema, bytes!).resolvedJobId;
}

function passDays(days: number): void {
  bench.nowMs += days * 86_400_000;
  bench.applyAll([]);
}

const once = { idempotencyKey: "k" };

test("an idempotency key lasts while its job is unfinished, and again after a retry", () => {
  const id = add(once);
  passDays(30);
  expect(add(once)).toBe(id);
  expect(act(Verb.CANCEL, "idempotency:k")).toBe(id);
  passDays(3);
  expect(act(Verb.RETRY, "idempotency:k")).toBe(id);
  passDays(30);
  expect(add(once)).toBe(id);
  complete();
  expect(find("idempotency:k")).toBe(id);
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
  ["running", "key", true],
  ["completed", "ID", false],
  ["completed", "key", true],
  ["completed", "ID and then its key", true],
])("deleting a %s job by its %s releases its idempotency key: %s", (state, by, isReleased) => {
  const id = add(once);
  if (state === "cancelled") act(Verb.CANCEL, id);
  if (state === "running") fetch();
  if (state === "completed") complete();
  if (by === "queue") bench.apply(command(Verb.CLEAR_QUEUE, ClearQueueRequestSchema, { name: "q" }));
  if (by.includes("ID")) act(Verb.DELETE, id);
  if (by.includes("key")) expect(act(Verb.DELETE, "idempotency:k")).toBe(by === "key" ? id : "");
  expect(add(once) !== id).toBe(isReleased);
});

test("a free key identifies a completed job for a day and a cancelled job for a week, also after a restore", async () => {
  const [done, cancelled] = [add({ uniqueKey: "a" }), add({ uniqueKey: "b" })];
  complete();
  act(Verb.CANCEL, cancelled);
  bench.engine = await bench.restored();
  const found = () => [find("unique:q=a"), find("unique:q=b")];
  expect(found()).toEqual([done, cancelled]);
  passDays(1);
  expect(found()).toEqual(["", cancelled]);
  passDays(6);
  expect(act(Verb.RETRY, "unique:q=b")).toBe("NOT_FOUND");
});

test("remembered keys give way when memory is low, and completed jobs do not displace failed ones", () => {
  const cancelled = add({ uniqueKey: "old" });
  act(Verb.CANCEL, cancelled);
  const ids = Array.from({ length: 1010 }, (_, i) => add({ uniqueKey: `${i}` }));
  for (const _ of ids) complete();
  expect([find("unique:q=0"), bench.engine.memoryOf("")]).toEqual([ids[0], 0]);
  bench.freeMemoryBytes = 1;
  bench.applyAll([]);
  expect(["9", "10", "old"].map((key) => find(`unique:q=${key}`))).toEqual(["", ids[10], cancelled]);
});

test("a command does not use the record of a job that has lost its key since the leader's lookup", () => {
  act(Verb.CANCEL, add({ uniqueKey: "u" }));
  const retry = bench.looked(onJob(Verb.RETRY, "unique:q=u"));
  act(Verb.CANCEL, add({ uniqueKey: "u" }));
  expect(bench.engine.isStaleLookup(bench.applyAll([retry])[0].refusal!)).toBe(true);
});

test("a delete does not release the key of a job that the leader has not looked up", () => {
  act(Verb.CANCEL, add(once));
  passDays(1);
  bench.archive.records.clear();
  const deletion = bench.looked(onJob(Verb.DELETE, "idempotency:k"));
  expect(bench.applyAll([deletion])[0].refusal?.reason).toBe("NOT_FOUND");
  const id = add(once);
  complete();
  const [{ refusal }] = bench.applyAll([deletion]);
  expect(add(once)).toBe(id);
  expect(bench.engine.isStaleLookup(refusal!)).toBe(true);
});

test("a decision by key cannot reach a job that has taken the key since the review", () => {
  const jobId = "unique:q=u";
  const addHeld = () => {
    const id = add({ uniqueKey: "u" });
    act(Verb.HOLD, jobId);
    return bench.job(id)!.holds[0].id;
  };
  const approve = (holdId: string) => bench.apply(command(Verb.APPROVE, ApproveJobRequestSchema, { jobId, holdId }));
  const reviewed = addHeld();
  act(Verb.DELETE, jobId);
  const current = addHeld();
  expect(act(Verb.APPROVE, jobId)).toBe("REQUIRED");
  expect(act(Verb.REJECT, jobId)).toBe("REQUIRED");
  expect(approve(reviewed).refusal?.reason).toBe("STALE_HOLD");
  expect(approve(current).refusal).toBeUndefined();
});

test("an undeleted job takes its keys again, unless another job holds its idempotency key", () => {
  const copies = new JobCopies(bench);
  const id = add({ ...once, uniqueKey: "u" });
  act(Verb.DELETE, id);
  const other = add(once);
  copies.undelete([id]);
  expect([bench.job(id), find("idempotency:k")]).toEqual([undefined, other]);
  act(Verb.DELETE, other);
  copies.undelete([id]);
  passDays(2);
  expect([find("unique:q=u"), add(once)]).toEqual([id, id]);
});

test("an undeleted finished job holds its keys for the rest of their periods, and is then found by them", () => {
  const copies = new JobCopies(bench);
  const unique = { uniqueKey: "u", uniquePeriod: 2 * 86_400 };
  const id = add({ ...once, ...unique });
  complete();
  passDays(0.5);
  act(Verb.DELETE, "idempotency:k");
  copies.undelete([id]);
  expect([add(once), add(unique)]).toEqual([id, id]);
  passDays(0.6);
  act(Verb.DELETE, id);
  copies.undelete([id]);
  expect([find("idempotency:k"), add(unique)]).toEqual([id, id]);
  expect(add(once)).not.toBe(id);
  passDays(1);
  act(Verb.DELETE, id);
  copies.undelete([id]);
  expect(find("unique:q=u")).toBe(id);
  expect(add(unique)).not.toBe(id);
});

test("only the latest 50,000 free keys are remembered, also by a node that starts from a snapshot", async () => {
  const keys = Array.from({ length: 50_300 }, (_, i) => `${i}`);
  bench.applyAll(keys.flatMap((uniqueKey) => [enqueue({ uniqueKey }), onJob(Verb.CANCEL, `unique:q=${uniqueKey}`)]));
  const { index } = bench;
  for (const engine of [bench.engine, await bench.restored()]) {
    Object.assign(bench, { engine, index }).applyAll([]);
    expect(keys.filter((key) => find(`unique:q=${key}`) === "")).toEqual(keys.slice(0, 300));
  }
}, 120_000);

test("MEMORY_FULL says whether jobs or keys take the memory", () => {
  add(once);
  expect(bench.engine.memoryRefusal("", 0)?.message).toContain("unfinished jobs");
  complete();
  expect(bench.engine.memoryRefusal("", 0)?.message).toContain("idempotency keys");
});

test("a late scheduled run was due at its planned time", () => {
  add({ scheduleSlotMs: 60_000n });
  expect(fetch().dueMs).toBe(60_000n);
});
