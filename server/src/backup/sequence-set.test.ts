// Tests that `SequenceSet` handles very large sequence numbers, and more of them than a `Set` can hold.

import { expect, test } from "vitest";
import { SequenceSet } from "./sequence-set.js";

test("each number is new once, also above 32 bits", () => {
  const set = new SequenceSet();
  const numbers = [0, 2 ** 32, 2 ** 52].flatMap((from) => Array.from({ length: 100 }, (_, i) => from + i));
  expect(numbers.filter((seq) => set.add(seq))).toEqual(numbers);
  expect(numbers.filter((seq) => set.add(seq))).toEqual([]);
});

test("it holds more numbers than a Set can", () => {
  const set = new SequenceSet();
  let added = 0;
  for (let seq = 0; seq <= 2 ** 24; seq++) if (set.add(seq)) added++;
  expect(added).toBe(2 ** 24 + 1);
});
