// Decides which files and tests a proof runs. It reads their sources, so nobody has to keep a list up to date.
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { root } from "../lib.mjs";
import { partNames, parts } from "./parts.mjs";

const readSource = (file) => (existsSync(join(root, file)) ? readFileSync(join(root, file), "utf8") : "");
const isProofFile = (file) => file.endsWith(".proof.test.ts");

/** This helper only turns on Node's optimizers in a proof, which is no reason to rerun every test that starts a server. */
const processHelper = "server/test/process.ts";

/** Returns the proof files, and the files that import tools/scale.ts directly or through other files. */
export function findScalingFiles(testFiles, read = readSource) {
  const imports = [];
  const reached = new Set(testFiles);
  for (const file of reached)
    for (const [, path] of read(file).matchAll(/^(?:import|export) (?!type )(?:[^;"]* from )?"(\.[^"]*)\.js";/gm)) {
      const imported = join(dirname(file), `${path}.ts`);
      if (imported === processHelper) continue;
      imports.push({ file, imported });
      reached.add(imported);
    }
  const importers = Map.groupBy(imports, ({ imported }) => imported);
  const scaling = new Set(["tools/scale.ts"]);
  for (const imported of scaling) for (const { file } of importers.get(imported) ?? []) scaling.add(file);
  return testFiles.filter((file) => isProofFile(file) || scaling.has(file));
}

/**
 * Returns a pattern for the title of each test that a short proof runs: those that run only in a proof. CI has already
 * run all others with their fixed seeds.
 */
export function findShortTitles(source) {
  // The formatter indents a test's body, so the test ends before the next line that starts a statement at its level.
  const tests = source.match(/^( *)(?:test|it)[.(].*\n(?:(?:\1[ )\]}].*)?\n)*/gm) ?? [];
  return tests
    .filter((test) => /runIf\((proving|shortProof)\)/.test(test))
    .map((test) => {
      const title = /(?:^ *[\w.]+|\))\(\s*(["'`])(.*?)\1,\s/.exec(test)?.[2];
      if (title === undefined) throw new Error(`The title of this test must be a string literal:\n${test}`);
      const fixedPieces = title.split(/\$\{.*?\}|\$[\w.]+|%\w/);
      return `${fixedPieces.map((piece) => piece.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")).join(".*")}$`;
    });
}

/** Returns a part's files as `{ file, titles }`. Without `titles`, all tests of the file run. */
export function selectTests(name, scalingFiles, short) {
  return scalingFiles
    .filter((file) => partNames.find((part) => parts[part].files.test(file)) === name)
    .flatMap((file) => {
      if (!short || isProofFile(file)) return { file };
      const titles = findShortTitles(readSource(file));
      return titles.length === 0 ? [] : { file, titles };
    });
}

/** Divides a part's time among those of its files that repeat a check until their time is up. */
export function secondsPerFile(tests, seconds, workers) {
  const repeats = /\b(seeds\(|forEachSeed\(|startDeadline\(|proofSeconds\b)/;
  const timed = tests.filter(({ file }) => repeats.test(readSource(file)));
  return Math.ceil(seconds / Math.max(1, Math.ceil(timed.length / workers)));
}

/** Explains why a part is not a pass although no test failed. `ran` has `{ file, title }` for each test that ran. */
export function findGaps(tests, ran) {
  if (ran.length === 0) return ["No test ran."];
  return tests.flatMap(({ file, titles = [] }) =>
    titles
      .filter((pattern) => !ran.some((test) => test.file === file && new RegExp(pattern).test(test.title)))
      .map((pattern) => `No test ran in ${file} that matches /${pattern}/.`),
  );
}
