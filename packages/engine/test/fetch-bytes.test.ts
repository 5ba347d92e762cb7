import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  encodeEnqueueRequest,
  encodeFetchBatchRequest,
  encodeLifecycleStreamRequest,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { Verb } from "@corvo/protocol";
import { expect, it } from "vitest";
import { fetchBytesMax } from "../src/core/limits.js";
import { Bench } from "./kit.js";

function body(write: (w: Writer) => void): Uint8Array {
  const w = new Writer();
  write(w);
  return w.copy();
}

const payloadJson = JSON.stringify("x".repeat(250_000));
const batch = { verb: Verb.FETCH_BATCH, body: body((w) => encodeFetchBatchRequest(w, { queues: ["q"], count: 100 })) };
const frame = {
  verb: Verb.LIFECYCLE,
  body: body((w) => encodeLifecycleStreamRequest(w, { queues: ["q"], fetchCount: 100 })),
};

/** What gRPC libraries receive by default. */
const grpcBytesMax = 4 * 1024 * 1024;

it.each([
  ["a batch", batch],
  ["a frame", frame],
])("%s stays below gRPC's limit unless its first job is larger, and the next one gets the rest", (_name, fetch) => {
  const bench = new Bench();
  for (const bytes of [10, 3_000_000, 3_000_000, 10, 5_000_000, 10]) {
    const job = { queue: "q", payloadJson: "1".repeat(bytes) };
    bench.apply({ verb: Verb.ENQUEUE, body: body((w) => encodeEnqueueRequest(w, job)) });
  }
  const answers = [1, 2, 3, 4].map(() => bench.apply(fetch));
  expect(answers.map(({ granted }) => granted)).toEqual([2, 2, 1, 1]);
  expect(answers.map(({ bytes }) => bytes!.length > grpcBytesMax)).toEqual([false, false, true, false]);
});

it("counts what a response adds to each of thousands of small jobs", () => {
  const bench = new Bench();
  const job = body((w) => encodeEnqueueRequest(w, { queue: "q", payloadJson: "1".repeat(400) }));
  bench.applyAll(Array(10_000).fill({ verb: Verb.ENQUEUE, body: job }));
  const all = body((w) => encodeFetchBatchRequest(w, { queues: ["q"], count: 10_000 }));
  const { bytes, granted } = bench.apply({ verb: Verb.FETCH_BATCH, body: all });
  expect(granted).toBeGreaterThan(7000);
  expect(bytes!.length).toBeLessThan(grpcBytesMax);
});

it.each([
  ["a batch", batch],
  ["a frame", frame],
])("%s at level 1 ends with the job that crosses the limit", (_name, fetch) => {
  const bench = new Bench();
  bench.level = 1;
  for (let i = 0; i < 40; i++)
    bench.apply({ verb: Verb.ENQUEUE, body: body((w) => encodeEnqueueRequest(w, { queue: "q", payloadJson })) });
  const granted: number[] = [];
  for (let i = 0; i < 3; i++) {
    const answer = bench.apply(fetch);
    granted.push(answer.granted ?? 0);
    expect(answer.bytes?.length).toBeLessThan(fetchBytesMax + 2 * payloadJson.length);
  }
  expect(granted).toEqual([17, 17, 6]);
});

it("long responses are repeated up to 32 MiB for a namespace at a time, and the others later", () => {
  const bench = new Bench();
  const job = body((w) => encodeEnqueueRequest(w, { queue: "q", payloadJson }));
  const [mine, other] = ["acme", "beta"].map((namespace) => {
    for (let i = 0; i < 17; i++) bench.apply({ verb: Verb.ENQUEUE, body: job, namespace });
    const again = body((w) => encodeLifecycleStreamRequest(w, { queues: ["q"], fetchCount: 100, retryId: "same" }));
    return { verb: Verb.LIFECYCLE, body: again, hash: new Uint8Array(16), namespace };
  });
  const outcomes = (commands: (typeof mine)[]) =>
    bench.applyAll(commands).map(({ bytes, refusal }) => refusal?.reason ?? bytes?.length);
  const [long, otherLong] = outcomes([mine, other]);
  expect(long).toBeGreaterThan(3_500_000);
  expect(outcomes([...Array(11).fill(mine), other])).toEqual([...Array(10).fill(long), "OUTCOME_UNKNOWN", otherLong]);
  expect(outcomes([mine])).toEqual(["OUTCOME_UNKNOWN"]);
  bench.nowMs += 250;
  expect(outcomes([mine])).toEqual([long]);
});

it("one key cannot use up the repeated responses of its namespace, and many keys get 64 MiB together", () => {
  const bench = new Bench();
  const job = body((w) => encodeEnqueueRequest(w, { queue: "q", payloadJson }));
  for (let i = 0; i < 17; i++) bench.apply({ verb: Verb.ENQUEUE, body: job });
  const again = body((w) => encodeLifecycleStreamRequest(w, { queues: ["q"], fetchCount: 100, retryId: "same" }));
  const command = { verb: Verb.LIFECYCLE, body: again, hash: new Uint8Array(16) };
  bench.apply(command);
  const repeatedFor = (principal: string): number =>
    bench.applyAll(Array(11).fill({ ...command, principal })).filter(({ bytes }) => bytes !== undefined).length;
  expect(["one", "two", "three"].map(repeatedFor)).toEqual([10, 10, 0]);
});
