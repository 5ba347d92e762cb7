#!/usr/bin/env node
// Runs generated programs with one SDK, and shows the smallest of those that go wrong. It needs a build. See README.md.
//   npx node conformance/sdks/differential/run.mjs [--driver go] [--helper] [--seed FIRST] [--programs N] [--repeat N]
//     [--show N] [--patience SECONDS] [-v]
import "../../../tools/typescript-loader.mjs";

const { main } = await import("./main.ts");
process.exitCode = await main(process.argv.slice(2));
