// Tests the spans of single jobs in frames, and that jobs without a sampled trace are not decoded.

import { create, fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import {
  AckBatchItemReader,
  AckBatchItemTag,
  EnqueueRequestReader,
  FetchBatchJobReader,
  LifecycleStreamRequestReader,
  LifecycleStreamRequestTag,
  LifecycleStreamResponseReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { LifecycleStreamRequestSchema, LifecycleStreamResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { FrameCheck, ManualClock } from "@corvo/protocol";
import * as api from "@opentelemetry/api";
import {
  AlwaysOnSampler,
  RandomIdGenerator,
  type ReadableSpan,
  SamplingDecision,
  TraceIdRatioBasedSampler,
  TracerProvider,
} from "@opentelemetry/sdk-trace";
import { afterEach, expect, it, vi } from "vitest";
import { JobSpans } from "./job-spans.js";
import { Sampling } from "./sampling.js";
import { Tracer } from "./tracer.js";

const log = { debug() {}, info() {}, warn() {}, error() {} };

const traceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
const ids = Array.from({ length: 300 }, (_, i) => `job_18f4eb7f5948fcc0${i.toString(16).padStart(10, "0")}`);

afterEach(() => void vi.restoreAllMocks());

const attributeOf = (span: ReadableSpan, name: string) => span.attributes[name];
const jobIdOf = (span: ReadableSpan) => attributeOf(span, "corvo.job_id");

function traced(ratio: string) {
  const env = { OTEL_TRACES_SAMPLER: "parentbased_traceidratio", OTEL_TRACES_SAMPLER_ARG: ratio };
  const sampling = new Sampling(env, log);
  const ended: ReadableSpan[] = [];
  const nothing = async (): Promise<void> => {};
  const collect = {
    onStart() {},
    onEnd: (span: ReadableSpan) => ended.push(span),
    forceFlush: nothing,
    shutdown: nothing,
  };
  const provider = new TracerProvider({ sampler: new AlwaysOnSampler(), spanProcessors: [collect] });
  const clock = new ManualClock();
  const tracer = new Tracer(api, provider.getTracer("test"), clock);
  const spans = new JobSpans(tracer, sampling);
  /** Sends a frame that has been validated. Returns how many messages were decoded for its spans. */
  const exchange = (
    body: Uint8Array,
    response: MessageInitShape<typeof LifecycleStreamResponseSchema>,
    caller?: string,
  ): number => {
    const read = checked(body);
    const reads = [LifecycleStreamRequestReader, EnqueueRequestReader, AckBatchItemReader, FetchBatchJobReader].map(
      ({ prototype }) => vi.spyOn(prototype as unknown as { read(): unknown }, "read"),
    );
    const frame = spans.frame(caller, body, read, { traceparentOfLive: () => Buffer.from(traceparent) });
    const reply = toBinary(LifecycleStreamResponseSchema, create(LifecycleStreamResponseSchema, response));
    frame?.responded(reply);
    spans.fetchedByFrame(caller, reply);
    const decoded = reads.reduce((sum, { mock }) => sum + mock.calls.length, 0);
    vi.restoreAllMocks();
    return decoded;
  };
  return { sampling, spans, clock, ended, exchange };
}

function checked(body: Uint8Array) {
  const hasTraceContexts = fromBinary(LifecycleStreamRequestSchema, body).enqueues.some((job) => job.traceparent);
  return { frame: new LifecycleStreamRequestReader().read(body), hasTraceContexts };
}

function frameOf(request: MessageInitShape<typeof LifecycleStreamRequestSchema>): Uint8Array {
  return toBinary(LifecycleStreamRequestSchema, create(LifecycleStreamRequestSchema, request));
}

const acks = ids.map((jobId) => ({ jobId }));
const outcomes = ids.map(() => 1);

it.each([
  { ratio: "0", count: 0 },
  { ratio: "1", count: ids.length },
])("at the ratio $ratio, a frame has $count spans, and only their jobs are decoded", ({ ratio, count }) => {
  const { ended, exchange } = traced(ratio);
  const request = frameOf({ enqueues: ids.map(() => ({ queue: "mail", payloadJson: "{}" })), acks });
  expect(exchange(request, { jobs: acks, outcomes, enqueueOutcomes: outcomes })).toBe(count);
  expect(ended).toHaveLength(count);
});

it("the response to a frame without sampled jobs is not decoded", () => {
  const read = vi.spyOn(LifecycleStreamResponseReader.prototype, "read");
  traced("0").exchange(frameOf({ acks }), { jobs: acks, outcomes });
  expect(read).not.toHaveBeenCalled();
});

it("a frame is searched only if its validation has found a trace context", () => {
  const { spans } = traced("0");
  const check = new FrameCheck();
  const searches = vi.spyOn(Buffer.prototype, "indexOf");
  for (const own of ["", traceparent, ""]) {
    const body = frameOf({ enqueues: [{ queue: "a" }, { queue: "a", traceparent: own }] });
    check.check(body);
    searches.mockClear();
    const frame = spans.frame(undefined, body, check, { traceparentOfLive: () => undefined });
    expect([frame !== undefined, searches.mock.calls.length > 0]).toEqual([own !== "", own !== ""]);
  }
});

it("while sampled jobs are leased, the acks of the others are not decoded", () => {
  const { ended, exchange } = traced("0");
  const sampled = [ids[0x0a], ids[0xf9], ids[0x10a]];
  exchange(frameOf({}), { jobs: sampled.map((jobId) => ({ jobId, traceparent })) });
  expect(exchange(frameOf({ acks }), { outcomes })).toBe(sampled.length);
  const acked = ended.filter(({ name }) => name === "StreamLifecycle Ack");
  expect(acked.map(jobIdOf)).toEqual(sampled);
});

it("an ack whose ID is not its first field has its span", () => {
  const { ended, exchange } = traced("0");
  exchange(frameOf({}), { jobs: [{ jobId: ids[7], traceparent }] });
  const item = [AckBatchItemTag.resultJson, 2, ...Buffer.from("{}"), AckBatchItemTag.jobId, 30, ...Buffer.from(ids[7])];
  exchange(Uint8Array.from([LifecycleStreamRequestTag.acks, item.length, ...item]), { outcomes: [1] });
  expect(ended.map(({ name }) => name)).toEqual(["StreamLifecycle Fetch", "StreamLifecycle Ack"]);
});

it("a span keeps only the beginning of a long job ID", () => {
  const { ended, exchange } = traced("0");
  exchange(frameOf({ acks: [{ jobId: "x".repeat(100_000) }] }), { outcomes: [1] }, traceparent);
  expect(ended.map(jobIdOf)).toEqual(["x".repeat(256)]);
});

it("new traces have different IDs, which a sampler that uses the ID takes", () => {
  const { sampling } = traced("0.01");
  const sampler = new TraceIdRatioBasedSampler(0.01);
  const random = new RandomIdGenerator();
  const traceIds = Array.from({ length: 600 }, () => sampling.sampledTraceId(random.generateTraceId()));
  for (const traceId of traceIds) {
    expect(api.isValidTraceId(traceId)).toBe(true);
    expect(sampler.shouldSample(api.ROOT_CONTEXT, traceId).decision).toBe(SamplingDecision.RECORD_AND_SAMPLED);
  }
  expect(new Set(traceIds).size).toBe(600);
});

it("the new jobs of a frame are sampled together, and a frame without them is no draw", () => {
  vi.spyOn(Math, "random").mockReturnValue(0.9); // three draws are skipped
  const { ended, exchange } = traced("0.5");
  const counts = [2, 9, 0, 1, 4].map((length) => {
    exchange(frameOf({ enqueues: Array(length).fill({ queue: "mail" }) }), { enqueueOutcomes: outcomes });
    return ended.length;
  });
  expect(counts).toEqual([0, 0, 0, 0, 4]);
});

it.each([
  ["unavailable", { code: api.SpanStatusCode.ERROR, message: "unavailable" }],
  ["not_found", { code: api.SpanStatusCode.UNSET }],
])("a span that fails with %s ends once, and is an error only if the server is to blame", (code, status) => {
  const { spans, clock, ended } = traced("1");
  const { frame } = logged(spans, frameOf({ enqueues: [{ queue: "a" }] }));
  clock.advance(1500);
  frame.reject(code);
  frame.reject(code);
  expect(ended).toMatchObject([{ duration: [1, 500e6], status, attributes: { "rpc.code": code } }]);
});

/** The jobs of a frame as they are logged. */
function logged(spans: JobSpans, request: Uint8Array, caller?: string) {
  const read = checked(request);
  const frame = spans.frame(caller, request, read, { traceparentOfLive: () => undefined })!;
  return { frame, jobs: fromBinary(LifecycleStreamRequestSchema, frame.body).enqueues };
}

it("jobs that differ in queue, parent, outcome or ID each have their own in their span", () => {
  const { spans, ended } = traced("1");
  const own = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;
  const kinds = [
    { queue: "größe", traceparent: "", outcome: 1, word: "pending" },
    { queue: "größe", traceparent: own, outcome: 1, word: "pending" },
    { queue: "größe", traceparent: own, outcome: 2, word: "scheduled" },
    { queue: '"mail"', traceparent: own, outcome: 2, word: "scheduled" },
    { queue: '"mail"', traceparent: own, outcome: 4, word: "refused" },
  ];
  const items = kinds.flatMap((kind) => [kind, kind, kind, kind]);
  const enqueuedJobIds = items.map(({ outcome }, i) => (outcome === 4 ? "" : ids[i]));
  const { frame, jobs } = logged(spans, frameOf({ enqueues: items }), traceparent);
  const response = { enqueuedJobIds, enqueueOutcomes: items.map(({ outcome }) => outcome) };
  frame.responded(toBinary(LifecycleStreamResponseSchema, create(LifecycleStreamResponseSchema, response)));
  expect(new Set(ended.map((span) => span.spanContext().spanId)).size).toBe(items.length);
  for (const [i, { queue, word, traceparent: given }] of items.entries()) {
    const span = ended[i];
    expect([attributeOf(span, "corvo.queue"), attributeOf(span, "corvo.outcome")]).toEqual([queue, word]);
    expect(jobIdOf(span) ?? "").toBe(enqueuedJobIds[i]);
    expect(`00-${span.spanContext().traceId}-${span.parentSpanContext?.spanId}-01`).toBe(given || traceparent);
    expect(span.links[0]?.context.spanId).toBe(given ? traceparent.slice(36, 52) : undefined);
    expect(jobs[i].traceparent).toBe(given || `00-${span.spanContext().traceId}-${span.spanContext().spanId}-01`);
  }
});

it("a job with a text that resembles the field of a trace context is logged unharmed", () => {
  const uniqueKey = `\u0082\b7${"1".repeat(60)}`;
  const enqueues = [{ queue: "a" }, { queue: "b", uniqueKey }, { queue: "c" }];
  const { jobs } = logged(traced("1").spans, frameOf({ enqueues }));
  expect(jobs).toMatchObject(enqueues.map((job) => ({ ...job, traceparent: expect.stringMatching(/^00-.{49}-01$/) })));
});

it.each(["ack", "job"])("bytes in the %s that resemble a trace context do not cost a search each", (where) => {
  const similar = "\b7".repeat(100_000);
  const enqueues = [
    { queue: "a", uniqueKey: where === "job" ? similar : "" },
    { queue: "b", traceparent },
  ];
  const { spans, ended } = traced("0");
  // One frame after the other is one frame, with the acks between its jobs.
  const parts = [{ enqueues: [enqueues[0]] }, { acks: [{ jobId: where === "ack" ? similar : "" }] }];
  const request = Buffer.concat([...parts, { enqueues: [enqueues[1]] }].map(frameOf));
  const searches = vi.spyOn(Buffer.prototype, "indexOf");
  logged(spans, request).frame.reject("internal");
  expect(searches.mock.calls.length).toBeLessThan(20);
  expect(ended.map((span) => attributeOf(span, "corvo.queue"))).toEqual(["b"]);
});
