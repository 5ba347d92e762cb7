// Bundles the heartbeat thread into one file, dist/heartbeat-thread.mjs. A thread loads its own copy of every module, and the
// single modules of the dependencies take several megabytes more than what it uses of them.
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const here = fileURLToPath(new URL(".", import.meta.url));

await build({
  entryPoints: [`${here}dist/heartbeat-thread.js`],
  outfile: `${here}dist/heartbeat-thread.mjs`,
  bundle: true,
  platform: "node",
  format: "esm",
  target: "node20",
  logLevel: "warning",
});
