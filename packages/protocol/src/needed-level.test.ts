import { create, toBinary } from "@bufbuild/protobuf";
import { WriteStepsRequestSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import { ReleaseRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { commandFlags, Verb } from "./entry.js";
import { levelNeededBy } from "./needed-level.js";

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
