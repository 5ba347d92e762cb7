// Checks, without building anything, that upgrade.proof.test.ts can still find the last release and apply its patches.
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { engineLevel } from "@corvo/protocol";
import { expect, test } from "vitest";
import { temporaryDirectory } from "../../server/test/harness.js";
import {
  currentTree,
  engineLevelOf,
  findLastRelease,
  firstRelease,
  nextLevelPatch,
  plantedBugPatch,
} from "./builds.js";

test("the patches still apply, and add one engine level (if not, see conformance/upgrade/README.md)", () => {
  expect(engineLevelOf(currentTree([nextLevelPatch, plantedBugPatch]))).toBe(engineLevel + 1);
});

test("the last release is the newest tag, or else the commit of 0.5.0, and a shallow clone has neither", () => {
  const cwd = temporaryDirectory();
  const settings = ["-c", "user.name=Test", "-c", "user.email=test@example.com", "-c", "commit.gpgsign=false"];
  const git = (...args: string[]) => execFileSync("git", [...settings, ...args], { cwd, stdio: "pipe" }).toString();
  git("init");
  git("commit", "--message", "first", "--allow-empty");
  git("commit", "--message", "later", "--allow-empty");
  expect(findLastRelease(cwd)).toBe(firstRelease);

  for (const tag of ["v0.9.0", "v0.10.0", "sdks/go/v0.11.0"]) git("tag", "--no-sign", tag);
  expect(findLastRelease(cwd)).toBe("v0.10.0");

  git("clone", "--depth", "1", `file://${cwd}`, "shallow");
  expect(() => findLastRelease(join(cwd, "shallow"))).toThrow("git fetch --unshallow --tags");
});
