// Hooks of Node's module loader: one module gets the text of its patched copy.
import { readFileSync } from "node:fs";
import { pathToFileURL } from "node:url";

let patch;

export function initialize(data) {
  patch = data;
}

export function load(url, context, next) {
  if (url !== pathToFileURL(patch.original).href) return next(url, context);
  return { format: "module", source: readFileSync(patch.patched), shortCircuit: true };
}
