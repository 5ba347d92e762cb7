// Makes a Node process on Linux look like one on macOS: load this file with `--require`. The process reports the
// platform "darwin", and finds nothing in /proc, /sys or /lib64. The kernel is still Linux, so this shows that our
// fallbacks work, and not that macOS behaves as we expect.
const assert = require("node:assert");
const fs = require("node:fs");
const { syncBuiltinESMExports } = require("node:module");
const { join } = require("node:path");

Object.defineProperty(process, "platform", { value: "darwin" });

for (const name of ["existsSync", "readFileSync", "readdirSync"]) {
  const real = fs[name];
  fs[name] = (path, ...rest) => real(/^\/(proc|sys|lib64)\b/.test(path) ? `/missing${path}` : path, ...rest);
}
syncBuiltinESMExports();

// A library must find its addon for macOS. The checkout's addon for Linux is then loaded in its place.
const { dlopen } = process;
process.dlopen = (module, path) => {
  const library = /(better-sqlite3|classic-level)\/prebuilds\/darwin/.exec(path)?.[1];
  assert(library, `${path} is not an addon for macOS`);
  assert.match(fs.readFileSync(path).toString("hex", 0, 4), /^(cffaedfe|cafebabe)$/, "the addon is not a Mach-O file");
  const file = library === "classic-level" ? "linux-x64/classic-level.node" : "linux-x64.node";
  dlopen(module, join(__dirname, "../../node_modules", library, "prebuilds", file));
};
