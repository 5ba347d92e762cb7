// Tests when new jobs are rejected because the memory or the disk is full.

import type { Engine } from "@corvo/engine";
import { refuse } from "@corvo/protocol";
import { expect, test, vi } from "vitest";
import { Capacity } from "./capacity.js";

const plenty = 1_000_000;

test.each([
  ["accepts new jobs", 900, plenty, false, undefined, undefined],
  ["tells the engine what is free when more is in use", 1200, plenty, false, 800, undefined],
  ["rejects them above the memory limit", 2001, plenty, false, -1, "MEMORY_FULL"],
  ["rejects them when the engine has no room for texts, whatever the limit", 900, 0, false, 0, "MEMORY_FULL"],
  ["rejects them when the disk is full", 900, plenty, true, undefined, "DISK_FULL"],
])("%s", (_, stateBytes, freeTextBytes, diskFull, scarce, reason) => {
  const memoryRefusal: Engine["memoryRefusal"] = (_, freeBytes) =>
    freeBytes > 0 ? undefined : refuse("MEMORY_FULL", "full");
  const engine = { appliedIndex: 1, stateBytes, freeTextBytes, memoryRefusal } as Engine;
  const capacity = new Capacity(engine, 2000, () => diskFull);
  expect(capacity.lowMemoryBytes).toBe(scarce);
  expect(capacity.refusal()?.reason).toBe(reason);
});

test("the memory of other shards counts against the same limit", () => {
  const engine = { appliedIndex: 1, stateBytes: 500, freeTextBytes: plenty } as Engine;
  const lowMemoryBytes = (elsewhere: number) =>
    new Capacity(
      engine,
      2000,
      () => false,
      () => elsewhere,
    ).lowMemoryBytes;
  expect([0, 1200, 1600].map(lowMemoryBytes)).toEqual([undefined, 300, -100]);
});

test("a namespace that uses more of the disk than is free cannot add jobs, while the others can", () => {
  const namespacesAboveDiskShare = vi.fn((freeBytes: number) => new Map(freeBytes < 5e6 ? [["acme", 5e6]] : []));
  const engine = { appliedIndex: 1, stateBytes: 1, freeTextBytes: plenty, namespacesAboveDiskShare };
  let free = { bytes: 4e6 };
  const capacity = new Capacity(
    engine as unknown as Engine,
    2000,
    () => false,
    undefined,
    () => free,
  );
  expect(["acme", "beta", "", undefined].map((name) => capacity.refusal(name)?.reason)).toEqual([
    "DISK_FULL",
    undefined,
    undefined,
    undefined,
  ]);
  expect(capacity.refusal("acme")?.message).toContain("Namespace acme has 5 MiB of jobs on the disk");
  expect(namespacesAboveDiskShare).toHaveBeenCalledTimes(1);
  free = { bytes: 6e6 };
  expect(capacity.refusal("acme")).toBeUndefined();
});
