// Builds the assets "contents", "index" and "start", which hold all of Corvo's files for the executable and the portable
// build. packages/cli/install/unpack.cjs unpacks them. The files keep the paths that they have in the checkout, because
// modules find threads, WebAssembly and the dashboard relative to themselves.
import { createHash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { basename, join, relative, resolve } from "node:path";
import { build } from "esbuild";
import { root } from "../lib.mjs";
import { componentsOf, licencesOf, placesOf } from "./npm-components.mjs";
import { component, readJson, version } from "./sbom.mjs";
import { listFiles, staged } from "./stage.mjs";

/** The libraries in the dashboard's bundle. */
const dashboardLibraries = ["@connectrpc/connect-query", "@tanstack/react-query", "lucide-react", "react", "react-dom"];

/** The libraries that the bundles leave out, because they are native addons or are loaded on demand. */
const unbundled = /^(classic-level|better-sqlite3|@opentelemetry\/.*|@aws-sdk\/.*|@smithy\/.*|pg|yaml)$/;

/** The files of the commands that load no other package. */
const startFiles = /^(start\.cjs$|package\.json$|packages\/cli\/)/;

/** Returns the assets by their names. They contain only the native addons for whose paths `needsAddon` is true. */
export function buildAssets(needsAddon) {
  return staged(async (stage) => {
    await addCorvo(stage);
    addLibraries(stage, needsAddon);
    const parts = [];
    let offset = 0;
    const files = listFiles(stage.folder).map((path) => {
      const bytes = readFileSync(join(stage.folder, path));
      parts.push(bytes);
      offset += bytes.length;
      return { path, offset: offset - bytes.length, size: bytes.length };
    });
    const contents = Buffer.concat(parts);
    const hash = createHash("sha256").update(JSON.stringify(files)).update(contents).digest("hex").slice(0, 16);
    return { contents, index: files, start: { hash, files: files.filter(({ path }) => startFiles.test(path)) } };
  });
}

async function addCorvo(stage) {
  for (const path of [
    "packages/cli/dist/corvo.mjs",
    "packages/cli/dist/codeq.mjs",
    "packages/cli/dist/chunks",
    "server/dist/server.mjs",
    "server/dist/upload-worker.mjs",
    "packages/transport/dist/thread.mjs",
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
    target: "node26",
    // Only `npm run bench`, in a checkout, loads the SDK.
    external: ["classic-level", "better-sqlite3", "@corvo/server/bundle", "@corvo/sdk"],
    // An import here would collide with a bundled module's import of the same name.
    banner: { js: 'const require = process.getBuiltinModule("node:module").createRequire(import.meta.url);' },
    logLevel: "warning",
  });
}

/** Copies what Node can load of each library, and the chosen native addons. */
function addLibraries(stage, needsAddon) {
  const names = ["packages/cli", "server", "packages/view", "packages/storage"]
    .flatMap((workspace) => Object.keys(readJson(`${workspace}/package.json`).dependencies))
    .filter((name) => unbundled.test(name));
  for (const place of placesOf(names))
    stage.copy(place, place, (source) => {
      const path = relative(join(root, place), source);
      if (statSync(source).isDirectory()) return !/^(node_modules|deps|test|browser|build\/(esm|esnext))$/.test(path);
      return path.endsWith(".node") ? needsAddon(path) : /\.([cm]?js|json)$/.test(path);
    });
}

const libraryPlaces = () => placesOf(["@corvo/cli", ...dashboardLibraries]);

/** Returns the licences of everything in the assets. `others` has the title and the path of each further licence. */
export function assetLicences(others = []) {
  const raftCore = "packages/raft/core/LICENSES";
  const sections = [
    [`Corvo ${version}`, "LICENSE"],
    ...others,
    ...listFiles(join(root, raftCore)).map((file) => [`Raft core: ${basename(file)}`, join(raftCore, file)]),
    ["LevelDB, in classic-level", "node_modules/classic-level/deps/leveldb/leveldb-1.20/LICENSE"],
    ["Snappy, in classic-level", "node_modules/classic-level/deps/snappy/snappy/COPYING"],
  ].map(([title, path]) => `${title}\n\n${readFileSync(resolve(root, path), "utf8").trim()}\n`);
  return [...sections, licencesOf(libraryPlaces())].join(`\n${"-".repeat(80)}\n\n`);
}

/** Returns the components of the assets, for a software bill of materials. */
export const assetComponents = () => [...componentsOf(libraryPlaces().slice(1)), ...raftCoreComponents()];

/** The Go modules that are compiled into the Raft core's WebAssembly. */
function raftCoreComponents() {
  const module = readFileSync(join(root, "packages/raft/core/go.mod"), "utf8");
  return [...module.matchAll(/^\t(\S+) (v\S+)$/gm)].map(([, name, version]) => component("golang", name, version));
}
