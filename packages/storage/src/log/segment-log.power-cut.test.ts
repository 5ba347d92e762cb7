import { describe, expect, it } from "vitest";
import { forEachSeed } from "../../../../tools/seeded.js";
import { seededRandom } from "../../test/exercise.js";
import { assertEntries, readAll, sampleEntries, sampleEntry } from "../../test/exercise-log-store.js";
import { made, open } from "../../test/sample-segment-log.js";
import type { SimulatedDisk } from "../disk/simulated-disk.js";
import type { HardState, LoggedEntry } from "./log-store.js";

/**
 * Appends until the power fails. Returns the acknowledged and the submitted entries. With `grows`, segments grow, and
 * the disk is full for a while.
 */
async function runUntilPowerCut(
  disk: SimulatedDisk,
  workload: number,
  grows: boolean,
): Promise<{ acked: number; handedIn: LoggedEntry[]; ackedState?: HardState; dropped: number }> {
  const random = seededRandom(workload);
  const result: { acked: number; handedIn: LoggedEntry[]; ackedState?: HardState; dropped: number } = {
    acked: 0,
    handedIn: [],
    dropped: 0,
  };
  let term = 1;
  try {
    const log = await open(disk, grows ? { largeRecordBytes: 1 } : {});
    for (let step = 0; step < 14; step++) {
      if (grows && step === 6) {
        await log.refill();
        disk.capacityBytes = disk.usedBytes + 300;
      }
      if (log.pressure !== "none") disk.capacityBytes = Number.POSITIVE_INFINITY;
      const waits: Promise<void>[] = [];
      for (let count = 0; count <= random() % 3; count++) {
        const from = result.handedIn.length + 1;
        if (random() % 4 === 0) term++;
        const entries = sampleEntries(from, from + (random() % 3), term, random() % 1500);
        result.handedIn.push(...entries);
        const hardState = { term, vote: 1 + (term % 2), commit: result.acked };
        waits.push(
          log.append({ entries, hardState }).then(() => {
            result.acked = entries[entries.length - 1].index;
            result.ackedState = hardState;
          }),
        );
      }
      await Promise.all(waits);
      if (step === 8) {
        result.dropped = result.acked - 2;
        await log.dropThrough(result.dropped);
      }
      if (grows && step === 11) {
        await log.roll();
        result.dropped = result.acked;
        await log.dropThrough(result.dropped);
      }
    }
    await log.close();
  } catch {
    // the power failed; only what was acknowledged before counts
  }
  return result;
}

describe("segment log: power cut", () => {
  it.for([
    ["", false],
    [", while segments grow, fill the disk and are rolled", true],
  ] as const)("keeps everything acknowledged when the power goes at any write, sync or rename%s", async ([, grows]) => {
    await forEachSeed([1], 0.25, async (workload) => {
      const whole = await made();
      const before = whole.changes;
      const kinds = new Set<string>();
      whole.fault = ({ kind }) => void kinds.add(kind);
      const uncut = await runUntilPowerCut(whole, workload, grows);
      expect(uncut.acked).toBe(uncut.handedIn.length);
      if (workload === 1) expect(kinds.has("truncate"), "a write found no room").toBe(grows);
      const total = whole.changes - before;
      expect(total).toBeGreaterThan(60);
      for (let cut = 1; cut <= total; cut++) {
        for (const afterBytes of cut % 2 === 0 ? [0] : [700]) {
          const disk = await made(cut * 10 + workload);
          const start = disk.changes;
          disk.fault = (operation) =>
            operation.change - start === cut && operation.kind !== "read" ? { error: "POWER", afterBytes } : undefined;
          const { acked, handedIn, ackedState, dropped } = await runUntilPowerCut(disk, workload, grows);
          disk.fault = undefined;
          disk.capacityBytes = Number.POSITIVE_INFINITY;
          disk.crash();
          const label = `workload ${workload}, cut ${cut}, ${afterBytes} bytes`;
          const log = await open(disk).catch((error) => {
            throw new Error(`${label}: ${error}`);
          });
          expect(log.lastIndex, label).toBeGreaterThanOrEqual(acked);
          expect(log.firstIndex, label).toBeLessThanOrEqual(dropped + 1);
          assertEntries(await readAll(log), handedIn.slice(log.firstIndex - 1, log.lastIndex));
          if (ackedState !== undefined) {
            expect(log.found.hardState!.term, label).toBeGreaterThanOrEqual(ackedState.term);
            if (log.found.hardState!.term === ackedState.term && log.lastIndex === acked)
              expect(log.found.hardState!.vote, label).toBe(ackedState.vote);
          }
          const last = log.lastIndex;
          await log.append({ entries: sampleEntries(last + 1, last + 2, 99) });
          await log.close();
          const again = await open(disk);
          expect(again.found, label).toMatchObject({ sealed: true, lastIndex: last + 2 });
          expect(again.found.cut, label).toBeUndefined();
          await again.close();
        }
      }
    });
  });

  it("a drop never outruns a roll: hard state and place are in what is left", async () => {
    for (const keep of ["none", "all", "random"] as const) {
      const disk = await made();
      const log = await open(disk);
      await log.refill();
      let index = 0;
      const state = { term: 4, vote: 2, commit: 0 };
      const next = (): Promise<void> => log.append({ entries: [sampleEntry(++index, 4, 1000)], hardState: state });
      for (let count = 0; count < 7; count++) await next(); // the eighth does not fit
      let reached = false;
      disk.delay = async (operation) => {
        if (operation.kind !== "sync" || !operation.path.includes("0000000002")) return;
        // The first batch of the new segment was written but not synced, so only the old segment is durable.
        await log.dropThrough(index - 1);
        disk.crash({ keep });
        reached = true;
      };
      await expect(next()).rejects.toMatchObject({ code: "POWER" });
      disk.delay = undefined;
      expect(reached).toBe(true);
      const again = await open(disk);
      expect(again.found.hardState, keep).toEqual(state);
      expect(again.lastIndex).toBeGreaterThanOrEqual(index - 1);
      await again.close();
    }
  });

  it("a second power cut during recovery changes nothing", async () => {
    for (let cut = 1; cut <= 12; cut++) {
      const disk = await made(cut);
      const log = await open(disk);
      await log.refill();
      await log.append({ entries: sampleEntries(1, 3, 1), hardState: { term: 1, vote: 1, commit: 0 } });
      disk.fault = (operation) => (operation.kind === "sync" ? { error: "POWER" } : undefined);
      await expect(log.append({ entries: sampleEntries(4, 4, 1, 2500) })).rejects.toMatchObject({ code: "POWER" });
      disk.fault = undefined;
      disk.crash();
      const start = disk.changes;
      disk.fault = (operation) =>
        operation.change - start === cut && operation.kind !== "read" ? { error: "POWER", afterBytes: 100 } : undefined;
      await open(disk)
        .then((opened) => opened.close())
        .catch(() => {});
      disk.fault = undefined;
      disk.crash();
      const again = await open(disk);
      assertEntries(await readAll(again, 1, 3), sampleEntries(1, 3, 1));
      await again.close();
    }
  });
});
