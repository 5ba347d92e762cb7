import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ClearQueueRequestSchema } from "@corvo/gen/corvo/v1/queue_pb.js";
import { encodeEnqueueBatchRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  AckBatchRequestSchema,
  FetchBatchRequestSchema,
  FetchBatchResponseSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { expect, test } from "vitest";
import { Bench } from "./kit.js";

const mib = 1024 * 1024;

function enqueue(bench: Bench, jobs: { payloadJson?: string; requestId?: string }[]) {
  const w = new Writer();
  encodeEnqueueBatchRequest(w, { jobs: jobs.map((job) => ({ queue: "q", ...job })) });
  return bench.apply({ verb: Verb.ENQUEUE_BATCH, body: w.view() });
}

function fetch(bench: Bench, count: number, requestId = "") {
  const request = create(FetchBatchRequestSchema, { queues: ["q"], count, requestId });
  const body = toBinary(FetchBatchRequestSchema, request);
  const { bytes } = bench.apply({ verb: Verb.FETCH_BATCH, body, hash: new Uint8Array(16) });
  return fromBinary(FetchBatchResponseSchema, bytes!).jobs;
}

function ack(bench: Bench, jobs: { jobId: string }[]): void {
  const request = create(AckBatchRequestSchema, { items: jobs.map(({ jobId }) => ({ jobId })) });
  bench.apply({ verb: Verb.ACK_BATCH, body: toBinary(AckBatchRequestSchema, request) });
}

test("fetches with request IDs do not keep the payloads of finished jobs in memory", () => {
  const bench = new Bench();
  const payloadJson = JSON.stringify("x".repeat(100_000));
  for (let round = 0; round < 20; round++) {
    enqueue(bench, Array(10).fill({ payloadJson }));
    ack(bench, fetch(bench, 10, `fetch-${round}`));
  }
  expect(bench.engine.stateBytes).toBeLessThan(8 * mib);
});

test("a retried fetch returns the jobs whose leases still exist, and leases no others", () => {
  const bench = new Bench();
  enqueue(bench, [{ payloadJson: "1" }, { payloadJson: "2" }, { payloadJson: "3" }, { payloadJson: "4" }]);
  const first = fetch(bench, 3, "same");
  expect(fetch(bench, 3, "same")).toEqual(first);
  ack(bench, [first[1]]);
  expect(fetch(bench, 3, "same")).toEqual([first[0], first[2]]);
  ack(bench, first);
  expect(fetch(bench, 3, "same")).toEqual([]);
  expect(fetch(bench, 3, "another").map(({ payloadJson }) => payloadJson)).toEqual(["4"]);
});

test("request IDs give way to jobs when memory is short, and the newest are still remembered", () => {
  const bench = new Bench();
  const limitBytes = 16 * mib;
  const jobsOf = (round: number) =>
    Array.from({ length: 2000 }, (_, i) => ({ requestId: `${round}-${i}`.padEnd(128, ".") }));
  const clear = toBinary(ClearQueueRequestSchema, create(ClearQueueRequestSchema, { name: "q" }));
  const rounds = 40;
  for (let round = 0; round < rounds; round++) {
    bench.freeMemoryBytes = limitBytes - bench.engine.stateBytes;
    expect(enqueue(bench, jobsOf(round)).refusal).toBeUndefined();
    bench.apply({ verb: Verb.CLEAR_QUEUE, body: clear });
  }
  expect(enqueue(bench, jobsOf(rounds - 1)).refusal).toBeUndefined();
  expect(fetch(bench, 1)).toEqual([]);
});
