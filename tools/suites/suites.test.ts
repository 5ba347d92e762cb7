// Tests how the tests are divided into suites, and how the result of a run is named.
import { expect, test } from "vitest";

const load = (path: string) => import(new URL(path, import.meta.url).href);
const { suiteNames, suiteOf, suites } = await load("list.mjs");
const { judge, selectFiles } = await load("run.mjs");
const { listTestFiles, tierOf } = await load("../testing/tiers.mjs");

const files: string[] = listTestFiles();

test("every suite has tests, and a stage of CI exactly if it has system tests", () => {
  for (const name of suiteNames) {
    const tiers = files.filter((file) => suiteOf(file) === name).map(tierOf);
    expect(tiers, name).not.toEqual([]);
    expect([2, 3, 4].includes(suites[name].stage), name).toBe(tiers.includes("system"));
  }
});

test("a short proof has a suite's proof files, and the tagged tests of its other files", () => {
  expect(selectFiles({ name: "outbox", size: "short" }, files)).toEqual([
    { file: "conformance/outbox/kills.proof.test.ts" },
    { file: "conformance/outbox/sdks.system.test.ts", tags: ["proof"] },
  ]);
});

test.each([
  ["passed", 600, {}],
  ["passed", 600, { stoppedAs: "unfinished" }],
  ["shortened", 599, {}],
  ["incomplete", 600, { missing: ["root on Linux"] }],
  ["incomplete", 600, { missing: ["root on Linux"], passed: 0 }],
  ["failed", 600, { passed: 0 }],
  ["failed", 120, { succeeded: false, missing: ["root on Linux"] }],
  ["failed", 600, { succeeded: false, stoppedAs: "unfinished", failed: 1 }],
  ["unfinished", 600, { succeeded: false, stoppedAs: "unfinished" }],
])("a long run has the result %s after %i seconds and %j", (result, seconds, differences) => {
  const facts = { succeeded: true, passed: 3, failed: 0, missing: [], ...differences };
  expect(judge({ size: "long", seconds }, facts)).toBe(result);
});
