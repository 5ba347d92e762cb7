import {
  CommitRequestSchema,
  EnqueueBatchRequestSchema,
  LifecycleStreamRequestSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { encode } from "../../test/validation.js";
import { isRefusal } from "../refusal.js";
import { validateEnqueueBatch } from "./index.js";
import { convertedRefusal, hasRawRelations, relationsInSteps } from "./relations-in-steps.js";

const steps = `{"steps":[{"queue":"a"},{"queue":"b","payload":[${"1,".repeat(30_000)}1]}],"x":1}`;
const raw = { queue: "q", chainConfigJson: steps };

test.each([
  ["chains", [raw, { queue: "q" }, raw, raw]],
  ["a chain that is no JSON", [{ queue: "q", chainConfigJson: steps.slice(0, -1) }, raw]],
  ["a chain that is no JSON, behind another", [raw, { queue: "q", chainConfigJson: steps.slice(0, -1) }]],
  ["a chain that is too long", [{ queue: "q", chainConfigJson: `{"x":"${"x".repeat(300_000)}"}` }, raw]],
  ["a blank chain", [raw, { queue: "q", chainConfigJson: " ".repeat(300_000) }]],
])("%s are the same to the validation when they were converted in steps", (_name, jobs) => {
  const request = encode(EnqueueBatchRequestSchema, { jobs: [...jobs, raw, raw] });
  expect(hasRawRelations(EnqueueBatchRequestSchema, request)).toBe(true);
  const all = relationsInSteps(EnqueueBatchRequestSchema, request);
  let count = 0;
  let step = all.next();
  for (; step.done !== true; step = all.next()) count++;
  expect(count).toBeGreaterThan(1);
  const [expected, found] = [validateEnqueueBatch(request), validateEnqueueBatch(step.value as Uint8Array)];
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
  const all = relationsInSteps(EnqueueBatchRequestSchema, request);
  let step = all.next();
  while (step.done !== true) step = all.next();
  expect(step.value.length).toBeLessThan(bytesMax);
  expect(validateEnqueueBatch(step.value)).toMatchObject({ message: expect.stringContaining(message) });
});

test("what remains of the texts, and what they became, have limits for the whole request", () => {
  const refusalOf = (count: number, job: object) =>
    convertedRefusal(CommitRequestSchema, encode(CommitRequestSchema, { jobs: Array(count).fill(job) }))?.message;
  const other = { chainConfigJson: `{"x":"${"x".repeat(250_000)}"}` };
  expect([refusalOf(4, other), refusalOf(5, other)]).toEqual([undefined, expect.stringContaining("other than steps")]);
  expect(refusalOf(101, { chain: { steps: Array(1000).fill({}) } })).toContain("500000 values");
});
