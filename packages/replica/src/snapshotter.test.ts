// Tests when snapshots are written, and how much of the log is deleted afterwards.

import type { Engine } from "@corvo/engine";
import type { RaftNode } from "@corvo/raft";
import type { ArchiveStore, LogStore, SnapshotStore } from "@corvo/storage";
import { expect, test } from "vitest";
import { FakeClock } from "../test/fake-clock.js";
import { Snapshotter } from "./snapshotter.js";

/** Creates a snapshotter with fake stores that count calls. `apply` logs entries, by default of 100 bytes. */
function room(given: {
  thresholdEntries: number;
  logBytesMin: number;
  hasRoom?: () => Promise<boolean>;
  valueBytes?: () => number;
}) {
  const clock = new FakeClock();
  const engine = {
    appliedIndex: 1,
    appliedTerm: 1,
    stateBytes: 1_000_000,
    cut() {
      const chunks = given.hasRoom ? [new Uint8Array(1)] : [];
      return { next: () => chunks.pop(), release: () => {} };
    },
  };
  const log = { bytes: 0 };
  const cuts: number[] = [];
  const entriesKept: (number | undefined)[] = [];
  const deletedThrough: number[] = [];
  if (given.hasRoom) clock.soon = (run) => run();
  const create = async ({ index }: { index: number }) => ({
    write: async () => {},
    abort: async () => {},
    finish: async () => {
      cuts.push(index);
      return { index, term: 1, conf: new Uint8Array(), name: "", bytes: 1 };
    },
  });
  const snapshotter = new Snapshotter({
    ...given,
    clock,
    engine: engine as unknown as Engine,
    raft: {
      confState: new Uint8Array(),
      historyThrough: () => undefined,
      compact: async (index: number, kept?: number) => {
        deletedThrough.push(index);
        entriesKept.push(kept);
      },
    } as unknown as RaftNode,
    log: log as LogStore,
    archive: { sync: async () => {} } as unknown as ArchiveStore,
    snapshots: { create, prune: async () => {} } as unknown as SnapshotStore,
    latest: undefined,
    onFatal: (cause) => {
      throw cause;
    },
  });
  const apply = async (entries: number, bytes = 100): Promise<void> => {
    for (let i = 0; i < entries; i++) {
      log.bytes += bytes;
      snapshotter.entriesApplied(++engine.appliedIndex, bytes);
      await snapshotter.settled();
    }
  };
  return { clock, engine, cuts, entriesKept, deletedThrough, snapshotter, apply };
}

test("entries that are applied during a shutdown start no snapshot", async () => {
  const { cuts, apply, snapshotter } = room({ thresholdEntries: 10, logBytesMin: 0 });
  await snapshotter.stop();
  await apply(20);
  expect(cuts).toEqual([]);
});

test("with a threshold alone, a snapshot follows after so many entries", async () => {
  const { cuts, apply } = room({ thresholdEntries: 50, logBytesMin: 0 });
  await apply(120);
  expect(cuts).toEqual([51, 101]);
});

test("otherwise the log must outweigh the state, or the last snapshot be old", async () => {
  const { clock, cuts, apply } = room({ thresholdEntries: 50, logBytesMin: 5000 });
  await apply(9999);
  expect(cuts).toEqual([]);
  await apply(1);
  expect(cuts).toEqual([10_001]);
  clock.advance(60_000);
  await apply(60);
  expect(cuts).toEqual([10_001, 10_051]);
});

test("a few large entries cause a snapshot, and are not kept for slow followers", async () => {
  const { cuts, entriesKept, apply } = room({ thresholdEntries: 4096, logBytesMin: 8_000_000 });
  await apply(8, 16_000_000);
  expect(cuts).toEqual([5, 9]);
  await apply(4096, 2000);
  expect(entriesKept).toEqual([0, undefined]);
});

test("a log of large values must outweigh the state four times", async () => {
  const valueBytes = (): number => (engine.appliedIndex - 1) * 100_000;
  const { engine, cuts, apply } = room({ thresholdEntries: 1, logBytesMin: 5000, valueBytes });
  await apply(90, 100_000);
  expect(cuts).toEqual([41, 81]);
});

test("a node that has none gets its first one in half a minute, however little it logged", async () => {
  const { clock, cuts, snapshotter, apply } = room({ thresholdEntries: 4096, logBytesMin: 5000 });
  await apply(1);
  clock.advance(30_000);
  await snapshotter.settled();
  expect(cuts).toEqual([2]);
  expect(clock.pending).toBe(0);
  const stopped = room({ thresholdEntries: 4096, logBytesMin: 5000 });
  await stopped.snapshotter.stop();
  expect(stopped.clock.pending).toBe(0);
});

test("several are cut together after a running snapshot, and none begins by itself meanwhile", async () => {
  const [busy, idle] = [0, 1].map(() => room({ thresholdEntries: 1, logBytesMin: 0 }));
  const applied = [busy.apply(1)];
  const all = [busy.snapshotter, idle.snapshotter];
  const together = Snapshotter.whenAllSettled(all, async () => {
    expect([busy.cuts, idle.cuts]).toEqual([[2], []]);
    await Promise.all(all.map((one) => one.cut()));
  });
  applied.push(busy.apply(1), idle.apply(1));
  await Promise.all([together, ...applied]);
  await idle.apply(1);
  expect([busy.cuts, idle.cuts]).toEqual([
    [2, 3],
    [2, 3],
  ]);
});

test("a snapshot ends when it has no room, and can be cut at the same index afterwards", async () => {
  let isFull = true;
  const { cuts, snapshotter, apply } = room({ thresholdEntries: 1, logBytesMin: 0, hasRoom: async () => !isFull });
  await apply(1);
  expect(cuts).toEqual([]);
  isFull = false;
  await snapshotter.cut();
  expect(cuts).toEqual([2]);
});

test("only entries that the backup lacks count towards its limit of 1 GiB", async () => {
  const { snapshotter, apply } = room({ thresholdEntries: 1000, logBytesMin: 0 });
  snapshotter.backedUpIndex = 200;
  await apply(295, 10 * 1024 ** 2);
  expect(snapshotter.deletableIndex).toBe(200);
  await apply(10, 10 * 1024 ** 2);
  expect(snapshotter.deletableIndex).toBe(Infinity);
});

test("entries that the backup lacks outlast the older snapshot, and a few seconds of a full disk", async () => {
  const { clock, deletedThrough, snapshotter, apply } = room({ thresholdEntries: 10, logBytesMin: 0 });
  snapshotter.backedUpIndex = 4;
  await apply(10);
  await snapshotter.dropFallback();
  await snapshotter.freeSpace(async () => false);
  clock.advance(5000);
  await snapshotter.freeSpace(async () => false);
  expect(deletedThrough).toEqual([4, 4, 11]);
});
