import { fromBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  type EnqueueRequestInit,
  encodeEnqueueRequest,
  encodeFetchBatchRequest,
  encodeReleaseRequest,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { type FetchBatchJob, FetchBatchResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { commandFlags, Verb } from "@corvo/protocol";
import { expect, it } from "vitest";
import { Bench } from "./kit.js";

function written<T>(encode: (w: Writer, message: T) => void, message: T): Uint8Array {
  const w = new Writer();
  encode(w, message);
  return w.copy();
}

function add(bench: Bench, job: EnqueueRequestInit = {}): void {
  bench.apply({ verb: Verb.ENQUEUE, body: written(encodeEnqueueRequest, { queue: "q", payloadJson: "1", ...job }) });
}

function fetch(bench: Bench, flags: number): FetchBatchJob[] {
  const body = written(encodeFetchBatchRequest, { queues: ["q", "r"], count: 100 });
  return fromBinary(FetchBatchResponseSchema, bench.apply({ verb: Verb.FETCH_BATCH, body, flags }).bytes!).jobs;
}

/** The same jobs without and with the flag. */
function fetchBoth(prepare: (bench: Bench) => void): FetchBatchJob[][] {
  return [0, commandFlags.runs].map((flags) => {
    const bench = new Bench();
    add(bench);
    prepare(bench);
    return fetch(bench, flags);
  });
}

it.each([1, 89, 127, 128, 256, 20_000])("a job that differs only in %i bytes of payload has three fields", (bytes) => {
  const [whole, runs] = fetchBoth((bench) => add(bench, { payloadJson: "2".repeat(bytes) }));
  const { jobId, payloadJson, fence, queue } = runs[1];
  expect(queue).toBe("");
  expect([runs[0], { ...runs[0], jobId, payloadJson, fence }]).toEqual(whole);
});

const emptyPayload = Uint8Array.of(0x0a, 1, 0x71, 0x12, 0);

it.each<[string, (bench: Bench) => void]>([
  ["another queue", (bench) => add(bench, { queue: "r" })],
  ["another priority", (bench) => add(bench, { priority: "9" })],
  ["tags", (bench) => add(bench, { tagsJson: '{"a":"b"}' })],
  ["a callback", (bench) => add(bench, { callbackUrl: "https://example.com" })],
  ["no payload", (bench) => add(bench, { payloadJson: "" })],
  ["an empty payload", (bench) => void bench.apply({ verb: Verb.ENQUEUE, body: emptyPayload })],
  [
    "another time",
    (bench) => {
      bench.nowMs++;
      add(bench);
    },
  ],
  [
    "a checkpoint of a worker",
    (bench) => {
      const [{ jobId }] = fetch(bench, 0);
      bench.apply({ verb: Verb.RELEASE, body: written(encodeReleaseRequest, { jobId, checkpointJson: "5" }) });
      add(bench);
    },
  ],
])("a job with %s is written whole", (_name, prepare) => {
  const [whole, runs] = fetchBoth(prepare);
  expect(whole).toHaveLength(2);
  expect(runs).toEqual(whole);
});
