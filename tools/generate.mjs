// Generates gen/, the SDKs' administrative calls and the API reference from proto/:
// `node tools/generate.mjs [target…] [--check]`. The targets are listed below, and the default is all of them.
// --check generates into a temporary directory and compares. It changes nothing and exits with 1 if there are
// differences. If a toolchain is missing, the committed code stays, with a warning. With CI=true or an explicit target,
// this is an error.
//
// Installing the plugins for Go and Python takes longer than all the rest. So generating these targets records a hash
// of their inputs and their output in gen/hashes, and --check skips a target whose hash is still the same.
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { npmTool } from "./npm-tool.mjs";
import { goTestEnvironment, rareGarbageCollection } from "./toolchain.mjs";

const root = fileURLToPath(new URL("..", import.meta.url));
const venv = join(root, "node_modules/.cache/protogen-venv");
const venvBin = join(venv, process.platform === "win32" ? "Scripts" : "bin");
/** Buf starts about twenty Node processes for our plugins, which all load the same large libraries. */
const compileCache = { NODE_COMPILE_CACHE: join(root, "node_modules/.cache/compiled") };

/**
 * Requirements of each target, and the directories that `clean: true` in its template empties. They must not contain
 * hand-written files. `plugins` lists the files in tools/protogen that determine the plugins of a target with a hash.
 * A target without a `folder` writes single files next to hand-written code. A template that is not YAML is a program.
 */
const targets = {
  proto: { template: "tools/protogen/follow-up-options.ts", prepare: () => undefined },
  ts: { template: "buf.gen.yaml", folder: "gen/ts/src", prepare: () => undefined },
  go: {
    template: "tools/protogen/buf.gen.go.yaml",
    folder: "gen/go",
    prepare: prepareGo,
    plugins: ["go.mod", "go.sum", "grpcgo"],
  },
  python: {
    template: "tools/protogen/buf.gen.python.yaml",
    folder: "gen/python",
    prepare: preparePython,
    plugins: ["requirements.txt", "protoc_gen_grpc_python.py", "protoc-gen-python-imports.ts"],
  },
  openapi: { template: "tools/protogen/buf.gen.openapi.yaml", folder: "gen/openapi", prepare: () => undefined },
  reference: {
    template: "tools/protogen/buf.gen.reference.yaml",
    folder: "docs/reference/api",
    prepare: () => undefined,
  },
  access: { template: "tools/protogen/buf.gen.access.yaml", folder: "gen/access", prepare: () => undefined },
  sdks: { template: "tools/protogen/buf.gen.sdks.yaml", prepare: () => undefined },
  sync: { template: "tools/protogen/sync_methods.py", prepare: findPython },
};

const named = process.argv.slice(2).filter((word) => word !== "--check");
const check = process.argv.includes("--check");
const wrong = named.filter((name) => !(name in targets));
if (wrong.length > 0) stop(`unknown target ${wrong.join(", ")}; there are ${Object.keys(targets).join(", ")}`);

let failed = false;
for (const [name, target] of Object.entries(targets)) {
  if (named.length > 0 && !named.includes(name)) continue;
  if (!existsSync(join(root, target.template)) && !named.includes(name)) continue;
  if (check && isUnchanged(name, target)) {
    console.log(`${name}: ${target.folder} is up to date, because its recorded hash still matches`);
    continue;
  }
  const missing = existsSync(join(root, target.template)) ? target.prepare() : `${target.template} is not there`;
  if (missing !== undefined) {
    const must = process.env.CI === "true" || named.includes(name);
    console.error(`${name}: ${missing}${must ? "" : "; the committed code stays"}`);
    failed ||= must;
  } else if (!(check ? compare(name, target) : generate(target.template))) {
    failed = true;
  } else {
    if (!check && target.plugins) writeFileSync(hashFile(name), `${fingerprint(target)}\n`);
    console.log(`${name}: ${target.folder ?? "the generated code"} ${check ? "is up to date" : "written"}`);
  }
}
process.exit(failed ? 1 : 0);

function generate(template, out = ".") {
  if (template.endsWith(".py")) return run("python3", [template, out]).ok;
  if (template.endsWith(".ts")) return run(process.execPath, [template, out]).ok;
  return run("buf", ["generate", "--template", template, "-o", out]).ok;
}

function compare(name, { template, folder }) {
  const temporary = mkdtempSync(join(tmpdir(), "corvo-generate-"));
  try {
    if (!generate(template, temporary)) return false;
    const files = () => readdirSync(temporary, { recursive: true }).filter((path) => /\.\w+$/.test(path));
    const results = (folder ? [folder] : files()).map((path) => {
      const { ok, output } = run("git", ["diff", "--no-index", "--stat", join(temporary, path), path], true);
      if (!ok) console.error(`${name}: ${path} is out of date; run \`npm run generate\`\n${output}`);
      return ok;
    });
    return results.every(Boolean);
  } finally {
    rmSync(temporary, { recursive: true });
  }
}

/** Hashes the versions of the compilers, the protos, the template, the plugins and the output of a target. */
function fingerprint({ template, folder, plugins }) {
  const { devDependencies } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const versions = ["@bufbuild/buf", "protoc", "google-proto-files"].map((name) => devDependencies[name]);
  const hash = createHash("sha256").update(`${versions}`);
  for (const path of ["proto", "buf.yaml", template, ...plugins.map((name) => `tools/protogen/${name}`), folder])
    addTo(hash, path);
  return hash.digest("hex");
}

function addTo(hash, path) {
  const full = join(root, path);
  if (!existsSync(full)) return;
  if (statSync(full).isDirectory()) for (const name of readdirSync(full).sort()) addTo(hash, join(path, name));
  else hash.update(`${path}\0`).update(createHash("sha256").update(readFileSync(full)).digest());
}

function hashFile(name) {
  return join(root, "gen/hashes", name);
}

/** After a merge, the file can have the hashes of both sides (see .gitattributes). */
function isUnchanged(name, target) {
  return target.plugins !== undefined && readFileSync(hashFile(name), "utf8").includes(fingerprint(target));
}

/** What is missing. Undefined: Go and the plugins are there. */
function prepareGo() {
  if (!run("go", ["version"], true).ok) return "Go is not installed";
  return run("go", ["-C", "tools/protogen", "mod", "download"], true).ok
    ? undefined
    : "the Go plugins cannot be downloaded";
}

function findPython() {
  return run("python3", ["--version"], true).ok ? undefined : "Python is not installed";
}

/** Rebuilds the virtual environment if requirements.txt changed. */
function preparePython() {
  if (!run("python3", ["--version"], true).ok) return "Python is not installed";
  try {
    npmTool("protoc", "25.9.0"); // See tools/protogen/buf.gen.python.yaml.
  } catch (error) {
    return `protoc cannot be installed\n${error.message}`;
  }
  const wanted = createHash("sha256")
    .update(readFileSync(join(root, "tools/protogen/requirements.txt")))
    .digest("hex");
  const stamp = join(venv, "requirements.sha256");
  if (existsSync(stamp) && readFileSync(stamp, "utf8") === wanted) return undefined;
  rmSync(venv, { recursive: true, force: true });
  if (!run("python3", ["-m", "venv", venv], true).ok) return "python3 -m venv does not work";
  const { ok, output } = run(
    join(venvBin, "pip"),
    ["install", "--quiet", "--disable-pip-version-check", "-r", "tools/protogen/requirements.txt"],
    true,
  );
  if (!ok) return `the Python plugins cannot be installed\n${output}`;
  writeFileSync(stamp, wanted);
  return undefined;
}

/** Runs in the root, with the project's own programs first in PATH. */
function run(command, args, quiet = false) {
  const path = [join(root, "node_modules/.bin"), venvBin, process.env.PATH].join(delimiter);
  const { status, stdout, stderr, error } = spawnSync(command, args, {
    cwd: root,
    env: { ...process.env, ...goTestEnvironment, ...rareGarbageCollection, ...compileCache, PATH: path },
    encoding: "utf8",
    stdio: quiet ? "pipe" : ["ignore", "inherit", "inherit"],
  });
  return { ok: error === undefined && status === 0, output: `${stdout ?? ""}${stderr ?? ""}` };
}

function stop(text) {
  console.error(text);
  process.exit(2);
}
