// Checks the Go files of every module with gofmt and Staticcheck. The go.mod in this folder pins Staticcheck.
import { execFile } from "node:child_process";
import { dirname, join, relative } from "node:path";
import { promisify } from "node:util";
import { root } from "../lib.mjs";
import { goTestEnvironment, rareGarbageCollection, requireGo } from "../toolchain.mjs";
import exempt from "./exempt.json" with { type: "json" };
import { listFiles } from "./files.ts";

const exec = promisify(execFile);

/** With the flags of the tests, the linter and the tests share their compiled packages. */
const environment = (): NodeJS.ProcessEnv => ({
  ...process.env,
  ...goTestEnvironment,
  ...rareGarbageCollection,
  // The cache keeps findings with their absolute paths, so another checkout's would not match the exempt files.
  STATICCHECK_CACHE: join(root, "node_modules/.cache/staticcheck"),
});

/** What some modules need in order to compile. */
const moduleEnvironments: Record<string, NodeJS.ProcessEnv> = {
  "packages/raft/core": { GOOS: "wasip1", GOARCH: "wasm" },
  "examples/documents": { GOWORK: join(import.meta.dirname, "examples.work") },
  "examples/go-net-http": { GOWORK: join(import.meta.dirname, "examples.work") },
};

/** One line of Staticcheck's output. */
interface Finding {
  code: string;
  message: string;
  location: { file: string; line: number };
}

export async function lintGo(): Promise<void> {
  requireGo();
  const files = listFiles("*/*.go", ":!gen");
  const problems = [...(await findUnformatted(files)), ...(await findMistakes(files))];
  if (problems.length > 0) throw new Error(["the Go code has problems:", ...problems].join("\n  "));
}

async function findUnformatted(files: string[]): Promise<string[]> {
  const { stdout } = await exec("gofmt", ["-l", ...files], { cwd: root });
  return linesOf(stdout).map((file) => `${file} is not formatted. Run gofmt -w on it.`);
}

/** A package that has only exempt files is skipped, which saves compiling its dependencies. */
async function findMistakes(files: string[]): Promise<string[]> {
  const built = await exec("go", ["tool", "-n", "staticcheck"], { cwd: import.meta.dirname, env: environment() });
  const program = built.stdout.trim();

  const innermostFirst = listFiles("*/go.mod").map(dirname).sort().reverse();
  const moduleOf = (file: string) => innermostFirst.find((module) => file.startsWith(`${module}/`));
  const checked = files.filter((file) => !exempt.staticcheck.includes(file));

  const problems: string[] = [];
  for (const [module, itsFiles] of Map.groupBy(checked, moduleOf)) {
    if (module === undefined)
      problems.push(...itsFiles.map((file) => `${file} is in no Go module, so it cannot be checked. Add a go.mod.`));
    else problems.push(...(await runStaticcheck(program, module, itsFiles)));
  }
  return problems;
}

async function runStaticcheck(program: string, module: string, files: string[]): Promise<string[]> {
  const packages = new Set(files.map((file) => join(root, dirname(file))));
  const options = { cwd: join(root, module), env: { ...environment(), ...moduleEnvironments[module] } };
  // With this flag, findings do not change the exit code, so a failure means that the code could not be checked.
  const { stdout } = await exec(program, ["-f=json", "-fail=none", ...packages], options).catch((cause) => {
    throw new Error(`Staticcheck cannot check ${module}:\n${cause.stdout}${cause.stderr}`, { cause });
  });
  return linesOf(stdout).flatMap((line) => {
    const { code, message, location }: Finding = JSON.parse(line);
    const file = relative(root, location.file);
    return exempt.staticcheck.includes(file) ? [] : `${file}:${location.line}: ${message} (${code})`;
  });
}

function linesOf(output: string): string[] {
  return output.split("\n").filter((line) => line !== "");
}
