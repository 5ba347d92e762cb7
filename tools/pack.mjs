// npm run pack: what users install.
import { mkdirSync } from "node:fs";
import { resolve } from "node:path";
import { ensureBuilt, main, root, step } from "./lib.mjs";

const help = `Packs what users install: for npm @corvo/sdk, @corvo/testing and @corvo/cli with the server, wheel and
source archive of the Python SDK, and the modules of the Go SDK. Each has its licence and a list of what it consists of
(sbom.cdx.json).

Usage: npm run pack -- [flags]

Examples:
  npm run pack
  npm run pack -- --only sdk --to /tmp/corvo && cd "$(mktemp -d)" && npm install /tmp/corvo/corvo-sdk-*.tgz

  --to FOLDER    where the packages go (default: .cache/packages)
  --only NAME    one of them: sdk (for TypeScript), cli, testing, python or go
  --try          then installs all in empty folders, starts the packed server, and runs the first program of each README
  -h, --help     this text
`;

const names = {
  sdk: "the TypeScript SDK",
  cli: "the command line and the server",
  testing: "the server for tests in TypeScript",
  python: "the Python SDK",
  go: "the Go SDK",
};

main(
  async ({ to, only, try: tries }) => {
    if (only !== undefined && !(only in names))
      throw new Error(`--only "${only}" is none of ${Object.keys(names).join(", ")}`);
    if (only !== undefined && tries) throw new Error("--try needs all packages: leave out --only");
    await ensureBuilt();
    const { packCli, packSdk, packTesting } = await import("./pack-npm.mjs");
    const { packGo, packPython } = await import("./pack-others.mjs");
    const folder = resolve(root, to);
    mkdirSync(folder, { recursive: true });
    const pack = { sdk: packSdk, cli: packCli, testing: packTesting, python: packPython, go: packGo };
    for (const name of only ? [only] : Object.keys(names)) await step(`pack ${names[name]}`, () => pack[name](folder));
    if (tries) await (await import("./pack-try.mjs")).tryPackages(folder);
  },
  {
    help,
    options: { to: { type: "string", default: ".cache/packages" }, only: { type: "string" }, try: { type: "boolean" } },
  },
);
