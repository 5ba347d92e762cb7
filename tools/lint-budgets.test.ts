import { expect, test } from "vitest";
import { findOverruns } from "./lint-budgets.mjs";

test("a size may reach its limit, and one more line, token or word is reported", () => {
  const files: [string, string][] = [
    ["packages/cli/src/a.ts", '// A comment has no tokens.\nrun("//");\n'],
    ["gen/ts/src/a.ts", "generated();\n"],
    ["ARCHITECTURE.md", "# Three words"],
  ];
  const size = { lines: 2, tokens: 8 };
  const limits = { product: size, "product: CLI": size, "ARCHITECTURE.md": { words: 3 } };
  expect(findOverruns(files, limits)).toEqual([]);
  const lower = { product: { ...size, lines: 1 }, "product: CLI": { ...size, tokens: 7 } };
  expect(findOverruns(files, { ...lower, "ARCHITECTURE.md": { words: 2 } })).toEqual([
    '"product" has 2 lines, which is 1 more than its limit of 1',
    '"product: CLI" has 8 tokens, which is 1 more than its limit of 7',
    '"ARCHITECTURE.md" has 3 words, which is 1 more than its limit of 2',
  ]);
});

test("the documentation's prose has a limit for each part and for each page", () => {
  const files: [string, string][] = [
    ["README.md", "# Two words"],
    ["docs/new_folder/a.md", "- [One link](a.md 't')\n```ts\ncode();\n```\n<!--\n```ts\nstub();\n```\n-->\nthree"],
    ["docs/guides/outbox.md", "<!-- This page is generated. -->\nIt counts."],
    ["docs/reference/cli.md", "<!-- This page is generated. -->\nIt does not count."],
  ];
  const limits = {
    "documentation: README and index": { words: 2 },
    "documentation: guides": { words: 4 },
    "README.md": { "words on one page": 1 },
    "*": { "words on one page": 2 },
  };
  expect(findOverruns(files, limits)).toEqual([
    '"README.md" has 2 words on one page, which is 1 more than its limit of 1',
    '"documentation: guides" has 5 words, which is 1 more than its limit of 4',
    '"docs/new_folder/a.md" has 3 words on one page, which is 1 more than its limit of 2',
  ]);
});

test.each([
  ["ts", 'error.message.startsWith("disk full")'],
  ["ts", 'reason === "lease expired"'],
  ["ts", 'error.message === "aborted"'],
  ["ts", "/full/.test(error.message)"],
  ["go", 'strings.Contains(err.Error(), "full")'],
  ["py", '"full" in str(error)'],
])("a decision by error text is allowed only in a foreign-errors file: %s %s", (extension, line) => {
  const limits = { "foreign-errors files": { "decisions by error text": 1 } };
  const check = (name: string) => findOverruns([[`server/src/${name}.${extension}`, `\n${line}`]], limits).join("\n");
  expect(check("disk")).toContain(`server/src/disk.${extension}:2: ${line}`);
  expect(check("foreign-errors")).not.toContain("error text");
});
