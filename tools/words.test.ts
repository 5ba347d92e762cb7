import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { expect, it } from "vitest";

/** Words that readers do not understand without an explanation, and what to write instead. */
const replacements: [RegExp, string][] = [
  [/\bdoors?\b/, "validation, interceptor"],
  [/\bfloors?\b/, "layer"],
  [/\bseams?\b/, "platform interface"],
  [/\b(fast|slow|whole) lanes?\b/, "native path, connect-node, http1"],
  [/\b(who(m)?ever|somebody|someone|nobody|anybody|anyone)\b/i, "name the actor: the caller, the worker, the server"],
  [/\basleep\b/, "waiting"],
  [/\bodd but true\b/i, "state the fact"],
  [/(?<!there )\bis no (job|number|name|text|list|object|id)\b/i, "is not a …"],
];

const files = execFileSync("git", ["ls-files"], { encoding: "utf8" }).split("\n");
/** Generated files, and the sources of the Raft core: even a comment there changes its recorded hash. */
const skipped = /^gen\/|^proto\/baseline\/|^docs\/\w+-status|^packages\/raft\/core\//;
const checked = files.filter((file) => /\.(tsx?|mjs|go|proto|md)$/.test(file) && !skipped.test(file));

const comment = /(?:^\s*(?:\/\/|\/?\*+)|\s\/\/|\s\/\*\*)\s?(.*)/;

/** The prose of a line: a comment, or text of a document. Without code and quoted words. */
function prose(file: string, line: string): string {
  const text = file.endsWith(".md") ? line : (comment.exec(line)?.[1] ?? "");
  return text.replace(/`[^`]*`|"[^"]*"/g, "");
}

it("comments and documents use plain technical words", () => {
  const found: string[] = [];
  for (const file of checked) {
    for (const [at, line] of readFileSync(file, "utf8").split("\n").entries()) {
      const text = prose(file, line);
      for (const [word, instead] of replacements)
        if (word.test(text)) found.push(`${file}:${at + 1}: "${word.exec(text)?.[0]}"; write: ${instead}`);
    }
  }
  expect(found).toEqual([]);
});
