// The platforms that have an executable, and where their packages go.
//
// The documentation installs `*.tgz` and `*.whl`, and both npm and pip reject a package for another platform. So the
// top of the folder has only what installs on one platform, and each other platform has a subfolder.
import { readJson } from "./sbom.mjs";

export const platforms = readJson("packages/cli/install/platforms.json");

/** The name of this machine's platform, or "portable" if it cannot run any of the executables. */
export const ownPlatform = (() => {
  const name = `${process.platform}-${process.arch}`;
  process.report.excludeNetwork = true;
  return name in platforms && process.report.getReport().header.glibcVersionRuntime ? name : "portable";
})();

/** Returns the folder of a platform's packages, relative to a folder that was packed for `main`. */
export const subfolderOf = (platform, main = ownPlatform) => (platform === main ? "." : platform);

/** The subfolder with the archive of `@corvo/cli` that a release uploads. */
export const registrySubfolder = "registry";
