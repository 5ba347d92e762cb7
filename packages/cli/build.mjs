// Bundles the command line into dist/corvo.mjs, and that of codeQ into dist/codeq.mjs. To keep the start fast, code that
// few commands need is loaded on demand, either from dist/chunks or from its own package.
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, rmSync } from "node:fs";
import { basename, dirname, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const here = fileURLToPath(new URL(".", import.meta.url));

export async function buildCli(outfile = `${here}dist/corvo.mjs`, entry = "src/main.ts") {
  const { version } = JSON.parse(readFileSync(`${here}package.json`, "utf8"));
  const now = process.env.SOURCE_DATE_EPOCH ? new Date(Number(process.env.SOURCE_DATE_EPOCH) * 1000) : new Date();
  const { metafile } = await build({
    metafile: true,
    entryPoints: { [basename(outfile, ".mjs")]: here + entry },
    outdir: dirname(outfile),
    outExtension: { ".js": ".mjs" },
    splitting: true,
    chunkNames: "chunks/[name]-[hash]",
    bundle: true,
    platform: "node",
    format: "esm",
    target: "node26",
    minifySyntax: true,
    minifyWhitespace: true,
    lineLimit: 200,
    external: ["@corvo/server/bundle", "@corvo/bench", "@corvo/storage", "pg", "better-sqlite3"],
    plugins: [withoutChildProcess, onlyUsedBuiltins],
    banner: { js: 'const require = process.getBuiltinModule("node:module").createRequire(import.meta.url);' },
    define: {
      CORVO_VERSION: JSON.stringify(version),
      CORVO_COMMIT: JSON.stringify(commit()),
      CORVO_BUILT: JSON.stringify(now.toISOString().replace(/\.\d+Z$/, "Z")),
    },
    logLevel: "warning",
  });
  return Object.keys(metafile.outputs).map((path) => basename(path));
}

/**
 * commander needs this module only for commands in separate files, which do not exist here. Not loading it saves 2 ms.
 */
const withoutChildProcess = {
  name: "without-child-process",
  setup(bundle) {
    bundle.onResolve({ filter: /^node:child_process$/ }, ({ importer }) =>
      /commander/.test(importer) ? { path: "child_process", namespace: "absent" } : undefined,
    );
    bundle.onLoad({ filter: /./, namespace: "absent" }, () => ({ contents: "module.exports = {};" }));
  },
};

/**
 * Importing a built-in module reads all its exports, and thereby loads what Node would load only on demand. For
 * `node:http`, that includes `fetch`, which takes longer than the start of Node itself. So each importer gets a stand-in,
 * of which esbuild keeps only the exports that it uses.
 */
const onlyUsedBuiltins = {
  name: "only-used-builtins",
  setup(bundle) {
    bundle.onResolve({ filter: /^node:/ }, ({ path, kind, importer }) =>
      kind === "import-statement" ? { path, namespace: "builtin", suffix: `?${relative(here, importer)}` } : undefined,
    );
    bundle.onLoad({ filter: /./, namespace: "builtin" }, ({ path }) => {
      const names = Object.keys(process.getBuiltinModule(path));
      const lines = [
        `const builtin = process.getBuiltinModule("${path}");`,
        "export default builtin;",
        ...names.map((name) => `export const ${name} = /* @__PURE__ */ Reflect.get(builtin, "${name}");`),
      ];
      return { contents: lines.join("\n") };
    });
  },
};

function commit() {
  try {
    return execFileSync("git", ["rev-parse", "--short", "HEAD"], {
      cwd: here,
      encoding: "utf8",
      stdio: ["ignore", "pipe", "ignore"],
    }).trim();
  } catch {
    return "unknown"; // The source directory may have no git history.
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const written = await buildCli(process.argv[2]);
  if (process.argv[2] === undefined) {
    written.push(...(await buildCli(`${here}dist/codeq.mjs`, "src/codeq/main.ts")));
    // Old chunks are removed last, so that the command keeps working during a build.
    for (const name of readdirSync(`${here}dist/chunks`))
      if (!written.includes(name)) rmSync(`${here}dist/chunks/${name}`);
  }
}
