import { promises, type StatsFs } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { diskSpace } from "./node-disk.js";

test("disk space is measured in the right unit in a folder that a Mac shares with a container", async () => {
  const found = { type: 1, blocks: 100, bfree: 30, bavail: 20, bsize: 1_048_576, frsize: 4096 } as StatsFs;
  const statfs = vi.spyOn(promises, "statfs").mockResolvedValue(found);
  onTestFinished(() => statfs.mockRestore());
  expect(await diskSpace("/data")).toEqual({ type: 1, totalBytes: 409_600, freeBytes: 81_920, reservedBytes: 40_960 });
});
