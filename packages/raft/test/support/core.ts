import { readFileSync } from "node:fs";
import { coreUrl } from "../../src/index.js";

let compiled: WebAssembly.Module | undefined;

/** Returns the Raft core, which is compiled once per process. */
export async function coreModule(): Promise<WebAssembly.Module> {
  compiled ??= new WebAssembly.Module(readFileSync(coreUrl));
  return compiled;
}
