// Runs the launcher of the npm package with a shell script in place of the platform's executable.
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const platformPackage = `@corvo/cli-${process.platform}-${process.arch}`;

function launch(version: string, mode: number) {
  const folder = mkdtempSync(join(tmpdir(), "corvo-launcher-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const [cli, platform] = ["@corvo/cli", platformPackage].map((name) => join(folder, "node_modules", name));
  cpSync(new URL("../install", import.meta.url), cli, { recursive: true });
  writeFileSync(join(cli, "package.json"), JSON.stringify({ version: "0.5.0" }));
  mkdirSync(platform);
  writeFileSync(join(platform, "package.json"), JSON.stringify({ version }));
  writeFileSync(join(platform, "corvo"), "#!/bin/sh\necho ran\n", { mode });
  const program = 'require("@corvo/cli/launcher.cjs")("corvo")';
  const { status, stdout, stderr } = spawnSync(process.execPath, ["-e", program], { cwd: folder, encoding: "utf8" });
  return `${status} ${stdout}${stderr}`;
}

test.runIf(process.platform === "linux").each([
  ["an executable of its own version runs", "0.5.0", 0o755, /^0 ran\n$/],
  [
    "another version is rejected",
    "0.4.0",
    0o755,
    /^1 error: @corvo\/cli has version 0.5.0, but .* 0.4.0.\nhint: .*\n$/,
  ],
  ["a file that is not executable is explained", "0.5.0", 0o644, /^1 error: Cannot start .*\nhint: .*chmod.*\n$/],
])("%s", (_, version, mode, output) => {
  expect(launch(version, mode)).toMatch(output);
});
