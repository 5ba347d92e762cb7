import * as queues from "@corvo/gen/corvo/v1/queue_pb.js";
import * as worker from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { encode } from "../../test/validation.js";
import { Verb } from "../entry.js";
import { isRefusal, type Refusal } from "../refusal.js";
import * as validation from "./index.js";
import type { ValidRequest } from "./validate-request.js";

test("a valid request says what later steps ask about it", () => {
  const facts = (verdict: ValidRequest | Refusal): unknown => {
    if (isRefusal(verdict)) throw new Error(verdict.message);
    const { dryRun, addsJobs, dependsOn, requestHash } = verdict;
    return { dryRun, addsJobs, dependsOn, hashed: requestHash?.length };
  };
  const plain = { dryRun: false, addsJobs: false, dependsOn: false, hashed: undefined };
  const waits = { queue: "a", dependsOn: ["job_17979cfe362a00000000000001"] };
  const ofItem = { queue: "a", requestId: "r", payloadJson: "1" };
  expect(facts(validation.validateEnqueue(encode(worker.EnqueueRequestSchema, { queue: "a" })))).toEqual({
    ...plain,
    addsJobs: true,
  });
  expect(
    facts(
      validation.validateEnqueue(encode(worker.EnqueueRequestSchema, { ...waits, requestId: "r", validateOnly: true })),
    ),
  ).toEqual({ dryRun: true, addsJobs: true, dependsOn: true, hashed: 16 });
  // The request ID of an item is not that of the request.
  expect(
    facts(validation.validateEnqueueBatch(encode(worker.EnqueueBatchRequestSchema, { jobs: [ofItem, waits] }))),
  ).toEqual({
    ...plain,
    addsJobs: true,
    dependsOn: true,
  });
  expect(facts(validation.validateCommit(encode(worker.CommitRequestSchema, { jobId: "j", resultJson: "1" })))).toEqual(
    plain,
  );
  expect(
    facts(validation.validateCommit(encode(worker.CommitRequestSchema, { jobId: "j", jobs: [{ queue: "a" }] }))),
  ).toEqual({
    ...plain,
    addsJobs: true,
  });
  expect(
    facts(
      validation
        .commandRule(Verb.PAUSE_QUEUE)
        .validate(encode(queues.PauseQueueRequestSchema, { name: "a", requestId: "r" })),
    ),
  ).toEqual({ ...plain, hashed: 16 });
});

test("a message that is not canonical and has too many parts is not decoded", () => {
  const field = (number: number, length: number) => Buffer.from([...varint(number * 8 + 2), ...varint(length)]);
  const varint = (n: number): number[] => (n < 128 ? [n] : [(n & 127) | 128, ...varint(n >>> 7)]);
  const repeated = Buffer.concat([field(116, 0), field(116, 0)]);
  const steps = Buffer.alloc(2 * 20_000, field(1, 0));
  const tooMany = { message: "The request has a list of more than 10000 messages. Split it into several requests." };
  const enqueue = Buffer.concat([field(116, steps.length), steps, repeated]);
  expect(validation.validateEnqueue(enqueue)).toMatchObject(tooMany);
  expect(validation.validateHeartbeat(steps)).toMatchObject({
    message: 'The field "jobs" has 20000 entries, but the limit is 10000. Send fewer entries.',
  });
});
