// Tests the histogram of recent durations.

import { expect, it } from "vitest";
import { RecentTimes } from "./recent-times.js";

it("knows the time within which 99 of 100 spans ended, and forgets old ones", () => {
  const times = new RecentTimes();
  expect(times.p99(0)).toBe(0);
  for (let i = 0; i < 990; i++) times.add(2, 100);
  for (let i = 0; i < 10; i++) times.add(500, 100);
  expect(times.p99(100)).toBeGreaterThan(1.9);
  expect(times.p99(100)).toBeLessThan(2.3);
  times.add(500, 20_000);
  expect(times.p99(20_000)).toBeGreaterThan(450);
  times.add(7, 100_000);
  expect(times.p99(100_000)).toBeLessThan(8);
});
