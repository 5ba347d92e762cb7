// Lets a Node program run with one patched module, so that a test can plant a bug without changing the checkout. The server
// and the TypeScript SDK are bundles, so these hooks of Node's module loader first replace them with their single modules.
import { readFileSync } from "node:fs";
import { pathToFileURL } from "node:url";

let patch;

/** Returns the arguments with which Node applies a patch of `plants.ts`, if there is one. */
export function patchArguments(data) {
  if (!data) return [];
  const args = JSON.stringify([import.meta.url, { data }]);
  const program = `import { register } from "node:module"; register(...${args});`;
  return ["--import", `data:text/javascript,${encodeURIComponent(program)}`];
}

export function initialize(data) {
  patch = data;
}

export async function resolve(specifier, context, next) {
  const resolved = await next(specifier, context);
  if (resolved.url === pathToFileURL(patch.original).href) return resolved;
  const url = resolved.url
    .replace(/\/server\/dist\/server\.mjs$/, "/server/dist/index.js")
    .replace(/(\/sdks\/typescript\/dist\/[\w-]+)\.mjs$/, "$1.js");
  return { ...resolved, url };
}

export function load(url, context, next) {
  if (url !== pathToFileURL(patch.original).href) return next(url, context);
  return { format: "module", source: readFileSync(patch.patched), shortCircuit: true };
}
