import { statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { temporaryDirectory } from "./harness.js";
import { member } from "./members.js";

test("--archive-reserve is the size of the file that keeps space for finished jobs", async () => {
  const dir = temporaryDirectory();
  await member({ "data-dir": dir, "archive-reserve": "128KiB" });
  const reserve = join(dir, "snapshots", "archive", "reserve");
  await expect.poll(() => statSync(reserve, { throwIfNoEntry: false })?.size).toBe(128 * 1024);
});
