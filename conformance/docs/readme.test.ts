import { readFileSync } from "node:fs";
import { expect, test } from "vitest";

const [introduction, program, ...rest] = readFileSync(new URL("../../README.md", import.meta.url), "utf8").split("```");

test("the README shows a worker within its first 100 words", () => {
  expect(introduction.split(/\s+/).length).toBeLessThan(100);
  expect(program).toContain("worker.handle(");
});

test("the README says how to run and test a clone, and what that needs", () => {
  expect(rest.join("")).toMatch(/You need Node\.js.*Python.*\nnpm start .*\nnpm test /);
});
