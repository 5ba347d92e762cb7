// Mixes the commands of SQS clients with those of Corvo's own workers and of operators. `server/test/sqs-*.test.ts` have the
// single rules, as the clients see them.
import { create, type DescMessage, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import * as sqs from "@corvo/gen/corvo/internal/v1/sqs_pb.js";
import * as job from "@corvo/gen/corvo/v1/job_pb.js";
import * as worker from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { JobState } from "../src/index.js";
import { Dice } from "./dice.js";
import { type Answer, Bench } from "./kit.js";

function run<D extends DescMessage>(bench: Bench, verb: Verb, schema: D, request: MessageInitShape<D>): Answer {
  return bench.apply({ verb, body: toBinary(schema, create(schema, request)) });
}

test("the commands wait for engine level 2", () => {
  const bench = new Bench();
  bench.level = 1;
  const { refusal } = run(bench, Verb.PUT_SQS_QUEUE, sqs.PutSqsQueueCommandSchema, { queue: "q", creates: true });
  expect([refusal?.reason, bench.engine.sqsQueueNames()]).toEqual(["UNSUPPORTED", []]);
});

test("a message that arrives after the deletion of its queue does not create the queue again", () => {
  const { refusal } = run(new Bench(), Verb.ENQUEUE, worker.EnqueueRequestSchema, { queue: "q", sqsNeedsQueue: true });
  expect(refusal?.reason).toBe("NOT_FOUND");
});

test("random commands keep the invariants, and no receipt ends a worker's lease", () => {
  const [bench, dice] = [new Bench(), new Dice(1)];
  const queues = ["a", "b"];
  for (const [i, queue] of queues.entries()) {
    const settings = { document: "{}", deadLetterQueue: queues[1 - i], maxReceiveCount: 2 };
    run(bench, Verb.PUT_SQS_QUEUE, sqs.PutSqsQueueCommandSchema, { queue, creates: true, settings });
  }
  const receipts: worker.FetchBatchJob[] = [];
  const workersFences = new Set<number>();
  const seen = new Set<string>();
  const recent = (): Partial<worker.FetchBatchJob> => dice.one(receipts.slice(-12)) ?? {};
  const fetch = (sqsVisibilityTimeout?: number): worker.FetchBatchJob[] => {
    const request = { queues: [dice.one(queues)], count: 3, workerId: "w", leaseDuration: 2, sqsVisibilityTimeout };
    const { bytes } = run(bench, Verb.FETCH_BATCH, worker.FetchBatchRequestSchema, request);
    return fromBinary(worker.FetchBatchResponseSchema, bytes!).jobs;
  };

  function send(): void {
    run(bench, Verb.ENQUEUE, worker.EnqueueRequestSchema, {
      queue: dice.one(queues),
      payloadJson: JSON.stringify("x".repeat(dice.one([1, 2000]))),
      maxRetries: dice.one([2, 1000]),
      retryBackoff: dice.one(["none", "fixed"]),
      flow: dice.one([undefined, { group: "g" }, { sequence: { key: dice.one(["k", "l"]) } }]),
      sqsDeduplicationKey: dice.chance(30) ? `${dice.below(50)}` : "",
      parentId: dice.chance(10) ? recent().jobId : "",
      dependsOn: dice.chance(10) && receipts.length > 0 ? [recent().jobId!] : [],
      timeLimitMs: dice.chance(10) ? 1000n : 0n,
    });
  }
  function receive(): void {
    const jobs = fetch(dice.below(3));
    if (jobs.some((one) => fromBinary(sqs.SqsDeliverySchema, one.sqs).deadLetterSource)) seen.add("dead letter");
    receipts.push(...jobs);
  }
  function useReceipt(): void {
    const { jobId = "", fence, queue } = recent();
    const before = bench.job(jobId);
    const visibilityTimeout = dice.one([undefined, undefined, 0, 2]);
    run(bench, Verb.SQS_RECEIPTS, sqs.SqsReceiptsCommandSchema, {
      queue,
      receipts: [{ jobId, fence, visibilityTimeout }],
    });
    const after = bench.job(jobId);
    if (before?.state === JobState.pending && after?.state === JobState.completed) seen.add("late delete");
    if (before?.state !== JobState.active || !workersFences.has(before.fence)) return;
    seen.add("a worker's lease");
    expect([after?.state, after?.leaseExpiresMs]).toEqual([JobState.active, before.leaseExpiresMs]);
  }
  function operate(): void {
    const { jobId } = recent();
    if (dice.chance(10)) run(bench, Verb.PURGE_SQS_QUEUE, sqs.PurgeSqsQueueCommandSchema, { queue: dice.one(queues) });
    else if (dice.chance(30)) run(bench, Verb.MOVE, job.MoveJobRequestSchema, { jobId, queue: dice.one(queues) });
    else run(bench, dice.one([Verb.CANCEL, Verb.RETRY, Verb.HOLD, Verb.DELETE]), job.CancelJobRequestSchema, { jobId });
  }
  function work(): void {
    for (const { fence } of fetch()) workersFences.add(Number(fence));
  }
  function wait(): void {
    bench.nowMs += dice.below(4000);
    bench.apply({ verb: Verb.TICK });
  }

  for (let i = 0; i < 600; i++) {
    dice.one([send, send, receive, receive, useReceipt, useReceipt, useReceipt, operate, work, wait])();
    bench.engine.checkInvariants();
  }
  expect([...seen].sort()).toEqual(["a worker's lease", "dead letter", "late delete"]);
});
