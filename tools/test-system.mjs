// npm run test:system: the tests that start programs or are too expensive for `npm test`.
import { allFinished, ensureBuilt, main, step } from "./lib.mjs";
import { prepareSystemTools } from "./test-tools.mjs";
import { listTestFiles, runTestFiles, tierOf } from "./testing/tiers.mjs";

/** A file belongs to the first area whose pattern matches its path, so the last area gets all the others. */
const areas = {
  typescript: { about: "the TypeScript SDK and its test helpers", files: /^(sdks\/typescript|packages\/testing)\// },
  go: { about: "the Go SDK", files: /^sdks\/go\// },
  python: { about: "the Python SDK, with mypy, Django and PostgreSQL", files: /^sdks\/python\// },
  sdks: {
    about: "the cases that all SDKs share, real proxies, the outbox, and the listings of the SDKs' APIs",
    files: /^conformance\/(sdks|outbox)\//,
  },
  dashboard: { about: "the dashboard in Chromium", files: /^packages\/dashboard\//, browser: true },
  docs: {
    about: "the documentation's examples, links and site, and the example applications",
    files: /^(conformance\/(docs|guides)\/|tools\/documents)/,
    browser: true,
  },
  cli: { about: "the command line", files: /^(packages|conformance)\/cli\// },
  cluster: {
    about: "real and simulated clusters, and servers that are killed",
    files: /^(conformance\/test\/(cluster|kill)|packages\/(raft|replica|simulator)|server\/src\/cluster)\//,
  },
  packages: { about: "the executable, and the packages for npm, PyPI and Go", files: /^conformance\/install\// },
  deploy: { about: "the Helm chart, the compose files, systemd and the alerts", files: /^conformance\/deploy\// },
  tools: { about: "the npm scripts, the workflow files and the benchmark", files: /^(tools|packages\/bench)\// },
  server: { about: "the server and its engine, storage and protocols", files: /./ },
};

const help = `Runs the tests that need a browser, a proxy, a database, packaging, many processes or much CPU time.
It installs and starts what they need. CONTRIBUTING.md lists those tools, some of which need Debian or root.

Usage: npm run test:system -- [areas or paths] [flags]

Areas (all of them by default):
${Object.entries(areas)
  .map(([name, { about }]) => `  ${name.padEnd(12)} ${about}`)
  .join("\n")}

Flags:
  --list       print the test files instead of running them
  -h, --help   show this help

Examples:
  npm run test:system
  npm run test:system -- python docs
  npm run test:system -- packages/simulator
  npx vitest run server/test/tls.system.test.ts      runs one file, without building first
`;

const names = Object.keys(areas);
const areaOf = (file) => names.find((name) => areas[name].files.test(file));
const selects = (word, file) => (word.includes("/") ? file.startsWith(word) : areaOf(file) === word);

main(
  async ({ list }, named) => {
    const all = listTestFiles().filter((file) => tierOf(file) === "system");
    const unknown = named.find((word) => !all.some((file) => selects(word, file)));
    if (unknown !== undefined)
      throw new Error(`"${unknown}" selects no system test. Give a path, or one of these areas: ${names.join(", ")}.`);
    const files = all.filter((file) => named.length === 0 || named.some((word) => selects(word, file)));
    if (list) return console.log(files.join("\n"));
    await allFinished([
      prepareSystemTools({ browser: files.some((file) => areas[areaOf(file)].browser) }),
      ensureBuilt(),
    ]);
    await step("run the system tests", () => runTestFiles(files));
  },
  { help, options: { list: { type: "boolean" } }, allowPositionals: true },
);
