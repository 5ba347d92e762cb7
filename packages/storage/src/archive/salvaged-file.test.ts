import { expect, test } from "vitest";
import type { Disk } from "../disk/disk.js";
import { ArchiveDamaged } from "./archive-store.js";
import { ArchiveFileReader } from "./file-reader.js";
import { SalvagedFile } from "./salvaged-file.js";

function failingWith(facts: object) {
  const fail = (): never => {
    throw Object.assign(new Error("the read failed"), facts);
  };
  const location = { directory: "archive", clusterId: "c", shard: 0 };
  const reader = new ArchiveFileReader({ openSync: fail } as unknown as Disk, location);
  return {
    file: new SalvagedFile({ read: async () => fail(), size: async () => 4 }),
    readJob: () => reader.readJob({ segment: 1, offset: 0 }, 1),
  };
}

test.each([
  { code: "EIO" },
  { code: "EBADMSG" },
  { code: "Unknown system error -74", errno: -74 },
  { code: "UNKNOWN", errno: -117 },
])("a read that fails with $code counts as damage", async (facts) => {
  const { file, readJob } = failingWith(facts);
  expect([await file.read(0, 4), file.hasReadError]).toEqual([new Uint8Array(4), true]);
  expect(readJob).toThrow(ArchiveDamaged);
});

test("a lack of file descriptors is not damage", async () => {
  const { file, readJob } = failingWith({ code: "EMFILE", errno: -24 });
  await expect(file.read(0, 4)).rejects.toThrow("the read failed");
  expect(readJob).toThrow("the read failed");
});
