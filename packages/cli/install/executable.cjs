// The main script of the single executable, which carries Corvo's files as assets. Node lets this script load only
// built-in modules, so tools/pack/executable.mjs bundles it.
//
// Inside the executable, `process.execPath` is Corvo and not Node, so product code must not use it to start a script.
const { basename } = require("node:path");
const { getRawAsset } = require("node:sea");
const unpackAndRun = require("./unpack.cjs");

unpackAndRun(basename(process.argv0) === "codeq" ? "codeq" : "corvo", (asset) => Buffer.from(getRawAsset(asset)));
