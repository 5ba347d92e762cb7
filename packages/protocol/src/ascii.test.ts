import { expect, test } from "vitest";
import { asciiWord, lowerAscii, trimAscii } from "./ascii.js";

test("only ASCII changes: other letters and spaces stay, whatever Unicode says of them", () => {
  expect(lowerAscii("Job.DEAD \ua7ce \u212a \u0130 É")).toBe("job.dead \ua7ce \u212a \u0130 É");
  expect(trimAscii(" \t\r\n\f\vdone\u00a0 ")).toBe("done\u00a0");
  expect(trimAscii(" \t ")).toBe("");
});

test("a word is trimmed and in lower case, and a text that is too long for one is only trimmed", () => {
  expect(asciiWord(`${" ".repeat(100)}Done\n`)).toBe("done");
  expect(asciiWord(` ${"A".repeat(65)}`)).toBe("A".repeat(65));
});
