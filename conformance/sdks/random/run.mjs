#!/usr/bin/env node
// Runs random workflows with one SDK, and shows the shortest of those that go wrong. It needs a build. See README.md.
//   npx node conformance/sdks/random/run.mjs [--driver go] [--seed FIRST] [--programs N] [--repeat N] [--force-replay]
//     [--plant NAME] [--patience SECONDS] [-v]
import "../../../tools/typescript-loader.mjs";

const { main } = await import("./main.ts");
process.exitCode = await main(process.argv.slice(2));
