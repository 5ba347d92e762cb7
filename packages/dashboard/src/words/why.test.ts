import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { JobSummarySchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { expect, it } from "vitest";
import { triesText } from "./tries.js";
import { summaryText } from "./why.js";

const why = (job: MessageInitShape<typeof JobSummarySchema>) => summaryText(create(JobSummarySchema, job), 0);

it("says why a job does not run, also if only the stream has reported it", () => {
  const failed = { lastError: "SMTP 451", payloadJson: '{"to":"ada"}' };
  expect(why({ ...failed, state: JobState.RETRYING })).toBe("SMTP 451");
  expect(why({ ...failed, state: JobState.COMPLETED })).toBe("to: ada");
  expect(why({ state: JobState.HELD, holdReason: "max_iterations exceeded (8)" })).toBe("stopped after 8 iterations");
});

it("never counts more tries than a job may have", () => {
  expect(triesText({ attempt: 2, maxRetries: 3 })).toBe("2 of 3");
  expect(triesText({ attempt: 4, maxRetries: 3 })).toBe("4");
  expect(triesText({ attempt: 2, maxRetries: 3, agent: {} })).toBe("2");
});
