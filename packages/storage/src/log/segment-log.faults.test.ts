import { describe, expect, it } from "vitest";
import { scaled } from "../../../../tools/scale.js";
import { sampleIdentity, seededRandom } from "../../test/exercise.js";
import { assertEntries, readAll, sampleEntries, sampleEntry } from "../../test/exercise-log-store.js";
import { made, open, segmentBytes } from "../../test/sample-segment-log.js";
import type { SimulatedDisk } from "../disk/simulated-disk.js";
import { DiskFull } from "../disk/space.js";
import { recordHeaderBytes, segmentHeaderBytes } from "../format/segment.js";
import { LogDamaged } from "./log-store.js";
import type { SegmentLog } from "./segment-log.js";
import { openSegmentLog } from "./segment-log-open.js";

const first = "log/0000000001.seg";

/** A log of `count` records without a clean stop. */
async function unsealed(
  count: number,
  bytes = 60,
): Promise<{ disk: SimulatedDisk; offsets: number[]; ends: number[] }> {
  const disk = await made();
  const log = await open(disk);
  await log.refill();
  const writes: { path: string; position: number; bytes: number }[] = [];
  disk.fault = (operation) => {
    if (operation.kind === "write" && operation.path.endsWith(".seg")) writes.push(operation);
    return undefined;
  };
  for (let index = 1; index <= count; index++)
    await log.append({ entries: [sampleEntry(index, 1, bytes)], hardState: { term: 1, vote: 1, commit: index - 1 } });
  disk.crash({ keep: "all" });
  disk.fault = undefined;
  const own = writes.filter((write) => write.position >= segmentHeaderBytes);
  return { disk, offsets: own.map((write) => write.position), ends: own.map((write) => write.position + write.bytes) };
}

describe("segment log: torn ends", () => {
  it("cuts the last record, torn at every byte, and keeps all before it", async () => {
    const { disk, offsets, ends } = await unsealed(4);
    const last = offsets.length - 1;
    const whole = disk.contentOf(first).slice(0, segmentBytes);
    for (let torn = offsets[last]; torn < ends[last]; torn++) {
      const broken = disk.clone();
      broken.overwrite(first, torn, new Uint8Array(ends[last] - torn));
      if (whole.subarray(torn, ends[last]).every((byte) => byte === 0)) continue;
      const log = await open(broken);
      expect(log.found.lastIndex).toBe(3);
      if (torn === offsets[last]) expect(log.found.cut).toBeUndefined();
      else expect(log.found.cut).toMatchObject({ segment: first, offset: offsets[last] });
      assertEntries(await readAll(log), sampleEntries(1, 3, 1, 60));
      await log.append({ entries: sampleEntries(4, 5, 2) });
      await log.close();
      const again = await open(broken);
      assertEntries(await readAll(again), [...sampleEntries(1, 3, 1, 60), ...sampleEntries(4, 5, 2)]);
      await again.close();
    }
  });

  it("cuts the last record when any of its sectors is missing: writes arrive in any order", async () => {
    const { disk, offsets, ends } = await unsealed(3, 2200);
    const last = offsets.length - 1;
    for (let sector = Math.floor(offsets[last] / 512); sector * 512 < ends[last]; sector++) {
      const broken = disk.clone();
      const from = Math.max(sector * 512, offsets[last]);
      broken.overwrite(first, from, new Uint8Array(Math.min((sector + 1) * 512, ends[last]) - from));
      const log = await open(broken);
      expect(log.found).toMatchObject({ lastIndex: 2, cut: { offset: offsets[last] } });
      await log.close();
      expect((await open(broken)).found.cut).toBeUndefined();
    }
  });

  it("refuses a segment that is shorter than it was allocated, wherever it was cut", async () => {
    const { disk, offsets, ends } = await unsealed(3);
    for (const size of [segmentHeaderBytes, offsets[1], offsets[2] + 30, ends[2], segmentBytes - 1]) {
      const broken = disk.clone();
      await (await broken.open(first, "write")).truncate(size);
      await expect(open(broken)).rejects.toThrow(LogDamaged);
      await expect(open(broken)).rejects.toThrow(`the file has only ${size} of its ${segmentBytes} bytes`);
      expect(broken.contentOf(first).length).toBe(size);
    }
  });

  it("continues after a shortened segment only if the operator accepts the loss", async () => {
    const { disk, offsets } = await unsealed(3);
    await (await disk.open(first, "write")).truncate(offsets[2] + 30);
    await (await open(disk, { acceptLostEnd: true })).close();
    const log = await open(disk);
    await log.append({ entries: sampleEntries(3, 3, 2) });
    await log.close();
    assertEntries(await readAll(await open(disk)), [...sampleEntries(1, 2, 1, 60), ...sampleEntries(3, 3, 2)]);
  });

  it("refuses when an intact record lies behind the damaged one: that is no torn write", async () => {
    const { disk, offsets } = await unsealed(4);
    for (const record of [0, 1, 2]) {
      const broken = disk.clone();
      broken.overwrite(first, offsets[record], new Uint8Array(recordHeaderBytes));
      await expect(open(broken)).rejects.toThrow(LogDamaged);
      await expect(open(broken)).rejects.toThrow(`${first} at offset ${offsets[record]}: record ${record}`);
    }
  });

  it("refuses damage before a seal", async () => {
    const { disk, offsets } = await unsealed(4);
    await (await open(disk)).close();
    disk.flipBit(first, offsets[3] + recordHeaderBytes + 50, 3);
    await expect(open(disk)).rejects.toThrow(/record 3 \(index 4\).*damage, not an interrupted write/);
  });

  it("refuses a last record that is damaged although all of it was written, unless the loss is accepted", async () => {
    const { disk, offsets, ends } = await unsealed(3, 2200);
    const random = seededRandom(3);
    for (let sample = 0; sample < scaled(50, 300); sample++) {
      const damaged = disk.clone();
      damaged.flipBit(first, offsets[2] + (random() % (ends[2] - offsets[2])), random() % 8);
      await expect(open(damaged)).rejects.toThrow(/record 2 \(index 3\).*this is damage, not an interrupted write/);
      if (sample > 0) continue;
      const log = await open(damaged, { acceptLostEnd: true });
      expect(log.found).toMatchObject({ lastIndex: 2, lostEnd: expect.stringContaining(`offset ${offsets[2]}`) });
      await log.close();
    }
  });

  it("refuses to cut what the slot file proves to have been durable", async () => {
    const disk = await made();
    const log = await open(disk);
    await log.append({ entries: sampleEntries(1, 1, 1), hardState: { term: 1, vote: 1, commit: 0 } });
    await log.append({ entries: sampleEntries(2, 2, 9), hardState: { term: 9, vote: 2, commit: 0 } });
    disk.crash({ keep: "all" });
    const tail = disk.contentOf(first).findLastIndex((byte) => byte !== 0);
    disk.overwrite(first, tail, new Uint8Array(1));
    await expect(open(disk)).rejects.toThrow("the log was synced up to entry 2 but ends at entry 1");
  });
});

describe("segment log: bit rot and foreign files", () => {
  it("one flipped bit anywhere is refused, cut with a report, or harmless; never a wrong answer", async () => {
    const { disk } = await unsealed(70, 300);
    const files = disk.files();
    expect(files.filter((name) => name.endsWith(".seg")).length).toBeGreaterThan(3);
    const expected = sampleEntries(1, 70, 1, 300);
    const random = seededRandom(7);
    const seen = { refused: 0, cut: 0, harmless: 0 };
    for (const path of files) {
      const size = disk.contentOf(path).length;
      for (let sample = 0; sample < 60; sample++) {
        const [offset, bit] = [random() % size, random() % 8];
        const broken = disk.clone();
        broken.flipBit(path, offset, bit);
        let log: SegmentLog;
        try {
          log = await open(broken);
        } catch (error) {
          expect(error, `${path} at ${offset} bit ${bit}`).toBeInstanceOf(LogDamaged);
          seen.refused++;
          continue;
        }
        const found = await readAll(log);
        assertEntries(found, expected.slice(0, found.length));
        expect(found.length, `${path} at ${offset} bit ${bit}`).toBeGreaterThanOrEqual(
          log.found.cut === undefined ? 70 : 69,
        );
        expect(log.found.hardState).toMatchObject({ term: 1, vote: 1 });
        if (log.found.cut === undefined) seen.harmless++;
        else seen.cut++;
      }
    }
    expect(seen.refused).toBeGreaterThan(50);
    expect(seen.harmless).toBeGreaterThan(50);
  });

  it("damage that comes while it runs is found by the read", async () => {
    const { disk } = await unsealed(3);
    const log = await open(disk);
    disk.flipBit(first, segmentHeaderBytes + recordHeaderBytes + 70, 1);
    await expect(readAll(log)).rejects.toThrow(LogDamaged);
  });

  it("refuses a missing segment, a segment of another cluster, node or place, an old copy", async () => {
    const { disk } = await unsealed(60, 300);
    const second = "log/0000000002.seg";
    const without = async (path: string) => {
      const broken = disk.clone();
      await broken.remove(path);
      return broken;
    };
    await expect(open(await without(second))).rejects.toThrow(/0000000002.seg is missing/);
    const segments = disk.files().filter((name) => name.endsWith(".seg"));
    const all = await without(segments[2]);
    for (const path of segments.slice(3)) await all.remove(path);
    await expect(open(all)).rejects.toThrow(/the segment after \d+\.seg is missing/);
    await expect(open(await without("hard-state"))).rejects.toThrow(/hard-state.*missing/);
    for (const other of [{ clusterId: "ff".repeat(16) }, { nodeId: 2 }, { shard: 1 }, { salt: "00".repeat(8) }]) {
      await expect(
        openSegmentLog({ disk: disk.clone(), identity: { ...sampleIdentity, ...other }, segmentBytes }),
      ).rejects.toThrow(/belongs to another file/);
    }
    const swapped = disk.clone();
    swapped.overwrite(second, 0, disk.contentOf(first));
    await expect(open(swapped)).rejects.toThrow(/belongs to another file: number is 1, not 2/);
    const stale = disk.clone();
    const file = await stale.open(second, "write");
    await file.write([new Uint8Array(segmentBytes - segmentHeaderBytes)], segmentHeaderBytes);
    await expect(open(stale)).rejects.toThrow(LogDamaged);
  });

  it("one damaged slot of the hard state is written anew, two are refused", async () => {
    const { disk } = await unsealed(3);
    for (const slot of [0, 4096]) {
      const broken = disk.clone();
      broken.flipBit("hard-state", slot + 20, 1);
      const log = await open(broken);
      expect(log.found.hardState).toEqual({ term: 1, vote: 1, commit: 2 });
      await log.close();
      broken.flipBit("hard-state", 4096 - slot + 20, 1);
      await (await open(broken)).close();
    }
    disk.flipBit("hard-state", 20, 1);
    disk.flipBit("hard-state", 4116, 1);
    await expect(open(disk)).rejects.toThrow(/both copies in the file are damaged/);
  });
});

describe("segment log: fail-stop", () => {
  const faults = [
    ["a write", { error: "EIO" }, "write", "EIO"],
    ["a short write", { error: "EIO", afterBytes: 30 }, "write", "EIO"],
    ["a write without room", { error: "ENOSPC", afterBytes: 11 }, "write", "ENOSPC"],
    ["a sync", { error: "EIO" }, "sync", "EIO"],
    ["a sync that marks its pages clean", { error: "EIO", marksClean: true }, "sync", "EIO"],
  ] as const;
  for (const [what, fault, kind, code, inline] of [
    ...faults.map((one) => [...one, 0] as const),
    ...faults.map((one) => [...one, 1] as const),
  ]) {
    it(`stops for good after ${what} failed${inline ? " on the calling thread" : ""}, and opens with everything acknowledged`, async () => {
      const disk = await made();
      const failures: Error[] = [];
      const log = await open(disk, { onFailure: (error: Error) => failures.push(error), inlineSyncMsMax: inline });
      await log.refill();
      await log.append({ entries: sampleEntries(1, 3, 1) });
      disk.fault = (operation) => (operation.kind === kind && operation.path.startsWith("log/") ? fault : undefined);
      const changes = disk.changes;
      const waiting = [4, 5, 6].map((index) => log.append({ entries: [sampleEntry(index, 1)] }));
      for (const result of await Promise.allSettled(waiting))
        expect(result).toMatchObject({ status: "rejected", reason: { code } });
      disk.fault = undefined;
      const after = disk.changes;
      expect(after - changes).toBeLessThanOrEqual(2);
      await expect(log.append({ entries: [] })).rejects.toMatchObject({ code });
      await expect(log.dropThrough(1)).rejects.toMatchObject({ code });
      await expect(log.resetTo(9, 9)).rejects.toMatchObject({ code });
      await expect(log.close()).rejects.toMatchObject({ code });
      expect(disk.changes).toBe(after);
      expect(failures.length).toBe(1);
      disk.crash();
      const again = await open(disk);
      expect(again.found.lastIndex).toBeGreaterThanOrEqual(3);
      assertEntries(await readAll(again, 1, 3), sampleEntries(1, 3, 1));
      await again.close();
    });
  }

  it("syncs a small record that comes alone on the calling thread while syncs are quick, and no other", async () => {
    const disk = await made(1, 64 * 1024);
    let nowMs = 0;
    let syncTakesMs = 0.25;
    let pooled = 0;
    const log = await open(disk, { inlineSyncMsMax: 1, monotonicMs: () => nowMs, segmentBytes: 64 * 1024 });
    await log.refill();
    disk.fault = (operation) => {
      if (operation.kind === "sync") nowMs += syncTakesMs;
      return undefined;
    };
    disk.delay = async (operation) => void (operation.kind === "sync" && pooled++);
    let last = 0;
    const add = async (bytes = 60): Promise<number> => {
      const before = pooled;
      await log.append({ entries: [sampleEntry(++last, 1, bytes)] });
      return pooled - before;
    };
    expect([await add(), await add(), await add(), await add(4200), await add()]).toEqual([1, 0, 0, 1, 0]);
    const together = [
      log.append({ entries: [sampleEntry(++last, 1, 4200)] }),
      log.append({ entries: [sampleEntry(++last, 1)] }),
    ];
    await Promise.all(together);
    syncTakesMs = 40;
    expect(await add()).toBe(0);
    syncTakesMs = 0.25;
    const next = [];
    while (next.at(-1) !== 0) next.push(await add());
    expect(next.length).toBeGreaterThan(10);
    expect(log.counters.syncs).toBe(last);
    disk.crash();
    const again = await open(disk);
    expect(again.found.lastIndex).toBe(last);
    await again.close();
  });

  it("a failed write of the slot file rejects the promise too", async () => {
    const disk = await made();
    const log = await open(disk);
    disk.fault = (operation) =>
      operation.path === "hard-state" && operation.kind === "sync" ? { error: "EIO" } : undefined;
    await expect(log.append({ entries: [], hardState: { term: 1, vote: 1, commit: 0 } })).rejects.toMatchObject({
      code: "EIO",
    });
    await expect(log.append({ entries: [] })).rejects.toMatchObject({ code: "EIO" });
  });
});

describe("segment log: full disk (P10)", () => {
  it("lives on its reserve, says so, recovers when room returns, and stops with DiskFull when all is used", async () => {
    const disk = await made();
    const log = await open(disk);
    await log.refill();
    expect(log.pressure).toBe("none");
    disk.capacityBytes = disk.usedBytes;
    let index = 0;
    const fill = async (): Promise<void> => log.append({ entries: [sampleEntry(++index, 1, 1000)] });
    while (log.pressure === "none") await fill();
    expect(log.pressure).toBe("reserve");
    disk.capacityBytes += 2 * segmentBytes;
    await log.refill();
    expect(log.pressure).toBe("none");
    disk.capacityBytes = disk.usedBytes;
    await expect(
      (async () => {
        for (;;) await fill();
      })(),
    ).rejects.toThrow(DiskFull);
    expect(log.pressure).toBe("exhausted");
    await expect(log.append({ entries: [] })).rejects.toThrow(DiskFull);
    await log.close().catch(() => {});
    const again = await open(disk);
    expect(again.found.lastIndex).toBe(index - 1);
    expect(again.found.cut).toBeUndefined();
    await again.refill();
    expect(again.pressure).toBe("exhausted");
    await again.dropThrough(index - 1);
    await again.refill();
    expect(again.pressure).not.toBe("exhausted");
    await again.close();
  });
});
