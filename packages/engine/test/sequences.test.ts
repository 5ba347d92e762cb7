// The cases of sequences that a transcript cannot express: large lists, steps of the clock, low memory and namespaces.
import { fromBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { SequenceMode } from "@corvo/gen/corvo/v1/flow_pb.js";
import { encodeMoveJobRequest, encodeRetryJobRequest } from "@corvo/gen/corvo/v1/job_fast.js";
import { encodePauseQueueRequest } from "@corvo/gen/corvo/v1/queue_fast.js";
import {
  type EnqueueRequestInit,
  encodeAckRequest,
  encodeEnqueueBatchRequest,
  encodeFetchBatchRequest,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueBatchResponseSchema, FetchBatchResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { Verb } from "@corvo/protocol";
import { expect, onTestFinished, test, vi } from "vitest";
import { Arena } from "../src/core/tables/arena.js";
import { JobCopies } from "./job-copies.js";
import { Bench, type CommandGiven } from "./kit.js";

const { APPEND, REPLACE, COLLECT } = SequenceMode;

function command<T>(verb: Verb, encode: (w: Writer, init: T) => void, init: T): CommandGiven {
  const w = new Writer();
  encode(w, init);
  return { verb, body: w.copy() };
}

const job = (mode: SequenceMode, more: EnqueueRequestInit = {}): EnqueueRequestInit => ({
  queue: "q",
  flow: { sequence: { key: "k", mode, size: 1000, maxDelayMs: 12_000 } },
  ...more,
});
const enqueue = (...jobs: EnqueueRequestInit[]) => command(Verb.ENQUEUE_BATCH, encodeEnqueueBatchRequest, { jobs });
const add = (bench: Bench, ...jobs: EnqueueRequestInit[]) =>
  fromBinary(EnqueueBatchResponseSchema, bench.apply(enqueue(...jobs)).bytes!).jobIds;
const payloads = (bench: Bench, queue = "q") => {
  const { bytes } = bench.apply(command(Verb.FETCH_BATCH, encodeFetchBatchRequest, { queues: [queue], count: 9 }));
  bench.engine.checkInvariants();
  return fromBinary(FetchBatchResponseSchema, bytes!).jobs.map(({ payloadJson }) => payloadJson);
};

test("a request is neither merged into a cleared job nor kept waiting by one whose row is not freed yet", () => {
  const bench = new Bench();
  add(bench, ...Array(3000).fill({ queue: "q" }), job(APPEND), job(REPLACE));
  bench.apply(command(Verb.CLEAR_QUEUE, encodePauseQueueRequest, { name: "q" }));
  add(bench, job(REPLACE, { payloadJson: "1" }));
  expect(payloads(bench)).toEqual(["1"]);
  for (let i = 0; i < 2; i++) bench.apply({ verb: Verb.TICK });
  bench.engine.checkInvariants();
});

test("undeleted jobs go ahead of a long sequence in their order, within the work limit of one command", () => {
  const bench = new Bench();
  const copies = new JobCopies(bench);
  const ids = add(bench, ...Array.from({ length: 500 }, (_, n) => job(APPEND, { payloadJson: `${n}` })));
  const remove = (jobId: string) => bench.apply(command(Verb.DELETE, encodeRetryJobRequest, { jobId }));
  for (const id of ids.toSpliced(2, 1)) remove(id);
  for (let i = 0; i < 2; i++) add(bench, ...Array(1000).fill(job(APPEND)));
  copies.undelete([]);
  expect(copies.ids).toHaveLength(0);
  for (let n = 0; n < 6; n++) {
    bench.apply(command(Verb.APPROVE, encodeRetryJobRequest, { jobId: ids[n] }));
    expect(payloads(bench)).toEqual([`${n}`]);
    bench.apply(command(Verb.ACK, encodeAckRequest, { jobId: ids[n] }));
  }
});

test("a list rewrites a job only once, however many of its items are merged into that job", () => {
  const bench = new Bench();
  const large = `"${"x".repeat(100_000)}"`;
  add(bench, job(COLLECT, { payloadJson: `[${large}]` }));
  const put = vi.spyOn(Arena.prototype, "put");
  onTestFinished(() => put.mockRestore());
  add(bench, ...Array(998).fill(job(COLLECT, { payloadJson: "[1]" })));
  expect(put.mock.calls.filter(([, , , start, end]) => end - start > large.length)).toHaveLength(1);
  expect(payloads(bench)).toEqual([`[${large}${",1".repeat(998)}]`]);
});

test("a debounce keeps its delay and its maximum when the clock is set", () => {
  const bench = new Bench({}, 10_000_000);
  const [id] = add(bench, job(REPLACE));
  add(bench, job(REPLACE, { delayMs: 5000 }));
  bench.setClock(-3_600_000);
  bench.apply({ verb: Verb.TICK });
  expect(bench.job(id)!.scheduledMs).toBe(bench.nowMs + 5000);
  add(bench, job(REPLACE, { delayMs: 60_000 }));
  expect(bench.job(id)!.scheduledMs).toBe(bench.nowMs + 12_000);
});

test("a merge is rejected while the memory is full", () => {
  const bench = new Bench();
  add(bench, job(COLLECT, { payloadJson: "[1]" }));
  bench.freeMemoryBytes = 0;
  expect(bench.apply(enqueue(job(COLLECT, { payloadJson: "[2]" }))).refusal?.reason).toBe("MEMORY_FULL");
  expect(payloads(bench)).toEqual(["[1]"]);
});

test("each namespace has its own sequences, and a job that is moved to another namespace joins the one there", () => {
  const bench = new Bench();
  const [jobId] = add(bench, job(APPEND, { payloadJson: "1" }), job(APPEND, { payloadJson: "2" }));
  add(bench, job(APPEND, { queue: "acme::q", payloadJson: "3" }));
  expect(bench.apply(command(Verb.MOVE, encodeMoveJobRequest, { jobId, queue: "acme::q" })).refusal).toBeUndefined();
  expect([payloads(bench), payloads(bench, "acme::q")]).toEqual([["2"], ["3"]]);
});
