import { fileURLToPath } from "node:url";
import { environment, prepare as python } from "../../../../sdks/python/environment.mjs";

/** See ../../DRIVER.md. */
export async function prepare() {
  const { CORVO_BIN, PYTHONPATH, PYTHONPYCACHEPREFIX } = environment();
  const program = fileURLToPath(new URL("driver.py", import.meta.url));
  return { command: await python(), args: [program], env: { CORVO_BIN, PYTHONPATH, PYTHONPYCACHEPREFIX } };
}
