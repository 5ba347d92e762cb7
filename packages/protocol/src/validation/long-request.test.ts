import { Verb } from "@corvo/gen/corvo/commands.js";
import {
  CommitRequestSchema,
  EnqueueBatchRequestSchema,
  LifecycleStreamRequestSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { encode } from "../../test/validation.js";
import { isRefusal } from "../refusal.js";
import { FrameCheck } from "./frame.js";
import { defaultOptions, validateEnqueueBatch } from "./index.js";
import { checkLongRequest, hasRawRelations, type LongRequestCheck } from "./long-request.js";

const checkBatch = (request: Uint8Array) =>
  checkLongRequest(request, { verb: Verb.ENQUEUE_BATCH, rest: false }) as LongRequestCheck;

const text = JSON.stringify(Array(200).fill("é"));
const jobsWith = (payloadJson: string) => [text, payloadJson, text].map((payloadJson) => ({ queue: "q", payloadJson }));

test.each([
  ["valid", text, 3],
  ["broken", text.slice(0, -1), 2],
  ["short and broken", "[", 1],
  ["blank", " ".repeat(300), 2],
])("a batch with %s JSON has the same result after the check", (_name, payloadJson, checked) => {
  const request = encode(EnqueueBatchRequestSchema, { jobs: jobsWith(payloadJson) });
  const { texts } = checkBatch(request);
  expect(texts).toHaveProperty("size", checked);
  const options = { ...defaultOptions, checkedJson: { request, texts } };
  expect(validateEnqueueBatch(request, options)).toEqual(validateEnqueueBatch(request));
});

test("a frame loses only its broken job after the check", () => {
  const request = encode(LifecycleStreamRequestSchema, { enqueues: jobsWith(text.slice(0, -1)) });
  const { texts } = checkLongRequest(request, { verb: undefined, rest: false }) as LongRequestCheck;
  expect(texts).toHaveProperty("size", 3);
  const frame = new FrameCheck();
  frame.check(request, { ...defaultOptions, checkedJson: { request, texts } });
  expect(frame.rejectedEnqueues).toEqual([1]);
});

test("the JSON of a checked request is not read again, but that of a copy is", () => {
  const request = encode(EnqueueBatchRequestSchema, { jobs: jobsWith(text) });
  const options = { ...defaultOptions, checkedJson: { request, texts: checkBatch(request).texts } };
  request[request.lastIndexOf(0x5d)] = 0x7d;
  expect(isRefusal(validateEnqueueBatch(request, options))).toBe(false);
  expect(validateEnqueueBatch(request.slice(), options)).toMatchObject({ reason: "INVALID_JSON" });
});

const steps = `{"steps":[{"queue":"a"},{"queue":"b","payload":[${"1,".repeat(30_000)}1]}],"x":1}`;
const raw = { queue: "q", chainConfigJson: steps };

test.each([
  ["chains", [raw, { queue: "q" }, raw, raw]],
  ["a chain that is no JSON", [{ queue: "q", chainConfigJson: steps.slice(0, -1) }, raw]],
  ["a chain that is no JSON, behind another", [raw, { queue: "q", chainConfigJson: steps.slice(0, -1) }]],
  ["a chain that is too long", [{ queue: "q", chainConfigJson: `{"x":"${"x".repeat(300_000)}"}` }, raw]],
  ["a blank chain", [raw, { queue: "q", chainConfigJson: " ".repeat(300_000) }]],
])("%s are the same to the validation when they were converted before", (_name, jobs) => {
  const request = encode(EnqueueBatchRequestSchema, { jobs: [...jobs, raw, raw] });
  expect(hasRawRelations(EnqueueBatchRequestSchema, request)).toBe(true);
  const [expected, found] = [validateEnqueueBatch(request), validateEnqueueBatch(checkBatch(request).bytes!)];
  if (isRefusal(expected)) expect(found).toEqual(expected);
  else expect(Buffer.compare((found as typeof expected).body, expected.body)).toBe(0);
});

test("only lists of jobs with a chain as text are converted", () => {
  const frame = encode(LifecycleStreamRequestSchema, { enqueues: [{ queue: "q" }, raw] });
  expect(hasRawRelations(LifecycleStreamRequestSchema, frame)).toBe(true);
  expect(hasRawRelations(CommitRequestSchema, encode(CommitRequestSchema, { jobs: [raw] }))).toBe(true);
  expect(hasRawRelations(EnqueueBatchRequestSchema, encode(EnqueueBatchRequestSchema, { jobs: [{}] }))).toBe(false);
  expect(hasRawRelations(EnqueueBatchRequestSchema, Buffer.from("0a05", "hex"))).toBe(false);
});

test.each([
  ["steps that are none", { steps: Array(100_000).fill(0) }, 20, "chain step has empty queue"],
  ["too many steps", { steps: Array(15_000).fill({ queue: "a" }) }, 6000, 'chain.steps" has 1001 entries'],
  ["too many dependencies", { depends_on: Array(60_000).fill("a") }, 50_000, 'depends_on" has 10001 entries'],
])("%s are only converted as far as the refusal needs them", (_name, config, bytesMax, message) => {
  const request = encode(EnqueueBatchRequestSchema, {
    jobs: [{ queue: "q", chainConfigJson: JSON.stringify(config) }],
  });
  const converted = checkBatch(request).bytes!;
  expect(converted.length).toBeLessThan(bytesMax);
  expect(validateEnqueueBatch(converted)).toMatchObject({ message: expect.stringContaining(message) });
});

test("what remains of the texts, and what they became, have limits for the whole request", () => {
  const check = (count: number, job: object) =>
    checkLongRequest(encode(CommitRequestSchema, { jobs: Array(count).fill(job) }), { verb: Verb.COMMIT, rest: false });
  const other = { chainConfigJson: `{"x":"${"x".repeat(250_000)}"}` };
  expect(isRefusal(check(4, other))).toBe(false);
  expect(check(5, other)).toMatchObject({ message: expect.stringContaining("other than steps") });
  const chain = { chainConfigJson: JSON.stringify({ steps: Array(1000).fill({ queue: "a" }) }) };
  expect(check(101, chain)).toMatchObject({ message: expect.stringContaining("500000 values") });
});
