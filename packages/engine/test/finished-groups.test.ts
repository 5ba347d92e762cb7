// Tests that the rows of finished batches and chains give way when the memory is short.

import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import {
  AckBatchRequestSchema,
  EnqueueBatchRequestSchema,
  FetchBatchRequestSchema,
  FetchBatchResponseSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { decode } from "../src/core/tables/bytes.js";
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

test("failed chains stay, because a retry continues them", () => {
  const bench = filledBy({ jobs: [{ queue: "mail", chain, expireAfterMs: 1 }] }, waitAMinute);
  waitAMinute(bench);
  expect(bench.engine.allChains().map(({ state }) => state)).toEqual(Array(100).fill("failed"));
});
