// Measures the repository, and fails if a figure is above its limit in budgets.jsonc, so that growth is a decision.
// Run this file by itself to see all figures. lint-imports.mjs and sdks/python/pyproject.toml forbid import cycles.
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { main, root } from "./lib.mjs";

/** Transcripts and shared cases are maintained like code, so they count too. */
const code = /\.([cm]?[jt]s|tsx|go|py|proto|css|sh|c|rs)$|\/(test|cases)\/.*\.(txt|yaml)$/;
const notCounted = /^(gen|examples|proto\/baseline)\/|\.gen\.(ts|go)$|_gen\.py$|^sdks\/python\/src\/corvo\/admin\.py$/;
const notes = /^(packages|server|conformance|proto|tools)\/.*(?<!\/STATUS|\/RESULTS)\.md$/;

/** A file belongs to the first area that matches its path, so a new folder counts as product. */
const areas = [
  ["tooling", /\/bench\/|^packages\/dashboard\/bench|^(scripts|tools|docs|deploy)\/|^[^/]+$/],
  ["tooling", /^(packages\/[^/]+|sdks\/[^/]+|server)\/[^/]+\.mjs$/],
  ["product: TypeScript SDK", /^packages\/testing\/src\/[^/.]+\.ts$/],
  ["tests", /^(packages\/simulator|conformance)\/|\.test\.|_test\.go$/],
  ["tests", /\/(tests?|testing|testdata|type-tests|servertest)\//],
  ["protos", /^proto\//],
  ["product: durable steps", /^packages\/engine\/src\/features\/steps\/|^sdks\/.*\/(steps\/|steps?[-_.][^/]*$)/],
  ["product: engine", /^packages\/engine\//],
  ["product: Raft, storage and search", /^packages\/(raft|replica|storage|view)\//],
  ["product: transport and protocol", /^packages\/(transport|protocol)\//],
  ["product: CLI", /^packages\/cli\//],
  ["product: dashboard", /^packages\/dashboard\//],
  ["product: TypeScript SDK", /^(sdks\/typescript|packages\/testing)\//],
  ["product: Go SDK", /^sdks\/go\//],
  ["product: Python SDK", /^sdks\/python\//],
  ["product: server and the rest", /./],
];

/** A page of the user documentation belongs to the first part that matches its path, so a new folder counts as guides. */
const documentationParts = [
  ["README and index", /^(docs\/)?README\.md$/],
  ["get started", /^docs\/get-started\//],
  ["concepts", /^docs\/concepts\//],
  ["frameworks", /^docs\/frameworks\//],
  ["operations", /^docs\/operations\//],
  ["migration", /^docs\/migration\//],
  ["limitations and reference", /^docs\/(reference\/|[^/]+$)/],
  ["guides", /^docs\//],
  ["SDK READMEs", /^sdks\//],
  ["examples", /^examples\//],
];

const isGeneratedPage = (path, text) => path.startsWith("docs/reference/") && /^<!--.*\bgenerated\b/.test(text);

/** Counts the words that somebody wrote for users. Code blocks, comments and the targets of links are left out. */
function countProse(text) {
  const prose = text.replace(/^[ \t]*(```+|~~~+).*?^[ \t]*\1[ \t]*$|<!--.*?-->|(?<=\])\([^)]*\)/gms, "");
  return prose.split(/\s+/).filter((word) => /[\p{L}\p{N}_]/u.test(word)).length;
}

// Each pattern captures the strings, so that a comment sign inside a string is kept.
const slashComments = /("(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\.|[^`\\])*`|\\.)|\/\/[^\n]*|\/\*.*?\*\//gs;
const hashComments = /^[ \t]*r?""".*?"""|(""".*?"""|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*')|#[^\n]*/gms;

/** Removes comments and docstrings, and keeps the line numbers. */
function withoutComments(path, text) {
  const comments = /\.(py|sh|txt|yaml)$/.test(path) ? hashComments : slashComments;
  return text.replace(comments, (all, string) => string ?? all.replace(/[^\n]/g, ""));
}

// These patterns know the usual ways to compare a message with fixed words. A review must catch the others.
const message = String.raw`(?:\b(?:\w*[mM]essage|\w*[eE]rror|\w*[rR]eason|cause|remedy|why|lost|stored|header|detail|first)(?:\(\))?|str\((?:error|note)\))`;
const words = /["`][^"`]*\w[ :][^"`]*["`]|["`][a-zA-Z]*[a-z][a-zA-Z]*["`]|\w+(?:Prefix|Error|_NOTE)\b|\w+Text\(/.source;
const textDecisions = [
  new RegExp(String.raw`${message}\??\.(?:starts[wW]ith|ends[wW]ith|includes)\((?:${words})`),
  new RegExp(`${message} [!=]==? ["\`][^"\`]*\\w [^"\`]*["\`]`),
  // A test of the last punctuation mark only formats the message.
  new RegExp(String.raw`(?<!/\[[^\w\]]+\]\$/)\.(?:test|exec|match|search|fullmatch)\((?:\w+\.)*${message}\)`),
  /[mM]essage [!=]==? "(?!ready|string)[a-z]+"/,
  /strings\.(?:Contains|HasPrefix|HasSuffix)\(\w+\.(?:Error|Message)\(\)/,
  /["'] (?:not )?in str\((?:error|exc|e)\)/,
];
const textDecision = new RegExp(textDecisions.map(({ source }) => source).join("|"));

/** Returns one figure for each area and unit of the given `[path, text]` pairs, with the places behind it if they matter. */
function measure(files) {
  const figures = new Map();
  function add(area, unit, amount, ...places) {
    const figure = figures.get(area + unit) ?? { area, unit, amount: 0, places: [] };
    figures.set(area + unit, { area, unit, amount: figure.amount + amount, places: [...figure.places, ...places] });
  }
  for (const [path, text] of files) {
    const count = (pattern, within = text) => within.match(pattern)?.length ?? 0;
    if (/^(ARCHITECTURE|CONTRIBUTING)\.md$/.test(path)) add(path, "words", count(/\S+/g));
    if (notes.test(path)) add("notes beside the code", "words", count(/\S+/g));
    const [part] = documentationParts.find(([, pattern]) => pattern.test(path)) ?? [];
    if (part !== undefined && path.endsWith(".md") && !isGeneratedPage(path, text)) {
      add(`documentation: ${part}`, "words", countProse(text));
      add(path, "words on one page", countProse(text));
    }
    if (!code.test(path) || notCounted.test(path)) continue;
    const [area] = areas.find(([, pattern]) => pattern.test(path));
    const isProduct = area.startsWith("product");
    const bare = withoutComments(path, text);
    const tokens = count(/[\p{L}\p{N}_]+|\S/gu, bare);
    for (const name of isProduct ? ["product", area] : [area]) {
      add(name, "lines", count(/\n/g));
      add(name, "tokens", tokens);
    }
    if (!isProduct) continue;
    const where = /\/foreign[-_]errors\.\w+$/.test(path) ? "foreign-errors files" : "all other files";
    for (const [index, line] of bare.split("\n").entries())
      if (textDecision.test(line)) add(where, "decisions by error text", 1, `${path}:${index + 1}: ${line.trim()}`);
  }
  return [...figures.values()];
}

/** Returns a message for each figure that is above its limit. A figure without a limit must be zero. */
export function findOverruns(files, limits) {
  return measure(files).flatMap(({ area, unit, amount, places }) => {
    const limit = limits[area]?.[unit] ?? limits["*"]?.[unit] ?? 0;
    const overrun = `"${area}" has ${amount} ${unit}, which is ${amount - limit} more than its limit of ${limit}`;
    const advice = places.length > 0 ? ["Decide by a kind, a class or a code instead."] : [];
    return amount > limit ? [overrun, ...places, ...advice].join("\n  ") : [];
  });
}

/** Reads the files that Git tracks, and the new ones that it does not ignore. */
function readFiles() {
  const listing = execFileSync("git", ["ls-files", "-zco", "--exclude-standard"], { cwd: root, encoding: "utf8" });
  return [...new Set(listing.split("\0"))]
    .filter((path) => (code.test(path) || path.endsWith(".md")) && existsSync(join(root, path)))
    .map((path) => [path, readFileSync(join(root, path), "utf8")]);
}

export function lintBudgets() {
  const limits = JSON.parse(readFileSync(join(root, "tools/budgets.jsonc"), "utf8").replace(/^\s*\/\/.*/gm, ""));
  const overruns = findOverruns(readFiles(), limits);
  const remedy = "Take something away, or raise the limit in tools/budgets.jsonc and say why in the commit message.";
  if (overruns.length > 0) throw new Error(["these budgets are exceeded:", ...overruns, remedy].join("\n"));
}

if (process.argv[1]?.endsWith("lint-budgets.mjs"))
  main(async () => {
    const totals = measure(readFiles()).filter(({ unit }) => unit !== "words on one page");
    console.table(totals, ["area", "unit", "amount"]);
    lintBudgets();
  });
