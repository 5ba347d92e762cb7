import { describe, expect, it } from "vitest";
import { assertEntries, readAll, sampleEntries } from "../../test/exercise-log-store.js";
import { newer, older, open, sampleNode } from "../../test/sample-node.js";
import type { SimulatedDisk } from "../disk/simulated-disk.js";
import { verifyDataDirectory } from "./verify.js";

/** Damage that `repair` removes: name, cause, expected message. */
const damages: [string, (disk: SimulatedDisk) => Promise<void> | void, RegExp][] = [
  ["identity damaged", (disk) => disk.flipBit("identity", 30, 1), /restored from the headers/],
  ["identity missing", (disk) => disk.remove("identity"), /restored from the headers/],
  ["a slot of the hard state", (disk) => disk.flipBit("hard-state", 4096 + 9, 1), /rewritten: term 1, vote 1/],
  ["the other slot", (disk) => disk.flipBit("hard-state", 9, 1), /rewritten: term 1, vote 1/],
  [
    "a footer",
    (disk) =>
      disk.flipBit(
        "snapshots/archive/0000000001.seg",
        disk.contentOf("snapshots/archive/0000000001.seg").length - 30,
        1,
      ),
    /rebuilt from/,
  ],
  [
    "a footer's block",
    (disk) =>
      disk.flipBit(
        "snapshots/archive/0000000001.seg",
        disk.contentOf("snapshots/archive/0000000001.seg").length - 3000,
        1,
      ),
    /rebuilt from/,
  ],
  [
    "the newer snapshot",
    (disk) => disk.flipBit(newer, 5000, 1),
    /renamed to .*damaged: the snapshot of entry 10 is intact, and the log continues/,
  ],
  ["the older snapshot", (disk) => disk.flipBit(older, 5000, 1), /renamed to .*damaged/],
];

/** Returns the path of the last log segment that contains records. Those after it are spares. */
function activeSegment(disk: SimulatedDisk): string {
  const hasRecords = (path: string) => disk.contentOf(path).findLastIndex((byte) => byte !== 0) >= 4096;
  return disk.files().findLast((path) => path.startsWith("log/") && hasRecords(path))!;
}

describe("verify", () => {
  it("repairs what can be repaired, says what it did, and the node starts with everything", async () => {
    for (const [what, damage, repair] of damages) {
      const { disk, keeper } = await sampleNode();
      await damage(disk);
      const report = await verifyDataDirectory(disk, { repair: true });
      expect(report.problems.length, what).toBe(1);
      expect(report.problems[0], what).toMatchObject({ repaired: true, repair: expect.stringMatching(repair) });
      expect((await verifyDataDirectory(disk)).problems, what).toEqual([]);
      const storage = await open(disk);
      assertEntries(await readAll(storage.log), sampleEntries(1, 30, 1, 1000));
      await storage.archive.rewindTo(keeper.end);
      await keeper.check(storage.archive);
      await storage.close();
    }
  });

  // Stopping a repair, by killing it or by a power cut, loses nothing: it can be repeated, or the node starts.
  it("ended in the middle of a repair, everything is there, and the repair is repeated", async () => {
    for (const [what, damage] of damages) {
      for (const error of ["EIO", "POWER"] as const) {
        for (let change = 1, whole = false; !whole; change++) {
          const { disk, keeper } = await sampleNode();
          await damage(disk);
          disk.crash({ keep: "all" });
          const last = disk.changes + change;
          // From this operation on, everything fails. After a kill, earlier writes are there; after a power cut, some
          // of them.
          disk.fault = (operation) =>
            operation.change >= last ? { error, afterBytes: operation.bytes >> 1 } : undefined;
          whole =
            (await verifyDataDirectory(disk, { repair: true }).catch(() => undefined)) !== undefined &&
            disk.changes < last;
          disk.fault = undefined;
          disk.crash({ keep: error === "POWER" ? "random" : "all" });
          const label = `${what}, ended by ${error} at change ${change}`;
          const report = await verifyDataDirectory(disk, { repair: true });
          expect(report.totals.problems - report.totals.repaired, `${label}: ${JSON.stringify(report.problems)}`).toBe(
            0,
          );
          expect((await verifyDataDirectory(disk)).problems, label).toEqual([]);
          const storage = await open(disk);
          assertEntries(await readAll(storage.log), sampleEntries(1, 30, 1, 1000));
          await storage.archive.rewindTo(keeper.end);
          await keeper.check(storage.archive);
          await storage.close();
        }
      }
    }
  });

  it("cuts a torn end, and only that", async () => {
    const { disk } = await sampleNode(false);
    const path = activeSegment(disk);
    const end = disk.contentOf(path).findLastIndex((byte) => byte !== 0);
    const damaged = disk.clone();
    damaged.flipBit(path, end, 0);
    const { problems } = await verifyDataDirectory(damaged, { repair: true });
    expect(problems).toMatchObject([
      {
        path,
        index: 30,
        what: expect.stringContaining("this is damage, not an interrupted write"),
        next: expect.stringContaining("--durable=false"),
      },
    ]);
    expect(problems[0].repaired).toBeUndefined();
    disk.overwrite(path, end, new Uint8Array(1));
    const looked = await verifyDataDirectory(disk);
    expect(looked.problems).toMatchObject([
      { path, index: 30, what: expect.stringContaining("write of the last record was interrupted") },
    ]);
    const report = await verifyDataDirectory(disk, { repair: true });
    expect(report.problems).toMatchObject([{ repaired: true, repair: expect.stringContaining("removed") }]);
    const storage = await open(disk);
    expect(storage.found.log.cut).toBeUndefined();
    assertEntries(await readAll(storage.log), sampleEntries(1, 29, 1, 1000));
    await storage.close();
  });

  it.each([
    ["between two records", 4096],
    ["inside a record", 4096 + 500],
    ["in the empty space after the last record", 16_383],
  ])("reports an active log segment that was truncated %s, and does not repair it", async (_where, sizeBytes) => {
    const { disk } = await sampleNode(false);
    const path = activeSegment(disk);
    await (await disk.open(path, "write")).truncate(sizeBytes);
    const changes = disk.changes;
    const { problems, totals } = await verifyDataDirectory(disk, { repair: true });
    expect(problems).toMatchObject([
      {
        path,
        what: expect.stringContaining(`the file has only ${sizeBytes} of its 16384 bytes`),
        lost: expect.stringContaining("may include acknowledged requests"),
        next: expect.stringContaining("--durable=false"),
      },
    ]);
    expect([totals.repaired, disk.changes]).toEqual([0, changes]);
    await expect(open(disk)).rejects.toThrow("this is damage, not an interrupted write");
  });

  it("leaves alone what it cannot repair without losing something", async () => {
    const { disk } = await sampleNode();
    disk.flipBit("snapshots/archive/0000000001.seg", 4096 + 40, 1);
    const report = await verifyDataDirectory(disk, { repair: true });
    expect(report.problems).toEqual([
      {
        path: "snapshots/archive/0000000001.seg",
        record: 0,
        offset: 4096,
        what: expect.stringContaining("checksum"),
        lost: expect.stringContaining("the record of job number 1,"),
        next: expect.stringContaining("start the server"),
      },
    ]);
  });

  it("sets the only snapshot aside when the log goes back to the first entry, and the node starts with everything", async () => {
    const { disk, keeper } = await sampleNode();
    await disk.remove(older);
    disk.flipBit(newer, 5000, 1);
    const looked = await verifyDataDirectory(disk);
    const place = { path: newer, record: 2, offset: expect.any(Number), index: 20 };
    expect(looked.problems).toMatchObject([
      {
        ...place,
        lost: "nothing: the log is complete, so the state can be rebuilt from it",
        next: expect.stringContaining("--repair"),
      },
    ]);
    const { problems } = await verifyDataDirectory(disk, { repair: true });
    expect(problems).toMatchObject([
      { ...place, repaired: true, repair: expect.stringContaining("the log is complete") },
    ]);
    expect((await verifyDataDirectory(disk)).problems).toEqual([]);
    const storage = await open(disk);
    expect(await storage.snapshots.list()).toEqual([]);
    assertEntries(await readAll(storage.log), sampleEntries(1, 30, 1, 1000));
    await storage.archive.rewindTo({ segment: 1, offset: 0 });
    expect(keeper.end.offset).toBeGreaterThan(0);
    await storage.close();
  });

  /** A node with a log that no longer starts at the first entry. */
  async function compacted(): Promise<SimulatedDisk> {
    const { disk } = await sampleNode();
    const storage = await open(disk);
    await storage.log.dropThrough(20);
    expect(storage.log.firstIndex).toBeGreaterThan(1);
    expect(storage.log.firstIndex).toBeLessThanOrEqual(21);
    await storage.close();
    return disk;
  }

  it("says why a damaged snapshot is not set aside: nothing else holds what it held", async () => {
    const { disk } = await sampleNode();
    disk.flipBit(newer, 5000, 1);
    const cases: [string, SimulatedDisk, RegExp][] = [];
    const both = await compacted();
    for (const path of [older, newer]) both.flipBit(path, 5000, 1);
    cases.push([
      "both are damaged",
      both,
      /the state up to entry 20: the log from which it could be rebuilt begins at entry \d+, and no other snapshot is intact/,
    ]);
    const log = disk.clone();
    log.flipBit("log/0000000002.seg", 4096 + 1100 * 2, 0);
    cases.push([
      "the log is damaged too",
      log,
      /the state up to entry 20: the log from which it could be rebuilt is damaged too/,
    ]);
    for (const [name, broken, lost] of cases) {
      const changes = broken.changes;
      const { problems } = await verifyDataDirectory(broken, { repair: true });
      const rejected = problems.find((problem) => problem.path === newer);
      expect(rejected, name).toMatchObject({
        lost: expect.stringMatching(lost),
        next: expect.stringContaining("restore a backup"),
      });
      expect(rejected?.repaired, name).toBeUndefined();
      expect(broken.changes, name).toBe(changes);
    }
  });

  it("misses a snapshot that the log begins behind", async () => {
    const disk = await compacted();
    for (const path of [older, newer]) await disk.remove(path);
    const { problems, log } = await verifyDataDirectory(disk, { repair: true });
    const lost = `the state up to entry ${(log?.firstIndex ?? 0) - 1}`;
    expect(problems).toMatchObject([
      { path: "snapshots", index: log?.firstIndex, what: expect.stringContaining("a snapshot is missing"), lost },
    ]);
    expect(problems[0].repaired).toBeUndefined();
  });
});
