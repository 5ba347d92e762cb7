// Tests that the label `step` has a bounded number of values, however many step names there are.

import type { StepGroup } from "@corvo/engine";
import { WaitKind } from "@corvo/gen/corvo/v1/queue_pb.js";
import { expect, test } from "vitest";
import { stepSeries } from "./step-labels.js";

const group = (pattern: string, size: number, oldestMs = 5) =>
  ({ pattern, kind: WaitKind.SIGNAL, sinceMs: { size, at: () => oldestMs } }) as unknown as StepGroup;

test("names that keep changing get a bounded number of labels, and leave some for real steps", () => {
  const queue = {};
  const seen = new Set<string>();
  const scrape = (groups: StepGroup[]) => {
    const series = [...stepSeries(queue, groups)];
    for (const { step } of series) seen.add(step);
    return series.filter(({ jobs }) => jobs > 0).map(({ step, jobs, sinceMs }) => [step, jobs, sinceMs]);
  };
  const strays = (round: number, size: number) =>
    Array.from({ length: 100 }, (_, i) => group(`${round}-${i}`, size, i));
  scrape(strays(0, 1));
  expect(scrape([...strays(1, 1), group("paid", 2)])).toEqual([
    ["_other", 100, 0],
    ["paid", 2, 5],
  ]);
  for (let round = 2; round < 10; round++) scrape(strays(round, 3));
  expect(seen.size).toBe(40);
  expect(scrape([group("paid", 1)])).toEqual([["paid", 1, 5]]);
});
