// Installs npm packages that only the tests of the packed packages need.
import { join } from "node:path";
import { install, run } from "../deploy/programs.js";

const flags = ["--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund", "--no-update-notifier"];

export const npmInstall = (folder: string, packages: string[]) =>
  run("npm", ["install", ...flags, "--prefix", folder, ...packages]);

/** Pins the tools' own dependencies to the releases before this date. Move it forward when you update a tool. */
const releasedBefore = "2027-01-08";

/** Installs a package with an exact version into the cache, and returns the path of one of its files. */
export async function npmTool(name: string, version: string, file: string): Promise<string> {
  const folder = await install(`${name.replace("/", "-")}-${version}`, (into) =>
    npmInstall(into, [`--before=${releasedBefore}`, `${name}@${version}`]),
  );
  return join(folder, "node_modules", name, file);
}
