// npm run pack: builds everything that users install. The builders are in tools/pack/.
import { resolve } from "node:path";
import { ensureBuilt, main, root } from "./lib.mjs";
import { platforms } from "./pack/platforms.mjs";

const help = `Builds the corvo executable and the packages for npm, PyPI and Go. Each package includes its licences and a software
bill of materials (sbom.cdx.json). docs/get-started/install.md explains how to install them.

Usage: npm run pack -- [flags]

Examples:
  npm run pack -- --to ~/corvo-packages
  npm run pack -- --only executable --platform linux-arm64 --fast

  --to FOLDER    where to write the packages, replacing earlier ones (default: .cache/packages)
  --only NAMES   build only these packages, separated by commas:
                   executable   the file corvo, with the server, the dashboard and the command line
                   cli          @corvo/cli, which installs the executable with npm, or else runs on the user's Node 26
                   wheel        corvo-server, which installs the executable with pip
                   sdk          @corvo/sdk for TypeScript
                   testing      @corvo/testing for TypeScript
                   python       corvo-sdk for Python
                   go           the Go modules
  --platform P   build only for linux-x64, linux-arm64 or portable (macOS and Alpine, which have no executable).
                 By default, the folder is for this machine, and the other platforms' executables are in subfolders.
  --fast         skip compression, which is faster but makes larger packages
  -h, --help     show this help
`;

main(
  async ({ to, only: list, fast, platform }) => {
    const { packAll, packages } = await import("./pack/packages.mjs");
    const only = list?.split(",");
    const unknown = only?.find((name) => !(name in packages));
    if (unknown !== undefined)
      throw new Error(`Invalid --only "${unknown}": choose from ${Object.keys(packages).join(", ")}.`);
    const platformNames = [...Object.keys(platforms), "portable"];
    if (platform !== undefined && !platformNames.includes(platform))
      throw new Error(`Invalid --platform "${platform}": choose from ${platformNames.join(", ")}.`);
    if (platform === "portable" && only?.some((name) => !packages[name].build))
      throw new Error("The platform portable has no executable and no wheel. Pass --only cli instead.");
    await ensureBuilt();
    const folder = resolve(root, to);
    await packAll(folder, { only, fast, platform });
    process.stderr.write(`The packages are in ${folder}.\n`);
  },
  {
    help,
    options: {
      to: { type: "string", default: ".cache/packages" },
      only: { type: "string" },
      platform: { type: "string" },
      fast: { type: "boolean" },
    },
  },
);
