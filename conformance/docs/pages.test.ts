import { expect, test } from "vitest";
import { namedPermissions } from "./keys.js";
import { allPages, matchesOutput, parsePage, readPage } from "./pages.js";

const fenced = (info: string, code: string): string => `\`\`\`${info}\n${code}\n\`\`\`\n`;

test("an output block applies to the same example in every language, and not to earlier examples", () => {
  const text = [fenced("ts", "1"), fenced("ts", "2"), fenced("go background", "3"), fenced("text output", "done")];
  expect(parsePage("page.md", text.join("\n")).blocks.map(({ mode, output }) => [mode, output])).toEqual([
    ["run", undefined],
    ["run", "done\n"],
    ["background", "done\n"],
  ]);
});

test("a misspelled word after the language, and output that nothing prints, are errors", () => {
  expect(() => parsePage("page.md", fenced("sh skipp", "true"))).toThrow("page.md:2");
  expect(() => parsePage("page.md", fenced("sh skip", "true") + fenced("text output", "x"))).toThrow("no block");
});

test("a part runs inside a later block, and must not be left over", () => {
  const part = fenced("python part", "one\ntwo");
  const { blocks } = parsePage("page.md", part + fenced("python", "def run():\n    PART"));
  expect(blocks.map(({ code }) => code)).toEqual(["def run():\n    one\n    two\n"]);
  expect(() => parsePage("page.md", part)).toThrow("no line PART");
  expect(() => parsePage("page.md", part + fenced("ts", "PART"))).toThrow("no earlier");
});

test("a permission applies to the example that follows its paragraph, in every language", () => {
  const needs = "It needs the permissions `queues:pause` and\n`queues:resume`, but not `jobs:delete`.\n";
  const text = [needs, fenced("ts", "1"), fenced("go", "2"), needs, "Another example:\n", fenced("ts", "3")];
  const named = parsePage("page.md", text.join("\n")).blocks.map((block) => namedPermissions(block.introduction!));
  expect(named.map(String)).toEqual(["queues:pause,queues:resume", "queues:pause,queues:resume", ""]);
});

test("a page that mentions a call which the role app cannot make names its permission", () => {
  const table = readPage("gen/access/permissions.md").text;
  const forbidden = [...table.matchAll(/^\| `\w+\/(\w+)` \| `\w+ \/api.*?\| `(\S+)` (?:\| \S+ ){3}\| – /gm)];
  expect(forbidden.map(([, method]) => method)).toContain("SetThrottle");
  const pages = allPages().filter(({ path }) => !path.startsWith("docs/reference/"));
  const unnamed = forbidden.flatMap(([, method, permission]) => {
    const call = new RegExp(`(\`|\\b(corvo|client|search)\\.)${method.replaceAll(/\B[A-Z]/g, "_?$&")}[\`(]`, "i");
    return pages
      .filter(({ text }) => call.test(text) && !namedPermissions(text).includes(permission))
      .map(({ path }) => `${path}: ${method} needs ${permission}`);
  });
  expect(unnamed).toEqual([]);
});

test("the tutorials, concepts and guides leave older products and superseded features to the migration pages", () => {
  const superseded = /Corvo v?0\.3|codeQ|\b[Cc]hains?\b|outcome `hold`|agent\.hold|corvo\.Hold\b/g;
  const pages = allPages().filter(({ path }) => /^docs\/(get-started|concepts|guides)\//.test(path));
  expect(pages).not.toEqual([]);
  expect(pages.flatMap(({ path, text }) => (text.match(superseded) ?? []).map((term) => `${path}: ${term}`))).toEqual(
    [],
  );
});

test.each([
  ["added job_18f60f858b0c54c00000000001", "added  job_18f60f8646aeffc00000000002\n", true],
  ["at 2026-01-31T09:00:00Z", "at 2027-02-01T10:11:12.345Z", true],
  ["took ... ms\n...\ndone", "took 5 ms\none\ntwo\ndone", true],
  ["attempt 1", "attempt 2", false],
  ["one", "one\ntwo", false],
  ["one...", "one\ntwo", false],
  ["one\ntwo", "one", false],
])("the shown output %j matches %j: %s", (shown, printed, matches) => {
  expect(matchesOutput(shown, printed)).toBe(matches);
});
