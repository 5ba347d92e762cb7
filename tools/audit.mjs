// npm run audit: looks for known vulnerabilities in the dependencies of everything that Corvo publishes. The result
// changes without a commit, so this runs every night instead of in CI.
import { join } from "node:path";
import { main, root, run, step } from "./lib.mjs";
import { requireGo, requirePython } from "./toolchain.mjs";

const help = `Looks for known vulnerabilities in Corvo's dependencies with npm audit, govulncheck and pip-audit.
They need to reach their advisory databases. The exit code is 1 if one of them finds a vulnerability or cannot run.

Usage: npm run audit -- [--help]
`;

const tools = join(root, "node_modules/.cache/audit");
const govulncheck = (folder, env) => run(join(tools, "bin/govulncheck"), ["-C", folder, "./..."], { env });

const audits = {
  "the npm packages": () => run("npm", ["audit"]),
  "the Go SDK": () => govulncheck("sdks/go"),
  "the Go SDK's OpenTelemetry module": () => govulncheck("sdks/go/corvootel"),
  "the generated Go code": () => govulncheck("gen"),
  "the Raft core": () => govulncheck("packages/raft/core", { GOOS: "wasip1", GOARCH: "wasm" }),
  "the Python SDK": () => run(join(tools, "bin/pip-audit"), ["--strict", "sdks/python"]),
};

async function installAuditors() {
  requirePython("npm run audit");
  requireGo();
  await run("python3", ["-m", "venv", tools]);
  await run(join(tools, "bin/pip"), ["install", "--quiet", "--disable-pip-version-check", "pip-audit==2.10.1"]);
  await run("go", ["install", "golang.org/x/vuln/cmd/govulncheck@v1.11.0"], { env: { GOBIN: join(tools, "bin") } });
}

main(
  async () => {
    await step("install govulncheck and pip-audit", installAuditors);
    const failed = [];
    for (const [name, audit] of Object.entries(audits))
      await step(`audit ${name}`, audit).catch(() => failed.push(name));
    if (failed.length > 0) throw new Error(`These audits failed: ${failed.join(", ")}.`);
  },
  { help, options: {} },
);
