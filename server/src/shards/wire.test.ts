import { expect, test } from "vitest";
import { mayHaveField } from "./wire.js";

test("the search for a tag gives up in a payload that is full of its first byte", () => {
  const found = [10, 100_000].map((bytes) => mayHaveField(new Uint8Array(bytes).fill(0x9a), 131));
  expect(found).toEqual([false, true]);
});
