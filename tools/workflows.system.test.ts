// Checks the workflow files of GitHub Actions, which cannot run on a developer's machine.
import { globSync } from "node:fs";
import { expect, test } from "vitest";
import { actionlint, root, run } from "../conformance/deploy/programs.js";

test("actionlint finds no mistake in the workflow files", async (context) => {
  const files = globSync(".github/workflows/*.yml", { cwd: root });
  expect(files).toContain(".github/workflows/ci.yml");
  const { code, stdout, stderr } = await run(await actionlint(context), files, { cwd: root }).catch((error) => error);
  expect(code, stdout + stderr).toBeUndefined();
});
