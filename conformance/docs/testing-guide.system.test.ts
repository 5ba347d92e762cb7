// Runs the tests that docs/guides/test-jobs.md shows, with each language's own test runner.
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { environment, prepare } from "../../sdks/python/environment.mjs";
import { run } from "../deploy/programs.js";
import { readPage, root } from "./pages.js";
import { writeFile, writeGoModule } from "./programs.js";

const page = readPage("docs/guides/test-jobs.md");

/** Saves the page's files in a folder where they find the SDKs, and returns what the test runner prints there. */
async function runTests(program: string, ...args: string[]): Promise<string> {
  mkdirSync(`${root}conformance/dist`, { recursive: true });
  const cwd = mkdtempSync(`${root}conformance/dist/testing-guide-`);
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  for (const { file, code } of page.blocks) writeFile(join(cwd, file!), code);
  writeFile(join(cwd, "package.json"), '{ "type": "module" }');
  writeGoModule(cwd);
  const env = { ...environment(), PATH: `${dirname(process.execPath)}:${process.env.PATH}` };
  const { stdout } = await run(program, args, { cwd, env }).catch((error) => expect.fail(error.message + error.stdout));
  return stdout;
}

test("the TypeScript tests pass", async () => {
  expect(await runTests(process.execPath, "--test", "--test-reporter=tap")).toContain("# pass 4");
});

test("the Python tests pass", async () => {
  // An installed SDK registers this plugin by itself.
  expect(await runTests(await prepare(), "-m", "pytest", "-p", "corvo_pytest")).toContain("4 passed");
}, 900_000);

test("the Go tests pass", { tags: ["proof"] }, async () => {
  expect((await runTests("go", "test", "-v", "-timeout=60s")).match(/^--- PASS/gm)).toHaveLength(4);
});
