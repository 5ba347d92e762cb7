import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";

const linesMax = 400;

/** Longer files, with the reason. */
const exceptions: Record<string, string> = {
  "tools/protogen/fast/runtime.ts": "the source of one generated module, which readers and writers share",
};

const files = execFileSync("git", ["ls-files"], { encoding: "utf8" }).split("\n");
const written = files.filter((file) => /\.(ts|mjs|js|py|go)$/.test(file) && !file.startsWith("gen/"));

it(`files that are written by hand have at most ${linesMax} lines`, () => {
  const long = written.filter((file) => readFileSync(file, "utf8").split("\n").length - 1 > linesMax);
  expect(long, "split them by what they are about").toEqual(Object.keys(exceptions));
});
