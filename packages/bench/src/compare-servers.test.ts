import { expect, it } from "vitest";
import { meanInterval } from "./compare-servers.js";

// Quantiles from the table of the t distribution. The variance of 1 to n is n (n + 1) / 12.
it.each([
  { count: 7, t: 2.447 },
  { count: 15, t: 2.145 },
  { count: 61, t: 2.0 },
])("the interval of the mean of $count values has $t standard errors on each side", ({ count, t }) => {
  const { mean, low, high } = meanInterval(Array.from({ length: count }, (_, i) => i + 1));
  const error = Math.sqrt((count + 1) / 12);
  expect(mean).toBe((count + 1) / 2);
  expect((mean - low) / error).toBeCloseTo(t, 2);
  expect((high - mean) / error).toBeCloseTo(t, 2);
});
