import { create, type DescMessage, type MessageInitShape } from "@bufbuild/protobuf";
import { SetApprovalPolicyRequestSchema } from "@corvo/gen/corvo/v1/agent_pb.js";
import { SetBudgetRequestSchema } from "@corvo/gen/corvo/v1/budget_pb.js";
import { BulkGetJobsRequestSchema, MoveJobRequestSchema } from "@corvo/gen/corvo/v1/job_pb.js";
import { CreateNamespaceRequestSchema } from "@corvo/gen/corvo/v1/namespace_pb.js";
import { FindMissingJobsRequestSchema } from "@corvo/gen/corvo/v1/undelete_pb.js";
import { FetchRequestSchema, HeartbeatRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { expect, test } from "vitest";
import { FieldLimits } from "./field-limits.js";

const limits = new FieldLimits();
const faultOf = <Desc extends DescMessage>(desc: Desc, init: MessageInitShape<Desc>) => {
  const fault = limits.fault(desc, create(desc, init));
  return fault && [fault.reason, fault.field, fault.describe(fault.field)];
};

test("a text must be there, and not too long", () => {
  expect(faultOf(MoveJobRequestSchema, { jobId: "j" })).toEqual(["REQUIRED", "queue", "queue is required"]);
  expect(faultOf(MoveJobRequestSchema, { jobId: "j", queue: "q".repeat(256) })).toEqual([
    "TOO_LARGE",
    "queue",
    'The field "queue" has 256 characters, but the limit is 255. Use a shorter value.',
  ]);
  expect(faultOf(MoveJobRequestSchema, { jobId: "j", queue: "q".repeat(255) })).toBeUndefined();
});

test("a required enum must have one of its values", () => {
  const withState = (state: number) =>
    faultOf(FindMissingJobsRequestSchema, { jobs: [{ jobId: `job_${"0".repeat(26)}`, state }] });
  expect(withState(0)).toEqual(["REQUIRED", "jobs[0].state", expect.stringMatching(/is required. Use pending, /)]);
  expect(withState(99)).toEqual(["INVALID_VALUE", "jobs[0].state", expect.stringMatching(/99.*use pending, /i)]);
  expect(withState(1)).toBeUndefined();
});

test("a character counts once, however many bytes it has, and the server's namespace does not count", () => {
  expect(faultOf(MoveJobRequestSchema, { jobId: "j", queue: "\u{1f600}".repeat(255) })).toBeUndefined();
  expect(faultOf(MoveJobRequestSchema, { jobId: "j", queue: "\u{1f600}".repeat(256) })?.[2]).toBe(
    'The field "queue" has 256 characters, but the limit is 255. Use a shorter value.',
  );
  expect(faultOf(MoveJobRequestSchema, { jobId: "j", queue: `acme::${"q".repeat(255)}` })).toBeUndefined();
});

test("a word or a text of another form is refused with the sentence of its field, if it has one", () => {
  const policy = { name: "p", mode: "some" };
  expect(faultOf(SetApprovalPolicyRequestSchema, policy)).toEqual([
    "INVALID_VALUE",
    "mode",
    "mode must be one of: any, all",
  ]);
  expect(faultOf(SetBudgetRequestSchema, { scope: "world" })).toEqual([
    "INVALID_VALUE",
    "scope",
    'invalid budget scope: "world"',
  ]);
  expect(faultOf(SetBudgetRequestSchema, { scope: "$&" })?.[2]).toBe('invalid budget scope: "$&"');
  expect(faultOf(CreateNamespaceRequestSchema, { name: "a-\n" })?.[1]).toBe("name");
  expect(faultOf(CreateNamespaceRequestSchema, { name: "a-1" })).toBeUndefined();
});

test("a number must be in its range; not a number is in none; an absent one is not checked", () => {
  const budget = { scope: "global" };
  expect(faultOf(SetBudgetRequestSchema, { ...budget, dailyUsd: -0.5 })).toEqual([
    "INVALID_VALUE",
    "daily_usd",
    "daily_usd must be >= 0",
  ]);
  expect(faultOf(SetBudgetRequestSchema, { ...budget, dailyUsd: 1e7 })).toEqual([
    "TOO_LARGE",
    "daily_usd",
    'Invalid value 10000000 for "daily_usd": use a number from 0 to 1000000.',
  ]);
  expect(faultOf(SetBudgetRequestSchema, { ...budget, dailyUsd: Number.NaN })?.[1]).toBe("daily_usd");
  expect(faultOf(SetBudgetRequestSchema, { ...budget, dailyUsd: 0 })).toBeUndefined();
  expect(faultOf(SetBudgetRequestSchema, budget)).toBeUndefined();
});

test("a list has its own number of elements, and each element its limits", () => {
  expect(faultOf(BulkGetJobsRequestSchema, {})).toEqual([
    "REQUIRED",
    "job_ids",
    'The field "job_ids" is required and must not be empty.',
  ]);
  const ids = Array.from({ length: 1001 }, () => "j");
  expect(faultOf(BulkGetJobsRequestSchema, { jobIds: ids })).toEqual([
    "TOO_LARGE",
    "job_ids",
    'The field "job_ids" has 1001 entries, but the limit is 1000. Send fewer entries.',
  ]);
  expect(faultOf(FetchRequestSchema, { queues: ["q", ""] })).toEqual([
    "REQUIRED",
    "queues[1]",
    'The field "queues[1]" is required and must not be empty.',
  ]);
});

test("limits inside a message are checked, and the error names the way to it", () => {
  const facts = { workerId: "w", slots: -1 };
  expect(faultOf(HeartbeatRequestSchema, { worker: facts })).toEqual([
    "INVALID_VALUE",
    "worker.slots",
    'Invalid value -1 for "worker.slots": use a number from 0 to 1000000.',
  ]);
});

test("a long text is cut before it is escaped", () => {
  const [, , text] = faultOf(SetBudgetRequestSchema, { scope: "\x01".repeat(100_000) })!;
  expect(text).toBe(`invalid budget scope: "${"\\u0001".repeat(149)}…${"\\u0001".repeat(149)}"`);
});
