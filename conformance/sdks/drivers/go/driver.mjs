import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const here = fileURLToPath(new URL(".", import.meta.url));
const program = fileURLToPath(new URL("../../../../node_modules/.cache/corvo-sdks/go-driver", import.meta.url));

/** Builds the driver. Go's own cache makes this quick if nothing has changed. */
export async function prepare() {
  await promisify(execFile)("go", ["build", "-buildvcs=false", "-o", program, "."], { cwd: here });
  return { command: program, args: [] };
}
