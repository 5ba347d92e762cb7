// Says which command runs a test file. The name of the file decides its tier:
//
//   NAME.test.ts          a unit test, which is cheap and starts no program      npm test
//   NAME.smoke.test.ts    a short test of real servers and SDKs                  npm test
//   NAME.system.test.ts   a test that starts programs, or that is expensive      npm run test:system
//   NAME.proof.test.ts    a test that only makes sense at scale                  npm run prove
import { globSync } from "node:fs";
import { root, run } from "../lib.mjs";

/** Returns the paths of all test files, relative to the root of the repository. */
export function listTestFiles() {
  return globSync("{conformance,packages,sdks,server,tools}/**/*.test.ts", {
    cwd: root,
    exclude: ["**/node_modules", "**/dist"],
  }).sort();
}

/** Returns "unit", "smoke", "system" or "proof". */
export const tierOf = (file) => /\.(smoke|system|proof)\.test\.ts$/.exec(file)?.[1] ?? "unit";

/** Runs test files of any tier except proofs, and prints their progress and their cost. */
export async function runTestFiles(files) {
  if (files.length === 0) throw new Error("No test file was selected.");
  await run("vitest", ["run", "--reporter=./tools/testing/reporter.mjs", ...files]).catch((cause) => {
    throw new Error("The tests failed. To run one file again, use npx vitest run FILE.", { cause });
  });
}
