import { readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

const root = fileURLToPath(new URL("..", import.meta.url));
const shared = ["conformance", "packages", "sdks/typescript", "server", "tools"];
/** Hooks without indentation are registered when the file is loaded. */
const hook = /^(beforeAll|beforeEach|afterAll|afterEach)\(/m;

function* helpers(folder: string): Generator<string> {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    if (entry.isDirectory() && !["node_modules", "dist"].includes(entry.name)) yield* helpers(path);
    else if (entry.isFile() && path.endsWith(".ts") && !/\.(test|spec)\.ts$/.test(path)) yield path;
  }
}

test("helpers of tests that share a process register no hooks when they are loaded: they would run for the first file only", () => {
  const setUp = [
    "server/test/clean-up-after.ts",
    "tools/testing/forbid-programs.ts",
    "tools/testing/load-faster.ts",
    "tools/testing/measure-file.ts",
  ];
  const found = shared
    .flatMap((folder) => [...helpers(join(root, folder))])
    .filter((path) => hook.test(readFileSync(path, "utf8")));
  // Vitest runs these with each file. Finding them proves that the search works.
  expect(found.map((path) => relative(root, path))).toEqual(setUp);
});
