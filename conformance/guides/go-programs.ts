import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { smallFilesEnv } from "../../server/test/small-files.js";
import type { Check } from "./row.js";

const root = fileURLToPath(new URL("../..", import.meta.url));
const run = promisify(execFile);
const runs = new Map<string, Promise<unknown>>();

/** Compiles and runs a test of `sdks/go/client` that contains the guide's program. Lines of one program share a run. */
export function goProgram(test: "TestGuideWorker" | "TestGuideStream" | "TestCalls"): Check {
  return async () => {
    if (!runs.has(test)) {
      const env = { ...process.env, ...smallFilesEnv, CORVO_BIN: `${root}/bin/corvo` };
      const args = ["test", "-v", "-count=1", "-run", `^${test}$`, "./client"];
      runs.set(test, run("go", args, { cwd: `${root}/sdks/go`, env }));
    }
    const { stdout } = (await runs.get(test)) as { stdout: string };
    if (!stdout.includes(`--- PASS: ${test}`)) throw new Error(`${test} did not run:\n${stdout}`);
  };
}
