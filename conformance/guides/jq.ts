import { execFile } from "node:child_process";
import { existsSync, renameSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const exec = promisify(execFile);
const folder = fileURLToPath(new URL("../../node_modules/.cache/corvo-jq/", import.meta.url));

/** A directory with `jq` for machines without it: gojq, which has the same language. Empty if jq is installed. */
export async function jqFolder(): Promise<string> {
  if (existsSync(join(folder, "jq"))) return folder;
  if (await exec("jq", ["--version"]).catch(() => undefined)) return "";
  await exec("go", ["install", "github.com/itchyny/gojq/cmd/gojq@v0.12.21"], {
    env: { ...process.env, GOBIN: folder },
  });
  renameSync(join(folder, "gojq"), join(folder, "jq"));
  return folder;
}
