import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it } from "vitest";
import { cleanUps } from "../../server/test/clean-up.js";
import { available } from "../../tools/testing/available.js";
import { root, run, works } from "./programs.js";

it("systemd knows every setting of the unit", async ({ skip }) => {
  if (!available("systemd-analyze", await works("systemd-analyze", "--version"))) skip();
  const folder = mkdtempSync(join(tmpdir(), "corvo-systemd-"));
  cleanUps.push(() => rmSync(folder, { recursive: true, force: true }));
  const unit = join(folder, "corvo.service");
  const text = readFileSync(join(root, "deploy/systemd/corvo.service"), "utf8");
  writeFileSync(unit, text.replace("/usr/local/bin/corvo", join(root, "bin/corvo")));
  // An unknown setting is only a warning for systemd.
  const { stderr } = await run("systemd-analyze", ["verify", unit]);
  expect(stderr).toBe("");
});
