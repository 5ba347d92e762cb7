import { create, toBinary } from "@bufbuild/protobuf";
import { AckBatchItemReader, EnqueueRequestReader, FetchBatchJobReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { LifecycleStreamRequestSchema, LifecycleStreamResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import * as api from "@opentelemetry/api";
import * as sdk from "@opentelemetry/sdk-trace-node";
import { expect, it, vi } from "vitest";
import { JobSpans } from "./job-spans.js";
import { Sampling } from "./sampling.js";

const log = { debug() {}, info() {}, warn() {}, error() {} };

/** How many jobs are decoded and spans started for a frame with 100 jobs of each kind. */
function costOfFrame(ratio: string): { decoded: number; spans: number } {
  const tracer = new sdk.NodeTracerProvider().getTracer("test");
  const started = vi.spyOn(tracer, "startSpan");
  const env = { OTEL_TRACES_SAMPLER: "parentbased_traceidratio", OTEL_TRACES_SAMPLER_ARG: ratio };
  const spans = new JobSpans(api, tracer, new Sampling(sdk, env, log));
  const hundred = <T>(one: T): T[] => Array(100).fill(one);
  const jobId = "job_18ea0fd52f904a40ffffffffff";
  const request = create(LifecycleStreamRequestSchema, {
    enqueues: hundred({ queue: "mail", payloadJson: "{}" }),
    acks: hundred({ jobId }),
  });
  const response = create(LifecycleStreamResponseSchema, {
    jobs: hundred({ jobId, queue: "mail" }),
    outcomes: hundred(1),
    enqueueOutcomes: hundred(1),
  });
  const reads = [EnqueueRequestReader, AckBatchItemReader, FetchBatchJobReader].map(({ prototype }) =>
    vi.spyOn(prototype as unknown as { read(): unknown }, "read"),
  );
  const frame = spans.frame(undefined, toBinary(LifecycleStreamRequestSchema, request), {
    traceparentOfLive: () => undefined,
  });
  frame.answered(toBinary(LifecycleStreamResponseSchema, response));
  const decoded = reads.reduce((sum, { mock }) => sum + mock.calls.length, 0);
  vi.restoreAllMocks();
  return { decoded, spans: started.mock.calls.length };
}

it("a frame without a sampled trace costs nothing for each of its jobs", () => {
  expect(costOfFrame("0")).toEqual({ decoded: 0, spans: 0 });
  const all = costOfFrame("1");
  expect(all.spans).toBeGreaterThanOrEqual(100);
  expect(all.decoded).toBeGreaterThanOrEqual(100);
});
