// npm test: the checks that are fast and that work on any machine. It builds, lints, checks the generated code, and
// runs the unit tests and the smoke tests.
import { allFinished, ensureBuilt, main, run, step } from "./lib.mjs";
import { lint } from "./lint.mjs";
import { checkCoreHashes } from "./raft-core.mjs";
import { describeDueSuites } from "./suites/records.mjs";
import { prepareSdks } from "./test-tools.mjs";
import { listTestFiles, runTestFiles, tierOf } from "./testing/tiers.mjs";

const help = `Installs, builds and lints Corvo, checks the generated code, and runs the unit tests and the smoke tests.
It needs Node 26, Python 3.15 with pip and venv, and Git. It ends with the suites whose long proof has failed or is overdue.

Usage: npm test -- [parts of paths]

Examples:
  npm test
  npm test -- packages/engine         builds and lints, then runs the tests of one folder
  npx vitest run packages/engine      runs only those tests, and accepts all of Vitest's flags
`;

async function buildAndCheck() {
  await ensureBuilt();
  checkCoreHashes();
  await allFinished([
    lint(),
    step("check the generated code", () => run(process.execPath, ["tools/generate.mjs", "--check"])),
  ]);
}

function selectFiles(filters) {
  const files = listTestFiles().filter((file) => ["unit", "smoke"].includes(tierOf(file)));
  const unmatched = filters.find((filter) => !files.some((file) => file.includes(filter)));
  if (unmatched !== undefined)
    throw new Error(`No unit test or smoke test has "${unmatched}" in its path. See npm run test:system -- --help.`);
  return filters.length === 0 ? files : files.filter((file) => filters.some((filter) => file.includes(filter)));
}

main(
  async (_, filters) => {
    const files = selectFiles(filters);
    await allFinished([prepareSdks(), buildAndCheck()]);
    await step("run the unit tests and the smoke tests", () => runTestFiles(files));
    console.log(describeDueSuites());
  },
  { help, options: {}, allowPositionals: true },
);
