// npm run lint: checks TypeScript, its imports, unused code and the protos, including compatibility with v0.3 clients.
import { ensureBuilt, main, run, runTsc, step } from "./lib.mjs";
import { lintGoLayers } from "./lint-go-layers.mjs";
import { lintImports } from "./lint-imports.mjs";

export async function lint() {
  await step("types of the tests", () => runTsc("-p", "tsconfig.tests.json"));
  await step("layers and import cycles", lintImports);
  await step("layers of the Go SDK", lintGoLayers);
  await step("unused files, exports and dependencies", () => run("knip", ["--no-progress"]));
  await step("lint protos, check compatibility", () => run(process.execPath, ["tools/lint-proto.mjs"]));
  // Biome comes last because it can use every core, so none is idle while `npm test` waits for this last step.
  await step("lint TypeScript", () => run("biome", ["check", "--error-on-warnings", "."]));
}

if (process.argv[1]?.endsWith("lint.mjs")) main(() => ensureBuilt().then(lint));
