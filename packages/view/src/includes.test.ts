import { expect, test } from "vitest";
import { includes } from "./includes.js";

test.each(["a", "ab", "aab", "abaab", "aabaaab"])("finds what String.includes finds: %s again and again", (unit) => {
  const text = `ba${unit.repeat(200)}ba${unit.repeat(300)}`;
  const found = { true: 0, false: 0 };
  for (let from = 0; from < 20; from++)
    for (const length of [250, 251, 300]) {
      const part = text.slice(from, from + length);
      for (const one of [part, `${part}a`, `a${part}`, `${part.slice(1)}${unit}`, `${part}bb`]) {
        const expected = text.includes(one);
        expect(includes(text, one)).toBe(expected);
        found[`${expected}`]++;
      }
    }
  expect(Math.min(found.true, found.false)).toBeGreaterThan(20);
});
