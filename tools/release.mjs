// npm run release: from a commit to packages on npm and PyPI and tags for Go.
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { main, root, run } from "./lib.mjs";
import { filesOf, lineOf, runAll, stepsOf, tagsOf } from "./release-steps.mjs";
import { readJson } from "./sbom.mjs";

const help = `Publishes a version: writes it everywhere, records its API for \`npm run lint\`, packs and tries the packages, commits, tags,
uploads to npm and PyPI, and pushes the commit with the tags of the Go modules.

Without --publish it is a dry run: it builds and packs the checkout as it is, and prints the commands. It commits, tags and uploads nothing.

Usage: npm run release -- [flags]

Examples:
  npm run release -- --version 0.5.0
  npm run release -- --version 0.5.0 --publish

  --version X.Y.Z   the new version (default: that of package.json)
  --publish         really do it; needs \`npm login\`, twine with a token of PyPI, and the right to push
  --remote NAME     where the commit and the tags go (default: origin)
  -h, --help        this text
`;

const folder = ".cache/release";
const current = readJson("package.json").version;
const git = (...args) => execFileSync("git", args, { cwd: root, encoding: "utf8" }).trim();

/** Why this version cannot be released from this checkout. */
function obstacles(version) {
  const taken = git("tag", "--list", ...tagsOf(version));
  return [
    ...(git("status", "--porcelain") === "" ? [] : ["the checkout has changes that are not committed"]),
    ...(taken === "" ? [] : [`these tags exist already: ${taken.replaceAll("\n", ", ")}`]),
  ];
}

/** Packing must make the files that the commands name. */
async function checkPackages() {
  const to = mkdtempSync(join(tmpdir(), "corvo-release-"));
  try {
    await run(process.execPath, ["tools/pack.mjs", "--to", to], { stdio: ["ignore", process.stderr, process.stderr] });
    const { npm, pypi } = filesOf(current);
    const missing = [...npm, ...pypi].filter((file) => !existsSync(join(to, file)));
    if (missing.length > 0) throw new Error(`npm run pack did not make ${missing.join(", ")}`);
  } finally {
    rmSync(to, { recursive: true, force: true });
  }
}

main(
  async ({ version, publish, remote }) => {
    // From 2.0.0 on, Go needs other paths of modules. PyPI and npm spell prereleases differently.
    if (!/^[01](\.(0|[1-9]\d*)){2}$/.test(version))
      throw new Error(`--version "${version}" must be three numbers like 0.5.0, and below 2.0.0`);
    const steps = stepsOf(version, folder, remote);
    const found = obstacles(version);
    if (publish) {
      if (found.length > 0) throw new Error(found.join("; "));
      rmSync(join(root, folder), { recursive: true, force: true });
      return runAll(Object.values(steps).flat(), run);
    }
    await checkPackages();
    for (const [name, commands] of Object.entries(steps))
      console.log([`# ${name}`, ...commands.map(lineOf)].join("\n"));
    for (const obstacle of found) console.error(`warning: ${obstacle}`);
    console.error("This was a dry run. Add --publish to run these commands.");
  },
  {
    help,
    options: {
      version: { type: "string", default: current },
      publish: { type: "boolean" },
      remote: { type: "string", default: "origin" },
    },
  },
);
