import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { goTestEnvironment } from "../../../../tools/toolchain.mjs";

const here = fileURLToPath(new URL(".", import.meta.url));
const cached = fileURLToPath(new URL("../../../../node_modules/.cache/corvo-sdks/go-driver", import.meta.url));

/** Builds the driver. Go's own cache makes this quick if nothing has changed. */
export async function prepare(patch) {
  const program = patch ? join(patch.folder, "go-driver") : cached;
  const flags = patch ? ["-overlay", writeOverlay(patch)] : [];
  const env = { ...process.env, ...goTestEnvironment };
  await promisify(execFile)("go", ["build", ...flags, "-o", program, "."], { cwd: here, env });
  return { command: program, args: [] };
}

function writeOverlay({ original, patched, folder }) {
  const overlay = join(folder, "overlay.json");
  writeFileSync(overlay, JSON.stringify({ Replace: { [original]: patched } }));
  return overlay;
}
