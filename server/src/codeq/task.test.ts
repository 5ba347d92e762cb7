// Tests how jobs are presented as codeQ tasks.

import { JobState } from "@corvo/engine";
import { expect, test } from "vitest";
import { artifactsOf } from "../features/artifacts/stored-outcome.js";
import { jobIdOf, taskIdOf } from "./ids.js";

test("only well-formed artifacts of an ended job are read from its checkpoint", () => {
  const read = (value: unknown, state: number = JobState.completed) =>
    artifactsOf({ state, checkpoint: Buffer.from(JSON.stringify(value)) });
  const one = { name: "a", url: "https://example.com/a" };
  expect(read({ codeq: { artifacts: [null, 1, { name: 1, url: "u" }, { name: "b" }, one] } })).toEqual([one]);
  expect(read({ codeq: { artifacts: [one] } }, JobState.pending)).toEqual([]);
  expect(read({ codeq: { artifacts: Array(101).fill(one) } })).toHaveLength(100);
  for (const other of ["artifacts", { artifacts: [one] }, { codeq: "artifacts" }, { codeq: { artifacts: "a" } }])
    expect(read(other)).toEqual([]);
});

test("the ID of a task has the digits of its job, in any case; other texts stay", () => {
  const [job, task] = ["job_0123456789abcdef0123456789", "01234567-89ab-4cde-8f01-234567890000"];
  expect(taskIdOf(job)).toBe(task);
  expect([task, task.toUpperCase(), job].map(jobIdOf)).toEqual([job, job, job]);
  for (const other of [task.replace(/0$/, "1"), task.replace("-4", "-5"), `${task}0`, ""])
    expect(jobIdOf(other)).toBe(other);
});
