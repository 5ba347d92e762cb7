import { EnqueueBatchRequestSchema, FetchRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { defaultBodyLimits, JsonToProto } from "./decode.js";
import { planOf } from "./plan.js";

class Decoder extends JsonToProto {
  get bytesRead(): number {
    return this.pos;
  }
}

/** Decodes a body that must be refused. */
function refusal(schema: Parameters<typeof planOf>[0], body: Buffer): { error: string; bytesRead: number } {
  const decoder = new Decoder();
  decoder.begin();
  try {
    decoder.body(planOf(schema), body);
  } catch (e) {
    return { error: (e as Error).message, bytesRead: decoder.bytesRead };
  }
  throw new Error("accepted");
}

const repeated = (start: string, part: string, end: string, bytes = 4 * 1024 * 1024): Buffer =>
  Buffer.from(start + part.repeat((bytes - start.length - end.length) / part.length) + end);

test("a list is read only as far as a message may have values", () => {
  const { error, bytesRead } = refusal(FetchRequestSchema, repeated('{"queues":[', '"a",', '"a"]}'));
  expect(error).toContain("more than 500000 values");
  expect(bytesRead).toBeLessThan(2_000_100);
});

test.each<[string, Buffer, string]>([
  ["deep", repeated("", "[", ""), "invalid JSON"],
  ["white space", repeated("", " ", "{}"), "invalid JSON"],
  ["a list", repeated("[", "0,", "0]"), "invalid JSON: the body must be a JSON object"],
  ["lists as jobs", repeated('{"jobs":[', "[],", "[]]}"), "invalid JSON: jobs[0] must be an object"],
  ["empty jobs", repeated('{"jobs":[', "{},", "{}]}"), "jobs has more than 10000 items. Send fewer items."],
  [
    "lists that nobody knows",
    repeated('{"x":[', "[],", "[]]}"),
    "an unknown field too large: the limit is 1048576 bytes",
  ],
  ["keys in a job", repeated('{"jobs":[{', '"k1":1,', '"z":1}]}'), "jobs[0] too large: the limit is 1048576 bytes"],
  [
    "keys in a payload",
    repeated('{"jobs":[{"payload":{', '"k1":1,', '"z":1}}]}'),
    "jobs[0].payload too large: the limit is 1048576 bytes",
  ],
  [
    "a string of escapes",
    repeated('{"jobs":[{"queue":"', "\\u0041", '"}]}'),
    "jobs[0].queue too large: the limit is 1048576 bytes",
  ],
  [
    "a number as payload",
    repeated('{"jobs":[{"payload":', "1", "}]}"),
    "jobs[0] too large: the limit is 1048576 bytes",
  ],
  [
    "a number",
    repeated('{"jobs":[{"max_retries":', "1", "}]}"),
    "invalid JSON: jobs[0].max_retries has too many digits",
  ],
])("a very long body of %s is refused where it shows", (_name, body, expected) => {
  const { error, bytesRead } = refusal(EnqueueBatchRequestSchema, body);
  expect(error).toBe(expected);
  expect(bytesRead).toBeLessThan(2 * defaultBodyLimits.valueBytesMax);
});
