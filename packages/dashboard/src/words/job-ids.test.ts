import { expect, test } from "vitest";
import { jobIdIn } from "./job-ids.js";

test("a job is found by its own ID and by that of its SQS message", () => {
  const id = "job_18f9631c0efe3a400000000065";
  const typed = [` ${id} `, "18f9631c-0efe-3a40-0000-000065000000", "0b5cbb1e-7a4f-4c57-9d0e-3f2a6c81d9e4"];
  expect(typed.map(jobIdIn)).toEqual([id, id, undefined]);
});
