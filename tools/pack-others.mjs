// Packages of the SDKs for Python and Go.
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { prepare as preparePython } from "../sdks/python/environment.mjs";
import { root, run } from "./lib.mjs";
import { component, contentsOf, readJson, writeJson } from "./sbom.mjs";
import { findGo, requirePython } from "./toolchain.mjs";

const { version } = readJson("package.json");
const goArchive = `corvo-go-${version}`;

/** Wheel and source archive of `corvo-sdk`. */
export async function packPython(folder) {
  requirePython("packing the Python SDK");
  const python = await preparePython();
  await staged(async (stage) => {
    // Files that git ignores, such as logs or secrets, must not be published.
    const filter = (path) =>
      statSync(path).isDirectory()
        ? !/\/(__pycache__|\.[^/]+)$/.test(path)
        : /(\.(pyi?|toml|md|txt|typed)|LICENSE)$/.test(path);
    cpSync(join(root, "sdks/python"), stage, { recursive: true, dereference: true, filter });
    writeJson(join(stage, "sbom.cdx.json"), contentsOf({ name: "corvo-sdk", version }, pythonComponents()));
    const project = join(stage, "pyproject.toml");
    const wheel = "[tool.hatch.build.targets.wheel]\n";
    writeFileSync(project, readFileSync(project, "utf8").replace(wheel, `${wheel}sbom-files = ["sbom.cdx.json"]\n`));
    await run(python, ["-m", "build", "--no-isolation", "--outdir", folder, "."], { cwd: stage, stdio: "ignore" });
  });
}

/** The oldest versions that are supported: tests run with them. */
function pythonComponents() {
  const needed = /^dependencies = \[(.*?)^\]/ms.exec(readFileSync(join(root, "sdks/python/pyproject.toml"), "utf8"))[1];
  return [...needed.matchAll(/"([\w-]+)>=([\d.]+)/g)].map(([, name, oldest]) => component("pypi", name, oldest));
}

/** The modules in one archive, at the same places as here. `go get` needs the tags of `npm run release` instead. */
export async function packGo(folder) {
  if (findGo() === undefined) throw new Error("packing the Go SDK needs Go: install it from https://go.dev/dl/");
  await staged(async (stage) => {
    const top = join(stage, goArchive);
    const filter = (path) => !path.endsWith(".test.ts");
    for (const path of ["sdks/go", "gen/go", "gen/go.mod", "gen/go.sum", "gen/LICENSE", "LICENSE"])
      cpSync(join(root, path), join(top, path), { recursive: true, filter });
    writeJson(join(top, "sbom.cdx.json"), contentsOf({ name: "corvo.dev/corvo", version }, goComponents()));
    await run("tar", ["-czf", join(folder, `${goArchive}.tar.gz`), "-C", stage, goArchive]);
  });
}

function goComponents() {
  const format = "{{if not .Main}}{{.Path}} {{.Version}}{{end}}";
  const all = execFileSync("go", ["list", "-m", "-f", format, "all"], { cwd: join(root, "sdks/go"), encoding: "utf8" });
  const lines = all.split("\n").filter((line) => line !== "");
  return lines.map((line) => component("golang", ...line.split(" ")));
}

async function staged(fill) {
  const stage = mkdtempSync(join(tmpdir(), "corvo-pack-"));
  try {
    await fill(stage);
  } finally {
    rmSync(stage, { recursive: true, force: true });
  }
}
