import { renameSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { buildSync } from "esbuild";
import { patchArguments } from "../../load-patched.mjs";

const program = fileURLToPath(new URL("../../../../node_modules/.cache/corvo-sdks/driver.mjs", import.meta.url));

/** Compiles the driver. It imports the SDK as `npm run build` has bundled it. */
export async function prepare(patch) {
  const outfile = `${program}.${process.pid}`;
  const entryPoints = [fileURLToPath(new URL("main.ts", import.meta.url))];
  buildSync({ entryPoints, outfile, bundle: true, packages: "external", format: "esm", target: "node26" });
  renameSync(outfile, program); // so that no other test runs a partly written file
  return { command: process.execPath, args: [...patchArguments(patch), program] };
}
