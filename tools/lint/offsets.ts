// Fails if a feature of the engine reads a message through byte offsets, or keeps a reader between calls. Both save
// time on the path of a plain job, but elsewhere they only make the code hard to follow.
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../lib.mjs";

const features = "packages/engine/src/features";

/** The files that break the rule, and why. Add one only with a measurement from `packages/engine/bench`. */
const exceptions: Record<string, string> = {
  "steps/records.ts": "A step's record is read many times, and a new reader for each took 11 % of a step's time.",
  "steps/update.ts": "It reads every step. With accessors here and in write.ts, a step took about 5 % longer.",
  "steps/write.ts": "See update.ts.",
};

/** Returns the names of the readers' offsets, such as `queueStart` and `queueEnd`. */
function offsetNames(): Set<string> {
  const readers = globSync("gen/ts/src/**/*_fast.ts", { cwd: root });
  const sources = [...readers, "packages/engine/src/core/document.ts", "packages/engine/src/core/command.ts"];
  const text = sources.map((path) => readFileSync(join(root, path), "utf8")).join("\n");
  return new Set(text.match(/(?<=^ {2})\w+(Start|End)\b(?=:| =)/gm));
}

const sharedReader = /^(export )?(const|let) .*\bnew (\w+Reader|ArchivedJob)\(|\b(readDocument|readRequest)\(/;
const buffer = /\.buf\b|\{[^}]*\bbuf\b[^}]*\}/;

/** Returns the numbers of the lines that break the rule. */
export function findOffsets(text: string, names = offsetNames()): number[] {
  const breaksRule = (line: string): boolean =>
    sharedReader.test(line) || buffer.test(line) || (line.match(/\w+/g) ?? []).some((word) => names.has(word));
  const lines = text.split("\n").map((line) => line.replace(/\/\/.*|^\s*\/?\*.*/, ""));
  return lines.flatMap((line, index) => (breaksRule(line) ? [index + 1] : []));
}

export function lintOffsets(): void {
  const names = offsetNames();
  const files = globSync("**/*.ts", { cwd: join(root, features), exclude: ["**/*.test.ts"] });
  const problems = files.flatMap((file) => {
    const lines = findOffsets(readFileSync(join(root, features, file), "utf8"), names);
    if (!(file.replaceAll("\\", "/") in exceptions)) return lines.map((line) => `${features}/${file}:${line}`);
    return lines.length === 0 ? [`${features}/${file} no longer needs its exception in tools/lint/offsets.ts`] : [];
  });
  const advice = 'read fields by name, as "Read a job" in packages/engine/README.md shows:';
  if (problems.length > 0) throw new Error([advice, ...problems].join("\n  "));
}
