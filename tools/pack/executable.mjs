// Builds `corvo`, a Node single executable application: a copy of the pinned Node with Corvo's files injected into it.
// packages/cli/install/executable.cjs unpacks those files when it starts. They keep the paths that they have in the
// checkout, because modules find threads, WebAssembly and the dashboard relative to themselves.
import { createHash } from "node:crypto";
import { chmodSync, copyFileSync, existsSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { basename, join, relative } from "node:path";
import { build } from "esbuild";
import { root, run } from "../lib.mjs";
import { componentsOf, licencesOf, placesOf } from "./npm-components.mjs";
import { component, contentsOf, readJson, version, writeJson } from "./sbom.mjs";
import { listFiles, staged } from "./stage.mjs";

export const platforms = readJson("packages/cli/install/platforms.json");
export const platformName = `${process.platform}-${process.arch}`;

/** The files that `packExecutable` writes. The packages for npm and PyPI contain all three. */
export const executableFiles = { program: "corvo", licences: "corvo-LICENSES.txt", sbom: "corvo-sbom.cdx.json" };

/** The libraries in the dashboard's bundle. */
const dashboardLibraries = ["@connectrpc/connect-query", "@tanstack/react-query", "lucide-react", "react", "react-dom"];

/** The libraries that the bundles leave out, because they are native addons or are loaded on demand. */
const unbundled = /^(classic-level|better-sqlite3|@opentelemetry\/.*|@aws-sdk\/.*|aws4fetch|fast-xml-parser|pg|yaml)$/;

export async function packExecutable(folder) {
  if (process.platform !== "linux")
    throw new Error(`The executable can only be built on Linux. On ${process.platform}, pass --only to pack an SDK.`);
  await staged(async (stage) => {
    await addCorvo(stage);
    addLibraries(stage);
    await inject(stage.folder, join(folder, executableFiles.program));
  });
  const places = placesOf(["@corvo/cli", ...dashboardLibraries]);
  writeFileSync(join(folder, executableFiles.licences), await allLicences(places));
  const node = { ...component("generic", "node", process.versions.node), licenses: [{ expression: "MIT" }] };
  const components = [node, ...componentsOf(places.slice(1)), ...raftCoreComponents()];
  writeJson(join(folder, executableFiles.sbom), contentsOf({ name: "corvo", version }, components));
}

/** Returns this machine's entry in platforms.json. */
export function supportedPlatform() {
  if (platformName in platforms) return platforms[platformName];
  throw new Error(`There are no server packages for ${platformName}. Pass --only to pack the executable or an SDK.`);
}

async function addCorvo(stage) {
  for (const path of [
    "packages/cli/dist/corvo.mjs",
    "packages/cli/dist/codeq.mjs",
    "packages/cli/dist/chunks",
    "server/dist/server.mjs",
    "server/dist/upload-worker.mjs",
    "packages/view/dist/worker.mjs",
    "packages/raft/core.wasm",
    "packages/dashboard/dist/ui",
    "gen/openapi/openapi.json",
  ])
    stage.copy(path);
  stage.write("package.json", { type: "module" });
  // The executable's own script cannot call `import()` for a file, but a module that it loads can.
  stage.write("start.cjs", 'module.exports = (name) => import("./packages/cli/dist/" + name + ".mjs");\n');
  stage.write("node_modules/@corvo/server/package.json", { type: "module", exports: { "./bundle": "./index.js" } });
  stage.write("node_modules/@corvo/server/index.js", 'export * from "../../../server/dist/server.mjs";\n');
  const entryPoints = {
    "server/dist/features/webhooks/sender-thread": "server/dist/features/webhooks/sender-thread.js",
  };
  for (const name of ["bench", "storage"]) {
    stage.write(`node_modules/@corvo/${name}/package.json`, { type: "module", exports: "./index.js" });
    entryPoints[`node_modules/@corvo/${name}/index`] = `packages/${name}/dist/index.js`;
  }
  await build({
    absWorkingDir: root,
    entryPoints,
    outdir: stage.folder,
    bundle: true,
    platform: "node",
    format: "esm",
    target: "node24",
    // Only `npm run bench`, in a checkout, loads the SDK.
    external: ["classic-level", "better-sqlite3", "@corvo/server/bundle", "@corvo/sdk"],
    // An import here would collide with a bundled module's import of the same name.
    banner: { js: 'const require = process.getBuiltinModule("node:module").createRequire(import.meta.url);' },
    logLevel: "warning",
  });
}

/** Copies what Node can load of each library, and only this platform's native addons. */
function addLibraries(stage) {
  const names = ["packages/cli", "server", "packages/view", "packages/storage"]
    .flatMap((workspace) => Object.keys(readJson(`${workspace}/package.json`).dependencies))
    .filter((name) => unbundled.test(name));
  for (const place of placesOf(names))
    stage.copy(place, place, (source) => {
      const path = relative(join(root, place), source);
      if (statSync(source).isDirectory()) return !/^(node_modules|deps|test|browser|build\/(esm|esnext))$/.test(path);
      if (!path.endsWith(".node")) return /\.([cm]?js|json)$/.test(path);
      return path.includes(platformName) && !path.includes("musl");
    });
}

async function inject(tree, executable) {
  const parts = [];
  let offset = 0;
  const files = listFiles(tree).map((path) => {
    const bytes = readFileSync(join(tree, path));
    parts.push(bytes);
    offset += bytes.length;
    return { path, offset: offset - bytes.length, size: bytes.length };
  });
  const contents = Buffer.concat(parts);
  const hash = createHash("sha256").update(JSON.stringify(files)).update(contents).digest("hex").slice(0, 16);
  await staged(async ({ folder, write, copy }) => {
    write("contents", contents);
    write("index", { hash, files });
    copy("packages/cli/install/executable.cjs", "corvo.cjs");
    write("config.json", {
      main: "corvo.cjs",
      output: "blob",
      assets: { contents: "contents", index: "index" },
      disableExperimentalSEAWarning: true,
      // NODE_OPTIONS is meant for the user's own application, so only the flag --node-options configures this Node.
      execArgvExtension: "cli",
    });
    await run(process.execPath, ["--experimental-sea-config", "config.json"], { cwd: folder, stdio: "ignore" });
    // The rename lets a new build replace an executable that is running.
    const unfinished = `${executable}.unfinished`;
    copyFileSync(process.execPath, unfinished);
    chmodSync(unfinished, 0o755);
    // Node 24 cannot inject the blob itself, and its documentation recommends postject.
    const fuse = ["--sentinel-fuse", "NODE_SEA_FUSE_fce680ab2cc467b6e072b8b5df1996b2"];
    await run("postject", [unfinished, "NODE_SEA_BLOB", join(folder, "blob"), ...fuse], { stdio: "ignore" });
    renameSync(unfinished, executable);
  });
}

async function allLicences(places) {
  const nodeLicence = `node_modules/node/node_modules/node-${platformName}/LICENSE`;
  // The install script of the package `node` downloads this file, and any later `npm install` deletes it.
  if (!existsSync(join(root, nodeLicence))) await run("npm", ["rebuild", "node", "--ignore-scripts=false"]);
  const raftCore = "packages/raft/core/LICENSES";
  const sections = [
    [`Corvo ${version}`, "LICENSE"],
    [`Node.js ${process.versions.node}`, nodeLicence],
    ...listFiles(join(root, raftCore)).map((file) => [`Raft core: ${basename(file)}`, join(raftCore, file)]),
    ["LevelDB, in classic-level", "node_modules/classic-level/deps/leveldb/leveldb-1.20/LICENSE"],
    ["Snappy, in classic-level", "node_modules/classic-level/deps/snappy/snappy/COPYING"],
  ].map(([title, path]) => `${title}\n\n${readFileSync(join(root, path), "utf8").trim()}\n`);
  return [...sections, licencesOf(places)].join(`\n${"-".repeat(80)}\n\n`);
}

/** The Go modules that are compiled into the Raft core's WebAssembly. */
function raftCoreComponents() {
  const module = readFileSync(join(root, "packages/raft/core/go.mod"), "utf8");
  return [...module.matchAll(/^\t(\S+) (v\S+)$/gm)].map(([, name, version]) => component("golang", name, version));
}
