// node tools/set-version.mjs 0.5.0: writes the version of a release to all files that have it, because each registry reads its own.
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { root } from "./lib.mjs";

const inJson = /("(?:@corvo\/[\w-]+|version)": ")\d[^"]*/g;
const inGo = /(corvo\.dev\/corvo(?:\/gen)? v)\d\S*/g;

/** What stands before a version, by the end of a file's path. */
const places = [
  ["package.json", inJson],
  // Other packages have their version behind their place, not behind their name.
  ["package-lock.json", /("@corvo\/[\w-]+": "|"name": "(?:@corvo\/[\w-]+|corvo)",\n +"version": ")\d[^"]*/g],
  ["go.mod", inGo],
  ["sdks/go/internal/transport/transport.go", /(SDKVersion = ")\d[^"]*/g],
  ["sdks/python/src/corvo/_transport/connection.py", /(SDK_VERSION = ")\d[^"]*/g],
  ["sdks/typescript/src/transport/transport-options.ts", /(sdkVersion = ")\d[^"]*/g],
  ["packages/protocol/src/formats.ts", /(corvoVersion = ")\d[^"]*/g],
  ["server/src/util/version.ts", /(Version = ")\d[^"]*/g],
  ["deploy/helm/corvo/Chart.yaml", /(ersion: "?)\d[^"\n]*/g],
];

/** Texts of all files that have the version, with another one in its place. */
export function withVersion(version) {
  const files = execFileSync("git", ["ls-files"], { cwd: root, encoding: "utf8" }).trim().split("\n");
  const texts = new Map();
  for (const [end, before] of places)
    for (const file of files.filter((file) => file === end || file.endsWith(`/${end}`))) {
      const text = readFileSync(join(root, file), "utf8");
      const changed = text.replace(before, `$1${version}`);
      if (changed !== text) texts.set(file, changed);
    }
  return texts;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const [version] = process.argv.slice(2);
  if (!/^\d+\.\d+\.\d+(-[\w.]+)?$/.test(version ?? "")) {
    process.stderr.write("error: a version is needed, for example: node tools/set-version.mjs 0.5.0\n");
    process.exit(2);
  }
  for (const [file, text] of withVersion(version)) writeFileSync(join(root, file), text);
  process.stderr.write("now: npm run generate, for the OpenAPI document\n");
}
