// Tests the helpers that convert messages for RPCs.

import { create, toBinary } from "@bufbuild/protobuf";
import { BulkRequestSchema } from "@corvo/gen/corvo/v1/bulk_pb.js";
import { ProducerEventSchema } from "@corvo/gen/producerpb/producer_pb.js";
import { expect, test } from "vitest";
import { decode, decodeSteps } from "./messages.js";

const request = toBinary(
  BulkRequestSchema,
  create(BulkRequestSchema, {
    action: "cancel",
    jobIds: Array.from({ length: 20_000 }, (_, i) => `job_${i}`),
    filter: { queue: "q" },
  }),
);

test("a request that is decoded in steps is the same message", () => {
  const steps = decodeSteps(BulkRequestSchema, request);
  let count = 1;
  let step = steps.next();
  for (; step.done !== true; step = steps.next()) count++;
  expect(step.value).toEqual(decode(BulkRequestSchema, request));
  expect(count).toBeGreaterThan(3);
});

test("malformed bytes are refused in the same words", () => {
  const cut = request.subarray(0, request.length - 1);
  expect(() => [...decodeSteps(BulkRequestSchema, cut)]).toThrow("The request is not a valid BulkRequest");
  expect(() => decode(BulkRequestSchema, cut)).toThrow("The request is not a valid BulkRequest");
});

test("unknown fields take no memory", () => {
  const unknown = Buffer.alloc(999, Buffer.from([0xf8, 0x7f, 0])); // This repeats field 2047 333 times.
  const message = decode(BulkRequestSchema, Buffer.concat([request, unknown]));
  expect(Buffer.compare(toBinary(BulkRequestSchema, message), request)).toBe(0);
  expect([...decodeSteps(BulkRequestSchema, unknown)]).toHaveLength(1);
  const steps = decodeSteps(BulkRequestSchema, unknown);
  steps.next();
  expect(steps.next().value).not.toHaveProperty("$unknown");
});

test("a message with very many empty parts is refused before they take memory", () => {
  const event = toBinary(
    ProducerEventSchema,
    create(ProducerEventSchema, {
      event: { case: "createBatch", value: { tasks: Array.from({ length: 10_001 }, () => ({})) } },
    }),
  );
  expect(() => decode(ProducerEventSchema, event)).toThrow("a list of more than 10000 messages");
});

test("a long request has the limit of texts in lists too, which REST has not checked", () => {
  const request = toBinary(BulkRequestSchema, create(BulkRequestSchema, { jobIds: Array(9).fill("a".repeat(16_384)) }));
  expect(() => [...decodeSteps(BulkRequestSchema, request)]).toThrow(
    'The field "job_ids" has an entry that is longer than 16383 bytes',
  );
});
