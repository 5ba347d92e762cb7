import { create } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { ApprovalPolicySchema } from "@corvo/gen/corvo/v1/agent_pb.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { JobSummarySchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { expect, it } from "vitest";
import { approvalDeadlineText, approvalDueMs } from "./approval-deadline.js";

const job = create(JobSummarySchema, {
  queue: "mail",
  holds: [{ kind: HoldKind.POLICY, policy: "look", createdAt: timestampFromMs(5000) }],
});
const policy = (answerWithinSeconds: number, more: object = {}) =>
  create(ApprovalPolicySchema, { name: "look", enabled: true, mode: "all", answerWithinSeconds, ...more });

it("counts the time for an answer from the hold, by the newest policy that can have held the job", () => {
  const others = [{ name: "other" }, { enabled: false }, { createdAt: timestampFromMs(5001) }, { queue: "sms" }];
  const unfit = others.map((more) => policy(9, more));
  expect(approvalDueMs(job, [...unfit, policy(60, { queue: "mail" }), policy(1)])).toBe(65_000);
  expect(approvalDueMs(job, unfit)).toBeUndefined();
  expect(approvalDueMs(job, [policy(0), policy(1)])).toBeUndefined();
});

it("says what is left of the time, or how long it is over", () => {
  expect([1_080_000, 1, 0, -4500].map(approvalDeadlineText)).toEqual([
    "review within 18m 00s",
    "review within 1 s",
    "overdue by 1 s",
    "overdue by 4 s",
  ]);
});
