import { execFile } from "node:child_process";
import { copyFileSync, existsSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const here = fileURLToPath(new URL(".", import.meta.url));
const requirements = join(here, "requirements.txt");
const venv = fileURLToPath(new URL("../../node_modules/.cache/schemathesis", import.meta.url));
const exec = promisify(execFile);

/** Installs Schemathesis from PyPI, once per version of requirements.txt. Throws if PyPI is not reachable. */
export async function installSchemathesis(): Promise<void> {
  const installed = join(venv, "requirements.txt");
  if (existsSync(installed) && readFileSync(installed, "utf8") === readFileSync(requirements, "utf8")) return;
  rmSync(venv, { recursive: true, force: true });
  await exec("python3", ["-m", "venv", venv]);
  const flags = ["--quiet", "--disable-pip-version-check", "--retries", "1", "--timeout", "15"];
  await exec(join(venv, "bin/python"), ["-m", "pip", "install", ...flags, "-r", requirements], { timeout: 300_000 });
  copyFileSync(requirements, installed);
}

export interface Run {
  url: string;
  apiKey: string;
  /** The tester leaves this key unchanged. */
  keyHash: string;
  /** An empty directory for its output. */
  dir: string;
  seed: number;
  /** How long it sends random requests, after those at the limits of each field. */
  seconds: number;
}

/**
 * Sends valid and invalid requests according to the server's OpenAPI document. Resolves with the report; `passed` means
 * that there were no findings.
 */
export async function runSchemathesis({
  url,
  apiKey,
  keyHash,
  dir,
  seed,
  seconds,
}: Run): Promise<{ passed: boolean; report: string }> {
  const flags = [
    `--seed ${seed}`,
    `--phases examples,coverage,fuzzing --max-examples 50 --max-time ${seconds}`,
    "--workers 1 --request-timeout 30 --suppress-health-check too_slow",
    "--continue-on-failure --no-shrink --no-color --warnings off --generation-database none",
  ].flatMap((line) => line.split(" "));
  const env = {
    ...process.env,
    CORVO_API_KEY: apiKey,
    CORVO_API_KEY_HASH: keyHash,
    SCHEMATHESIS_HOOKS: "hooks",
    PYTHONPATH: here,
    PYTHONHASHSEED: "0",
    PYTHONDONTWRITEBYTECODE: "1",
  };
  const args = ["run", `${url}/openapi.json`, "-H", `X-API-Key: ${apiKey}`, ...flags];
  try {
    const { stdout } = await exec(join(venv, "bin/schemathesis"), args, { cwd: dir, env, maxBuffer: 1 << 28 });
    return { passed: true, report: stdout };
  } catch (cause) {
    const { stdout = "", stderr = "", message } = cause as { stdout?: string; stderr?: string; message: string };
    return { passed: false, report: stdout + stderr || message };
  }
}
