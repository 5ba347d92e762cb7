// npm run release: from a commit to packages on npm and PyPI and tags for Go.
import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { main, root, run } from "./lib.mjs";
import { readJson } from "./pack/sbom.mjs";
import { findUnprovenParts, readRecords } from "./proof-records.mjs";
import { lineOf, runAll, stepsOf, tagsOf } from "./release-steps.mjs";

const help = `Publishes a version. It writes the version into every file, records the API for \`npm run lint\`, builds and tests the
packages, commits and tags, uploads the packages to npm and PyPI, and pushes the commit with the tags of the Go modules.

Every part of \`npm run prove\` must have passed its latest long run.
Without --publish, it only prints the commands that it would run.

Usage: npm run release -- [flags]

Examples:
  npm run release -- --version 0.5.0
  npm run release -- --version 0.5.0 --publish

  --version X.Y.Z   the new version (default: that of package.json)
  --publish         run the commands; needs \`npm login\`, twine with a PyPI token, and permission to push
  --remote NAME     where the commit and the tags go (default: origin)
  -h, --help        this text
`;

const folder = ".cache/release";
const current = readJson("package.json").version;
const git = (...args) => execFileSync("git", args, { cwd: root, encoding: "utf8" }).trim();

/** Why this version cannot be released from this checkout. */
function obstacles(version) {
  const taken = git("tag", "--list", ...tagsOf(version));
  const unproven = findUnprovenParts(readRecords());
  return [
    ...(git("status", "--porcelain") === "" ? [] : ["the checkout has changes that are not committed"]),
    ...(taken === "" ? [] : [`these tags exist already: ${taken.replaceAll("\n", ", ")}`]),
    ...(unproven.length === 0 ? [] : [`some proofs have no recorded pass: run npm run prove -- ${unproven.join(" ")}`]),
  ];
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
