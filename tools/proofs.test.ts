// Tests how `npm run prove` selects tests, and how it decides which part is due.
import { expect, test } from "vitest";

const load = (path: string) => import(new URL(path, import.meta.url).href);
const { describeOldestProof, estimateSeconds, findUnprovenParts, oldestFirst } = await load("proof-records.mjs");
const { partNames, parts } = await load("proofs/parts.mjs");
const { findGaps, findScalingFiles, findShortTitles, selectTests } = await load("proofs/selection.mjs");
const { listTestFiles } = await load("testing/tiers.mjs");

test("a file scales if it is a proof or reaches scale.ts, even through a cycle of imports", () => {
  const sources: Record<string, string> = {
    "a/indirect.test.ts": 'import {\n  x,\n} from "./first.js";',
    "a/types.test.ts": 'import type { X } from "./first.js";',
    "a/first.ts": 'export { x } from "./second.js";',
    "a/second.ts": 'import "./first.js";\nimport { scaled } from "../tools/scale.js";',
  };
  const files = ["a/indirect.test.ts", "a/only.proof.test.ts", "a/types.test.ts", "a/plain.system.test.ts"];
  expect(findScalingFiles(files, (file: string) => sources[file] ?? "")).toEqual(files.slice(0, 2));
});

test("a short proof selects the tests that only proofs run", () => {
  const source = `
test("ordinary", () => {});
const helper = () => seeds([1]);
test.runIf(proving).each(["a", "b"])(
  "kill (%s)",
  () => {},
);
describe("group", () => {
  it("random", async () => {

    await forEachSeed([1], 1, run);
  });
  it.runIf(shortProof)("nested", () => {});
  it.runIf(longProof)("expensive", () => seedOr(1));
});
`;
  expect(findShortTitles(source)).toEqual(["kill \\(.*\\)$", "nested$"]);
});

test("every part has tests, also in its short form if it has one", () => {
  const files = findScalingFiles(listTestFiles());
  const hasShortForm = (name: string) => !parts[name].longOnly;
  expect(partNames.filter((name: string) => selectTests(name, files, hasShortForm(name)).length === 0)).toEqual([]);
});

test("a part does not pass if no test ran, or if a selected test did not", () => {
  const ran = [{ file: "a", title: "one" }];
  expect(findGaps([{ file: "a" }], [])).toEqual(["No test ran."]);
  expect(findGaps([{ file: "a", titles: ["one$", "two$"] }], ran)).toEqual(["No test ran in a that matches /two$/."]);
  expect(findGaps([{ file: "a" }], ran)).toEqual([]);
});

test("parts without a pass come first and block a release, and the oldest pass follows", () => {
  const pass = { commit: "abc", date: "2026-02-01T10:00:00Z", seconds: 600, elapsedSeconds: 700, result: "passed" };
  const passes = Object.fromEntries(partNames.map((name: string) => [name, pass]));
  passes.raft = { ...pass, date: "2026-01-01T10:00:00Z" };
  expect(findUnprovenParts(passes, () => true)).toEqual([]);
  expect(describeOldestProof(passes)).toContain('"raft", which passed on 2026-01-01 at abc');
  expect(estimateSeconds(pass, 60)).toBe(160);

  const records = { ...passes, api: undefined, sdks: { ...pass, result: "timed out" } };
  expect(oldestFirst(partNames, records).slice(0, 3)).toEqual(["api", "sdks", "raft"]);
  expect(findUnprovenParts(records, () => true)).toEqual(["sdks", "api"]);
});
