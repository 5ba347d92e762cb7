import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, it } from "vitest";

const files = execFileSync("git", ["ls-files"], { encoding: "utf8" }).split("\n");
const guides = files.filter((file) => /(^|\/)(README|ARCHITECTURE|CONTRIBUTING)\.md$|^docs\/.*\.md$/.test(file));
const source = /`([\w./-]+\/[\w.-]+\.(?:ts|mjs|sh|proto))`/g;

/** A path may start at the document's directory, at the root, or at a directory that the text names before. */
const exists = (guide: string, path: string): boolean =>
  path.includes("dist/") ||
  files.some((file) => file === join(dirname(guide), path) || `/${file}`.endsWith(`/${join(path)}`));

it.each(guides)("%s names only source files that exist", (guide) => {
  const named = [...readFileSync(guide, "utf8").matchAll(source)].map(([, path]) => path!);
  expect(named.filter((path) => !exists(guide, path))).toEqual([]);
});

// `npm run lint` must not fail for a file like job.json that a reader writes while he follows a guide.
it("the files in the root that are linted are named", () => {
  const { includes } = JSON.parse(readFileSync("biome.json", "utf8")).files as { includes: string[] };
  const inRoot = includes.filter((pattern) => !pattern.includes("/") && !pattern.startsWith("!"));
  expect(inRoot.filter((pattern) => pattern.startsWith("*"))).toEqual([]);
});

// A reader cannot follow a reference to a document outside the repository, so state the rule itself. RFCs are public.
it("nothing cites a document that is not in the repository", () => {
  const citations = [
    String.raw`(?<![\w./-])(spec|design)/[\w-]+\.md`,
    String.raw`^(?!.*\b(RFC|\d{4}) ).*§`,
    String.raw`\b(of|in|from) the spec(ification)?\b`,
    String.raw`\b[Ii]ssue #?\d`,
    String.raw`\b[JF]\d{1,2}(: |\))`,
  ];
  const paths = [".", ":!tools/documents.system.test.ts"];
  const patterns = citations.flatMap((pattern) => ["-e", pattern]);
  const { stdout, stderr } = spawnSync("git", ["grep", "-nIP", ...patterns, "--", ...paths], { encoding: "utf8" });
  expect(stdout + stderr).toBe("");
});
