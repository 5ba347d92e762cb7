import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { temporaryDirectory } from "../../test/harness.js";
import { cores } from "./cores.js";

test.each([
  [{}, 8],
  [{ "cpu.max": "max 100000\n" }, 8],
  [{ "cpu.max": "150000 100000\n" }, 1.5],
  [{ "cpu.max": "3200000 100000\n" }, 8],
  [{ "cpu/cpu.cfs_quota_us": "-1\n", "cpu/cpu.cfs_period_us": "100000\n" }, 8],
  [{ "cpu/cpu.cfs_quota_us": "200000\n", "cpu/cpu.cfs_period_us": "100000\n" }, 2],
])("of eight cores, a container with %o may use %d", (files, expected) => {
  const root = temporaryDirectory();
  mkdirSync(join(root, "cpu"));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(root, name), text);
  expect(cores(8, root)).toBe(expected);
});
