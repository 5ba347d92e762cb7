// npm run lint: runs the formatters and linters of TypeScript, Go and Python on all files, and the type checkers on the
// source. It also checks decisions by error text, byte offsets, imports, unused code, and the protos with their compatibility.
import { ensureBuilt, main, run, runTsc, step } from "./lib.mjs";
import { lintGo } from "./lint/go.ts";
import { lintOffsets } from "./lint/offsets.ts";
import { checkPythonTypes, lintPython, lintPythonImports } from "./lint/python.ts";
import { lintErrorText } from "./lint-error-text.ts";
import { lintGoLayers } from "./lint-go-layers.mjs";
import { lintImports } from "./lint-imports.mjs";

export async function lint() {
  await step("types of the tools and examples", () => runTsc("-p", "tsconfig.tools.json"));
  await step("lint Python", lintPython);
  await step("types in Python", checkPythonTypes);
  await step("decisions by error text", lintErrorText);
  await step("byte offsets in the engine's features", lintOffsets);
  await step("layers and import cycles", lintImports);
  await step("layers of the Go SDK", lintGoLayers);
  await step("layers and import cycles in Python", lintPythonImports);
  await step("unused files, exports and dependencies", () => run("knip", ["--no-progress"]));
  await step("lint protos, check compatibility", () => run(process.execPath, ["tools/lint-proto.mjs"]));
  // These come last because they can use every core, so none is idle while `npm test` waits for them.
  await step("lint TypeScript", () => run("biome", ["check", "--error-on-warnings", "."]));
  await step("lint Go", lintGo);
}

if (process.argv[1]?.endsWith("lint.mjs")) main(() => ensureBuilt().then(lint));
