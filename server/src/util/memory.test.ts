// Tests how the process's memory limit is found.

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { memoryBytes } from "./memory.js";

const gib = 2 ** 30;

test("the container's limit counts, of control groups of either version, if it is less than the machine has", () => {
  const folder = mkdtempSync(join(tmpdir(), "corvo-memory-"));
  const file = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const [v2, none, v1] = [file("v2", `${2 * gib}\n`), file("none", "max\n"), file("v1", "9223372036854771712\n")];
  expect(memoryBytes(8 * gib, 0, [v2])).toBe(2 * gib);
  expect(memoryBytes(8 * gib, 0, [none, v1, join(folder, "absent")])).toBe(8 * gib);
  expect(memoryBytes(8 * gib, gib, [v2])).toBe(gib);
  expect(memoryBytes(gib, 0, [v2])).toBe(gib);
  rmSync(folder, { recursive: true });
});
