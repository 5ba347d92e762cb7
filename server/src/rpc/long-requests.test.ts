// Tests how long requests are checked in the thread.

import { create, toBinary } from "@bufbuild/protobuf";
import { EnqueueBatchRequestSchema, WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type CheckedJson, defaultOptions, Verb, validateEnqueueBatch } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { expect, test } from "vitest";
import { checkedJson } from "./long-requests.js";

const request = toBinary(
  EnqueueBatchRequestSchema,
  create(EnqueueBatchRequestSchema, {
    jobs: Array.from({ length: 60 }, () => ({ queue: "q", payloadJson: JSON.stringify("x".repeat(200_000)) })),
  }),
);
const check = (more: Partial<Call>, bytes: Uint8Array) =>
  checkedJson({ method: WorkerService.method.enqueueBatch, ...more } as Call, bytes, Verb.ENQUEUE_BATCH);

test("a long request is checked in the thread", async () => {
  const checked = (await check({}, request)) as CheckedJson;
  expect(checked.request).toBe(request);
  expect(checked.texts).toHaveProperty("size", 60);
});

test("the check ends when the caller has left", async () => {
  await expect(check({ aborted: true }, request)).rejects.toMatchObject({ code: "canceled" });
});

test("only the bytes that the transport has checked are known to be valid", async () => {
  const copy = request.slice();
  expect(check({ checkedRequest: request }, request)).toHaveProperty("texts", "valid");
  expect(await check({ checkedRequest: request }, copy)).toHaveProperty("texts.size", 60);
  expect(check({}, request.subarray(0, 100))).toBeUndefined();
});

test("chains as JSON text are converted in the thread", async () => {
  const payload = `[${"1,".repeat(1000)}1]`;
  const chain = `{"steps":[${Array(100).fill(`{"queue":"q","payload":${payload}}`).join(",")}]}`;
  const jobs = Array.from({ length: 3 }, () => ({ queue: "q", chainConfigJson: chain }));
  const chains = toBinary(EnqueueBatchRequestSchema, create(EnqueueBatchRequestSchema, { jobs }));
  for (const checkedRequest of [undefined, chains]) {
    const checked = (await check({ aborted: false, checkedRequest }, chains)) as CheckedJson;
    expect(checked.texts).toHaveProperty("size", 300);
    // Nothing is left for the validation to convert.
    const { body } = validateEnqueueBatch(checked.request, { ...defaultOptions, checkedJson: checked }) as {
      body: Uint8Array;
    };
    expect(Buffer.compare(body, checked.request)).toBe(0);
  }
});
