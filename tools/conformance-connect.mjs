#!/usr/bin/env node
// Runs connectrpc's conformance suite in server mode.
//   node tools/conformance-connect.mjs [--lane fast|slow|both] [--slice] [-- further flags of the runner]
// fast: the native path, slow: connect-node. --slice: a selection of cases for an ordinary run. Needs Go for
// the runner, which is stored in node_modules/.cache.
import { execFileSync, spawn } from "node:child_process";
import { existsSync, mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { build } from "esbuild";
import { goTestEnvironment, requireGo } from "./toolchain.mjs";

const version = "v1.0.7";
const moduleName = "connectrpc.com/conformance";
const root = fileURLToPath(new URL("..", import.meta.url));
const cache = join(root, "node_modules", ".cache", `connectconformance-${version}`);
const runner = join(cache, "connectconformance");
const descriptors = join(cache, "descriptors.binpb");
const server = join(cache, "server.mjs");

/** Selected cases: each stream type over each protocol, and one sample of JSON, gzip, limits, timeouts and unusual input. */
const plain = "Codec:CODEC_PROTO/Compression:COMPRESSION_IDENTITY/**";
const slice = [
  `Basic/HTTPVersion:2/*/${plain}`,
  "Basic/HTTPVersion:1/Protocol:PROTOCOL_CONNECT/Codec:CODEC_JSON/Compression:COMPRESSION_GZIP/**",
  "Server Message Size/HTTPVersion:2/Protocol:PROTOCOL_GRPC/**",
  `Timeouts/HTTPVersion:2/Protocol:PROTOCOL_GRPC/${plain}`,
  "Connect Unexpected Requests/HTTPVersion:1/**",
  "gRPC Unexpected Requests/**",
  "Unexpected Requests/HTTPVersion:2/Protocol:PROTOCOL_CONNECT/**",
];

const split = process.argv.indexOf("--");
const own = split === -1 ? process.argv.slice(2) : process.argv.slice(2, split);
const passed = split === -1 ? [] : process.argv.slice(split + 1);
const { values } = parseArgs({
  args: own,
  options: { lane: { type: "string", default: "both" }, slice: { type: "boolean", default: false } },
});
if (!["fast", "slow", "both"].includes(values.lane)) fail(`--lane must be fast, slow or both, not ${values.lane}`);

function fail(text) {
  console.error(text);
  process.exit(1);
}

function prepare() {
  mkdirSync(cache, { recursive: true });
  if (!existsSync(runner) || !existsSync(descriptors)) {
    requireGo();
    console.log(`building the conformance runner ${version} (once, about two minutes)`);
    execFileSync("go", ["install", `${moduleName}/cmd/connectconformance@${version}`], {
      env: { ...process.env, ...goTestEnvironment, GOBIN: cache },
      stdio: ["ignore", "inherit", "inherit"],
    });
    const { Dir } = JSON.parse(
      execFileSync("go", ["mod", "download", "-json", `${moduleName}@${version}`], { encoding: "utf8", cwd: cache }),
    );
    const temporary = `${descriptors}.${process.pid}.binpb`;
    execFileSync(join(root, "node_modules", ".bin", "buf"), ["build", "--as-file-descriptor-set", "-o", temporary], {
      cwd: join(Dir, "proto"),
      stdio: ["ignore", "inherit", "inherit"],
    });
    renameSync(temporary, descriptors);
  }
  return build({
    entryPoints: [join(root, "conformance", "src", "connect", "server.ts")],
    outfile: server,
    bundle: true,
    platform: "node",
    format: "esm",
    target: "node26",
    logLevel: "warning",
    alias: { "@corvo/transport": join(root, "packages", "transport", "src", "index.ts") },
    plugins: [
      {
        name: "generated",
        setup(b) {
          b.onResolve({ filter: /^@corvo\/gen\// }, ({ path }) => ({
            path: join(root, "gen", "ts", "src", path.slice("@corvo/gen/".length).replace(/\.js$/, ".ts")),
          }));
        },
      },
    ],
    external: ["@bufbuild/*", "@connectrpc/*"],
  });
}

function run(lane) {
  const flags = [
    "--conf",
    join(root, "conformance", "connect.yaml"),
    "--mode",
    "server",
    "-p",
    "4",
    "--max-servers",
    "2",
  ];
  if (values.slice) for (const pattern of slice) flags.push("--run", pattern);
  const started = Date.now();
  console.log(`${lane} lane`);
  return new Promise((resolve) => {
    const child = spawn(runner, [...flags, ...passed, "--", process.execPath, server, descriptors, lane], {
      stdio: ["ignore", "inherit", "inherit"],
    });
    child.on("exit", (code) => {
      console.log(
        `${lane} lane: ${code === 0 ? "passed" : "FAILED"} in ${((Date.now() - started) / 1000).toFixed(1)} s`,
      );
      resolve(code === 0);
    });
  });
}

await prepare();
let passedAll = true;
for (const lane of values.lane === "both" ? ["fast", "slow"] : [values.lane])
  passedAll = (await run(lane)) && passedAll;
process.exit(passedAll ? 0 : 1);
