// Installs a program from npm that only one script or test needs, so that it stays out of the workspace's lockfile.
import { execFileSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/** Returns the path of the program that has its package's name, and installs that package first if necessary. */
export function npmTool(name, version) {
  const folder = fileURLToPath(new URL(`../node_modules/.cache/${name}-${version}`, import.meta.url));
  const stamp = join(folder, "installed");
  if (!existsSync(stamp)) {
    const options = ["--prefix", folder, "--ignore-scripts", "--no-audit", "--no-fund"];
    execFileSync("npm", ["install", ...options, `${name}@${version}`], { stdio: "pipe" });
    writeFileSync(stamp, "");
  }
  return join(folder, "node_modules", ".bin", name);
}
