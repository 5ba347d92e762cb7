// The list of everything that `npm run pack` builds, in the order in which it is built.
import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { step } from "../lib.mjs";
import { executableFiles, packExecutable } from "./executable.mjs";
import { packGo } from "./go.mjs";
import { packCli, packCliExecutable, packSdk, packTesting } from "./npm.mjs";
import { platforms, registrySubfolder, subfolderOf } from "./platforms.mjs";
import { packPython, packServerWheel } from "./python.mjs";

/**
 * `build` runs once, and `buildForPlatform` runs for each platform that has an executable. `archives` matches the
 * files of any version of a package.
 */
export const packages = {
  executable: {
    buildForPlatform: packExecutable,
    archives: new RegExp(`^(${Object.values(executableFiles).join("|")})$`),
  },
  cli: { build: packCli, buildForPlatform: packCliExecutable, archives: /^corvo-cli-.*\.tgz$/ },
  wheel: { buildForPlatform: packServerWheel, archives: /^corvo_server-.*\.whl$/ },
  sdk: { build: packSdk, archives: /^corvo-sdk-.*\.tgz$/ },
  testing: { build: packTesting, archives: /^corvo-testing-.*\.tgz$/ },
  python: { build: packPython, archives: /^corvo_sdk-.*\.(whl|tar\.gz)$/ },
  go: { build: packGo },
};

/**
 * Writes the packages of a checkout that is already built to `folder`. `fast` turns compression off. With `platform`,
 * the folder is for that platform alone. Otherwise it is for this machine, and has subfolders for the other platforms.
 */
export async function packAll(folder, { only = Object.keys(packages), fast = false, platform }) {
  const chosen = only.includes("cli") || only.includes("wheel") ? ["executable", ...only] : only;
  const level = fast ? 0 : 6;
  const targets = Object.keys(platforms).filter((name) => platform === undefined || name === platform);
  const subfolders = [...Object.keys(platforms), registrySubfolder].map((name) => join(folder, name));
  mkdirSync(folder, { recursive: true });
  for (const [name, { build, buildForPlatform, archives }] of Object.entries(packages)) {
    if (!chosen.includes(name)) continue;
    // The documentation installs `*.tgz` and `*.whl`, which must not match two versions or two platforms.
    for (const place of [folder, ...subfolders.filter(existsSync)])
      for (const file of readdirSync(place)) if (archives?.test(file)) rmSync(join(place, file));
    if (build) await step(`pack ${name}`, () => build(folder, level, platform));
    for (const target of buildForPlatform ? targets : []) {
      const place = join(folder, subfolderOf(target, platform));
      mkdirSync(place, { recursive: true });
      await step(`pack ${name} for ${target}`, () => buildForPlatform(place, level, target));
    }
  }
}
