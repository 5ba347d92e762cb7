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

const packedDescriptors = {
  name: "packed-descriptors",
  transform: {
    filter: { id: /_pb\.js$/ },
    handler: (code) => withPackedFile(code, join(here, "src/api/descriptors.ts")),
  },
};

/** Every visit loads only one script at first, because each request costs time of the page's thread. */
const firstScript = { name: "index", tags: ["$initial"] };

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
        if (file.type === "chunk" && file.name === "index") file.code = `//# allFunctionsCalledOnLoad\n${file.code}`;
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
    plugins: [react({ jsxImportSource: "safe-jsx" }), packedDescriptors, compileHints],
    build: {
      outDir,
      emptyOutDir: true,
      assetsInlineLimit: 0, // the Content-Security-Policy of the pages refuses data: URLs
      modulePreload: { polyfill: false },
      target: "es2022",
      chunkSizeWarningLimit: 1000, // test/serving.system.test.ts limits the compressed size
      rolldownOptions: {
        checks: { ineffectiveDynamicImport: false }, // that of the overview: see src/main.tsx
        output: { codeSplitting: { groups: [firstScript] } },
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
