// Bundles what Node loads of the SDK. Hundreds of single modules take over ten megabytes more than the parts of them that are used.
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const dist = fileURLToPath(new URL("dist", import.meta.url));
const options = {
  bundle: true,
  platform: "node",
  format: "esm",
  target: "node20",
  outdir: dist,
  outExtension: { ".js": ".mjs" },
  logLevel: "warning",
};

// A thread loads its own copy of every module, so it gets one file with only what it needs.
await build({ ...options, entryPoints: [`${dist}/heartbeat-thread.js`], minify: true });

/** See src/lazy-descriptors.ts. Every program needs the descriptors of worker.proto. */
const lazyDescriptors = {
  name: "lazy-descriptors",
  setup(bundler) {
    bundler.onResolve({ filter: /^@bufbuild\/protobuf\/codegenv2$/ }, ({ importer }) =>
      /corvo[\\/]v1[\\/](?!worker_pb)\w+_pb\.js$/.test(importer)
        ? { path: join(dist, "lazy-descriptors.js") }
        : undefined,
    );
  },
};

// The entries share their classes, so what they have in common is in files of its own. package.json names them for Node only.
for (const name of readdirSync(dist)) if (name.startsWith("shared-")) rmSync(`${dist}/${name}`);
await build({
  ...options,
  entryPoints: ["index", "without-server", "web", "where"].map((name) => `${dist}/${name}.js`),
  plugins: [lazyDescriptors],
  splitting: true,
  chunkNames: "shared-[hash]",
  external: ["@opentelemetry/api"],
});
