// Makes the builds for upgrade.proof.test.ts: the last release from Git's history, and the current code. Each is a complete
// checkout in `.cache/upgrade`, which is reused until its sources change. Delete that folder to build again.
import { execFile, execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";

const root = join(import.meta.dirname, "../..");

/** Adds a command and raises the engine level. It stands in for the next release while that has no level of its own. */
export const nextLevelPatch = "conformance/upgrade/next-level.patch";
/** Applies after `nextLevelPatch`, and changes the engine's behaviour without waiting for the level. */
export const plantedBugPatch = "conformance/upgrade/planted-bug.patch";

/** A build is made again only if one of these paths has changed. */
const sources = ["gen", "package-lock.json", "packages", "proto", "sdks", "server", "tools/protogen"];

export interface Build {
  /** The root of the checkout. */
  folder: string;
  /** The script that runs `corvo`. */
  program: string;
  /** The highest engine level that it supports. */
  level: number;
}

function git(args: string[], { cwd = root, env = {} } = {}): string {
  return execFileSync("git", args, { cwd, env: { ...process.env, ...env }, encoding: "utf8", stdio: "pipe" }).trim();
}

/** The commit of 0.5.0, which has no tag. */
export const firstRelease = "58a7ec338";

/** Returns the newest tag of a release before HEAD, or else the first release. */
export function findLastRelease(cwd = root): string {
  if (git(["rev-parse", "--is-shallow-repository"], { cwd }) === "true")
    throw new Error(
      "This clone is shallow, so the last release cannot be built from its history. Run: git fetch --unshallow --tags",
    );
  const [tag] = git(["tag", "--list", "v[0-9]*", "--merged", "HEAD", "--sort=-version:refname"], { cwd }).split("\n");
  return tag || firstRelease;
}

/** Returns a Git tree of the working directory with its uncommitted changes and these patches. It changes no file. */
export function currentTree(patches: readonly string[] = []): string {
  const folder = mkdtempSync(join(tmpdir(), "corvo-index-"));
  const env = { GIT_INDEX_FILE: join(folder, "index") };
  try {
    git(["read-tree", "HEAD"], { env });
    git(["add", "--all"], { env });
    for (const patch of patches) git(["apply", "--cached", patch], { env });
    return git(["write-tree"], { env });
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Returns the engine level of a commit or a tree. */
export function engineLevelOf(tree: string): number {
  return Number(/const engineLevel = (\d+)/.exec(git(["show", `${tree}:packages/protocol/src/entry.ts`]))![1]);
}

/**
 * Builds the server, the CLI and the TypeScript SDK of a commit or a tree, without checking types. `name` is the folder in
 * the cache. Set `generates` if a patch has changed the protos.
 */
export async function build(name: string, tree: string, { generates = false } = {}): Promise<Build> {
  const folder = join(root, ".cache/upgrade", name);
  const stamp = join(folder, "built-from");
  const sourceHash = createHash("sha256")
    .update(git(["ls-tree", tree, ...sources]))
    .digest("hex");
  if (!existsSync(stamp) || readFileSync(stamp, "utf8") !== sourceHash) {
    console.log(`Building ${name} from ${tree}.`);
    const run = (command: string, ...args: string[]) =>
      promisify(execFile)(command, args, { cwd: folder }).catch((cause) => {
        throw new Error(`The build in ${folder} has failed.\n${cause.stdout}${cause.message}`, { cause });
      });
    const node = (...args: string[]) => run(process.execPath, ...args);
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder, { recursive: true });
    git(["archive", "--output", join(folder, "sources.tar"), tree]);
    await run("tar", "-xf", "sources.tar");
    rmSync(join(folder, "sources.tar"));
    if (dependenciesOf(folder) === dependenciesOf(root)) linkPackages(folder);
    else await node("tools/install.mjs");
    if (generates) await node("tools/generate.mjs", "ts");
    await node("--eval", 'import("./tools/raft-core.mjs").then((core) => core.unpackCore())');
    await run(join(folder, "node_modules/.bin/tsc"), "--build", "packages/cli", "--noCheck", "--checkers", "1");
    for (const part of ["sdks/typescript", "server", "packages/cli"]) await node(join(folder, part, "build.mjs"));
    writeFileSync(stamp, sourceHash);
  }
  return { folder, program: join(folder, "packages/cli/bin/corvo.mjs"), level: engineLevelOf(tree) };
}

/** Returns the part of a lockfile that says what is installed. It leaves out the workspaces, whose versions always differ. */
function dependenciesOf(checkout: string): string {
  const { packages } = JSON.parse(readFileSync(join(checkout, "package-lock.json"), "utf8"));
  return JSON.stringify(Object.entries(packages).filter(([path]) => path.includes("node_modules/")));
}

/** Lets a checkout use the packages that are installed here. The links to `@corvo/*` are relative, so they lead to its own. */
function linkPackages(checkout: string): void {
  const [from, to] = [root, checkout].map((folder) => join(folder, "node_modules"));
  mkdirSync(join(to, "@corvo"), { recursive: true });
  for (const name of readdirSync(from)) if (name !== "@corvo") symlinkSync(join(from, name), join(to, name));
  for (const name of readdirSync(join(from, "@corvo")))
    symlinkSync(readlinkSync(join(from, "@corvo", name)), join(to, "@corvo", name));
}
