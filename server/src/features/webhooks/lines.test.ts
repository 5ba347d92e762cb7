// Tests that a backlog of any size is delivered whole, and each job's events in order.
import { expect, test } from "vitest";
import { Lines } from "./lines.js";

test("deliveries beyond the limit of lines are neither lost nor overtaken", () => {
  const jobs = 15_000;
  const jobSeqOf = (serial: number): number => serial % jobs;
  const lines = new Lines(jobSeqOf);
  let added = 0;
  const add = (): void => lines.add(added, jobSeqOf(added++));
  while (added < 2 * jobs) add();
  const expected = Array.from({ length: jobs }, (_, jobSeq) => jobSeq);
  while (lines.hasReady) {
    const line = lines.takeSample(0.99);
    if (line.serials[0] === expected[line.jobSeq]) expected[line.jobSeq] += jobs;
    lines.advance(line);
    if (added < 3 * jobs) add();
  }
  expect(expected.filter((serial) => serial < 3 * jobs)).toEqual([]);
  expect(lines.isEmpty).toBe(true);
});
