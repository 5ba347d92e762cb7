// Tests how the errors of a frame's invalid items are merged into its response.

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import {
  AckOutcome,
  EnqueueOutcome,
  LifecycleStreamRequestSchema,
  LifecycleStreamResponseSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { FrameCheck, refuse } from "@corvo/protocol";
import { expect, test } from "vitest";
import { FrameReport } from "./frame-report.js";

test("a frame that was not executed has no outcomes, not even of its invalid parts", () => {
  const acks = ["{}", "{}", "{"].map((resultJson, i) => ({ jobId: `job_${i}`, resultJson }));
  const frame = create(LifecycleStreamRequestSchema, { requestId: 7n, acks });
  const options = { payloadBytesMax: 1_000, rest: false };
  const report = new FrameReport(
    new FrameCheck(),
    toBinary(LifecycleStreamRequestSchema, frame),
    options,
    () => undefined,
  );
  const bytes = report.rejectionResponse(refuse("OVERLOADED", "busy"));
  const { requestId, error, outcomes } = fromBinary(LifecycleStreamResponseSchema, bytes);
  expect({ requestId, error, outcomes }).toEqual({ requestId: 7n, error: "OVERLOADED: ack: busy", outcomes: [] });
});

const [goodAck, badAck] = [{ jobId: "a" }, { jobId: "b", resultJson: "{" }];
const failedAck = { outcomes: [AckOutcome.BUDGET_EXCEEDED] };
const failedJob = { enqueueOutcomes: [EnqueueOutcome.REFUSED], enqueueErrors: [{}] };

test.each([
  [{ acks: [goodAck, badAck] }, failedAck, "of the engine"],
  [{ acks: [badAck, goodAck] }, failedAck, "ack: "],
  [{ fetchCount: 1, enqueues: [{ queue: "q" }] }, failedJob, "fetch: "],
  [{ fetchCount: 1, queues: ["q"], enqueues: [{}] }, { fetchError: {} }, "of the engine"],
  [{ enqueues: [{ queue: "q" }, {}] }, failedJob, "of the engine"],
  [{ enqueues: [{}, { queue: "q" }] }, failedJob, "enqueue: "],
])("the response to %j has the error of the first part that failed", (parts, executed, expected) => {
  const frame = toBinary(LifecycleStreamRequestSchema, create(LifecycleStreamRequestSchema, parts));
  const report = new FrameReport(new FrameCheck(), frame, { payloadBytesMax: 1_000, rest: false }, () => undefined);
  const response = create(LifecycleStreamResponseSchema, { ...executed, error: "of the engine" });
  const merged = report.response(toBinary(LifecycleStreamResponseSchema, response));
  expect(fromBinary(LifecycleStreamResponseSchema, merged).error).toContain(expected);
});
