// Tests that `corvo cluster recover` rejects unsuitable data directories and leaves their data intact.

import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { recoverCluster } from "./continuous/commands.js";
import { staging } from "./restore.js";

it.each([true, false])("leaves the data of an interrupted recovery alone (examine: %s)", async (examine) => {
  const root = mkdtempSync(join(tmpdir(), "corvo-recover-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, staging, "before"), { recursive: true });
  for (const file of ["identity", `${staging}/ready`]) writeFileSync(join(root, file), "");
  await expect(recoverCluster(root, { examine })).rejects.toThrow("Start the server");
  expect(existsSync(join(root, staging, "before"))).toBe(true);
});

it("refuses the directory of one shard before it reads anything", async () => {
  await expect(recoverCluster("/data/corvo/shard-00", { examine: true })).rejects.toThrow(
    "Use the whole directory: /data/corvo",
  );
});

it("explains damaged data, and leaves no staging directory", async () => {
  const root = mkdtempSync(join(tmpdir(), "corvo-recover-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  writeFileSync(join(root, "identity"), "not an identity");
  await expect(recoverCluster(root, { examine: true })).rejects.toMatchObject({
    name: "RecoveryFailed",
    message: expect.stringContaining("identity"),
    hint: expect.stringContaining("recover from another node"),
  });
  expect(existsSync(join(root, staging))).toBe(false);
});
