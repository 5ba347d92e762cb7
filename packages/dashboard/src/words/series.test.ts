import { create } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { StatsPointSchema } from "@corvo/gen/corvo/v1/stats_pb.js";
import { expect, it } from "vitest";
import { addUp, eachStep, perMinute, quantile, quantileText, roundUp, sumOf } from "./series.js";

it("fills intervals in which nothing happened, and counts those that go on by their length so far", () => {
  const at = (minute: number) =>
    create(StatsPointSchema, { at: timestampFromMs(60_000 * minute), enqueued: BigInt(minute) });
  const points = [at(1), at(10), at(11), at(14)];
  const sums = (nowMs: number) =>
    eachStep(points, nowMs, { steps: 3, stepMs: 300_000 }, (step) => [
      sumOf(step, (point) => point.enqueued),
      step.seconds,
    ]);
  expect(sums(60_000 * 15 + 1000)).toEqual([
    [1, 300],
    [0, 300],
    [35, 300],
  ]);
  expect(sums(60_000 * 16)).toEqual([
    [0, 300],
    [35, 300],
    [0, 60],
  ]);
});

it("does not scale up a minute that has only begun", () => {
  const points = [create(StatsPointSchema, { failed: 300n })];
  const after = (seconds: number) => perMinute({ points, seconds }, ({ failed }) => failed);
  expect([16, 60, 300].map(after)).toEqual([300, 300, 60]);
});

it("finds quantiles in histograms", () => {
  const bounds = [10n, 100n, 1000n];
  expect(quantile([0n, 10n, 0n, 0n], bounds, 0.5)).toBe(55);
  expect(quantile([90n, 0n, 10n, 0n], bounds, 0.95)).toBe(550);
  expect(quantile([0n, 0n, 0n, 3n], bounds, 0.5)).toBe(1000);
  expect(quantile([0n, 0n, 0n, 0n], bounds, 0.5)).toBeUndefined();
  expect(addUp([[1n, 2n], [3n, 4n], []])).toEqual([4n, 6n]);
  expect([0, 0.3, 7, 41, 100, 101].map(roundUp)).toEqual([1, 0.4, 10, 50, 100, 200]);
});

it("says no more about a quantile than its bucket", () => {
  const bounds = [5n, 60_000n, 300_000n];
  const histograms = [[1n, 0n, 0n, 0n], [0n, 1n, 4n, 0n], [0n, 0n, 0n, 2n], []];
  expect(histograms.map((each) => quantileText(each, bounds, 0.5))).toEqual(["≤ 5 ms", "1m–5m", "> 5m", undefined]);
});
