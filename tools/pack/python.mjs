// Builds the packages for PyPI: `corvo-sdk`, and `corvo-server` with the executable.
import { createHash } from "node:crypto";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { zipSync } from "fflate";
import { oldestDependencies, prepare as preparePython } from "../../sdks/python/environment.mjs";
import { root, run } from "../lib.mjs";
import { requirePython } from "../toolchain.mjs";
import { executableFiles } from "./executable.mjs";
import { platforms } from "./platforms.mjs";
import { packedReadme } from "./readme.mjs";
import { component, contentsOf, version } from "./sbom.mjs";
import { staged } from "./stage.mjs";

/** Writes the wheel and the source archive of `corvo-sdk`. */
export async function packPython(folder) {
  requirePython("packing the Python SDK");
  const python = await preparePython();
  const project = readFileSync(join(root, "sdks/python/pyproject.toml"), "utf8");
  const dependencies = oldestDependencies().map(([name, oldest]) => component("pypi", name, oldest));
  await staged(async (stage) => {
    // Files that git ignores, such as logs or secrets, must not be published.
    stage.copy("sdks/python", ".", (path) =>
      statSync(path).isDirectory()
        ? !/\/(__pycache__|\.[^/]+)$/.test(path)
        : /(\.(pyi?|toml|md|txt|typed)|LICENSE)$/.test(path),
    );
    stage.write("README.md", packedReadme("sdks/python/README.md"));
    stage.write("sbom.cdx.json", contentsOf({ name: "corvo-sdk", version }, dependencies));
    const wheel = "[tool.hatch.build.targets.wheel]\n";
    stage.write("pyproject.toml", project.replace(wheel, `${wheel}sbom-files = ["sbom.cdx.json"]\n`));
    await run(python, ["-m", "hatchling", "build", "--directory", folder], { cwd: stage.folder, stdio: "ignore" });
  });
}

/**
 * Writes the wheel of `corvo-server` with the executable from `folder`. It has no Python code: pip copies the
 * executable into the environment's `bin` folder. See https://packaging.python.org/specifications/binary-distribution-format/.
 */
export function packServerWheel(folder, level, platform) {
  const tag = `py3-none-${platforms[platform].wheel}`;
  const name = `corvo_server-${version}`;
  const read = (file) => readFileSync(join(folder, file));
  const script = `${name}.data/scripts/corvo`;
  const metadata = `Metadata-Version: 2.4
Name: corvo-server
Version: ${version}
Summary: The server, dashboard and command line of Corvo, a durable job queue
License-Expression: Apache-2.0
License-File: LICENSES.txt
Description-Content-Type: text/markdown

${readFileSync(join(root, "packages/cli/PACKAGE.md"), "utf8")}`;
  const files = {
    [script]: read(executableFiles.program),
    [`${name}.dist-info/licenses/LICENSES.txt`]: read(executableFiles.licences),
    [`${name}.dist-info/sboms/sbom.cdx.json`]: read(executableFiles.sbom),
    [`${name}.dist-info/METADATA`]: Buffer.from(metadata),
    [`${name}.dist-info/WHEEL`]: Buffer.from(
      `Wheel-Version: 1.0\nGenerator: corvo\nRoot-Is-Purelib: false\nTag: ${tag}\n`,
    ),
  };
  const record = Object.entries(files).map(
    ([path, bytes]) => `${path},sha256=${createHash("sha256").update(bytes).digest("base64url")},${bytes.length}\n`,
  );
  files[`${name}.dist-info/RECORD`] = Buffer.from(`${record.join("")}${name}.dist-info/RECORD,,\n`);
  const unixMode = (path) => ({ os: 3, attrs: (path === script ? 0o100755 : 0o100644) * 2 ** 16 });
  const entries = Object.entries(files).map(([path, bytes]) => [path, [bytes, unixMode(path)]]);
  writeFileSync(join(folder, `${name}-${tag}.whl`), zipSync(Object.fromEntries(entries), { level }));
}
