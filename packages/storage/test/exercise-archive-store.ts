import assert from "node:assert/strict";
import {
  type ArchivedRecord,
  type ArchivePlace,
  type ArchiveStore,
  archiveRecordOverheadBytes,
  type KeepRecords,
} from "../src/archive/archive-store.js";
import { checksum } from "../src/format/checksum.js";
import { type Suite, sampleBytes, seededRandom } from "./exercise.js";

export interface ArchiveStoreUnderTest {
  /** Opens the same archive again. The caller must call `rewindTo`. */
  open(): Promise<ArchiveStore>;
  /** Lets the disk go on with its work. */
  turn(): Promise<void>;
  done?(): Promise<void>;
}

/** Chooses places in the same way as the engine. */
export class PlaceKeeper {
  /** The records that have not been erased. */
  readonly written: ArchivedRecord[] = [];
  readonly erased: ArchivedRecord[] = [];

  constructor(
    readonly segmentBytesMax: number,
    public end: ArchivePlace = { segment: 1, offset: 0 },
  ) {}

  append(store: ArchiveStore, seq: number, bytes: Uint8Array, isValue = false): ArchivePlace {
    const length = bytes.length + archiveRecordOverheadBytes;
    let place = this.end;
    if (place.offset > 0 && place.offset + length > this.segmentBytesMax)
      place = { segment: place.segment + 1, offset: 0 };
    store.append(place, seq, bytes, isValue);
    this.end = { segment: place.segment, offset: place.offset + length };
    this.written.push({ place, seq, bytes, isValue });
    return place;
  }

  /** Appends a value and a finished job for each of these sequences. */
  appendJobs(store: ArchiveStore, first: number, last: number, valueBytesMax = 12_000): void {
    for (let seq = first; seq <= last; seq++) {
      this.append(store, seq, sampleValue(seq, valueBytesMax), true);
      this.append(store, seq, sampleJob(seq));
    }
  }

  /** Notes that records were erased. */
  erase(isErased: (record: ArchivedRecord) => boolean): void {
    this.erased.push(...this.written.filter(isErased));
    this.written.splice(0, this.written.length, ...this.written.filter((record) => !isErased(record)));
  }

  async compact(store: ArchiveStore, segment: number, isKept: (record: ArchivedRecord) => boolean): Promise<void> {
    await store.compact(segment, keepIf(isKept));
    this.erase((record) => record.place.segment === segment && !isKept(record));
  }

  async drop(store: ArchiveStore, segments: number[]): Promise<void> {
    await store.dropSegments(segments);
    this.erase(({ place }) => segments.includes(place.segment));
  }

  /** Forgets all records after a place, as after a restore. */
  rewindTo(end: ArchivePlace): void {
    this.end = end;
    const kept = this.written.filter(
      ({ place }) => place.segment < end.segment || (place.segment === end.segment && place.offset < end.offset),
    );
    this.written.splice(0, this.written.length, ...kept);
  }

  /** Checks that every record is at its place, and that `find` returns the latest record of each job. */
  async check(store: ArchiveStore): Promise<void> {
    const latest = new Map<number, { place: ArchivePlace; bytes: Uint8Array }>();
    for (const { place, seq, bytes, isValue } of this.erased) {
      if (isValue) assert.equal(store.readValue(place, seq, bytes.length), undefined);
      else await assert.rejects(store.read(place), /erased/);
    }
    for (const { place, seq, bytes, isValue } of this.written) {
      if (isValue) {
        assert.equal(hex(store.readValue(place, seq, bytes.length)!), hex(bytes));
        continue;
      }
      assert.deepEqual(hex(await store.read(place)), hex(bytes));
      latest.set(seq, { place, bytes });
    }
    for (const [seq, { place, bytes }] of latest) {
      const found = await store.find(seq);
      assert.deepEqual(found?.place, place, `place of sequence ${seq}`);
      assert.equal(hex(found!.bytes), hex(bytes));
    }
    for (const seq of [0, 2 ** 53 - 2, ...this.erased.map(({ seq }) => seq)])
      if (!latest.has(seq)) assert.equal(await store.find(seq), undefined);
    const seqs = [0, ...latest.keys(), 2 ** 53 - 2, ...latest.keys()].reverse();
    const visited: number[] = [];
    await store.findEach(seqs, ({ seq, place, bytes }) => {
      visited.push(seq);
      assert.deepEqual([place, hex(bytes)], [latest.get(seq)?.place, hex(latest.get(seq)!.bytes)], `sequence ${seq}`);
    });
    assert.deepEqual(visited.sort(), [...latest.keys()].sort());
    let visits = 0;
    await store.findEach(seqs, () => ++visits < 3);
    assert.equal(visits, Math.min(3, latest.size));
  }
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}

export function sampleJob(seq: number, bytesMax = 300): Uint8Array {
  return sampleBytes(seededRandom(seq)() % bytesMax, seq);
}

function sampleValue(seq: number, bytesMax: number): Uint8Array {
  return sampleBytes(1024 + (seededRandom(seq)() % (bytesMax - 1024)), seq + 1_000_000);
}

export function keepIf(isKept: (record: ArchivedRecord) => boolean): KeepRecords {
  return async (records) => records.map(isKept);
}

/** Describes records briefly enough for a readable failure. */
export function summarize(records: readonly ArchivedRecord[]): string[] {
  return records.map(
    ({ place, seq, bytes, isValue }) =>
      `${isValue ? "value" : "job"} ${seq} at ${place.segment}/${place.offset}: ${checksum(bytes)}`,
  );
}

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

/** Tests that every `ArchiveStore` must pass. */
export function exerciseArchiveStore(name: string, make: () => Promise<ArchiveStoreUnderTest>, suite: Suite): void {
  const on = (what: string, run: (under: ArchiveStoreUnderTest) => Promise<void>): void =>
    suite.it(what, async () => {
      const under = await make();
      try {
        await run(under);
      } finally {
        await under.done?.();
      }
    });
  const fresh = async (under: ArchiveStoreUnderTest): Promise<ArchiveStore> => {
    const store = await under.open();
    await store.rewindTo({ segment: 1, offset: 0 });
    return store;
  };
  suite.describe(`archive store: ${name}`, () => {
    on("finds records at once, after a sync, and after a restart", async (under) => {
      const store = await fresh(under);
      const keeper = new PlaceKeeper(4000);
      for (let seq = 1; seq <= 120; seq++) keeper.append(store, seq * 3, sampleJob(seq));
      await keeper.check(store);
      await store.sync();
      await keeper.check(store);
      assert.equal(
        store.bytes,
        keeper.written.reduce((sum, { bytes }) => sum + bytes.length + archiveRecordOverheadBytes, 0),
      );
      const bytes = store.bytes;
      await store.close();
      const again = await under.open();
      await again.rewindTo(keeper.end);
      await keeper.check(again);
      assert.equal(again.bytes, bytes);
      for (let seq = 121; seq <= 140; seq++) keeper.append(again, seq * 3, sampleJob(seq));
      await keeper.check(again);
      await again.close();
    });

    on("returns the latest record of a job, in one segment and across several", async (under) => {
      const store = await fresh(under);
      const keeper = new PlaceKeeper(2000);
      for (let round = 0; round < 6; round++) {
        for (const seq of [5, 9, 5, 2 ** 53 - 1, 2 ** 45 + round])
          keeper.append(store, seq, sampleBytes(100, seq + keeper.written.length));
        await keeper.check(store);
      }
      await store.sync();
      await keeper.check(store);
      await store.close();
    });

    on("accepts sequences in any order, thousands in a segment, empty and large records", async (under) => {
      const store = await fresh(under);
      const keeper = new PlaceKeeper(900_000);
      const random = seededRandom(3);
      keeper.append(store, 77, sampleBytes(300_000, 1));
      for (let count = 0; count < 9_000; count++)
        keeper.append(
          store,
          100 + (random() % 20_000) * (count % 50 === 0 ? 2 ** 30 : 1),
          sampleBytes(count % 9, count),
        );
      await store.sync();
      const probe = new PlaceKeeper(0);
      const last = new Map(keeper.written.map((written) => [written.seq, written]));
      for (const written of [...last.values()].filter((_, at) => at % 40 === 0)) probe.written.push(written);
      await probe.check(store);
      await store.close();
      const again = await under.open();
      await again.rewindTo(keeper.end);
      await probe.check(again);
      await again.close();
    });

    on("rewinds to any earlier place, and replay writes the same bytes again", async (under) => {
      let store = await fresh(under);
      const keeper = new PlaceKeeper(1500);
      for (let seq = 1; seq <= 40; seq++) keeper.append(store, seq, sampleJob(seq));
      await store.sync();
      const before = keeper.written.slice();
      const ends = [keeper.end, ...before.map(({ place }) => place)];
      for (const end of [ends[0], ends[35], ends[36], ends[20], ends[21], ends[3], { segment: 1, offset: 0 }]) {
        await store.close();
        store = await under.open();
        await store.rewindTo(end);
        keeper.rewindTo(end);
        await keeper.check(store);
        for (const { seq, bytes, place } of before) {
          if (place.segment < end.segment || (place.segment === end.segment && place.offset < end.offset)) continue;
          assert.deepEqual(keeper.append(store, seq, bytes), place);
        }
        await keeper.check(store);
        await store.sync();
      }
      await store.close();
    });

    on("drops whole segments, also if asked twice", async (under) => {
      const store = await fresh(under);
      const keeper = new PlaceKeeper(1000);
      for (let seq = 1; seq <= 40; seq++) keeper.append(store, seq, sampleBytes(150, seq));
      const bytes = store.bytes;
      await store.dropSegments([1, 3]);
      await store.dropSegments([1, 3, 999]);
      assert.ok(store.bytes < bytes);
      const [gone, kept] = [[1, 3], keeper.written.filter(({ place }) => ![1, 3].includes(place.segment))];
      for (const { place, seq } of keeper.written.filter(({ place }) => gone.includes(place.segment))) {
        assert.equal(await store.find(seq), undefined);
        await assert.rejects(store.read(place), { name: "ArchiveDamaged" });
      }
      keeper.written.splice(0, keeper.written.length, ...kept);
      await keeper.check(store);
      await store.sync();
      await store.close();
      const again = await under.open();
      await again.rewindTo(keeper.end);
      await keeper.check(again);
      await again.close();
    });

    on("finds a job or none while its segment is dropped", async (under) => {
      const store = await fresh(under);
      const keeper = new PlaceKeeper(400);
      for (let seq = 1; seq <= 120; seq++) keeper.append(store, seq, sampleBytes(150, seq));
      await store.sync();
      for (let number = 1; number < keeper.end.segment; number++) {
        const lost = keeper.written.filter(({ place }) => place.segment === number);
        let dropping = true;
        const dropped = store.dropSegments([number]).finally(() => {
          dropping = false;
        });
        while (dropping) {
          const places = new Map(lost.map(({ seq, place }) => [seq, place]));
          await store.findEach([...places.keys()], ({ seq, place }) => assert.deepEqual(place, places.get(seq)));
          await under.turn();
        }
        await dropped;
      }
      await store.close();
    });

    on("drops the open segment too; the next record starts a new one", async (under) => {
      let store = await fresh(under);
      const keeper = new PlaceKeeper(1000);
      for (let seq = 1; seq <= 10; seq++) keeper.append(store, seq, sampleBytes(150, seq));
      await store.sync();
      const snapshot = { ...keeper.end };
      const behind = keeper.append(store, 11, sampleBytes(10, 11));
      const { segment } = keeper.end;
      const all = Array.from({ length: segment }, (_, i) => i + 1);
      await store.dropSegments(all);
      assert.equal(await store.find(10), undefined);
      assert.equal(store.bytes, 0);
      const next = { segment: segment + 1, offset: 0 };
      store.append(next, 12, sampleBytes(10, 12));
      assert.deepEqual((await store.find(12))?.place, next);
      await store.sync();
      await store.close();

      // First rewinds to a later snapshot, then to an earlier one: twice, because the power can fail during replay.
      store = await under.open();
      await store.rewindTo({ segment: segment + 1, offset: 24 + 10 });
      assert.deepEqual((await store.find(12))?.place, next);
      await store.close();
      for (const ends of ["early", "whole"]) {
        store = await under.open();
        await store.rewindTo(snapshot);
        store.append(behind, 11, sampleBytes(10, 11));
        if (ends === "early") {
          await store.sync();
          await store.close();
          continue;
        }
        await store.dropSegments(all);
        store.append(next, 12, sampleBytes(10, 12));
        await store.sync();
        assert.equal(await store.find(11), undefined);
        assert.deepEqual((await store.find(12))?.place, next);
        await store.close();
      }
    });

    on("reads values from buffers and files, and only for their owner", async (under) => {
      let store = await fresh(under);
      const keeper = new PlaceKeeper(4_000_000);
      keeper.appendJobs(store, 1, 30, 40_000);
      keeper.append(store, 31, new Uint8Array(3_000_000).fill(31), true);
      keeper.appendJobs(store, 32, 50, 100_000);
      const [{ place, bytes }, job] = keeper.written;
      const check = async (): Promise<void> => {
        const read = keeper.written
          .filter(({ isValue }) => isValue)
          .map((value) =>
            summarize([{ ...value, bytes: store.readValue(value.place, value.seq, value.bytes.length)! }]),
          );
        assert.deepEqual(read.flat(), summarize(keeper.written.filter(({ isValue }) => isValue)));
        assert.throws(() => store.readValue(place, 2, bytes.length), { name: "ArchiveDamaged" });
        assert.throws(() => store.readValue(place, 1, bytes.length - 1), { name: "ArchiveDamaged" });
        assert.throws(() => store.readValue(job.place, 1, job.bytes.length), { name: "ArchiveDamaged" });
        assert.equal(await store.find(31), undefined);
        const between = (values: boolean) => collect(store.recordsBetween(place, keeper.end, { values }));
        assert.deepEqual(summarize(await between(true)), summarize(keeper.written));
        assert.deepEqual(summarize(await between(false)), summarize(keeper.written.filter(({ isValue }) => !isValue)));
      };
      await check();
      await store.sync();
      await store.close();
      store = await under.open();
      await store.rewindTo(keeper.end);
      await store.warm(keeper.written.map(({ place, bytes }) => ({ place, length: bytes.length })));
      await store.warm([{ place: { segment: 99, offset: 0 }, length: 5 }]);
      await check();
      await store.close();
    });

    on("compacts any segment, again and again, and keeps the other records at their places", async (under) => {
      let store = await fresh(under);
      const keeper = new PlaceKeeper(70_000);
      keeper.appendJobs(store, 1, 36);
      const last = keeper.end.segment;
      const before = store.bytes;
      await keeper.compact(store, 2, ({ seq, isValue }) => seq % 5 === 0 || (!isValue && seq % 2 === 0));
      await keeper.compact(store, 1, () => false);
      await keeper.check(store);
      await keeper.compact(store, 2, ({ isValue }) => !isValue);
      await keeper.compact(store, last, ({ seq }) => seq === 36);
      keeper.end = { segment: last + 1, offset: 0 };
      await keeper.drop(store, [3]);
      const check = async (): Promise<void> => {
        await keeper.check(store);
        const all = store.recordsBetween({ segment: 0, offset: 0 }, keeper.end, { values: true });
        assert.deepEqual(summarize(await collect(all)), summarize(keeper.written));
        assert.deepEqual(
          store.segments(),
          Array.from({ length: last }, (_, i) => i + 1).filter((number) => number !== 3),
        );
        for (const number of store.segments()) {
          const kept = keeper.written.filter(({ place }) => place.segment === number);
          const sizes = kept.map(({ bytes }) => bytes.length + archiveRecordOverheadBytes);
          assert.equal(
            store.storedBytes(number),
            sizes.reduce((sum, size) => sum + size, 0),
          );
        }
        assert.ok(store.segmentBytes(1) < 2 * 4096 && store.bytes < before / 2);
      };
      await check();
      await store.sync();
      await store.close();
      store = await under.open();
      await store.rewindTo(keeper.end);
      await check();
      await store.close();
    });

    on("leaves a gap before a record that is appended beyond the end", async (under) => {
      let store = await fresh(under);
      const keeper = new PlaceKeeper(1_000_000);
      const skip = (segment: number, offset: number): void => {
        keeper.erased.push({ place: keeper.end, seq: 99, bytes: new Uint8Array(0), isValue: true });
        keeper.end = { segment, offset };
      };
      for (const [seq, distance] of [24, 25, 4000, 9000, 100_000].entries()) {
        skip(1, keeper.end.offset + distance);
        keeper.appendJobs(store, seq + 1, seq + 1);
      }
      keeper.end = { segment: 3, offset: 0 };
      skip(5, 50_000);
      keeper.appendJobs(store, 10, 10);
      skip(5, 200_000);
      store.skipTo(keeper.end);
      await keeper.check(store);
      await store.sync();
      await store.close();
      store = await under.open();
      await store.rewindTo(keeper.end);
      assert.deepEqual(store.segments(), [1, 5]);
      keeper.appendJobs(store, 11, 11);
      await keeper.check(store);
      await store.close();
    });

    on("starts at the segment that the engine chooses, and rejects records with a wrong place", async (under) => {
      const store = await under.open();
      assert.throws(() => store.append({ segment: 7, offset: 0 }, 1, sampleBytes(1, 1)));
      await store.rewindTo({ segment: 7, offset: 0 });
      const keeper = new PlaceKeeper(1000, { segment: 7, offset: 0 });
      keeper.append(store, 1, sampleBytes(30, 1));
      assert.throws(() => store.append({ segment: 7, offset: 0 }, 2, sampleBytes(1, 1)));
      assert.throws(() => store.append({ segment: 6, offset: 0 }, 2, sampleBytes(1, 1)));
      await assert.rejects(store.read({ segment: 9, offset: 0 }), { name: "ArchiveDamaged" });
      await keeper.check(store);
      await store.close();
    });
  });
}
