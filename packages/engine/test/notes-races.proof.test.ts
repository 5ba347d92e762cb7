import { encodeMoveJobRequest, encodeRetryJobRequest } from "@corvo/gen/corvo/v1/job_fast.js";
import { encodePutScheduleRequest } from "@corvo/gen/corvo/v1/schedule_fast.js";
import { encodeEnqueueBatchRequest, encodeStepRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { parseJobId, Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { Bench } from "./kit.js";
import { body, here, Pair, shardOf, there } from "./shard-pair.js";

/** What happens in one shard while a note of the other one is on its way. */

test("a job that takes a unique key before the job of a step arrives answers in its place", () => {
  const pair = new Pair();
  pair.enqueue({ queue: here });
  const { jobId, fence } = pair.fetch(here)!;
  const step = body(encodeStepRequest, { jobId, fence, jobs: [{ queue: there, uniqueKey: "k", payloadJson: "1" }] });
  const [given] = /job_\w{26}/.exec(Buffer.from(pair.run(here, Verb.STEP, step).bytes!).toString("latin1"))!;
  const holder = pair.enqueue({ queue: there, uniqueKey: "k", payloadJson: "2" });
  pair.deliver();
  const asked = ["", "other"].map((namespace) => ({ namespace, jobId: given }));
  expect(pair.shards[1].engine.jobsInsteadOf(asked)).toEqual([{ jobId: holder, outcome: 3 }, undefined]);
  expect([pair.work(there), pair.work(there)]).toEqual(["2", undefined]);
});

test.each([
  ["ends", (pair: Pair) => void pair.work(there)],
  ["loses the key to another one", (pair: Pair) => void pair.enqueue({ queue: here, uniqueKey: "k" })],
])("no key stays lent if a retried job %s before its question arrives", (_, meanwhile) => {
  const pair = new Pair();
  const jobId = pair.enqueue({ queue: here, uniqueKey: "k" });
  pair.work(here);
  pair.run(here, Verb.MOVE, body(encodeMoveJobRequest, { jobId, queue: there }));
  pair.deliver();
  expect(pair.run(there, Verb.RETRY, body(encodeRetryJobRequest, { jobId })).refusal).toBeUndefined();
  meanwhile(pair);
  pair.deliver();
  expect(pair.shards[0].engine.hasLentKeys).toBe(false);
  expect(pair.enqueue({ queue: here, uniqueKey: "k" })).not.toBe(jobId);
});

test("only callers that may see its new queue learn that a job is on its way", () => {
  const pair = new Pair();
  const jobId = pair.enqueue({ queue: here });
  pair.run(here, Verb.MOVE, body(encodeMoveJobRequest, { jobId, queue: there }));
  const sends = (namespace: string, queueScope = "", id = parseJobId(jobId)!): boolean =>
    pair.shards[0].engine.sendsJobs({ flags: 0, namespace, queueScope }, [id])[0];
  expect([sends(""), sends("", there), sends("", here), sends("other")]).toEqual([true, true, false, false]);
  expect(sends("", "", { ...parseJobId(jobId)!, createdMs: 1 })).toBe(false);
  pair.deliver();
  expect(sends("")).toBe(false);
});

test("the quota of schedules counts those of all shards", () => {
  const shards = [0, 1].map((shard) => new Bench({ shard, shards: 2, schedulesMax: 2 }));
  const refusals = [here, there].map((queue, shard) => {
    const put = body(encodePutScheduleRequest, { name: queue, cron: "@every 1h", job: { queue } });
    shards[shard].apply({ verb: Verb.PUT_SCHEDULE, namespace: "", body: put });
    const shares = (namespace: string) => shards.map(({ engine }) => engine.shareOfSchedules(namespace));
    return ["", "other"].map((name) => shards[0].engine.quotaOfSchedules(name, shares(name))?.reason);
  });
  expect(refusals).toEqual([
    [undefined, undefined],
    ["QUOTA_EXCEEDED", undefined],
  ]);
});

test("a slot whose job has an idempotency key runs when the server brings it with the present key", () => {
  const pair = new Pair();
  const [shard] = pair.shards;
  const put = (idempotencyKey: string, paused = false) => {
    const job = { queue: here, idempotencyKey, payloadJson: `"${idempotencyKey}"` };
    pair.run(here, Verb.PUT_SCHEDULE, body(encodePutScheduleRequest, { name: "s", cron: "@every 9s", job, paused }));
  };
  const slot = () => {
    shard.nowMs += 9000;
    pair.run(here, Verb.TICK, new Uint8Array(0));
  };
  put("old");
  slot();
  put("new");
  const [{ target, first, notes }] = shard.engine.waitingNotes(9);
  expect([pair.send(0, target, first, notes), pair.work(here)]).toEqual([undefined, undefined]);
  pair.deliver();
  expect(pair.work(here)).toBe('"new"');
  slot();
  pair.deliver();
  put("paused");
  slot();
  put("paused", true);
  pair.deliver();
  expect([pair.work(here), shard.engine.schedule("s")]).toMatchObject([undefined, { runs: 1, skipped: 2 }]);
});

test.each([
  ["the holder of its unique key", { uniqueKey: "k" }],
  ["a job that has taken it meanwhile", { idempotencyKey: "i" }],
])("the idempotency key of a step's job with a unique key belongs to %s", (_, keys) => {
  const pair = new Pair();
  pair.enqueue({ queue: here });
  const { jobId, fence } = pair.fetch(here)!;
  const jobs = [{ queue: there, uniqueKey: "k", idempotencyKey: "i" }];
  pair.run(here, Verb.STEP, body(encodeStepRequest, { jobId, fence, jobs }));
  const holder = pair.enqueue({ queue: there, payloadJson: "2", ...keys });
  pair.deliver();
  expect(pair.shards[0].engine.useOfKey("default", Buffer.from("i"))).toBeUndefined();
  expect(pair.enqueue({ queue: there, idempotencyKey: "i" })).toBe(holder);
  expect([pair.work(there), pair.work(there)]).toEqual(["2", undefined]);
});

test("a batch waits for a member that takes another namespace to another shard", () => {
  const pair = new Pair();
  const callbackQueue = ["acme::a", "acme::b"].find((queue) => shardOf(queue) === 0)!;
  const request = body(encodeEnqueueBatchRequest, { jobs: [{ queue: here }], batch: { callbackQueue } });
  const { bytes } = pair.shards[0].apply({ verb: Verb.ENQUEUE_BATCH, body: request });
  const [jobId] = /job_\w{26}/.exec(Buffer.from(bytes!).toString("latin1"))!;
  const batches = () => pair.shards[0].engine.batches({ after: "", max: 9 }, "").found;
  expect(pair.run(here, Verb.MOVE, body(encodeMoveJobRequest, { jobId, queue: there })).refusal).toBeUndefined();
  pair.deliver();
  expect(batches()).toMatchObject([{ state: "running" }]);
  pair.work(there);
  pair.deliver();
  expect(batches()).toMatchObject([{ state: "completed", total: 1, succeeded: 1 }]);
});
