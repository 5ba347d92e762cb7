// Tests that the rows of finished batches, chains and families give way when the memory is short.

import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import { RetryJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { StepKind, WriteStepsRequestSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import {
  AckBatchRequestSchema,
  EnqueueBatchRequestSchema,
  FailRequestSchema,
  FetchBatchRequestSchema,
  FetchBatchResponseSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { decode, encode } from "../src/core/tables/bytes.js";
import { Bench } from "./kit.js";

type Request = MessageInitShape<typeof EnqueueBatchRequestSchema>;

const chain = { steps: [{ queue: "mail" }, { queue: "mail" }] };
const requests: Record<string, Request> = {
  batches: { jobs: [{ queue: "mail" }], batch: {} },
  chains: { jobs: [{ queue: "mail", chain }] },
};

function enqueue(bench: Bench, request: Request): string {
  const body = toBinary(EnqueueBatchRequestSchema, create(EnqueueBatchRequestSchema, request));
  return bench.apply({ verb: Verb.ENQUEUE_BATCH, body }).refusal?.reason ?? "accepted";
}

function completeAll(bench: Bench): void {
  const body = toBinary(FetchBatchRequestSchema, create(FetchBatchRequestSchema, { queues: ["mail"], count: 1000 }));
  const { jobs } = decode(FetchBatchResponseSchema, bench.apply({ verb: Verb.FETCH_BATCH, body }).bytes!);
  if (jobs.length === 0) return;
  const acks = create(AckBatchRequestSchema, { items: jobs.map(({ jobId }) => ({ jobId })) });
  bench.apply({ verb: Verb.ACK_BATCH, body: toBinary(AckBatchRequestSchema, acks) });
  completeAll(bench);
}

/** Returns an engine whose memory is filled by what 100 of these requests have left behind. */
function filledBy(request: Request, finish = completeAll): Bench {
  const bench = new Bench();
  for (let i = 0; i < 100; i++) expect(enqueue(bench, request)).toBe("accepted");
  finish(bench);
  bench.memoryLimitBytes = bench.engine.namespaceBytes;
  return bench;
}

function waitAMinute(bench: Bench): void {
  bench.nowMs += 60_000;
  bench.apply({ verb: Verb.TICK });
  bench.engine.checkInvariants();
}

test.each(Object.entries(requests))("completed %s give way to new jobs after a minute", (_, request) => {
  const bench = filledBy(request);
  bench.apply({ verb: Verb.TICK });
  expect(enqueue(bench, request)).toBe("MEMORY_FULL");
  waitAMinute(bench);
  expect(enqueue(bench, request)).toBe("accepted");
});

function retry(bench: Bench, jobId: string): void {
  bench.memoryLimitBytes = bench.freeMemoryBytes = undefined;
  expect(bench.apply({ verb: Verb.RETRY, body: encode(RetryJobRequestSchema, { jobId }) }).refusal).toBeUndefined();
}

function fetchIds(bench: Bench): string[] {
  const body = encode(FetchBatchRequestSchema, { queues: ["mail"], count: 1000 });
  const { jobs } = decode(FetchBatchResponseSchema, bench.apply({ verb: Verb.FETCH_BATCH, body }).bytes!);
  return jobs.map(({ jobId }) => jobId);
}

test("failed chains stay, so that a retry continues them", () => {
  const bench = filledBy({ jobs: [{ queue: "mail", chain, expireAfterMs: 1 }] }, waitAMinute);
  waitAMinute(bench);
  const chains = bench.engine.allChains();
  expect(chains.map(({ state }) => state)).toEqual(Array(100).fill("failed"));
  retry(bench, chains[0].steps[0].jobId);
  completeAll(bench);
  expect(bench.engine.chain(chains[0].id)).toMatchObject({ state: "completed", step: 1 });
});

test("a step that is retried after its chain has given way does not repeat the later steps", () => {
  const bench = filledBy(requests.chains);
  const { memoryLimitBytes } = bench;
  const [{ id, steps }] = bench.engine.allChains();
  const { jobId } = steps[0];
  retry(bench, jobId);
  expect(fetchIds(bench)).toEqual([jobId]);
  bench.apply({ verb: Verb.FAIL, body: encode(FailRequestSchema, { jobId, final: true }) });
  bench.memoryLimitBytes = memoryLimitBytes;
  waitAMinute(bench);
  expect(bench.engine.chain(id)).toBeUndefined();
  retry(bench, jobId);
  expect(fetchIds(bench)).toEqual([jobId]);
  bench.apply({ verb: Verb.ACK_BATCH, body: encode(AckBatchRequestSchema, { items: [{ jobId }] }) });
  expect(fetchIds(bench)).toEqual([]);
});

/** Lets each job start a child that runs on without it, and completes both. */
function completeWithChildren(bench: Bench): void {
  const fetch = encode(FetchBatchRequestSchema, { queues: ["mail"], count: 1000 });
  const { jobs } = decode(FetchBatchResponseSchema, bench.apply({ verb: Verb.FETCH_BATCH, body: fetch }).bytes!);
  const start = [{ name: "follow-up", kind: StepKind.START, detached: true, child: { queue: "mail" } }];
  const updates = jobs.map(({ jobId, fence }) => ({ jobId, fence, start }));
  bench.apply({ verb: Verb.WRITE_STEPS, body: encode(WriteStepsRequestSchema, { updates }) });
  const items = jobs.map(({ jobId }) => ({ jobId, agentStatus: "done" }));
  bench.apply({ verb: Verb.ACK_BATCH, body: encode(AckBatchRequestSchema, { items }) });
  completeAll(bench);
}

test("the totals of finished jobs with a cost limit give way", () => {
  const limited = { jobs: [{ queue: "mail", agent: { maxIterations: 5, maxCostUsd: 1 } }] };
  const bench = filledBy(limited, completeWithChildren);
  // Other rows give way first, so the limit is lowered until only the totals are left.
  for (let i = 0; i < 8; i++) {
    bench.memoryLimitBytes = bench.engine.namespaceBytes;
    waitAMinute(bench);
  }
  expect(enqueue(bench, limited)).toBe("accepted");
});
