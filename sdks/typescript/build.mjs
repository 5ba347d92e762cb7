// Bundles what Node loads of the SDK. Hundreds of single modules take over ten megabytes more than the parts of them that are used.
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { fromBinary, toBinary } from "@bufbuild/protobuf";
import { FieldDescriptorProto_Label, FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { build } from "esbuild";

const dist = fileURLToPath(new URL("dist", import.meta.url));
const options = {
  bundle: true,
  platform: "node",
  format: "esm",
  target: "node26",
  outdir: dist,
  outExtension: { ".js": ".mjs" },
  logLevel: "warning",
};

// A thread loads its own copy of every module, so it gets one file with only what it needs.
await build({ ...options, entryPoints: [`${dist}/worker/heartbeat-thread.js`], minify: true });

// The entries share their classes, so what they have in common is in files of its own. package.json names them for Node only.
for (const name of readdirSync(dist)) if (name.startsWith("shared-")) rmSync(`${dist}/${name}`);
const entries = ["index", "admin", "without-server", "web", "where"];
await build({
  ...options,
  entryPoints: entries.map((name) => `${dist}/${name}.js`),
  splitting: true,
  chunkNames: "shared-[hash]",
  external: ["@opentelemetry/api"],
});

// For loaders whose `require` cannot load a module, like that of Jest. CommonJS cannot be split, so one file has all entries.
await build({
  ...options,
  format: "cjs",
  outdir: undefined,
  outfile: `${dist}/entries.cjs`,
  stdin: { contents: entries.map((name) => `export * as "${name}" from "./${name}.js";`).join("\n"), resolveDir: dist },
  define: { "import.meta.url": "undefined" },
  supported: { "dynamic-import": false },
  external: ["@opentelemetry/api"],
});
for (const name of entries)
  writeFileSync(`${dist}/${name}.cjs`, `module.exports = require("./entries.cjs")["${name}"];\n`);

// The entries for frameworks have their own bundles, so that no other entry needs a framework. They load the rest from the main entry.
for (const [format, extension] of Object.entries({ esm: ".mjs", cjs: ".cjs" })) {
  const mainEntry = () => ({ path: `./index${extension}`, external: true });
  await build({
    ...options,
    format,
    outExtension: { ".js": extension },
    entryPoints: [`${dist}/ai.js`, `${dist}/nestjs.js`],
    packages: "external",
    plugins: [{ name: "main entry", setup: ({ onResolve }) => onResolve({ filter: /^\.\.?\/index\.js$/ }, mainEntry) }],
  });
}

/** Returns a descriptor's bytes without what a client never reads: REST routes, access rules, CLI commands, field rules and reserved fields. */
function withoutOptions(base64) {
  const file = fromBinary(FileDescriptorProtoSchema, Buffer.from(base64, "base64"));
  const parts = [...file.service.flatMap(({ method }) => method), ...file.messageType.flatMap(({ field }) => field)];
  for (const part of [...parts, ...file.messageType]) {
    if (part.options === undefined) continue;
    delete part.options.$unknown;
    // Options without any value would still take a few bytes.
    if (Object.keys(part.options).every((key) => key === "$typeName" || part.options[key].length === 0))
      part.options = undefined;
  }
  for (const message of file.messageType) [message.reservedName, message.reservedRange] = [[], []];
  // A field is optional by default, and nobody sees the name of the oneof that the keyword `optional` declares.
  for (const { field: fields, oneofDecl } of file.messageType)
    for (const field of fields) {
      if (field.label === FieldDescriptorProto_Label.OPTIONAL) delete field.label;
      if (field.proto3Optional) delete oneofDecl[field.oneofIndex].name;
    }
  // Nothing uses the definitions of those options any more, but the other files still import theirs.
  if (file.name === "corvo/options/v1/options.proto") [file.messageType, file.enumType, file.extension] = [[], [], []];
  file.options = undefined; // These name the packages of other languages.
  return Buffer.from(toBinary(FileDescriptorProtoSchema, file)).toString("latin1");
}

// The entry for browsers. Generated code embeds its descriptors as base64, which gzip compresses badly. Embedding the same
// bytes as plain strings makes a page's download about 13 KB smaller.
const withPlainDescriptor = ({ path }) => ({
  contents: readFileSync(path, "utf8").replace(
    /\bfileDesc\("([^"]+)"/,
    (_, base64) => `fileDesc(btoa(${JSON.stringify(withoutOptions(base64))})`,
  ),
});
await build({
  ...options,
  platform: "browser",
  target: "es2022",
  entryPoints: { browser: `${dist}/web.js`, "where-browser": `${dist}/where.js` },
  external: ["@opentelemetry/api", "@bufbuild/*", "@connectrpc/*"],
  plugins: [{ name: "plain descriptors", setup: ({ onLoad }) => onLoad({ filter: /_pb\.js$/ }, withPlainDescriptor) }],
});
