#!/usr/bin/env node
import { existsSync } from "node:fs";

const built = new URL("../dist/corvo.mjs", import.meta.url);
if (Number.parseInt(process.versions.node, 10) < 26) {
  process.stderr.write(`error: corvo needs Node 26 or newer, but this is Node ${process.versions.node}\n`);
  process.stderr.write("hint:  install Node 26, or run bin/corvo in a checkout, which brings its own\n");
  process.exitCode = 1;
} else if (existsSync(built)) {
  await import(built.href);
} else {
  process.stderr.write("error: corvo is not built yet\nhint:  npm run build\n");
  process.exitCode = 1;
}
