// Tests how jobs are presented as codeQ tasks.

import { expect, test } from "vitest";
import { jobIdOf, taskIdOf } from "./ids.js";

test("the ID of a task has the digits of its job, in any case; other texts stay", () => {
  const [job, task] = ["job_0123456789abcdef0123456789", "01234567-89ab-4cde-8f01-234567890000"];
  expect(taskIdOf(job)).toBe(task);
  expect([task, task.toUpperCase(), job].map(jobIdOf)).toEqual([job, job, job]);
  for (const other of [task.replace(/0$/, "1"), task.replace("-4", "-5"), `${task}0`, ""])
    expect(jobIdOf(other)).toBe(other);
});
