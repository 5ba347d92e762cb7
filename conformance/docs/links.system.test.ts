// Checks the links of all Markdown files in the repository, and the links to the documentation in logs, alerts and errors.
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { posix } from "node:path";
import { expect, test } from "vitest";
import { allPages, root } from "./pages.js";

const git = (...args: string[]): string[] =>
  execFileSync("git", args, { cwd: root, encoding: "utf8" }).trim().split("\n");

const withoutCodeBlocks = (path: string): string =>
  readFileSync(root + path, "utf8").replaceAll(/^(`{3,}).*\n[\s\S]*?^\1$/gm, "");

/** Returns the targets of a file's relative links, as paths from the root of the repository. */
function linkTargets(path: string): string[] {
  const links = withoutCodeBlocks(path)
    .replaceAll(/`[^`\n]*`/g, "")
    .matchAll(/\]\((?![a-z]+:)([^)\s]+)\)/g);
  return [...links].map(([, link]) => (link.startsWith("#") ? path + link : posix.join(posix.dirname(path), link)));
}

const anchorsByPath = new Map<string, string[]>();

function exists(target: string): boolean {
  const [path, anchor] = target.split("#");
  if (!existsSync(root + path)) return false;
  if (anchor === undefined) return true;
  if (!anchorsByPath.has(path)) {
    const headings = withoutCodeBlocks(path).match(/(?<=^#+ ).*/gm) ?? [];
    const anchorFor = (heading: string) =>
      heading
        .toLowerCase()
        .replaceAll(/[^\w -]/g, "")
        .replaceAll(" ", "-");
    anchorsByPath.set(path, headings.map(anchorFor));
  }
  return anchorsByPath.get(path)!.includes(anchor);
}

test("every relative link in a Markdown file leads to a file and a heading that exist", () => {
  const dead = git("ls-files", "--cached", "--others", "--exclude-standard", "*.md").flatMap((path) =>
    linkTargets(path).flatMap((target) => (exists(target) ? [] : `${path} links to ${target}`)),
  );
  expect(dead).toEqual([]);
});

test("every page of the documentation that the source code names exists", () => {
  const mentions = git("grep", "-oE", "\\bdocs/[a-z0-9./-]+\\.md(#[a-z0-9-]+)?", "--", ":!*.md");
  expect(mentions.filter((mention) => !exists(mention.split(":")[1]))).toEqual([]);
});

test("the table of contents leads to every page", () => {
  const listed = ["docs/README.md", "docs/reference/api/README.md", "README.md"].flatMap(linkTargets);
  const paths = new Set(listed.map((target) => target.split("#")[0]));
  expect(allPages().flatMap(({ path }) => (path === "README.md" || paths.has(path) ? [] : path))).toEqual([]);
});
