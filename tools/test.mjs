// npm test: the same as CI. Installs, builds, lints, generates and compares, and runs all tests.
import { prepare as prepareGoDriver } from "../conformance/sdks/drivers/go/driver.mjs";
import { prepare as preparePython } from "../sdks/python/environment.mjs";
import { findBrowser } from "./browser.mjs";
import { ensureBuilt, main, run, step } from "./lib.mjs";
import { lint } from "./lint.mjs";
import { requireGo, requirePython } from "./toolchain.mjs";

const help = `Everything that CI runs: installs, builds, lints, generates and compares, runs every suite. 35 to 45 minutes on two cores.

Usage: npm test -- [quick] [what vitest takes]

Examples:
  npm test
  npm test -- quick                   builds, lints, runs the suites that take seconds: some minutes
  npm test -- packages/engine         of the suites, those of one folder
  npx vitest run packages/engine      the same, and nothing before it
`;

main(
  async () => {
    requirePython("npm test");
    await ensureBuilt();
    requireGo();
    await lint();
    if (process.argv[2] === "quick") return await suites(process.argv.slice(3), { CORVO_TESTS: "quick" });
    await step("generated code is what the protos say", () => run(process.execPath, ["tools/generate.mjs", "--check"]));
    await step("raft core: upstream's own suite as WebAssembly", () =>
      run(process.execPath, ["packages/raft/core/run-upstream.mjs"]),
    );
    // Before the suites: two of them cannot install or build the same thing at the same time.
    await step("find or install Chromium", findBrowser);
    await step("install the packages of the Python SDK", preparePython);
    await step("build the driver of the Go SDK", prepareGoDriver);
    await suites(process.argv.slice(2));
  },
  { help },
);

/** `env`: CORVO_TESTS=quick omits the slow ones (vitest.config.ts). */
function suites(args, env = {}) {
  return step("suites", () => run("vitest", ["run", ...args], { env }));
}
