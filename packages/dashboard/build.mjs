// Builds the pages to dist/ui, with a gzip and a brotli copy of each file. The same sources give the same bytes.
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { brotliCompressSync, constants, gzipSync } from "node:zlib";
import react from "@vitejs/plugin-react";
import { build } from "vite";
import { withPackedFile } from "./pack-descriptors.mjs";

const here = fileURLToPath(new URL(".", import.meta.url));
const { version } = JSON.parse(readFileSync(join(here, "package.json"), "utf8"));
const workerSource = join(here, "src/live/worker.ts");

/**
 * Emits the shared worker as one more entry of the same bundle, so that it loads the files that the page has loaded. Vite's own
 * workers are bundled alone, which costs 36 KB.
 */
const liveWorker = {
  name: "live-worker",
  resolveId: (id) => (id === "virtual:live-worker" ? `\0${id}` : undefined),
  load(id) {
    if (id !== "\0virtual:live-worker") return undefined;
    const file = this.emitFile({ type: "chunk", id: workerSource, name: "live" });
    return `export default import.meta.ROLLUP_FILE_URL_${file};`;
  },
};

const packedDescriptors = {
  name: "packed-descriptors",
  transform: {
    filter: { id: /_pb\.js$/ },
    handler: (code) => withPackedFile(code, join(here, "src/api/descriptors.ts")),
  },
};

/** Whether the shared worker loads a module. */
function isOfWorker(id, modules, seen = new Set()) {
  if (id === workerSource) return true;
  seen.add(id);
  return modules.getModuleInfo(id).importers.some((one) => !seen.has(one) && isOfWorker(one, modules, seen));
}

/** Every visit loads only two scripts, because each request costs time of the page's thread. The worker loads one of them too. */
const firstScripts = {
  debugName: "first scripts",
  tags: ["$initial"],
  name: (id, modules) => (id === workerSource ? null : isOfWorker(id, modules) ? "client" : "index"),
  includeDependenciesRecursively: false,
};

/**
 * V8 compiles a script that begins with this comment in another thread while it arrives, instead of each function at its first call.
 * https://v8.dev/blog/explicit-compile-hints
 */
const compileHints = {
  name: "compile-hints",
  generateBundle: {
    order: "post",
    handler(_, files) {
      for (const file of Object.values(files))
        if (file.type === "chunk" && (file.name === "index" || file.name === "client"))
          file.code = `//# allFunctionsCalledOnLoad\n${file.code}`;
    },
  },
};

export async function buildDashboard(outDir = join(here, "dist", "ui")) {
  rmSync(outDir, { recursive: true, force: true });
  // A test may have started this, and React's files for development are twice as large.
  process.env.NODE_ENV = "production";
  await build({
    root: here,
    base: "./",
    configFile: false,
    logLevel: "warn",
    mode: "production",
    define: { pageVersion: JSON.stringify(version) },
    resolve: { alias: [{ find: /^safe-jsx(\/jsx-runtime)?$/, replacement: join(here, "src/jsx-runtime.ts") }] },
    plugins: [react({ jsxImportSource: "safe-jsx" }), liveWorker, packedDescriptors, compileHints],
    build: {
      outDir,
      emptyOutDir: true,
      assetsInlineLimit: 0, // the Content-Security-Policy of the pages refuses data: URLs
      modulePreload: { polyfill: false },
      target: "es2022",
      rolldownOptions: {
        checks: { ineffectiveDynamicImport: false }, // that of the overview: see src/main.tsx
        output: { codeSplitting: { groups: [firstScripts] } },
      },
    },
  });
  for (const name of readdirSync(outDir, { recursive: true })) {
    if (!/\.(js|css|svg|png)$/.test(name)) continue;
    const path = join(outDir, name);
    const bytes = readFileSync(path);
    writeFileSync(`${path}.gz`, gzipSync(bytes, { level: 9 }));
    writeFileSync(`${path}.br`, brotliCompressSync(bytes, { params: { [constants.BROTLI_PARAM_QUALITY]: 11 } }));
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await buildDashboard();
