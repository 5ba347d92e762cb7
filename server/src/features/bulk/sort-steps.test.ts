// Tests that `sortSteps` is a stable sort for lists of any length.

import { expect, test } from "vitest";
import { sortSteps } from "./sort-steps.js";

test.each([0, 1, 4_999, 5_000, 5_001, 52_345])("sorts %i items, equal ones in their order", (length) => {
  const items = Array.from({ length }, (_, at) => ({ key: (at * 7919) % 1000, at }));
  const compare = (a: { key: number }, b: { key: number }): number => a.key - b.key;
  const steps = sortSteps(items, compare);
  let step = steps.next();
  while (step.done !== true) step = steps.next();
  expect(step.value).toEqual([...items].sort(compare));
});
