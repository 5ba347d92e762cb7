// The name of a test file decides how it runs:
//
//   NAME.test.ts            shares a process and its loaded modules with other test files
//   NAME.isolated.test.ts   gets its own process, because it measures or changes something of the whole process
//   NAME.proof.test.ts      runs only in `npm run prove`
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { proofSeconds, proving } from "./tools/scale.js";
import { goTestEnvironment } from "./tools/toolchain.mjs";

if (Number.parseInt(process.versions.node, 10) < 24)
  throw new Error(`The tests need Node 24, but this is Node ${process.versions.node}. Run them with npx vitest.`);

const testFiles = (suffix: string): string[] => [`{conformance,packages,sdks,server,tools}/**/*${suffix}.test.ts`];
const excluded = ["**/node_modules/**", "**/dist/**", ...(proving ? [] : testFiles(".proof"))];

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
    maxWorkers: 2,
    projects: [
      { extends: true, test: { name: "isolated", include: testFiles(".isolated"), exclude: excluded } },
      {
        extends: true,
        test: {
          name: "shared",
          isolate: false,
          include: testFiles(""),
          exclude: [...excluded, ...testFiles(".isolated")],
        },
      },
    ],
  },
});
