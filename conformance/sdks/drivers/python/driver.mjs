import { cpSync } from "node:fs";
import { delimiter, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { bytecodeCache, environment, prepareRuntime, here as sdk } from "../../../../sdks/python/environment.mjs";

/** See ../../DRIVER.md. */
export async function prepare(patch) {
  const { CORVO_BIN, PYTHONPATH } = environment();
  const program = fileURLToPath(new URL("driver.py", import.meta.url));
  const env = { CORVO_BIN, PYTHONPATH, ...bytecodeCache };
  if (patch) {
    env.PYTHONPATH = patchedCopy(patch) + delimiter + PYTHONPATH;
    env.PYTHONDONTWRITEBYTECODE = "1"; // the cache would keep it after the copy is gone
  }
  return { command: await prepareRuntime(), args: [program], env };
}

function patchedCopy({ original, patched, folder }) {
  cpSync(join(sdk, "src"), join(folder, "src"), { recursive: true });
  cpSync(patched, join(folder, relative(sdk, original)));
  return join(folder, "src");
}
