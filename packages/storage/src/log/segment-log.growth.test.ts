// Segments that grow beyond their preallocated size, and segments that are closed on request.
import { describe, expect, it } from "vitest";
import { assertEntries, readAll, sampleEntries, sampleEntry } from "../../test/exercise-log-store.js";
import { made, open, segmentBytes } from "../../test/sample-segment-log.js";
import { LogEndLost } from "./log-store.js";

const first = "log/0000000001.seg";
const largeRecordBytes = 1000;
const entryBytes = 4000;

/** Opens a log whose spare segments are ready. `add` appends entries, each in its own record. */
async function opened(bytes = segmentBytes) {
  const disk = await made(1, bytes);
  const log = await open(disk, { largeRecordBytes, segmentBytes: bytes });
  await log.refill();
  const add = async (count: number, size = entryBytes): Promise<void> => {
    for (let done = 0; done < count; done++) await log.append({ entries: [sampleEntry(log.lastIndex + 1, 1, size)] });
  };
  return { disk, log, add };
}

/** Opens a log whose first segment has grown to about three times its size. */
async function grown() {
  const { disk, log, add } = await opened(4 * segmentBytes);
  await add(35);
  expect(disk.contentOf(first).length).toBeGreaterThan(35 * entryBytes);
  return { disk, log, add };
}

describe("segment log: growing segments", () => {
  it("writes few zeros while records are large", async () => {
    const { disk, log, add } = await opened(4 * segmentBytes);
    let zeroBytes = 0;
    disk.fault = ({ kind, path, bytes }) => {
      // A file keeps the temporary name under which it was created, until it is opened again.
      if (kind === "write" && path.endsWith(".tmp") && disk.files().includes(path)) zeroBytes += bytes;
      return undefined;
    };
    await add(300);
    await log.refill();
    expect(zeroBytes / (300 * entryBytes)).toBeGreaterThan(0);
    expect(zeroBytes / (300 * entryBytes)).toBeLessThan(0.2);
    await log.close();
    assertEntries(await readAll(await open(disk)), sampleEntries(1, 300, 1, entryBytes));
  });

  it("returns to preallocated space when records become small", async () => {
    const { disk, add } = await grown();
    await add(30, 50);
    const sizeBytes = disk.contentOf(first).length;
    await add(100, 50);
    expect(disk.contentOf(first).length).toBe(sizeBytes);
    expect(disk.contentOf("log/0000000002.seg").length).toBe(4 * segmentBytes);
  });

  it("does not grow on a disk that is nearly full", async () => {
    const { disk, add } = await opened(4 * segmentBytes);
    disk.capacityBytes = disk.usedBytes + 40 * segmentBytes;
    await add(35);
    expect(disk.contentOf(first).length).toBe(4 * segmentBytes);
  });

  it.for([0, 1, 30, 2000, 4095, 4096, 6000])(
    "continues in its reserve when the disk is suddenly full but for %i bytes (P10)",
    async (roomBytes) => {
      const { disk, log, add } = await grown();
      disk.capacityBytes = disk.usedBytes + roomBytes;
      await add(4);
      await log.refill();
      expect(log.pressure).toBe("reserve");
      disk.crash();
      const again = await open(disk);
      expect(again.found.cut).toBeUndefined();
      assertEntries(await readAll(again), sampleEntries(1, 39, 1, entryBytes));
    },
  );

  it("saves a vote whose first write found no room", async () => {
    const { disk, log } = await grown();
    disk.capacityBytes = disk.usedBytes;
    const synced: string[] = [];
    disk.fault = ({ kind, path }) => void (kind === "sync" && synced.push(path));
    await log.append({ entries: [sampleEntry(36, 2, 9000)], hardState: { term: 2, vote: 3, commit: 0 } });
    expect(synced).toContain("hard-state");
  });

  it("stops and starts on a full disk after it has grown", async () => {
    const { disk, log } = await grown();
    disk.capacityBytes = disk.usedBytes;
    await log.close();
    const again = await open(disk);
    await again.append({ entries: [sampleEntry(36, 1)] });
    await again.close();
  });

  it("stops for good if the sync of a growing segment fails, even for lack of space", async () => {
    const { disk, log, add } = await grown();
    disk.fault = ({ kind }) => (kind === "sync" ? { error: "ENOSPC" } : undefined);
    await expect(add(1)).rejects.toMatchObject({ code: "ENOSPC" });
    disk.fault = undefined;
    await expect(log.append({ entries: [] })).rejects.toMatchObject({ code: "ENOSPC" });
  });

  it("notices that the grown part of a segment was cut off or damaged", async () => {
    const { disk, log } = await grown();
    await log.close();
    for (const sizeBytes of [4 * segmentBytes, 20 * entryBytes, 35 * entryBytes]) {
      const broken = disk.clone();
      await (await broken.open(first, "write")).truncate(sizeBytes);
      await expect(open(broken)).rejects.toThrow(LogEndLost);
    }
    disk.flipBit(first, 30 * entryBytes, 0);
    await expect(open(disk)).rejects.toThrow("this is damage, not an interrupted write");
  });
});

describe("segment log: rolling", () => {
  it("lets a drop erase the entries of the open segment, and keeps a segment without entries", async () => {
    const { disk, log, add } = await opened();
    await add(2, 100);
    await log.roll();
    await log.roll();
    await log.dropThrough(2);
    expect(disk.files().find((path) => path.endsWith(".seg"))).toBe("log/0000000002.seg");
  });

  it("does not use up the reserve of a full disk", async () => {
    const { disk, log, add } = await opened();
    disk.capacityBytes = disk.usedBytes;
    for (let round = 0; round < 4; round++) {
      await add(1, 100);
      await log.roll();
    }
    expect(log.pressure).toBe("reserve");
  });
});
