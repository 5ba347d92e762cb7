import { expect, test } from "vitest";
import { shortCopy } from "./short-copy.js";

test("copies of all sizes stay as they were made, across many blocks", () => {
  const source = Buffer.alloc(2000);
  const copies = Array.from({ length: source.length }, (_, size) => shortCopy(source.fill(size).subarray(0, size)));
  for (const [size, copy] of copies.entries()) expect(Buffer.alloc(size, size).equals(copy)).toBe(true);
});
