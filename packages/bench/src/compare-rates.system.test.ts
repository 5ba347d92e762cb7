import { expect, it } from "vitest";
import { medianInterval } from "./compare-rates.js";

// Ranks from the table of the binomial distribution.
it.each([
  { count: 7, ranks: [1, 7] },
  { count: 25, ranks: [8, 18] },
  { count: 100, ranks: [40, 61] },
])("the interval of the median of $count values is between the ranks $ranks", ({ count, ranks }) => {
  expect(medianInterval(Array.from({ length: count }, (_, i) => count - i))).toEqual(ranks);
});
