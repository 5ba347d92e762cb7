import { create, toBinary } from "@bufbuild/protobuf";
import { scalarZeroValue } from "@bufbuild/protobuf/reflect";
import {
  EnqueueBatchRequestSchema,
  EnqueueBatchResponseSchema,
  type EnqueueRequest,
  EnqueueRequestSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import type { EnqueueOptions } from "./job.js";
import { decodeAdded, encodeBatch } from "./job-encoding.js";
import { enqueueRequest } from "./requests.js";

const options: (EnqueueOptions & { requestId?: string })[] = [
  {},
  { maxAttempts: 0 },
  { maxAttempts: 1_000_000, priority: "high", backoff: "fixed", backoffBaseMs: 1, backoffMaxMs: Infinity },
  { uniqueKey: "größe \ud800", uniquePeriodSeconds: Number.MAX_SAFE_INTEGER, delayMs: 2 ** 32 + 1, expireAfterMs: 1 },
  { tags: { a: 1 }, checkpoint: [], parentId: "job_1", batchId: "batch_1", traceparent: "00-1", requestId: "r" },
  { scheduledAt: new Date(1234), dependsOn: ["job_1", "job_2"] },
  // biome-ignore lint/suspicious/noThenProperty: the name of the option
  { agent: {}, chain: { then: [{ job: "next", payload: { a: 1 } }] } },
  { uniqueKey: 17 as unknown as string }, // from JavaScript
];
const payloads = [undefined, 0, "x".repeat(125), "😀".repeat(40), "é".repeat(20_000)];

const requestOf = (jobs: EnqueueRequest[]) => create(EnqueueBatchRequestSchema, { jobs });
const hex = (request: ReturnType<typeof requestOf>) =>
  Buffer.from(toBinary(EnqueueBatchRequestSchema, request)).toString("hex");
const encoded = (request: ReturnType<typeof requestOf>) => Buffer.from(encodeBatch(request)).toString("hex");

test("jobs have the bytes that protobuf-es gives them", () => {
  const request = requestOf(options.flatMap((one) => payloads.map((payload) => enqueueRequest("q", payload, one))));
  expect(encoded(request)).toBe(hex(request));
  const whole = create(EnqueueBatchRequestSchema, { jobs: request.jobs, batch: {}, requestId: "r" });
  expect(encoded(whole)).toBe(hex(whole));
});

test("a response has the fields that protobuf-es finds in it", () => {
  const bytesOf = (fields: object) =>
    Buffer.from(toBinary(EnqueueBatchResponseSchema, create(EnqueueBatchResponseSchema, fields)));
  const fields = { jobIds: ["job_1", "", "größe"], batchId: "batch_1", outcomes: [1, 0, 3], logIndex: 2n ** 40n };
  expect(decodeAdded(bytesOf(fields))).toEqual(fields);
  expect(decodeAdded(bytesOf({}))).toEqual({ jobIds: [], batchId: "", outcomes: [], logIndex: 0n });
  expect(decodeAdded(bytesOf({ jobs: [{ id: "job_1" }] }))).toBeUndefined();
});

test("a number that does not fit its field is refused, not cut", () => {
  const job = enqueueRequest("q", 1, {});
  for (const wrong of [{ maxRetries: 2 ** 31 }, { maxRetries: 1.5 }, { delayMs: 2n ** 63n }])
    expect(() => encodeBatch(requestOf([{ ...job, ...wrong }]))).toThrow(/cannot encode field/);
});

test("every field that is given as zero has the bytes that protobuf-es gives it, also an optional one", () => {
  const zeros = EnqueueRequestSchema.fields.flatMap((field) =>
    field.fieldKind === "scalar" ? [{ [field.localName]: scalarZeroValue(field.scalar, false) }] : [],
  );
  const request = requestOf(zeros.map((zero) => ({ ...enqueueRequest("q", 1, {}), ...zero })));
  expect(encoded(request)).toBe(hex(request));
});
