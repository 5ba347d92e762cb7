// The Raft core is etcd's raft, compiled from packages/raft/core to WebAssembly. Like the generated code, the result is
// committed (core.wasm.gz), so that starting Corvo needs no Go. The build is reproducible, and a system test repeats it.
//
// After changing the Go sources, run `tools/node tools/raft-core.mjs`. It runs etcd's own test suite, rebuilds the
// core, and records in build.json what it was built from.
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { gunzipSync, gzipSync } from "node:zlib";
import { runUpstream } from "../packages/raft/core/run-upstream.mjs";
import { goEnvironment, requireGo } from "./toolchain.mjs";

const folder = fileURLToPath(new URL("../packages/raft/core/", import.meta.url));
const wasmFile = join(folder, "../core.wasm");
const packedFile = join(folder, "core.wasm.gz");
const recordFile = join(folder, "build.json");
const buildArguments = ["build", "-trimpath", "-buildvcs=false", "-buildmode=c-shared", "-ldflags=-s -w"];
const remedy = "If you changed the core on purpose, rebuild it with: tools/node tools/raft-core.mjs";

/** Writes packages/raft/core.wasm from the committed file, unless it is up to date. */
export function unpackCore() {
  if (existsSync(wasmFile) && statSync(wasmFile).mtimeMs >= statSync(packedFile).mtimeMs) return;
  writeFileSync(wasmFile, committedCore());
}

/** Throws unless the committed core and its sources are those that build.json records. This needs no Go. */
export function checkCoreHashes() {
  const record = readRecord();
  if (record.sources !== hashSources() || record.core !== sha256(committedCore()))
    throw new Error(`The Raft core or its sources differ from packages/raft/core/build.json. ${remedy}`);
}

/** The Go release that built the committed core. No other release produces the same bytes. */
export const coreToolchain = () => readRecord().toolchain;

/** Compiles the sources, and throws unless the result is the committed core. */
export function checkCoreReproduces() {
  if (!compile().equals(committedCore()))
    throw new Error(`The sources of the Raft core do not compile to the committed core.wasm.gz. ${remedy}`);
}

function rebuildCore() {
  const toolchain = requireGo();
  runUpstream();
  const core = compile();
  writeFileSync(packedFile, gzipSync(core, { level: 9 }));
  writeFileSync(recordFile, `${JSON.stringify({ toolchain, sources: hashSources(), core: sha256(core) }, null, 2)}\n`);
  unpackCore();
}

function compile() {
  const temporary = mkdtempSync(join(tmpdir(), "corvo-raft-core-"));
  try {
    const output = join(temporary, "core.wasm");
    execFileSync("go", [...buildArguments, "-o", output, "."], { cwd: folder, env: goEnvironment(), stdio: "inherit" });
    return readFileSync(output);
  } finally {
    rmSync(temporary, { recursive: true });
  }
}

function hashSources() {
  const hash = createHash("sha256").update(buildArguments.join(" "));
  for (const name of readdirSync(folder).sort())
    if (/\.go$|^go\.(mod|sum)$/.test(name)) hash.update(`\0${name}\0`).update(readFileSync(join(folder, name)));
  return hash.digest("hex");
}

const readRecord = () => JSON.parse(readFileSync(recordFile, "utf8"));
const committedCore = () => gunzipSync(readFileSync(packedFile));
const sha256 = (bytes) => createHash("sha256").update(bytes).digest("hex");

if (process.argv[1] === fileURLToPath(import.meta.url)) rebuildCore();
