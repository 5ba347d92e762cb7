// Builds `corvo`, a Node single executable application: a copy of the pinned Node with Corvo's files injected into it.
// Any machine can build it for any platform, because nothing is compiled and the target's Node never runs here.
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { build } from "esbuild";
import { root, run } from "../lib.mjs";
import { assetComponents, assetLicences, buildAssets } from "./assets.mjs";
import { component, contentsOf, version, writeJson } from "./sbom.mjs";
import { staged } from "./stage.mjs";

/** The files that `packExecutable` writes. The packages for npm and PyPI contain all three. */
export const executableFiles = { program: "corvo", licences: "corvo-LICENSES.txt", sbom: "corvo-sbom.cdx.json" };

/** `platform` is a name in platforms.json. */
export async function packExecutable(folder, _level, platform) {
  const node = await downloadNode(platform);
  const assets = await buildAssets((path) => path.includes(platform) && !path.includes("musl"));
  await inject(join(node, "bin/node"), assets, join(folder, executableFiles.program));
  const licences = assetLicences([[`Node.js ${process.versions.node}`, join(node, "LICENSE")]]);
  writeFileSync(join(folder, executableFiles.licences), licences);
  const nodeComponent = { ...component("generic", "node", process.versions.node), licenses: [{ expression: "MIT" }] };
  const sbom = contentsOf({ name: "corvo", version }, [nodeComponent, ...assetComponents()]);
  writeJson(join(folder, executableFiles.sbom), sbom);
}

/** Returns a folder with the platform's build of this version of Node, which is the only one that can read our blob. */
async function downloadNode(platform) {
  const [name, nodeVersion] = [`node-${platform}`, process.versions.node];
  const folder = join(root, "node_modules/.cache", `${name}-${nodeVersion}`);
  if (existsSync(folder)) return folder;
  mkdirSync(dirname(folder), { recursive: true });
  const cwd = mkdtempSync(`${folder}.download-`);
  try {
    const options = { cwd, stdio: ["ignore", "ignore", "inherit"] };
    await run("npm", ["pack", "--loglevel=error", "--prefer-offline", `${name}@${nodeVersion}`], options);
    await run("tar", ["-xzf", `${name}-${nodeVersion}.tgz`, "package/bin/node", "package/LICENSE"], options);
    if (!existsSync(folder)) renameSync(join(cwd, "package"), folder);
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
  return folder;
}

function inject(node, assets, executable) {
  return staged(async ({ folder, write }) => {
    for (const [name, content] of Object.entries(assets)) write(name, content);
    await build({
      absWorkingDir: root,
      entryPoints: ["packages/cli/install/executable.cjs"],
      outfile: join(folder, "corvo.cjs"),
      bundle: true,
      platform: "node",
    });
    // The rename keeps a failed build from leaving half a file under the name of the executable.
    const unfinished = resolve(`${executable}.unfinished`);
    write("config.json", {
      main: "corvo.cjs",
      executable: node,
      output: unfinished,
      assets: Object.fromEntries(Object.keys(assets).map((name) => [name, name])),
      // V8's code caches and snapshots only work on the architecture that has made them.
      useCodeCache: false,
      useSnapshot: false,
      disableExperimentalSEAWarning: true,
      // NODE_OPTIONS is meant for the user's own application, so only the flag --node-options configures this Node.
      execArgvExtension: "cli",
    });
    await run(process.execPath, ["--build-sea", "config.json"], {
      cwd: folder,
      stdio: ["ignore", "ignore", "inherit"],
    });
    renameSync(unfinished, executable);
  });
}
