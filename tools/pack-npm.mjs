// Packages for npm that need nothing of this checkout. Files keep their places relative to each other, because modules look for
// some of them beside themselves.
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { build } from "esbuild";
import { root, run } from "./lib.mjs";
import { componentsOf, licencesOf, placesOf } from "./npm-components.mjs";
import { component, contentsOf, readJson, writeJson } from "./sbom.mjs";

/** What the web pages of the server contain. */
const pages = ["@connectrpc/connect-query", "@tanstack/react-query", "lucide-react", "react", "react-dom"];

/** `@corvo/sdk`. */
export const packSdk = (folder) => pack(folder, sdk, ["@corvo/sdk"], []);

/** `@corvo/cli`, with the server. */
export const packCli = (folder) => pack(folder, cli, ["@corvo/cli", ...pages], coreComponents());

/** `@corvo/testing`. */
export const packTesting = (folder) => pack(folder, testing, [], []);

/** Calls `fill` with an empty folder, and makes a package of what is in it then. `names`: it, and what else it contains. */
async function pack(folder, fill, names, more) {
  const stage = mkdtempSync(join(tmpdir(), "corvo-pack-"));
  try {
    cpSync(join(root, "LICENSE"), join(stage, "LICENSE"));
    const {
      private: _,
      devDependencies: __,
      scripts: ___,
      ...manifest
    } = await fill((from, at = from) => {
      mkdirSync(dirname(join(stage, at)), { recursive: true });
      const filter = (path) => !/\.(tsbuildinfo|map)$/.test(path);
      cpSync(join(root, from), join(stage, at), { recursive: true, filter });
    }, stage);
    const engines = manifest.engines ?? { node: ">=20.19" };
    const needed = componentsOf(placesOf(names).slice(1));
    writeJson(join(stage, "sbom.cdx.json"), contentsOf(manifest, [...needed, ...more]));
    writeJson(join(stage, "package.json"), { ...manifest, engines, bundleDependencies: bundled(manifest) });
    await run("npm", ["pack", "--silent", "--pack-destination", folder], { cwd: stage });
  } finally {
    rmSync(stage, { recursive: true, force: true });
  }
}

/** Our own packages travel inside the package that needs them. */
const bundled = ({ dependencies }) => Object.keys(dependencies).filter((name) => name.startsWith("@corvo/"));

/** Modules of the Raft core, which is WebAssembly. */
function coreComponents() {
  const module = readFileSync(join(root, "packages/raft/core/go.mod"), "utf8");
  return [...module.matchAll(/^\t(\S+) (v\S+)$/gm)].map(([, name, version]) => component("golang", name, version));
}

async function sdk(copy, stage) {
  // The bundles for Node contain parts of them.
  writeFileSync(join(stage, "LICENSES.txt"), licencesOf(placesOf(["@corvo/sdk"])));
  copy("sdks/typescript/dist", "dist");
  copy("sdks/typescript/README.md", "README.md");
  // The other files there test the SDK's types.
  for (const name of ["first", "invoices", "model", "payments", "research", "worker", "worker.test"])
    copy(`sdks/typescript/examples/${name}.ts`, `examples/${name}.ts`);
  copy("gen/ts/dist", "node_modules/@corvo/gen/dist");
  copy("gen/ts/package.json", "node_modules/@corvo/gen/package.json");
  return readJson("sdks/typescript/package.json");
}

/** It uses the SDK of the program, and the server in `@corvo/cli`. */
async function testing(copy, stage) {
  copy("packages/testing/dist", "dist");
  copy("packages/testing/README.md", "README.md");
  const file = join(stage, "dist/server.js");
  writeFileSync(file, readFileSync(file, "utf8").replace('"@corvo/server"', '"@corvo/cli/server/dist/server.mjs"'));
  const manifest = readJson("packages/testing/package.json");
  const peerDependencies = { "@corvo/cli": manifest.version, "@corvo/sdk": manifest.version };
  return { ...manifest, engines: { node: ">=24" }, dependencies: {}, peerDependencies };
}

async function cli(copy, stage) {
  copy("packages/cli/PACKAGE.md", "README.md");
  copy("packages/raft/core/LICENSES", "LICENSES");
  writeFileSync(join(stage, "LICENSES/npm.txt"), licencesOf(placesOf(["@corvo/cli", ...pages])));
  for (const path of [
    "packages/cli/bin",
    "packages/cli/dist/corvo.mjs",
    "packages/cli/dist/codeq.mjs",
    "server/dist/server.mjs",
    ...["sender-thread", "client", "addresses", "names"].map((name) => `server/dist/webhooks/${name}.js`),
    "packages/view/dist/worker.mjs",
    "packages/raft/core.wasm",
    "packages/dashboard/dist/ui",
    "gen/openapi/openapi.json",
  ])
    copy(path);
  const inside = (name, exports, files) => {
    const place = join(stage, "node_modules/@corvo", name);
    mkdirSync(place, { recursive: true });
    writeJson(join(place, "package.json"), { name: `@corvo/${name}`, version, type: "module", exports });
    for (const [file, text] of Object.entries(files)) writeFileSync(join(place, file), text);
    return place;
  };
  const { version, ...manifest } = readJson("packages/cli/package.json");
  inside(
    "server",
    { "./bundle": "./bundle.mjs" },
    { "bundle.mjs": `export * from "../../../server/dist/server.mjs";\n` },
  );
  for (const [name, entries] of [
    ["bench", ["index", "subscriber-process"]],
    ["storage", ["index"]],
  ])
    await build({
      entryPoints: entries.map((entry) => join(root, `packages/${name}/dist/${entry}.js`)),
      outdir: inside(name, { ".": "./index.js" }, {}),
      bundle: true,
      platform: "node",
      format: "esm",
      target: "node24",
      // Only `npm run bench`, in a checkout, loads the SDK.
      external: ["classic-level", "better-sqlite3", "@corvo/server/bundle", "@corvo/sdk"],
      banner: { js: 'import { createRequire } from "node:module";\nconst require = createRequire(import.meta.url);' },
      logLevel: "warning",
    });
  const native = /^(classic-level|better-sqlite3|@opentelemetry\/.*|pg|yaml)$/;
  const versions = ["packages/cli", "server", "packages/view", "packages/storage"].flatMap((place) =>
    Object.entries(readJson(`${place}/package.json`).dependencies).filter(([name]) => native.test(name)),
  );
  const own = Object.fromEntries(["bench", "server", "storage"].map((name) => [`@corvo/${name}`, version]));
  return {
    ...manifest,
    version,
    description: "Corvo, a durable job queue: the server and its command line",
    bin: { corvo: "packages/cli/bin/corvo.mjs", codeq: "packages/cli/bin/codeq.mjs" },
    engines: { node: ">=24" },
    exports: undefined,
    dependencies: { ...own, ...Object.fromEntries(versions) },
  };
}
