import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";

const compiled = new URL("../dist/system/node-io.js", import.meta.url).href;

/** A limit of the file size gives the same short write as a full disk. */
function withSmallFiles(statement: string) {
  const cwd = mkdtempSync(join(tmpdir(), "corvo-short-write-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const program = `const io = (await import("${compiled}")).nodeIo(), bytes = new Uint8Array(5000); ${statement}`;
  const script = 'ulimit -f 1; exec "$0" --input-type=module -e "$1" > output';
  return { cwd, ...spawnSync("sh", ["-c", script, process.execPath, program], { cwd, encoding: "utf8" }) };
}

it("a download of which the disk takes only a part fails, and leaves no file", () => {
  const { cwd, status, stderr } = withSmallFiles('await io.receive("backup", [bytes])');
  expect([status, stderr, existsSync(join(cwd, "backup"))]).toEqual([1, expect.stringContaining("EFBIG"), false]);
});

it("so does output to a file", () => {
  const { status, stderr } = withSmallFiles("io.stdout(bytes)");
  expect([status, stderr]).toEqual([1, expect.stringContaining("standard output cannot be written")]);
});
