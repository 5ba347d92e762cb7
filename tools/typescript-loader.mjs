// Lets Node import our TypeScript sources in tests, so that a test sees a change without a build.
//
// Vitest's own module runner takes 17 s to load the server, and these hooks take 2 s. Node's built-in type stripping
// supports neither enums nor parameter properties, and tsx adds a helper to functions that breaks those which Playwright
// sends to the browser. Compiled files are cached by their content.
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { createRequire, registerHooks } from "node:module";
import { basename, dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { threadId } from "node:worker_threads";

const root = new URL("..", import.meta.url);
const cache = fileURLToPath(new URL("node_modules/.cache/corvo-typescript/", root));
const require = createRequire(import.meta.url);
const typescriptUrl = /\.tsx?(\?|$)/;

/** The source file of each of our packages. The first match wins. */
const packageSources = [
  [/^@corvo\/gen\/(.*)\.js$/, "gen/ts/src/$1.ts"],
  [/^@corvo\/(server|conformance)$/, "$1/src/index.ts"],
  [/^@corvo\/sdk\/testing$/, "sdks/typescript/src/without-server.ts"],
  [/^@corvo\/sdk\/(.*)$/, "sdks/typescript/src/$1.ts"],
  [/^@corvo\/sdk$/, "sdks/typescript/src/index.ts"],
  [/^@corvo\/protocol\/(.+)$/, "packages/protocol/src/$1.ts"],
  [/^@corvo\/([a-z]+)$/, "packages/$1/src/index.ts"],
];

const compilerOptions = {
  target: "node26",
  jsx: "automatic",
  sourcemap: "inline",
  sourcesContent: false,
  tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
};
const compilerKey = JSON.stringify([require("esbuild/package.json").version, compilerOptions]);

/** Returns the URL of the TypeScript file that an import means, or undefined if it means another kind of file. */
function findSource(specifier, parentUrl) {
  const match = packageSources.find(([pattern]) => pattern.test(specifier));
  if (match !== undefined) return new URL(specifier.replace(...match), root);
  if (!specifier.startsWith(".") || !specifier.endsWith(".js")) return undefined;
  return ["ts", "tsx"].map((extension) => new URL(specifier.replace(/js$/, extension), parentUrl)).find(existsSync);
}

function compile(path) {
  const source = readFileSync(path, "utf8");
  const sourcefile = basename(path);
  const cached = cache + createHash("sha256").update(`${compilerKey}\0${sourcefile}\0${source}`).digest("hex");
  if (existsSync(cached)) return readFileSync(cached, "utf8");
  const loader = path.endsWith("x") ? "tsx" : "ts";
  const { code } = require("esbuild").transformSync(source, { ...compilerOptions, loader, sourcefile });
  // The rename keeps other test processes from reading a file that is half written.
  const temporary = `${cached}.${process.pid}.${threadId}`;
  mkdirSync(cache, { recursive: true });
  writeFileSync(temporary, code);
  renameSync(temporary, cached);
  return code;
}

/** The files of a folder mostly import the same modules, so each of those is looked up only once. */
const resolutions = new Map();

function resolve(specifier, context, next) {
  const { parentURL = "", conditions } = context;
  if (!typescriptUrl.test(parentURL)) return next(specifier, context);
  const key = `${dirname(parentURL)} ${conditions} ${specifier}`;
  if (!resolutions.has(key)) {
    const source = findSource(specifier, parentURL);
    const { url, format } = source === undefined ? next(specifier, context) : { url: source.href };
    resolutions.set(key, { url, format, shortCircuit: true });
  }
  return resolutions.get(key);
}

let isBeforeVitest = false;

/**
 * Vitest's own hook sends a message to its main process for each of our thousands of imports, which only watch mode
 * needs. Node calls the newest hook first, so registering ours again answers those imports before Vitest sees them.
 */
export function resolveBeforeVitest() {
  if (!isBeforeVitest) registerHooks({ resolve });
  isBeforeVitest = true;
}

registerHooks({
  resolve,
  load(url, context, next) {
    if (!typescriptUrl.test(url)) return next(url, context);
    return { format: "module", source: compile(fileURLToPath(url)), shortCircuit: true };
  },
});
