// The virtual environment for tests, packages and the conformance driver of the Python SDK. It is made again when
// requirements.txt changes. `node sdks/python/environment.mjs` prints the path of its Python.
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const exec = promisify(execFile);
export const here = fileURLToPath(new URL(".", import.meta.url));
const root = join(here, "..", "..");
export const folder = join(root, "node_modules", ".cache", "corvo-python");
/** What the package needs, for environments without a registry. */
export const wheels = join(folder, "wheels");

/**
 * These variables make Python keep compiled modules in the environment's folder. Many containers turn that off, and
 * every process would then spend seconds compiling the standard library and its packages.
 */
export const bytecodeCache = { PYTHONPYCACHEPREFIX: join(folder, "pycache"), PYTHONDONTWRITEBYTECODE: "" };

/** The path of its Python. Rejects if Python is missing or a package cannot be installed. */
export async function prepare() {
  const python = join(folder, "bin", "python");
  const requirements = join(here, "requirements.txt");
  const wanted = createHash("sha256").update(readFileSync(requirements)).digest("hex");
  const stamp = join(folder, "requirements.sha256");
  if (existsSync(stamp) && readFileSync(stamp, "utf8") === wanted) return python;
  rmSync(folder, { recursive: true, force: true });
  await exec("python3", ["-m", "venv", folder]);
  const pip = (...words) => exec(python, ["-m", "pip", ...words, "--quiet", "--disable-pip-version-check"]);
  await pip("install", "--no-compile", "-r", requirements);
  const names = ["h2", "protobuf", "googleapis-common-protos", "typing-extensions"];
  await pip("download", "-c", requirements, "-d", wheels, ...names);
  writeFileSync(stamp, wanted);
  return python;
}

/** With these variables, programs find the SDK and the server of this checkout. */
export function environment() {
  return {
    ...process.env,
    CORVO_BIN: process.env.CORVO_BIN ?? join(root, "bin", "corvo"),
    PYTHONPATH: [join(here, "src"), join(here, "tests"), process.env.PYTHONPATH].filter(Boolean).join(delimiter),
    ...bytecodeCache,
  };
}

if (process.argv[1] === fileURLToPath(import.meta.url)) console.log(await prepare());
