import { create, toBinary } from "@bufbuild/protobuf";
import { scalarZeroValue } from "@bufbuild/protobuf/reflect";
import { EnqueueBatchRequestSchema, type EnqueueRequest, EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import type { EnqueueOptions } from "./job.js";
import { withEncodedJobs } from "./job-encoding.js";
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

test("jobs have the bytes that protobuf-es gives them", () => {
  const request = requestOf(options.flatMap((one) => payloads.map((payload) => enqueueRequest("q", payload, one))));
  const encoded = withEncodedJobs(request);
  expect(encoded.jobs).toEqual([]);
  expect(hex(encoded)).toBe(hex(request));
});

test("a number that does not fit its field is refused, not cut", () => {
  const job = enqueueRequest("q", 1, {});
  for (const wrong of [{ maxRetries: 2 ** 31 }, { maxRetries: 1.5 }, { delayMs: 2n ** 63n }])
    expect(() => withEncodedJobs(requestOf([{ ...job, ...wrong }]))).toThrow(/cannot encode field/);
});

test("every field that is given as zero has the bytes that protobuf-es gives it, also an optional one", () => {
  const zeros = EnqueueRequestSchema.fields.flatMap((field) =>
    field.fieldKind === "scalar" ? [{ [field.localName]: scalarZeroValue(field.scalar, false) }] : [],
  );
  const request = requestOf(zeros.map((zero) => ({ ...enqueueRequest("q", 1, {}), ...zero })));
  expect(hex(withEncodedJobs(request))).toBe(hex(request));
});
