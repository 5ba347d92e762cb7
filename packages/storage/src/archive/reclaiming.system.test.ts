// Tests values, gaps, compaction and dropping under power cuts, damage, a full disk and concurrent readers.

import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as turn } from "node:timers/promises";
import { describe, expect, it, vi } from "vitest";
import { sampleIdentity, seededRandom } from "../../test/exercise.js";
import { collect, keepIf, PlaceKeeper, summarize } from "../../test/exercise-archive-store.js";
import type { Disk } from "../disk/disk.js";
import { nodeDisk } from "../disk/node-disk.js";
import { SimulatedDisk } from "../disk/simulated-disk.js";
import { DiskFull } from "../disk/space.js";
import { segmentHeaderBytes } from "../format/segment.js";
import { ArchiveSegments, type ArchiveSegmentsOptions } from "./archive-segments.js";
import { ArchiveDamaged, type ArchivedRecord, type ArchiveItem, type ArchivePlace } from "./archive-store.js";
import { copyInto } from "./copy.js";
import { ArchiveFileReader } from "./file-reader.js";
import { Gaps } from "./gaps.js";
import { mergeRanges, patchesFrom } from "./patches.js";
import { archiveSegmentName } from "./scan.js";

const start = { segment: 1, offset: 0 };
const pathOf = (segment: number): string => `snapshots/archive/${archiveSegmentName(segment)}`;
const everyThird = ({ seq }: ArchivedRecord): boolean => seq % 3 === 0;

async function emptyDisk(seed = 1): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk({ random: seededRandom(seed) });
  await disk.makeDirectory("snapshots/archive");
  for (const directory of ["snapshots", ""]) await disk.syncDirectory(directory);
  return disk;
}

async function open(disk: Disk, end: ArchivePlace, more?: Partial<ArchiveSegmentsOptions>): Promise<ArchiveSegments> {
  const store = await ArchiveSegments.open({ disk, identity: sampleIdentity, reserveBytes: 0, ...more });
  await store.rewindTo(end);
  return store;
}

/** Creates a synced archive of at least four segments. */
async function filled(more?: Partial<ArchiveSegmentsOptions>) {
  const disk = await emptyDisk();
  const store = await open(disk, start, more);
  const keeper = new PlaceKeeper(50_000);
  keeper.appendJobs(store, 1, 30);
  await store.refill();
  await store.sync();
  return { disk, store, keeper };
}

/** Reads a record with either kind of reader, and says whether it is intact, erased or damaged. */
function stateOf(read: () => Uint8Array | undefined, { bytes }: ArchivedRecord): string {
  try {
    const found = read();
    return found === undefined ? "erased" : Buffer.compare(found, bytes) === 0 ? "intact" : "wrong";
  } catch (cause) {
    if (cause instanceof ArchiveDamaged) return "damaged";
    throw cause;
  }
}

function inStore(store: ArchiveSegments, value: ArchivedRecord): string {
  return stateOf(() => store.readValue(value.place, value.seq, value.bytes.length), value);
}

function inFiles(reader: ArchiveFileReader, record: ArchivedRecord): string {
  const { place, seq, bytes, isValue } = record;
  return stateOf(() => (isValue ? reader.readValue(place, seq, bytes.length) : reader.readJob(place, seq)), record);
}

const valuesOf = (records: ArchivedRecord[]): ArchivedRecord[] => records.filter(({ isValue }) => isValue);

function expectNoTrace(disk: SimulatedDisk, erased: readonly ArchivedRecord[]): void {
  const all = Buffer.concat(disk.files().map((path) => disk.contentOf(path)));
  const ends = ({ bytes }: ArchivedRecord) => (bytes.length < 16 ? [] : [bytes.subarray(0, 16), bytes.subarray(-16)]);
  expect(summarize(erased.filter((record) => ends(record).some((end) => all.includes(Buffer.from(end)))))).toEqual([]);
}

/** Replaces the unreadable bytes of a segment with markers. */
async function giveUpDamage(store: ArchiveSegments, segment: number): Promise<void> {
  await store.repair(segment, [], (await store.check(segment)).ranges);
}

describe("reclaiming space in the archive", () => {
  it("frees the blocks, closes the old files, and leaves no byte of an erased record", async () => {
    const { disk, store, keeper } = await filled();
    await keeper.check(store); // This opens every file for both kinds of reads.
    const before = { used: disk.usedBytes, bytes: store.bytes };
    await keeper.compact(store, 1, everyThird);
    await keeper.drop(store, [2]);
    await turn();
    expect(disk.removedButOpen()).toEqual([]);
    expect(before.bytes - store.bytes).toBeGreaterThan(50_000);
    expect(before.used - disk.usedBytes).toBeGreaterThanOrEqual(before.bytes - store.bytes);
    expectNoTrace(disk, keeper.erased);
    await keeper.check(store);
  });

  it("makes a sparse file on a real disk, and can read it on a file system that fills the holes", async () => {
    const root = await mkdtemp(join(tmpdir(), "corvo-archive-"));
    try {
      const disk = nodeDisk(root);
      await disk.makeDirectory("snapshots/archive");
      const store = await open(disk, start);
      const keeper = new PlaceKeeper(8_000_000);
      for (let seq = 1; seq <= 40; seq++) keeper.append(store, seq, new Uint8Array(100_000).fill(seq), true);
      await keeper.compact(store, 1, ({ seq }) => seq === 20);
      await store.close();
      const { size, blocks } = await stat(join(root, pathOf(1)));
      expect(size).toBeGreaterThan(4_000_000);
      expect(blocks * 512).toBeLessThan(400_000);
      await writeFile(join(root, pathOf(1)), await readFile(join(root, pathOf(1))));
      const filled = await open(disk, keeper.end);
      await keeper.check(filled);
      await filled.close();
    } finally {
      await rm(root, { recursive: true });
    }
  });

  it("keeps every live record when the power goes at any write, sync or name, and replay does the rest", async () => {
    const original = await filled();
    await original.store.close();
    const { end, written } = original.keeper;
    const replay = async (disk: SimulatedDisk): Promise<{ store: ArchiveSegments; keeper: PlaceKeeper }> => {
      const store = await open(disk, end);
      const keeper = new PlaceKeeper(50_000, end);
      keeper.written.push(...written);
      keeper.appendJobs(store, 31, 40);
      await keeper.compact(store, 1, everyThird);
      await keeper.drop(store, [2, end.segment]);
      await store.sync();
      await keeper.compact(store, 1, ({ seq, isValue }) => isValue && seq % 3 === 0);
      return { store, keeper };
    };
    const whole = original.disk.clone();
    const live = valuesOf((await replay(whole)).keeper.written).filter((record) => written.includes(record));
    expect(whole.changes).toBeGreaterThan(40);
    for (let cut = 1; cut <= whole.changes; cut++) {
      const disk = original.disk.clone();
      disk.fault = ({ change, kind }) =>
        change === cut && kind !== "read" ? { error: "POWER", afterBytes: 300 * (cut % 2) } : undefined;
      await expect(replay(disk)).rejects.toMatchObject({ code: "POWER" });
      disk.fault = undefined;
      disk.crash();
      const restarted = await open(disk.clone(), end);
      for (const value of valuesOf(written))
        expect(inStore(restarted, value), `cut ${cut}`).toMatch(live.includes(value) ? "intact" : /intact|erased/);
      const { store, keeper } = await replay(disk);
      await keeper.check(store);
      expectNoTrace(disk, keeper.erased);
      await store.close();
      disk.crash({ keep: "none" });
      expect(
        summarize(await collect((await open(disk, keeper.end)).recordsBetween(start, keeper.end, { values: true }))),
      ).toEqual(summarize(keeper.written));
    }
  });

  it("changes nothing if the disk is full, a write fails or the decision fails, and works again afterwards", async () => {
    const failures: Error[] = [];
    const { disk, store, keeper } = await filled({ reserveBytes: 10_000, onFailure: (error) => failures.push(error) });
    const [files, used] = [disk.files(), disk.usedBytes];
    for (const room of [0, 5000, 12_000]) {
      disk.capacityBytes = used + room;
      await expect(store.compact(1, keepIf(everyThird))).rejects.toThrow(DiskFull);
    }
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    disk.fault = ({ kind }) => (kind === "sync" ? { error: "EIO" } : undefined);
    await expect(store.compact(1, keepIf(everyThird))).rejects.toThrow("EIO");
    disk.fault = undefined;
    await expect(store.compact(1, () => Promise.reject(new Error("undecided")))).rejects.toThrow("undecided");
    expect([disk.files(), disk.usedBytes, store.pressure, failures]).toEqual([files, used, "none", []]);
    await keeper.compact(store, 1, everyThird);
    await keeper.check(store);
  });

  it("drops a segment in the middle on a disk without a free byte, and remembers it after a power cut", async () => {
    const { disk, store, keeper } = await filled({ reserveBytes: 10_000 });
    const used = disk.usedBytes;
    disk.capacityBytes = used;
    await keeper.drop(store, [2]);
    expect(used - disk.usedBytes).toBeGreaterThan(30_000);
    const reader = new ArchiveFileReader(disk, store.location);
    expect(new Set(keeper.erased.map((record) => inFiles(reader, record)))).toEqual(new Set(["erased"]));
    disk.crash({ keep: "none" });
    const again = await open(disk, keeper.end);
    await again.sync();
    await keeper.check(again);
    expect(disk.files().filter((path) => path.endsWith(".dropped"))).toEqual([]);
  });

  it("syncs a compaction in small steps, and lets the archive work meanwhile", async () => {
    const disk = await emptyDisk();
    const store = await open(disk, start);
    const keeper = new PlaceKeeper(5_050_000);
    for (let seq = 1; seq <= 51; seq++) keeper.append(store, seq, new Uint8Array(100_000), true);
    const unsynced = [0];
    disk.fault = ({ kind, path, bytes }) => {
      if (path.endsWith(".seg.tmp") && kind === "sync") unsynced.push(0);
      if (path.endsWith(".seg.tmp") && kind === "write") unsynced[unsynced.length - 1] += bytes;
      return undefined;
    };
    await store.compact(1, async (records) => {
      keeper.append(store, 100, new Uint8Array(10));
      await store.sync();
      return records.map(() => true);
    });
    expect(Math.max(...unsynced)).toBeLessThan(2.5 * 1024 * 1024);
  });

  it("waits for a hold, also for one that is taken during the compaction, but not when it is closed", async () => {
    const { disk, store, keeper } = await filled();
    let release = (): void => {};
    const compacted = store.compact(1, async (records) => {
      release = store.hold();
      return records.map(everyThird);
    });
    await turn();
    const dropped = store.dropSegments([2]);
    await turn();
    await keeper.check(store);
    release();
    await Promise.all([compacted, dropped]);
    keeper.erase((record) => record.place.segment === 2 || (record.place.segment === 1 && !everyThird(record)));
    await keeper.check(store);
    const unfinished = store.compact(3, async (records) => records.map(() => store.hold() === undefined));
    await turn();
    await Promise.all([expect(unfinished).rejects.toThrow("closed"), store.close()]);
    await keeper.check(await open(disk, keeper.end));
  });

  it("gives concurrent readers every live record while files are replaced", async () => {
    for (let seed = 1; seed <= 8; seed++) {
      const { disk, store, keeper } = await filled();
      const reader = new ArchiveFileReader(disk, store.location);
      const random = seededRandom(seed);
      disk.delay = async () => {
        for (let turns = random() % 30; turns > 0; turns--) await undefined;
      };
      const all = [...keeper.written];
      const live = all.filter((record) => everyThird(record) && record.place.segment !== 2);
      let isDone = false;
      const reclaim = async (): Promise<void> => {
        for (const isKept of [({ seq }: ArchivedRecord) => seq % 3 !== 1, everyThird])
          for (const segment of [1, 2, 3]) await store.compact(segment, keepIf(isKept));
        await store.dropSegments([2]);
      };
      const repeat = async (read: () => Promise<ArchivedRecord[]>, expected: ArchivedRecord[]): Promise<void> => {
        while (!isDone) expect(summarize(await read())).toEqual(expect.arrayContaining(summarize(expected)));
      };
      const find = async (): Promise<ArchivedRecord[]> => {
        for (const record of all)
          expect(inFiles(reader, record)).toMatch(live.includes(record) ? "intact" : /intact|erased/);
        const found: ArchivedRecord[] = [];
        await store.findEach(
          all.map(({ seq }) => seq),
          (record) => void found.push(record),
        );
        return found;
      };
      await Promise.all([
        reclaim().finally(() => (isDone = true)),
        repeat(() => collect(store.recordsBetween(all[3].place, keeper.end, { values: true })), live),
        repeat(
          find,
          live.filter(({ isValue }) => !isValue),
        ),
      ]);
    }
  });
});

describe("compacting in place", () => {
  /** After the last sync, some segments are completed, the next fills the disk, and the others are only in memory. */
  async function stalled() {
    const { disk, store, keeper } = await filled({ reserveBytes: 10_000 });
    const synced = { end: keeper.end, records: [...keeper.written] };
    disk.capacityBytes = disk.usedBytes + 80_000;
    keeper.appendJobs(store, 31, 55);
    await expect(store.sync()).rejects.toThrow(DiskFull);
    const isKept = ({ seq }: ArchivedRecord): boolean => seq % 6 === 0;
    keeper.erase((record) => !synced.records.includes(record) && !isKept(record));
    const compactAll = async (): Promise<void> => {
      for (const segment of store.segments()) await store.compactInPlace(segment, keepIf(isKept));
    };
    return { disk, store, keeper, synced, compactAll };
  }

  const allRecords = async (store: ArchiveSegments, end: ArchivePlace): Promise<string[]> =>
    summarize(await collect(store.recordsBetween(start, end, { values: true })));

  it("makes room on a disk without a free byte, and leaves the synced records alone", async () => {
    const { disk, store, keeper, compactAll } = await stalled();
    await compactAll();
    await store.sync();
    await keeper.check(store);
    expectNoTrace(disk, keeper.erased);
    disk.crash({ keep: "none" });
    expect(await allRecords(await open(disk, keeper.end), keeper.end)).toEqual(summarize(keeper.written));
  });

  it("keeps every synced record when the power goes at any write", async () => {
    for (let cut = 1, isDone = false; !isDone; cut++) {
      const { disk, synced, compactAll } = await stalled();
      const failing = disk.changes + cut;
      disk.fault = ({ change, kind }) => (change === failing && kind !== "read" ? { error: "POWER" } : undefined);
      await compactAll().then(
        () => (isDone = true),
        (cause) => expect(cause).toMatchObject({ code: "POWER" }),
      );
      if (isDone) expect(cut).toBeGreaterThan(10);
      disk.fault = undefined;
      disk.crash();
      expect(await allRecords(await open(disk, synced.end), synced.end)).toEqual(summarize(synced.records));
    }
  });

  it("starts from a snapshot that was begun before the compaction and ends in one of its gaps", async () => {
    const { erased } = (await stalled()).keeper;
    expect(erased.length).toBeGreaterThan(10);
    for (const { place: cut, seq, bytes, isValue } of erased) {
      const { disk, store, keeper, compactAll } = await stalled();
      await compactAll();
      await store.sync();
      disk.crash({ keep: "none" });
      disk.capacityBytes = Infinity;
      const again = await open(disk, cut);
      again.append(cut, seq, bytes, isValue);
      const before = keeper.written.filter(
        ({ place }) => (place.segment - cut.segment || place.offset - cut.offset) < 0,
      );
      expect(await allRecords(again, keeper.end)).toEqual(summarize([...before, { place: cut, seq, bytes, isValue }]));
    }
  });

  it("changes nothing if the records are synced while it decides", async () => {
    const { store, keeper } = await filled();
    const { segment } = keeper.end;
    keeper.appendJobs(store, 31, 45);
    await store.compactInPlace(segment + 1, (records) => store.sync().then(() => records.map(() => false)));
    await keeper.check(store);
  });

  it("gives concurrent readers every live job", async () => {
    for (let seed = 1; seed <= 20; seed++) {
      const { disk, store, keeper, compactAll } = await stalled();
      const random = seededRandom(seed);
      disk.delay = async () => {
        for (let turns = random() % 30; turns > 0; turns--) await undefined;
      };
      let isDone = false;
      const read = async ({ seq, place }: ArchivedRecord): Promise<void> => {
        while (!isDone) assert.deepEqual((await store.find(seq))?.place, place);
      };
      const jobs = keeper.written.filter(({ seq, isValue }) => seq > 30 && !isValue);
      await Promise.all([compactAll().finally(() => (isDone = true)), ...jobs.map(read)]);
    }
  });
});

describe("damage in the archive", () => {
  it("is never mistaken for a gap or a dropped segment", async () => {
    const { disk, store, keeper } = await filled();
    await keeper.compact(store, 1, everyThird);
    await keeper.drop(store, [2]);
    await store.close();
    const value = valuesOf(keeper.written)[0];
    const position = segmentHeaderBytes + value.place.offset;
    const zero = (length: number) => (broken: SimulatedDisk) =>
      broken.overwrite(pathOf(1), position, new Uint8Array(length));
    const damages: Record<string, (broken: SimulatedDisk) => unknown> = {
      "a zeroed record": zero(24 + value.bytes.length),
      "a zeroed end": zero(disk.contentOf(pathOf(1)).length - position),
      "a truncated file": async (broken) => (await broken.open(pathOf(1), "write")).truncate(position),
      "a missing file": (broken) => broken.remove(pathOf(1)),
    };
    for (const [what, damage] of Object.entries(damages)) {
      const broken = disk.clone();
      await damage(broken);
      expect(inFiles(new ArchiveFileReader(broken, store.location), value), what).toBe("damaged");
      const reported: ArchivePlace[] = [];
      const again = await open(broken, keeper.end);
      again.onDamaged = (place) => reported.push(place);
      expect([inStore(again, value), reported.length], what).toEqual(["damaged", 1]);
      await giveUpDamage(again, 1);
      await again.compact(1, keepIf(everyThird));
      expect(inStore(again, value), what).toBe("damaged");
      const copy = await open(await emptyDisk(), start);
      await copyInto(copy, again.records(keeper.end));
      expect(inStore(copy, value), what).toBe("damaged");
      await again.dropSegments([1]);
      expect([inStore(again, value), again.segments()[0]], what).toEqual(["erased", 3]);
    }
  });

  it("in a value concerns only that value: the archive opens, lists jobs, exports and compacts", async () => {
    const { disk, store, keeper } = await filled();
    await store.close();
    const values = valuesOf(keeper.written);
    for (const value of [values[1], values.at(-1)!])
      for (const at of [0, 5, 17, 23, 24, 900]) {
        const label = `byte ${at} of value ${value.seq}`;
        const { segment, offset } = value.place;
        const broken = disk.clone();
        broken.flipBit(pathOf(segment), segmentHeaderBytes + offset + at, 0);
        const again = await open(broken, keeper.end);
        const states = values.map((one) => (one === value ? "damaged" : "intact"));
        expect(
          values.map((one) => inStore(again, one)),
          label,
        ).toEqual(states);
        expect(await collect(again.recordsBetween(start, keeper.end)), label).toHaveLength(30);
        const copy = await open(await emptyDisk(), start);
        await copyInto(copy, again.records(keeper.end));
        expect(
          values.map((one) => inStore(copy, one)),
          label,
        ).toEqual(states);
        await giveUpDamage(again, segment);
        await again.compact(
          segment,
          keepIf(({ isValue }) => isValue),
        );
        expect(
          values.map((one) => inStore(again, one)),
          label,
        ).toEqual(states);
      }
  });

  it("in the list of gaps is repaired from the records", async () => {
    const { disk, store, keeper } = await filled();
    await keeper.compact(store, 1, everyThird);
    await store.close();
    const intact = disk.contentOf(pathOf(1));
    disk.flipBit(pathOf(1), intact.length - 70, 0);
    const again = await open(disk, keeper.end);
    await keeper.check(again);
    expect(await again.check(1)).toEqual({ ranges: [], hasDamagedMetadata: true });
    await again.repair(1, []);
    expect(Buffer.compare(disk.contentOf(pathOf(1)), intact)).toBe(0);
  });
});

describe("repairing the archive", () => {
  const intact = { ranges: [], hasDamagedMetadata: false };

  async function repairFrom(peer: ArchiveSegments, store: ArchiveSegments, segment: number): Promise<void> {
    const patches = [];
    for (const range of mergeRanges((await store.check(segment)).ranges))
      patches.push(...patchesFrom(range, (await collect(peer.readRange(range))).flat()));
    await store.repair(segment, patches);
  }

  const damages: Record<string, (disk: SimulatedDisk, path: string, at: number) => unknown> = {
    "a flipped bit": (disk, path, at) => disk.flipBit(path, at, 3),
    zeros: (disk, path, at) =>
      disk.overwrite(
        path,
        at,
        disk
          .contentOf(path)
          .slice(at, at + 9000)
          .fill(0),
      ),
    "a bad sector": (disk, path, at) => disk.breakSector(path, at),
    "a truncated file": async (disk, path, at) => (await disk.open(path, "write")).truncate(at),
    "a missing file": (disk, path) => disk.remove(path),
  };

  it.each(Object.keys(damages))("restores every record after %s, while running and after a start", async (what) => {
    const { store: peer, disk: original, keeper } = await filled();
    const random = seededRandom(7);
    for (let round = 0; round < 16; round++) {
      const disk = original.clone();
      const segment = round % 2 === 0 ? 2 : keeper.end.segment;
      const damage = () => damages[what](disk, pathOf(segment), random() % disk.contentOf(pathOf(segment)).length);
      if (round % 4 < 2) await damage();
      const store = await ArchiveSegments.open({ disk, identity: sampleIdentity, reserveBytes: 0 });
      await store.rewindTo(keeper.end, true);
      if (round % 4 >= 2) await damage();
      // Half of the rounds first replace the damage with markers, as a copy does.
      if (round % 8 >= 4) await giveUpDamage(store, segment);
      await repairFrom(peer, store, segment);
      expect([await store.check(segment), store.unindexedSegments()], `round ${round}`).toEqual([intact, []]);
      disk.crash({ keep: "none" });
      const again = await open(disk, keeper.end);
      expect(summarize(await collect(again.recordsBetween(start, keeper.end, { values: true })))).toEqual(
        summarize(keeper.written),
      );
      for (const { seq } of keeper.written) expect(await again.find(seq)).toBeDefined();
    }
  });

  it("loses no other record when the power goes at any write, and keeps the records that arrive meanwhile", async () => {
    const { store: peer, disk: original, keeper } = await filled();
    for (const record of [keeper.written[0], keeper.written.at(-1)!])
      for (let cut = 1, isDone = false; !isDone; cut++) {
        const { segment, offset } = record.place;
        const disk = original.clone();
        disk.flipBit(pathOf(segment), segmentHeaderBytes + offset + 5, 0);
        const store = await open(disk, keeper.end);
        const next = new PlaceKeeper(1_000_000, keeper.end);
        next.written.push(...keeper.written);
        const failing = disk.changes + cut;
        disk.fault = ({ change, kind }) => {
          if (change < failing) next.append(store, 100 + next.written.length, new Uint8Array(40).fill(change));
          return change === failing && kind !== "read" ? { error: "POWER" } : undefined;
        };
        await repairFrom(peer, store, segment).then(
          () => (isDone = true),
          (cause) => expect(cause).toMatchObject({ code: "POWER" }),
        );
        disk.fault = undefined;
        if (isDone) await store.sync();
        disk.crash();
        const expected = isDone ? next : keeper;
        const again = await open(disk, expected.end);
        expect((await again.check(segment)).ranges.filter((range) => isDone || range.offset !== offset)).toEqual([]);
        await repairFrom(peer, again, segment);
        await expected.check(again);
      }
  });

  it("names the jobs in a bad sector, and a copy and its restart still know them", async () => {
    const disk = await emptyDisk();
    const store = await open(disk, start);
    const keeper = new PlaceKeeper(50_000);
    for (let seq = 1; seq <= 60; seq++) keeper.append(store, seq, new Uint8Array(1000).fill(seq));
    await store.sync();
    disk.breakSector(pathOf(1), segmentHeaderBytes + 4096);
    const copy = await emptyDisk();
    await copyInto(await open(copy, start), store.records(keeper.end));
    for (const one of [store, await open(copy, keeper.end)]) {
      expect((await one.check(1)).ranges.map(({ seq }) => seq)).toEqual([5, 6, 7, 8]);
      await expect(one.find(6)).rejects.toThrow(ArchiveDamaged);
      expect(await one.find(9)).toBeDefined();
    }
  });

  it.each(["a finished", "the open"])(
    "loses nothing if the end of %s segment is unreadable only at startup",
    async (which) => {
      const { disk: original, keeper } = await filled();
      const disk = original.clone();
      const { segment, offset } = keeper.written.findLast(
        ({ place }) => which === "the open" || place.segment === 1,
      )!.place;
      const end = disk.contentOf(pathOf(segment)).slice(segmentHeaderBytes + offset);
      disk.overwrite(pathOf(segment), segmentHeaderBytes + offset, new Uint8Array(end.length));
      const store = await open(disk, keeper.end);
      await store.check(segment);
      disk.overwrite(pathOf(segment), segmentHeaderBytes + offset, end);
      keeper.append(store, 100, new Uint8Array(8));
      await store.compact(
        segment,
        keepIf(() => true),
      );
      expect(await store.check(segment)).toEqual(intact);
      await keeper.check(store);
    },
  );

  it.each([false, true])(
    "keeps unreadable bytes that were not given up (unreadable at startup: %s)",
    async (atStart) => {
      const { disk: original, keeper } = await filled();
      const disk = original.clone();
      const breakEnd = () => disk.breakSector(pathOf(1), disk.contentOf(pathOf(1)).length - 1);
      const last = keeper.written.findLast(({ place }) => place.segment === 1)!;
      const breakAll = () => [breakEnd(), disk.breakSector(pathOf(1), segmentHeaderBytes + last.place.offset)][0];
      let endError = atStart ? breakAll() : undefined;
      const store = await open(disk, keeper.end);
      endError ??= breakAll();
      await store.check(1);
      await expect(store.repair(1, [])).rejects.toThrow(ArchiveDamaged);
      await expect(store.compact(1, keepIf(everyThird))).rejects.toThrow(ArchiveDamaged);
      endError();
      await store.check(1);
      await keeper.check(store);
    },
  );

  it("makes a compaction start again if a repair has replaced its segment", async () => {
    const { store } = await filled();
    const compacting = store.compact(1, (records) => store.repair(1, []).then(() => records.map(everyThird)));
    await expect(compacting).rejects.toThrow("has changed");
  });
});

describe("copying the archive", () => {
  it("continues from any place, although the sender erases records before and during the copy", async () => {
    for (let received = 0; received < 60; received += 3) {
      const { store: sender, keeper } = await filled();
      const all = [...keeper.written];
      const disk = await emptyDisk();
      const receiver = await open(disk, start);
      const had = new PlaceKeeper(50_000);
      for (const { seq, bytes, isValue } of all.slice(0, received)) had.append(receiver, seq, bytes, isValue);
      await keeper.compact(sender, 1, ({ seq }) => seq === 2);
      await keeper.drop(sender, [2]);
      async function* items(): AsyncIterable<ArchiveItem> {
        for await (const item of sender.records(keeper.end, { from: had.end })) {
          yield item;
          await keeper.compact(sender, 3, everyThird);
          if (received % 2 === 0) await keeper.drop(sender, [keeper.end.segment]);
        }
      }
      await copyInto(receiver, items());
      await receiver.close();
      disk.crash({ keep: "none" });
      const restarted = await open(disk, keeper.end);
      const next = new PlaceKeeper(50_000, keeper.end);
      next.appendJobs(restarted, 31, 32);
      await restarted.written();
      const reader = new ArchiveFileReader(disk, restarted.location);
      for (const [i, record] of [...all, ...next.written].entries()) {
        const isNeeded = i < received || !keeper.erased.includes(record);
        expect(inFiles(reader, record), `record ${i} after ${received}`).toMatch(isNeeded ? "intact" : /intact|erased/);
      }
      const third = await open(await emptyDisk(), start);
      await copyInto(third, restarted.records(next.end));
      for (const value of valuesOf(all)) expect(inStore(third, value)).toBe(inStore(restarted, value));
    }
  });

  it("rewinds into the middle of a gap", async () => {
    const { disk, store, keeper } = await filled();
    const { place } = keeper.written[4];
    await keeper.compact(store, 1, ({ seq }) => seq === 1);
    await store.close();
    const next = new PlaceKeeper(50_000, place);
    next.written.push(...keeper.written.slice(0, 2));
    next.erased.push(...keeper.erased.slice(0, 2));
    for (const seq of [100, 101]) {
      const again = await open(disk, next.end);
      next.appendJobs(again, seq, seq);
      await again.sync();
      await next.check(again);
      await again.close();
    }
  });
});

describe("the archive's use of memory and startup time", () => {
  it("asks for a pause while a slow disk is far behind", async () => {
    const disk = await emptyDisk();
    const store = await open(disk, start);
    const keeper = new PlaceKeeper(64 * 1024 * 1024);
    const value = new Uint8Array(100_000);
    let seq = 0;
    while (store.backPressure() === undefined && seq < 1000) keeper.append(store, ++seq, value, true);
    expect(store.backlogBytes).toBeLessThan(17 * 1024 * 1024);
    await store.backPressure();
    expect([store.backlogBytes, store.backPressure()]).toEqual([0, undefined]);
  });

  it("reads only the footers of finished segments at startup", async () => {
    const { disk, store, keeper } = await filled();
    await store.close();
    let read = 0;
    disk.fault = ({ kind, path, bytes }) => {
      if (kind === "read" && path !== pathOf(keeper.end.segment)) read += bytes;
      return undefined;
    };
    await open(disk, keeper.end);
    expect(read).toBeLessThan(1000);
  });
});

it("keeps the gaps of only a few segments in memory, and loads the others again", async () => {
  const store = await open(await emptyDisk(), start);
  for (let segment = 1; segment <= 41; segment++) store.append({ segment, offset: 100 }, segment, new Uint8Array(10));
  await store.sync();
  const loads = vi.spyOn(Gaps.prototype, "add");
  try {
    for (let pass = 0; pass < 2; pass++)
      for (let segment = 1; segment <= 40; segment++) {
        expect(store.erasedBytes(segment)).toBe(100);
        await expect(store.read({ segment, offset: 30 })).rejects.toThrow("the record was erased");
      }
    expect(loads).toHaveBeenCalledTimes(80);
  } finally {
    loads.mockRestore();
    await store.close();
  }
});
