import { create, createFileRegistry, toBinary } from "@bufbuild/protobuf";
import {
  FieldDescriptorProto_Label,
  FieldDescriptorProto_Type,
  FileDescriptorProtoSchema,
} from "@bufbuild/protobuf/wkt";
import { WriteStepsRequestSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import { ReleaseRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { commandFlags, Verb } from "./entry.js";
import { levelNeededBy, levelOfMessage } from "./needed-level.js";

const levelOf = (verb, schema, request) =>
  levelNeededBy({ verb, flags: 0, body: toBinary(schema, create(schema, request)) });

test("a request needs the level of a field only if it sets that field", () => {
  expect(levelOf(Verb.RELEASE, ReleaseRequestSchema, { jobId: "job_1", fence: 7n })).toBe(1);
  expect(levelOf(Verb.RELEASE, ReleaseRequestSchema, { jobId: "job_1", unknownHistory: true })).toBe(2);
});

test("a field counts in any entry of a nested list", () => {
  const sleep = { name: "pause", wait: { timeoutMs: 5n } };
  const levelWith = (last) =>
    levelOf(Verb.WRITE_STEPS, WriteStepsRequestSchema, { updates: [{ start: [sleep] }, { start: [sleep, last] }] });
  expect(levelWith(sleep)).toBe(1);
  expect(levelWith({ name: "keep", wait: { keepSteps: ["charge"] } })).toBe(2);
});

test("a request that the server has wrapped is not read as a public one", () => {
  const body = Uint8Array.from([0xff]);
  expect(levelNeededBy({ verb: Verb.RELEASE, flags: commandFlags.finishedJob, body })).toBe(1);
});

test("a field counts in any value of a map, and a key is never mistaken for it", () => {
  // No request has such a map yet, so this one is made up. Its values are release requests.
  const { STRING, MESSAGE } = FieldDescriptorProto_Type;
  const entry = {
    name: "ReleasesEntry",
    options: { mapEntry: true },
    field: [
      { name: "key", number: 1, type: STRING },
      { name: "value", number: 2, type: MESSAGE, typeName: `.${ReleaseRequestSchema.typeName}` },
    ],
  };
  const label = FieldDescriptorProto_Label.REPEATED;
  const map = { name: "releases", number: 1, type: MESSAGE, label, typeName: ".Request.ReleasesEntry" };
  const file = create(FileDescriptorProtoSchema, {
    name: "request.proto",
    syntax: "proto3",
    dependency: [ReleaseRequestSchema.file.proto.name],
    messageType: [{ name: "Request", field: [map], nestedType: [entry] }],
  });
  const schema = createFileRegistry(file, () => ReleaseRequestSchema.file).getMessage("Request")!;
  const levelWith = (releases: object) => levelOfMessage(schema, toBinary(schema, create(schema, { releases })));
  const handBack = { jobId: "job_2", unknownHistory: true };
  expect(levelWith({ "not a message": { jobId: "job_1" } })).toBe(1);
  expect(levelWith({ first: { jobId: "job_1" }, second: handBack })).toBe(2);
});
