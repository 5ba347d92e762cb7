import { promises, type StatsFs } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { diskSpace } from "./node-disk.js";

test.each([
  ["a folder that a Mac shares with a container", { bsize: 1_048_576, frsize: 4096 }],
  ["a Node that does not report frsize", { bsize: 4096 }],
])("disk space is measured in the right unit with %s", async (_, sizes) => {
  const found = { type: 1, blocks: 100, bfree: 30, bavail: 20, ...sizes } as StatsFs;
  const statfs = vi.spyOn(promises, "statfs").mockResolvedValue(found);
  onTestFinished(() => statfs.mockRestore());
  expect(await diskSpace("/data")).toEqual({ type: 1, totalBytes: 409_600, freeBytes: 81_920, reservedBytes: 40_960 });
});
