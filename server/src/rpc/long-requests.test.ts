// Tests how long requests are processed in steps.

import { create, toBinary } from "@bufbuild/protobuf";
import { EnqueueBatchRequestSchema, WorkerService } from "@corvo/gen/corvo/v1/worker_pb.js";
import { type CheckedJson, defaultOptions, validateEnqueueBatch } from "@corvo/protocol";
import type { Call } from "@corvo/transport";
import { expect, test } from "vitest";
import { checkedJson } from "./long-requests.js";

const request = toBinary(
  EnqueueBatchRequestSchema,
  create(EnqueueBatchRequestSchema, {
    jobs: Array.from({ length: 60 }, () => ({ queue: "q", payloadJson: JSON.stringify("x".repeat(200_000)) })),
  }),
);
const call = (more: Partial<Call>): Call => ({ method: WorkerService.method.enqueueBatch, ...more }) as Call;

test("a long request is checked while other work runs", async () => {
  let turns = 0;
  const turn = setInterval(() => turns++, 0);
  const checked = (await checkedJson(call({ aborted: false }), request)) as CheckedJson;
  clearInterval(turn);
  expect(checked.request).toBe(request);
  expect(checked.texts).toHaveProperty("size", 60);
  expect(turns).toBeGreaterThan(1);
});

test("the check ends when the caller has left", async () => {
  await expect(checkedJson(call({ aborted: true }), request)).rejects.toMatchObject({ code: "canceled" });
});

test("only the bytes that the transport has checked are known to be valid", () => {
  const copy = request.slice();
  expect(checkedJson(call({ checkedRequest: request }), request)).toHaveProperty("texts", "valid");
  expect(checkedJson(call({ checkedRequest: request, aborted: false }), copy)).toBeInstanceOf(Promise);
  expect(checkedJson(call({}), request.subarray(0, 100))).toBeUndefined();
});

test("chains as JSON text are converted while other work runs", async () => {
  const payload = `[${"1,".repeat(1000)}1]`;
  const chain = `{"steps":[${Array(100).fill(`{"queue":"q","payload":${payload}}`).join(",")}]}`;
  const jobs = Array.from({ length: 3 }, () => ({ queue: "q", chainConfigJson: chain }));
  const chains = toBinary(EnqueueBatchRequestSchema, create(EnqueueBatchRequestSchema, { jobs }));
  for (const checkedRequest of [undefined, chains]) {
    const checked = (await checkedJson(call({ aborted: false, checkedRequest }), chains)) as CheckedJson;
    expect(checked.texts).toHaveProperty("size", 300);
    // Nothing is left for the validation to convert.
    const { body } = validateEnqueueBatch(checked.request, { ...defaultOptions, checkedJson: checked }) as {
      body: Uint8Array;
    };
    expect(Buffer.compare(body, checked.request)).toBe(0);
  }
});
