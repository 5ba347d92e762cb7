import { expect, test } from "vitest";
import { jobFlag, parkingCounter, Registry } from "./feature.js";
import { JobTable } from "./tables/job-table.js";

test("the registry rejects a flag, a parking counter and a feature that do not fit", () => {
  for (const flag of [jobFlag(-2), jobFlag(23), jobFlag(31), jobFlag(32), jobFlag(40), 3])
    expect(() => new Registry([{ jobFlags: [flag] }])).toThrow("job flag");
  for (const counter of [parkingCounter(30, 2), parkingCounter(32, 1), parkingCounter(0, 33)])
    expect(() => new Registry([{ parkingCounters: [counter] }])).toThrow("parking bits");
  expect(() => new Registry(Array(32).fill({ jobOptions: [] }))).toThrow("31 features");
});

test("a job's row stores the highest flag and parking bit that the registry accepts", () => {
  const [flag, counter] = [jobFlag(30), parkingCounter(0, 31)];
  expect(() => new Registry([...Array(31).fill({}), { jobFlags: [flag], parkingCounters: [counter] }])).not.toThrow();
  const jobs = new JobTable();
  const row = jobs.add(1);
  jobs.setFlag(row, flag);
  jobs.setWaits(row, counter.mask);
  jobs.setBatch(row, 2 ** 50 + 1);
  expect([jobs.flags(row), jobs.waits(row), jobs.batch(row)]).toEqual([2 ** 30, 2 ** 31 - 1, 2 ** 50 + 1]);
  expect([jobs.state(row), jobs.priority(row)]).toEqual([0, 0]);
});
