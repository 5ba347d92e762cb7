import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { seededRandom } from "../../test/exercise.js";
import { PlaceKeeper, sampleJob } from "../../test/exercise-archive-store.js";
import { sampleEntries } from "../../test/exercise-log-store.js";
import { putSnapshot, sampleChunks } from "../../test/exercise-snapshot-store.js";
import { newer, open, random, sampleNode } from "../../test/sample-node.js";
import { ArchiveSegments } from "../archive/archive-segments.js";
import { archiveSegmentName } from "../archive/scan.js";
import { openStorage } from "../data-directory.js";
import { lockDirectory } from "../disk/directory-lock.js";
import { nodeDisk } from "../disk/node-disk.js";
import { SimulatedDisk } from "../disk/simulated-disk.js";
import { writeZeros } from "../format/preallocate.js";
import { verifyDataDirectory } from "./verify.js";

describe("verify", () => {
  it("finds nothing wrong with a node that was stopped cleanly, or by kill", async () => {
    for (const clean of [true, false]) {
      const { disk } = await sampleNode(clean);
      const changes = disk.changes;
      const report = await verifyDataDirectory(disk);
      expect(report.problems).toEqual([]);
      expect(report.log).toEqual({ firstIndex: 1, lastIndex: 30, sealed: clean });
      expect(new Set(report.files.map((file) => file.kind))).toEqual(
        new Set(["identity", "hard state", "log", "archive", "snapshot"]),
      );
      expect(report.totals.records).toBeGreaterThan(30 + 50 + 6);
      expect(report.totals.problems).toBe(0);
      expect(disk.changes).toBe(changes);
    }
  });

  it("names the file, the record and its index for a flipped bit in any of them", async () => {
    const { disk } = await sampleNode();
    const random = seededRandom(9);
    for (const path of disk.files()) {
      const bytes = disk.contentOf(path);
      for (let sample = 0; sample < 12; sample++) {
        let offset = random() % bytes.length;
        while (bytes[offset] === 0) offset = random() % bytes.length; // zeros may be padding, which has no content
        const broken = disk.clone();
        broken.flipBit(path, offset, random() % 8);
        const report = await verifyDataDirectory(broken);
        expect(report.problems.length, `${path} at ${offset}`).toBeGreaterThan(0);
        const [problem] = report.problems;
        expect(
          problem.path === path || (path.startsWith("log/") && problem.path.startsWith("log/")),
          `${path}: ${JSON.stringify(problem)}`,
        ).toBe(true);
        expect(problem.offset).toBeLessThanOrEqual(offset);
        expect(problem.repaired).toBeUndefined();
        for (const told of report.problems)
          expect([told.lost.length > 10, told.next.length > 10], JSON.stringify(told)).toEqual([true, true]);
      }
    }
  });

  it("names the job whose value is damaged, and tells a lost segment from a dropped one", async () => {
    const { disk, keeper } = await sampleNode();
    const { place, seq } = keeper.written.find(({ isValue }) => isValue)!;
    const path = `snapshots/archive/${archiveSegmentName(place.segment)}`;
    disk.flipBit(path, 4096 + place.offset + 500, 0);
    await disk.remove("snapshots/archive/0000000003.seg");
    expect((await verifyDataDirectory(disk)).problems).toMatchObject([
      { path: "snapshots/archive/0000000003.seg", what: "the segment is missing" },
      { path, offset: 4096 + place.offset, lost: expect.stringContaining(`result of job number ${seq},`) },
    ]);
  });

  it("says which record of the log is damaged", async () => {
    const { disk } = await sampleNode();
    const path = "log/0000000002.seg";
    disk.flipBit(path, 4096 + 1100 * 2, 0);
    const report = await verifyDataDirectory(disk, { repair: true });
    expect(report.problems[0]).toMatchObject({
      path,
      record: expect.any(Number),
      index: expect.any(Number),
      what: expect.stringContaining("an intact record follows"),
    });
    expect(report.totals.repaired).toBe(0);
    await expect(open(disk)).rejects.toThrow(/damage, not an interrupted write/);
  });

  it("does not take a log that ends before a snapshot for whole, nor its last record for torn", async () => {
    const disk = new SimulatedDisk({ random: seededRandom(3) });
    const storage = await openStorage({ disk, random, segmentBytes: 256 * 1024, archiveReserveBytes: 0 });
    for (let index = 1; index <= 30; index++)
      await storage.log.append({
        entries: sampleEntries(index, index, 1, 1000),
        hardState: { term: 1, vote: 1, commit: index },
      });
    await putSnapshot(storage.snapshots, 20, 1, sampleChunks(3, 500, 20));
    disk.crash({ keep: "all" });
    expect((await verifyDataDirectory(disk)).problems).toEqual([]);
    const path = "log/0000000001.seg";
    const end = disk.contentOf(path).findLastIndex((byte) => byte !== 0) + 1;
    const file = await disk.open(path, "write");
    let from = Math.floor((4096 + end) / 2);
    for (const where of ["inside a record", "between two"]) {
      await writeZeros(file, from, end);
      const changes = disk.changes;
      const { problems, log, totals } = await verifyDataDirectory(disk, { repair: true });
      expect(log?.lastIndex, where).toBeLessThan(20);
      expect(problems, where).toMatchObject([
        {
          path,
          record: expect.any(Number),
          what: expect.stringContaining(
            `the log ends at entry ${log?.lastIndex}, but ${newer} contains entries up to 20`,
          ),
          lost: expect.stringContaining(
            "acknowledged requests after that snapshot, which contains everything up to entry 20",
          ),
          next: expect.stringContaining("--durable=false"),
        },
      ]);
      expect([totals.repaired, disk.changes], where).toEqual([0, changes]);
      expect(problems[0].what.includes("the last record is damaged"), where).toBe(where === "inside a record");
      from = problems[0].offset;
    }
    await file.close();
  });

  it("does not take for damage what a power cut may leave of an archive that was not synced", async () => {
    for (let seed = 1; seed <= 20; seed++) {
      const disk = new SimulatedDisk({ random: seededRandom(seed) });
      const storage = await open(disk);
      await storage.archive.rewindTo({ segment: 1, offset: 0 });
      const keeper = new PlaceKeeper(3000);
      for (let seq = 1; seq <= 20; seq++) keeper.append(storage.archive, seq, sampleJob(seq));
      const place = keeper.end;
      for (let seq = 21; seq <= 40; seq++) keeper.append(storage.archive, seq, sampleJob(seq));
      await storage.archive.sync();
      await storage.archive.close();
      const archive = await ArchiveSegments.open({ disk, identity: storage.identity, reserveBytes: 0 });
      await archive.rewindTo(place);
      keeper.rewindTo(place);
      for (let seq = 21; seq <= 60; seq++) keeper.append(archive, seq, sampleJob(seq));
      await archive.close();
      disk.crash();
      expect((await verifyDataDirectory(disk)).problems, `seed ${seed}`).toEqual([]);
    }
  });

  it("refuses while a server runs, and checks either log on a real disk", async () => {
    for (const logBackend of ["segments", "level"] as const) {
      const root = await mkdtemp(join(tmpdir(), "corvo-verify-"));
      const storage = await openStorage({
        disk: nodeDisk(root),
        random,
        logBackend,
        levelPath: join(root, "log-level"),
        segmentBytes: 65_536,
        archiveReserveBytes: 0,
      });
      const unlock = await lockDirectory(root);
      await storage.log.append({ entries: sampleEntries(1, 9, 1) });
      await expect(verifyDataDirectory(root)).rejects.toThrow(/in use by (another )?process/);
      await storage.close();
      unlock();
      const report = await verifyDataDirectory(root, { repair: true });
      expect(report.problems).toEqual([]);
      expect(report.log).toEqual({ firstIndex: 1, lastIndex: 9, sealed: true });
      await rm(root, { recursive: true });
    }
  });

  it("says so when there is nothing", async () => {
    const report = await verifyDataDirectory(new SimulatedDisk({ random: seededRandom(1) }));
    expect(report.problems).toMatchObject([{ path: "identity", what: expect.stringContaining("missing") }]);
  });
});
