// Compares the generated code for whole messages with protobuf-es, which it stands in for.
import { create, equals, fromBinary, toBinary } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { decodeFetchBatchJob } from "@corvo/gen/corvo/v1/decoders.js";
import { CancelJobResponseSchema, GetJobResponseSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { responseDecoders, shortEncoders } from "@corvo/gen/corvo/v1/short_messages.js";
import { FetchBatchJobSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { Dice } from "./fast-codec/random.js";
import { init } from "./fast-codec/soup.js";

function randomMessages(schema) {
  const dice = new Dice(7);
  return Array.from({ length: 30 }, () => toBinary(schema, create(schema, init(dice, schema))));
}

test.each([GetJobResponseSchema, CancelJobResponseSchema])("$name is read and written as by protobuf-es", (schema) => {
  for (const bytes of randomMessages(schema)) {
    const message = fromBinary(schema, bytes);
    expect(equals(schema, responseDecoders[schema.typeName](bytes), message)).toBe(true);
    const writer = new Writer();
    shortEncoders[schema.typeName](writer, message);
    expect(Buffer.compare(writer.view(), bytes)).toBe(0);
  }
});

test("a fetched job is read as by protobuf-es, from the middle of a frame", () => {
  for (const bytes of randomMessages(FetchBatchJobSchema)) {
    const decoded = decodeFetchBatchJob(Buffer.concat([Buffer.of(255), bytes, Buffer.of(255)]), 1, bytes.length + 1);
    expect(equals(FetchBatchJobSchema, decoded, fromBinary(FetchBatchJobSchema, bytes))).toBe(true);
  }
});
