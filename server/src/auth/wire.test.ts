// Tests the functions that read fields from requests that have not been decoded.

import * as pb from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, it } from "vitest";
import { countOf } from "./wire.js";

const acks = countOf(pb.LifecycleStreamRequestSchema.field.acks);
const item = "0a027a7a12027b7d";
const bytes = (hex: string): Uint8Array => Buffer.from(hex.replaceAll(" ", ""), "hex");

it.each([
  ["behind a group", `0801 cb3ecc3e 3a08 ${item}`, 1],
  ["behind a field with the wire type of another", `0d01 3a08 ${item}`, 1],
  ["in a malformed frame", `3a09 ${item}`, undefined],
])("counts as the handler does: %s", (_name, hex, count) => {
  expect(acks(bytes(hex))).toBe(count);
});

it("reads 32 bits of a count, as the handler does", () => {
  const { count } = pb.FetchBatchRequestSchema.field;
  expect(countOf(count)(Uint8Array.from([count.number << 3, 0xe4, 0x80, 0x80, 0x80, 0x10]))).toBe(100);
});
