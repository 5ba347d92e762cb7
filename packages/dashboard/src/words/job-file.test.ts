import { create } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { JobState } from "@corvo/gen/corvo/v1/job_pb.js";
import { JobSummarySchema } from "@corvo/gen/corvo/v1/search_pb.js";
import { expect, it } from "vitest";
import { jobsAsCsv, jobsAsLines } from "./job-file.js";

const job = create(JobSummarySchema, {
  id: "job_1",
  queue: "=cmd()",
  state: JobState.DEAD,
  priority: 2,
  attempt: 3,
  maxRetries: 3,
  createdAt: timestampFromMs(0),
  lastError: 'said "no",\nthen died',
  payloadJson: '{"id":9007199254740993}',
});

it("writes a table that spreadsheets read and do not run", () => {
  const [head, row] = jobsAsCsv([job]).split("\r\n");
  expect(head).toMatch(/^id,queue,state,/);
  expect(row).toBe(
    `job_1,'=cmd(),dead,normal,3,3,1970-01-01T00:00:00.000Z,,,,"said ""no"",\nthen died","{""id"":9007199254740993}"`,
  );
});

it("writes a line of JSON for each job, with all digits of the payload", () => {
  const text = jobsAsLines([job, job]);
  expect(text.trimEnd().split("\n")).toHaveLength(2);
  expect(text).toContain('"payload":{"id":9007199254740993}');
  expect(JSON.parse(text.split("\n")[0])).toMatchObject({ id: "job_1", state: "dead", max_retries: 3 });
});

it("lets no payload add lines", () => {
  const [line, ...rest] = jobsAsLines([{ ...job, payloadJson: '[\r\n{"id":"job_2"}\n]' }]).split(/[\r\n]/);
  expect([JSON.parse(line).payload, rest]).toEqual([[{ id: "job_2" }], [""]]);
});

it.each([
  ["x;=1+1;", `"x;'=1+1;"`],
  ["x\t@a\n-1", `"x\t'@a\n'-1"`],
  ['x;"=1"', `"x;'""=1"""`],
  ["a; b-c", '"a; b-c"'],
])("begins no formula in %j, whatever the spreadsheet splits at", (queue, field) => {
  expect(jobsAsCsv([{ ...job, queue }])).toContain(`job_1,${field},dead`);
});
