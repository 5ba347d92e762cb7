// npm run test:system: the tests that start programs or are too expensive for `npm test`.
import { allFinished, ensureBuilt, main, step } from "./lib.mjs";
import { describeSuites, suiteNames, suiteOf, suites } from "./suites/list.mjs";
import { prepareSystemTools } from "./test-tools.mjs";
import { listTestFiles, runTestFiles, tierOf } from "./testing/tiers.mjs";

const names = suiteNames.filter((name) => suites[name].stage !== undefined);

const help = `Runs the tests that need a browser, a proxy, a database, packaging, many processes or much CPU time.
It installs and starts what they need. conformance/README.md lists those tools, some of which need Debian or root.

Usage: npm run test:system -- [suites or paths] [flags]

Suites (all of them by default):
${describeSuites(names)}

Flags:
  --stage N    run only the suites that .ci/run has in this stage: 2, 3 or 4
  --list       print the test files instead of running them
  -h, --help   show this help

Examples:
  npm run test:system
  npm run test:system -- python docs
  npm run test:system -- packages/simulator
  npx vitest run server/test/tls.system.test.ts      runs one file, without building first
`;

const options = {
  stage: { type: "string" },
  list: { type: "boolean" },
};

const selects = (word, file) => (word.includes("/") ? file.startsWith(word) : suiteOf(file) === word);

main(
  async ({ stage, list }, named) => {
    const isInStage = (file) => stage === undefined || String(suites[suiteOf(file)].stage) === stage;
    const all = listTestFiles().filter((file) => tierOf(file) === "system" && isInStage(file));
    if (all.length === 0) throw new Error(`--stage "${stage}" has no system tests. Use 2, 3 or 4.`);
    const unknown = named.find((word) => !all.some((file) => selects(word, file)));
    if (unknown !== undefined)
      throw new Error(`"${unknown}" selects no system test. Give a path, or one of the suites that --help lists.`);
    const files = all.filter((file) => named.length === 0 || named.some((word) => selects(word, file)));
    if (list) return console.log(files.join("\n"));
    await allFinished([
      prepareSystemTools({ browser: files.some((file) => suites[suiteOf(file)].browser) }),
      ensureBuilt(),
    ]);
    await step("run the system tests", () => runTestFiles(files));
  },
  { help, options, allowPositionals: true },
);
