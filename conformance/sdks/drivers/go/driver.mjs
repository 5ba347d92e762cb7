import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { goTestEnvironment, rareGarbageCollection } from "../../../../tools/toolchain.mjs";

const here = fileURLToPath(new URL(".", import.meta.url));
const cached = fileURLToPath(new URL("../../../../node_modules/.cache/corvo-sdks/go-driver", import.meta.url));

/** Builds the driver. Go's own cache makes this quick if nothing has changed. */
export async function prepare(patch) {
  const program = patch ? join(patch.folder, "go-driver") : cached;
  const folder = mkdtempSync(join(tmpdir(), "corvo-go-driver-"));
  const [options, overlay] = [join(folder, "options.go"), join(folder, "overlay.json")];
  const replacements = { [join(here, "options.go")]: options, ...(patch && { [patch.original]: patch.patched }) };
  try {
    writeFileSync(options, optionFunctions());
    writeFileSync(overlay, JSON.stringify({ Replace: replacements }));
    const env = { ...process.env, ...goTestEnvironment, ...rareGarbageCollection };
    await promisify(execFile)("go", ["build", "-overlay", overlay, "-o", program, "."], { cwd: here, env });
  } finally {
    rmSync(folder, { recursive: true });
  }
  return { command: program, args: [] };
}

/** Returns Go code that lists the SDK's job options for reflection.go, because Go cannot look up a function by name. */
function optionFunctions() {
  const source = readFileSync(join(here, "../../../../sdks/go/job_options.gen.go"), "utf8");
  const names = ["RequestID", ...[...source.matchAll(/^func With(\w+)\(.*\) EnqueueOption/gm)].map(([, name]) => name)];
  const lines = names.map((name) => `optionFunctions["${name.toLowerCase()}"] = corvo.With${name}\n`);
  return `package main\nimport "corvo.dev/corvo"\nfunc init() {\n${lines.join("")}}\n`;
}
