import { create } from "@bufbuild/protobuf";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { JobSummarySchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { expect, it } from "vitest";
import { approvalRequestText, summaryOf } from "./approval-request.js";

const ask = (holdReason: string, payloadJson = "{}", kind = HoldKind.HANDLER): string =>
  approvalRequestText(
    create(JobSummarySchema, {
      id: "job_1",
      state: JobState.HELD,
      holdReason,
      payloadJson,
      holds: [{ kind }],
      agent: { maxIterations: 1 },
    }),
  );

it("says what a held job asks for", () => {
  expect(ask("send 42 emails")).toBe("Send 42 emails");
  expect(ask("", "{}", HoldKind.MAX_ITERATIONS)).toBe("Continue after 1 iteration");
  expect(ask("a worker's own reason", "{}", HoldKind.MAX_COST)).toBe("Continue above its cost limit");
  expect(ask("max_iterations exceeded (1)")).toBe("Max_iterations exceeded (1)");
  expect(ask("", '{"task":"publish the report"}')).toBe("Publish the report");
  expect(ask("", '{"a":1,"b":"x"}')).toBe("A: 1, b: x");
});

it("finds the only text of a document", () => {
  expect(
    ['"a"', '{"did":"wrote \\"b\\""}', '{"round":1}', '{"a":"x","b":"y"}', '["a"]', "", "{"].map(summaryOf),
  ).toEqual([...["a", 'wrote "b"'], ...["", "", "", "", ""]]);
});
