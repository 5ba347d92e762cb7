// Writes the Go modules in the layout of a module proxy (https://go.dev/ref/mod#goproxy-protocol), so that `go get`
// can install them from a folder. Without that folder, Go finds the modules of a release by their tags.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { zipSync } from "fflate";
import { root } from "../lib.mjs";
import { component, contentsOf, version } from "./sbom.mjs";

/** The folder of each module, and its files as git pathspecs. A module comes after the modules that it requires. */
const modules = [
  ["gen", "go", "go.mod", "go.sum", "LICENSE"],
  ["sdks/go", ".", ":!corvootel", ":!*.ts"],
  ["sdks/go/corvootel", "."],
];

export function packGo(folder) {
  rmSync(join(folder, "go"), { recursive: true, force: true });
  const versions = new Map();
  for (const [source, ...pathspecs] of modules) {
    const cwd = join(root, source);
    const paths = execFileSync("git", ["ls-files", ...pathspecs], { cwd, encoding: "utf8" })
      .trim()
      .split("\n");
    const files = new Map(paths.map((path) => [path, readFileSync(join(cwd, path))]));
    const goMod = String(files.get("go.mod")).replace(/(corvo\.dev\/\S+) v\S+/g, (_, m) => `${m} ${versions.get(m)}`);
    const name = /^module (\S+)/m.exec(goMod)[1];
    const required = [...goMod.matchAll(/^(?:\t|require )(\S+) (v\S+)/gm)].map(([, m, v]) => component("golang", m, v));
    files.set("go.mod", Buffer.from(goMod));
    files.set("sbom.cdx.json", Buffer.from(JSON.stringify(contentsOf({ name, version }, required), null, 2)));

    // Go caches a version forever, so different contents need different versions. The real release sorts above them.
    const hash = createHash("sha256");
    for (const [path, bytes] of files) hash.update(path).update(bytes);
    const local = `v${version}-local.h${hash.digest("hex").slice(0, 12)}`;
    versions.set(name, local);

    const target = join(folder, "go", name, "@v");
    const entries = [...files].map(([path, bytes]) => [`${name}@${local}/${path}`, bytes]);
    mkdirSync(target, { recursive: true });
    writeFileSync(join(target, "list"), `${local}\n`);
    writeFileSync(join(target, `${local}.info`), JSON.stringify({ Version: local }));
    writeFileSync(join(target, `${local}.mod`), goMod);
    writeFileSync(join(target, `${local}.zip`), zipSync(Object.fromEntries(entries)));
  }
}
