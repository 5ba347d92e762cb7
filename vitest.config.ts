// The name of a test file decides how it runs:
//
//   NAME.test.ts            shares a process and its loaded modules with other test files of its package
//   NAME.isolated.test.ts   gets its own process, because it measures or changes something of the whole process
//   NAME.proof.test.ts      runs only in `npm run prove`
import { globSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { proofSeconds, proving } from "./tools/scale.js";
import { goTestEnvironment } from "./tools/toolchain.mjs";

if (Number.parseInt(process.versions.node, 10) < 24)
  throw new Error(`The tests need Node 24, but this is Node ${process.versions.node}. Run them with npx vitest.`);

const testFiles = globSync("{conformance,packages,sdks,server,tools}/**/*.test.ts", {
  cwd: import.meta.dirname,
  exclude: ["**/node_modules", "**/dist"],
})
  .filter((file) => proving || !file.endsWith(".proof.test.ts"))
  .sort();

/**
 * Node never frees a module, so a process keeps the stopped servers of all files that it has run. With a heap of
 * gigabytes, tests took three times as long. Vitest starts new processes for each project, so projects are kept small.
 */
const filesPerProjectMax = 45;

function projects() {
  const packageName = (file: string): string => /^(?:packages\/)?([^/]+)/.exec(file)![1];
  const groups = Map.groupBy(testFiles, (file) =>
    file.endsWith(".isolated.test.ts") ? "isolated" : packageName(file),
  );
  return [...groups].flatMap(([group, files]) => {
    const count = Math.ceil(files.length / filesPerProjectMax);
    return Array.from({ length: count }, (_, part) => ({
      extends: true as const,
      test: {
        name: count === 1 ? group : `${group} ${part + 1}`,
        include: files.filter((_, index) => index % count === part),
        isolate: group === "isolated",
      },
    }));
  });
}

/** The limit only ends a test that hangs. No test may depend on it. */
const timeoutMs = 120_000 + (proving ? 3_600_000 + 2000 * proofSeconds : 0);

export default defineConfig({
  test: {
    setupFiles: ["server/test/clean-up-after.ts"],
    testTimeout: timeoutMs,
    hookTimeout: timeoutMs,
    expect: { poll: { timeout: 60_000 } },
    pool: "forks",
    experimental: { viteModuleRunner: false, nodeLoader: false },
    execArgv: ["--enable-source-maps", "--import", new URL("tools/typescript-loader.mjs", import.meta.url).href],
    // The servers and commands that tests start reuse compiled code, which saves a fifth of each start.
    env: {
      ...goTestEnvironment,
      NODE_COMPILE_CACHE: fileURLToPath(new URL("node_modules/.cache/compiled", import.meta.url)),
    },
    // Tests of real processes often wait, so three workers keep two cores busy.
    maxWorkers: 3,
    projects: projects(),
  },
});
