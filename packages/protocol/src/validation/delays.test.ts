import { create, type DescMessage, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import * as worker from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import * as validation from "./index.js";

const second = { seconds: 1n, nanos: 0 };

test.each([
  [
    worker.EnqueueRequestSchema,
    validation.validateEnqueue,
    { queue: "q", delayMs: 1n, scheduledAt: second },
    "delay_ms",
  ],
  [worker.FailRequestSchema, validation.validateFail, { jobId: "a", retryAfterMs: 0n, final: true }, "retry_after_ms"],
  [worker.FailRequestSchema, validation.validateFail, { jobId: "a", retryAfterMs: 0n, cancel: true }, "retry_after_ms"],
  [worker.FailRequestSchema, validation.validateFail, { jobId: "a", final: true, cancel: true }, "final"],
  [worker.ReleaseRequestSchema, validation.validateRelease, { jobId: "a", delayMs: 1n, cancel: true }, "delay_ms"],
] as [DescMessage, typeof validation.validateFail, object, string][])(
  "%s: a delay that contradicts another field is refused",
  (schema, check, init, field) => {
    expect(check(toBinary(schema, create(schema, init as MessageInitShape<typeof schema>)))).toMatchObject({
      refused: true,
      reason: "INVALID_VALUE",
      field,
    });
  },
);
