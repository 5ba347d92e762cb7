import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { ExplainReasonCode } from "@corvo/gen/corvo/v1/explain_pb.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { WaitKind } from "@corvo/gen/corvo/v1/queue_pb.js";
import { JobSummarySchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { expect, it } from "vitest";
import { attemptsText } from "./attempts.js";
import { summaryText } from "./why.js";

const why = (job: MessageInitShape<typeof JobSummarySchema>) => summaryText(create(JobSummarySchema, job), 0);

it("says why a job does not run, also if only a poll has reported it", () => {
  const failed = { lastError: "SMTP 451", payloadJson: '{"to":"ada"}' };
  expect(why({ ...failed, state: JobState.RETRYING })).toBe("SMTP 451");
  expect(why({ ...failed, state: JobState.COMPLETED })).toBe("");
  expect(why({ why: { code: ExplainReasonCode.WAITS_FOR_JOBS, limit: 5n, current: 4n } })).toBe(
    "waiting for 1 dependency",
  );
  expect(why({ state: JobState.HELD, holds: [{ kind: HoldKind.MAX_ITERATIONS }], agent: { maxIterations: 8 } })).toBe(
    "stopped after 8 iterations",
  );
});

it("says where a workflow stands", () => {
  const order = { undoCount: 2, lastError: "no stock" };
  const awaited = { name: "packed", waitingFor: WaitKind.SIGNAL };
  expect(why({ ...order, state: JobState.WAITING, awaited })).toBe("waiting for signal packed");
  expect(why({ ...order, state: JobState.ROLLING_BACK, undoneCount: 1 })).toBe("1 of 2 undone");
  expect(why({ ...order, state: JobState.DEAD, undoneCount: 2 })).toBe("rolled back: no stock");
  expect(why({ ...order, state: JobState.PARKED })).toBe("no stock");
  expect(why({ ...order, state: JobState.CANCELLED })).toBe("");
});

it("never counts more tries than a job may have", () => {
  expect(attemptsText({ attempt: 2, maxRetries: 3 })).toBe("2 of 3");
  expect(attemptsText({ attempt: 2, maxRetries: 1_000_000 })).toBe("2");
  expect(attemptsText({ attempt: 4, maxRetries: 3 })).toBe("4");
  expect(attemptsText({ attempt: 2, maxRetries: 3, agent: {} })).toBe("2");
});
