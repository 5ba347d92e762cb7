// Tests how the errors of a frame's invalid items are merged into its response.

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { LifecycleStreamRequestSchema, LifecycleStreamResponseSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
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
