import { existsSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { openDatabase } from "./level-log.js";

function emptyDirectory(): string {
  const path = mkdtempSync(join(tmpdir(), "corvo-level-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  return path;
}

test.runIf(existsSync("/dev/full"))("a full disk that keeps LevelDB from opening is not damage", async () => {
  const levelPath = emptyDirectory();
  symlinkSync("/dev/full", join(levelPath, "MANIFEST-000001"));
  await expect(openDatabase({ levelPath }, true)).rejects.toMatchObject({ name: "Error", code: "ENOSPC" });
});

test("a file that LevelDB cannot understand is damage", async () => {
  const levelPath = emptyDirectory();
  writeFileSync(join(levelPath, "CURRENT"), "garbage");
  await expect(openDatabase({ levelPath }, false)).rejects.toMatchObject({ name: "LogDamaged" });
});
