// Reads the pages of the documentation, and finds the code blocks that the tests run. README.md in this folder
// explains the words that can follow a block's language.
import { globSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

export const root = fileURLToPath(new URL("../../", import.meta.url));

export const sdkLanguages = ["ts", "python", "go"] as const;
export type SdkLanguage = (typeof sdkLanguages)[number];

export interface Block {
  language: string;
  /** The line of the page on which the code starts, counted from 1. */
  line: number;
  code: string;
  /** A `file` block is saved and not run. A `background` block keeps running until the end of the page. */
  mode: "run" | "background" | "file";
  /** The name under which a `file` block is saved. */
  file?: string;
  /** What the block must print on standard output, if the page shows that. */
  output?: string;
  /** The paragraph before the example, which names any permission that the role `app` lacks. */
  introduction?: string;
}

export interface Page {
  /** The path from the root of the repository. */
  path: string;
  text: string;
  /** The blocks that are run or saved, in the order of the page. */
  blocks: Block[];
  /** The flags from the page's `<!-- server: … -->` comment. */
  serverArgs: string[];
  /** The test file from the page's `<!-- tested by … -->` comment. */
  testedBy?: string;
}

/** Returns the README and all pages of the documentation. */
export function allPages(): Page[] {
  const paths = globSync("docs/**/*.md", { cwd: root, exclude: ["**/node_modules", "**/dist", "docs/sdk"] });
  return ["README.md", ...paths.sort()].map(readPage);
}

export function readPage(path: string): Page {
  return parsePage(path, readFileSync(root + path, "utf8"));
}

export function parsePage(path: string, text: string): Page {
  const blocks: Block[] = [];
  // An output block applies to the block before it, and to the same example in the other languages.
  let alternatives: Block[] = [];
  let previousEnd = 0;
  let introduction = "";
  const parts: Record<string, string[]> = {};
  for (const match of text.matchAll(/^(`{3,})(.*)\n([\s\S]*?)^\1$/gm)) {
    const [whole, , info] = match;
    let code = match[3];
    const [language, word = "", ...others] = info.trim().split(/\s+/);
    const line = text.slice(0, match.index).split("\n").length + 1;
    const prose = text.slice(previousEnd, match.index).trim();
    const followsDirectly = prose === "";
    if (!followsDirectly) introduction = prose.split("\n\n").at(-1)!;
    previousEnd = match.index + whole.length;
    if (others.length > 0 || !/^(|skip|output|background|part|file=.+)$/.test(word))
      throw new Error(
        `${path}:${line}: after the language, write skip, output, background, part or file=NAME, not "${info}".`,
      );

    code = code.replaceAll(/^([ \t]*)PART\n/gm, (_, indentation) => {
      const part = parts[language]?.shift();
      if (part === undefined) throw new Error(`${path}:${line}: no earlier "${language} part" block is left for PART.`);
      return part.replaceAll(/^(?=.)/gm, indentation);
    });

    if (word === "part") {
      (parts[language] ??= []).push(code);
      alternatives = [];
    } else if (word === "output") {
      if (alternatives.length === 0) throw new Error(`${path}:${line}: this output follows no block that is run.`);
      for (const block of alternatives) block.output = code;
      alternatives = [];
    } else if (word.startsWith("file=")) {
      blocks.push({ language, line, code, mode: "file", file: word.slice("file=".length) });
      alternatives = [];
    } else if (word !== "skip" && (language === "sh" || isSdkLanguage(language))) {
      const block: Block = { language, line, code, mode: word === "background" ? word : "run", introduction };
      const isAlternative =
        followsDirectly &&
        language !== "sh" &&
        alternatives.every((other) => !["sh", language].includes(other.language));
      alternatives = isAlternative ? [...alternatives, block] : [block];
      blocks.push(block);
    } else alternatives = [];
  }
  for (const [language, unused] of Object.entries(parts))
    if (unused.length > 0) throw new Error(`${path}: a "${language} part" block has no line PART in a later block.`);
  const serverArgs = /^<!-- server: (.*) -->$/m.exec(text)?.[1].split(" ") ?? [];
  return { path, text, blocks, serverArgs, testedBy: /^<!-- tested by (\S+) -->$/m.exec(text)?.[1] };
}

export function isSdkLanguage(language: string): language is SdkLanguage {
  return (sdkLanguages as readonly string[]).includes(language);
}

/**
 * Reports whether a program printed what a page shows. IDs, timestamps and the width of columns may differ. `...` stands
 * for any text within a line, or for any number of lines if it is alone on its line.
 */
export function matchesOutput(shown: string, printed: string): boolean {
  const pattern = normalizedLines(shown).map((line) =>
    line === "..." ? "(?:.*\\n)*" : `${line.split("...").map(escapeRegExp).join(".*")}\\n`,
  );
  return new RegExp(`^${pattern.join("")}$`).test(normalizedLines(printed).join("\n").concat("\n"));
}

function normalizedLines(text: string): string[] {
  return text
    .replaceAll(/\b([a-z]+)_(?=[A-Za-z]*\d)[0-9A-Za-z]{16,}\b/g, "$1_ID")
    .replaceAll(/\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)?/g, "TIME")
    .split("\n")
    .map((line) => line.trim().replaceAll(/\s+/g, " "))
    .filter((line) => line !== "");
}

const escapeRegExp = (text: string): string => text.replaceAll(/[$()*+.?[\\\]^{|}]/g, "\\$&");
