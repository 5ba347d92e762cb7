import { readFileSync } from "node:fs";
import { expect, test } from "vitest";

test("the README's first code block says how to run and test a clone, and what that needs", () => {
  const [, block] = readFileSync(new URL("../../README.md", import.meta.url), "utf8").split("```");
  expect(block).toMatch(/You need Node\.js.*Python.*\nnpm start .*\nnpm test /);
});
