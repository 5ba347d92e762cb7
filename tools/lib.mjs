// Helpers that all commands of the checkout share: they build what is out of date, run programs, and print how long
// each step took.
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { unpackCore } from "./raft-core.mjs";
import { rareGarbageCollection } from "./toolchain.mjs";

export const root = dirname(dirname(fileURLToPath(import.meta.url)));
const bin = join(root, "node_modules", ".bin");

/**
 * Runs a program. Rejects with one sentence if it fails. The program ends with this process; Ctrl-C in a terminal
 * reaches both.
 */
export function run(command, args, options = {}) {
  return new Promise((resolve, reject) => {
    const child = spawn(command, args, {
      cwd: root,
      stdio: "inherit",
      ...options,
      env: { ...process.env, PATH: `${bin}:${process.env.PATH}`, ...options.env },
    });
    const forward = (signal) => child.kill(signal);
    for (const signal of ["SIGTERM", "SIGHUP"]) process.on(signal, forward);
    child.on("error", (cause) => reject(new Error(`${command} could not be started: ${cause.message}`)));
    child.on("close", (code, signal) => {
      for (const each of ["SIGTERM", "SIGHUP"]) process.off(each, forward);
      if (code === 0) resolve();
      else reject(new Error(`${command} ${args.join(" ")} ended with ${signal ?? `exit code ${code}`}`));
    });
  });
}

/** Runs TypeScript's compiler. By default it has four type checkers, which repeat much of each other's work. */
export const runTsc = (...args) => run("tsc", [...args, "--checkers", "1"], { env: rareGarbageCollection });

/** Runs a step and prints its duration on stderr. */
export async function step(name, work) {
  const start = performance.now();
  process.stderr.write(`• ${name}\n`);
  await work();
  process.stderr.write(`✓ ${name} (${((performance.now() - start) / 1000).toFixed(1)} s)\n`);
}

/**
 * Installs the npm packages of a folder, unless that was done for the present content of its lockfile. Only the packages
 * in `withScripts` run their install scripts. With all scripts, npm would run node-gyp for better-sqlite3, although that
 * package contains its binaries, and node-gyp needs Python, make and a download of Node's headers.
 */
export async function installPackages(stepName, cwd, withScripts = []) {
  const stamp = join(cwd, "node_modules/.cache/corvo-installed");
  const lockfileHash = createHash("sha256")
    .update(readFileSync(join(cwd, "package-lock.json")))
    .digest("hex");
  if (existsSync(stamp) && readFileSync(stamp, "utf8") === lockfileHash) return;
  await step(stepName, async () => {
    // The flags override settings of the machine, such as NODE_ENV=production, that would leave out the pinned Node.
    const flags = ["--include=dev", "--engine-strict=false", "--loglevel=error"];
    await run("npm", ["ci", "--ignore-scripts", ...flags], { cwd });
    for (const name of withScripts) await run("npm", ["rebuild", name, "--ignore-scripts=false", ...flags], { cwd });
  });
  mkdirSync(dirname(stamp), { recursive: true });
  writeFileSync(stamp, lockfileHash);
}

/** Waits for work that runs side by side. After a failure it still waits for the rest, so that nothing runs on unseen. */
export async function allFinished(running) {
  await Promise.allSettled(running);
  await Promise.all(running);
}

/** Latest change below some paths, in milliseconds. */
function newest(paths) {
  let latest = 0;
  for (const path of paths) {
    const full = join(root, path);
    if (!existsSync(full)) continue;
    const facts = statSync(full);
    if (!facts.isDirectory()) latest = Math.max(latest, facts.mtimeMs);
    else
      for (const name of readdirSync(full))
        if (name !== "node_modules" && name !== "dist" && name !== ".cache")
          latest = Math.max(latest, newest([join(path, name)]));
  }
  return latest;
}

const sources = [
  "gen/ts/src",
  "packages",
  "server",
  "sdks/typescript",
  "conformance",
  "tsconfig.base.json",
  "tsconfig.json",
  "package-lock.json",
];

/** The compiler keeps the output of a source file that was deleted, and the packages that we publish would contain it. */
function removeStaleOutput() {
  for (const project of ["gen/ts", "sdks/typescript", "packages/testing"])
    for (const file of readdirSync(join(root, project, "dist"), { recursive: true })) {
      const name = /^(.*)\.d\.ts$/.exec(file)?.[1];
      if (name === undefined || existsSync(join(root, project, "src", `${name}.ts`))) continue;
      for (const extension of [".js", ".js.map", ".d.ts", ".d.ts.map"])
        rmSync(join(root, project, "dist", name + extension), { force: true });
    }
}

/** Compiles TypeScript and bundles the SDK, the server, the dashboard and the CLI, if a source file has changed. */
export async function ensureBuilt({ force = false } = {}) {
  unpackCore();
  const stamp = join(root, "node_modules", ".cache", "corvo-built");
  if (!force && existsSync(stamp) && statSync(stamp).mtimeMs > newest(sources)) return;
  await step("compile TypeScript", () => runTsc("-b"));
  removeStaleOutput();
  await step("bundle the TypeScript SDK", () => run(process.execPath, ["sdks/typescript/build.mjs"]));
  await step("bundle the server, the dashboard and the CLI", async () => {
    const folders = ["server", "packages/dashboard", "packages/cli"];
    const builds = folders.map((folder) => run(process.execPath, [`${folder}/build.mjs`]));
    await Promise.allSettled(builds); // No build may still be writing when a failure is reported.
    await Promise.all(builds);
  });
  mkdirSync(dirname(stamp), { recursive: true });
  writeFileSync(stamp, new Date().toISOString());
}

/**
 * Runs the main function of a command. A failure is printed as one sentence, with exit code 1. `options`: the flags of
 * the command, as for `parseArgs`, which are passed to `work`. Without them, all arguments are passed unchanged.
 * Invalid flags are reported before anything is built.
 */
export function main(work, { help = "", options, allowPositionals = false } = {}) {
  const args = process.argv.slice(2);
  if (help !== "" && (args.includes("--help") || args.includes("-h"))) {
    process.stdout.write(help);
    return;
  }
  let values = {};
  let positionals = [];
  try {
    if (options !== undefined) ({ values, positionals } = parseArgs({ args, options, allowPositionals }));
  } catch (cause) {
    process.stderr.write(
      `error: ${cause.message.split(". ")[0]}\nhint:  ${/^Usage: (npm run \S+|npm \S+)/m.exec(help)?.[1]} -- --help\n`,
    );
    process.exitCode = 2;
    return;
  }
  work(values, positionals).catch((cause) => {
    process.stderr.write(`error: ${cause.message}\n`);
    process.exitCode = 1;
  });
}

/** Value of a flag for integers. Rejects other values with the name of the flag. */
export function whole(flag, value) {
  if (!/^\d{1,9}$/.test(value) || Number(value) === 0)
    throw new Error(`--${flag} "${value}" must be a positive integer`);
  return Number(value);
}
