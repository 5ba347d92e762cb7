#!/usr/bin/env node
// Plays the cases of this folder with the drivers of the SDKs and with single calls of each protocol. Needs a build.
//   npx node conformance/sdks/run.mjs [--driver go,python] [-t TEXT]... [-v] [--cluster] [--shards N] [--json FILE] [--plant NAME]
//     [--http1] [--slow] [--patience SECONDS]
import "../../tools/typescript-loader.mjs";

const { main } = await import("./main.ts");
process.exitCode = await main(process.argv.slice(2));
