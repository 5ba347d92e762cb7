// Configures Vitest for all tiers of tests, which tools/testing/tiers.mjs describes. Without arguments, or with a
// folder, `npx vitest run` runs only unit tests. A smoke test or a system test runs when an argument names its file.
import { dirname, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { defineConfig, type TestUserConfig } from "vitest/config";
import { proofSeconds, proving, scaled } from "./tools/scale.js";
import { listTestFiles, tierOf } from "./tools/testing/tiers.mjs";
import { goTestEnvironment, rareGarbageCollection } from "./tools/toolchain.mjs";

if (Number.parseInt(process.versions.node, 10) < 26)
  throw new Error(`The tests need Node 26, but this is Node ${process.versions.node}. Run them with npx vitest.`);

const pathArguments = process.argv.slice(2).map((word) => relative(import.meta.dirname, word.replace(/:\d+$/, "")));

/** Whether an argument is the path of the file, or its folder followed by the start of its name. */
const isNamed = (file: string) =>
  pathArguments.some((path) => file.startsWith(path) && dirname(path) === dirname(file));

/** Each project takes time to set up, so the process that runs a suite says which files it needs. */
const suiteFiles = process.env.CORVO_SUITE_FILES?.split(",");
const testFiles =
  suiteFiles ??
  listTestFiles().filter((file) => proving || tierOf(file) === "unit" || (tierOf(file) !== "proof" && isNamed(file)));

/**
 * Node never frees a module, so a process keeps the stopped servers of all files that it has run. With a heap of
 * gigabytes, tests took three times as long. Vitest starts new processes for each project, so projects are kept small.
 * Unit tests leave less behind, and each new process spends seconds on loading the server, so their projects are larger.
 */
const filesPerProjectMax = (tier: string) => (tier === "unit" ? 90 : 45);

function projects() {
  const packageName = (file: string): string => /^(?:packages\/)?([^/]+)/.exec(file)![1];
  const groups = Map.groupBy(testFiles, (file) => `${packageName(file)} ${tierOf(file)}`);
  return [...groups].flatMap(([group, files]) => {
    const count = Math.ceil(files.length / filesPerProjectMax(tierOf(files[0])));
    return Array.from({ length: count }, (_, part) => ({
      test: {
        ...settings,
        name: count === 1 ? group : `${group} ${part + 1}`,
        include: files.filter((_, index) => index % count === part),
        // Their `afterAll` hooks run in reverse order, so a file is cleaned up before it is measured and judged.
        setupFiles: [
          ...(suiteFiles || process.argv.includes("run") ? ["tools/testing/load-faster.ts"] : []),
          ...(tierOf(files[0]) === "unit" ? ["tools/testing/forbid-programs.ts"] : []),
          "tools/testing/measure-file.ts",
          "server/test/clean-up-after.ts",
        ],
      },
    }));
  });
}

/**
 * The limit only ends a test that hangs. No test may depend on it. In a short proof it comes before the suite's deadline,
 * so that the failure names the test and prints its servers' logs.
 */
const timeoutMs = scaled(300_000, 3_900_000 + 2000 * proofSeconds, 900_000);

/** Each project gets a copy of these settings, because `extends` would compile and run this file again for each one. */
const settings = {
  sequence: { setupFiles: "list" },
  tags: [{ name: "proof", description: "Only a proof runs this test, short or long.", skip: !proving }],
  isolate: false,
  testTimeout: timeoutMs,
  hookTimeout: timeoutMs,
  expect: { poll: { timeout: 60_000 } },
  pool: "forks",
  experimental: { viteModuleRunner: false, nodeLoader: false },
  execArgv: ["--enable-source-maps", "--import", new URL("tools/typescript-loader.mjs", import.meta.url).href],
  // The servers and commands that tests start reuse compiled code, which saves a fifth of each start.
  env: {
    ...goTestEnvironment,
    ...rareGarbageCollection,
    NODE_COMPILE_CACHE: fileURLToPath(new URL("node_modules/.cache/compiled", import.meta.url)),
  },
  // Tests of real processes often wait, so three workers keep two cores busy.
  maxWorkers: 3,
} satisfies TestUserConfig;

export default defineConfig({ test: { ...settings, projects: projects() } });
