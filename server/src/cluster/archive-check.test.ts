import { ManualClock } from "@corvo/protocol";
import { DiskFull } from "@corvo/storage";
import { expect, test, vi } from "vitest";
import { ArchiveCheck, lostJobs } from "./archive-check.js";

const emptyArchive = { segments: () => [], recordsIn: () => 0, storedBytes: () => 0, erasedBytes: () => 0 };

test("a segment is lost if it is too short for the values in use, but not if they were erased", () => {
  const state = { archiveSegments: [{ number: 1, jobs: 0, liveBytes: 5000 }] };
  const truncated = { ...emptyArchive, segments: () => [1], storedBytes: () => 2000 };
  expect(lostJobs(state, truncated)?.message).toContain("only 2000 of the 5000 bytes");
  expect(lostJobs(state, { ...truncated, erasedBytes: () => 3000 })).toBeUndefined();
  expect(lostJobs(state, emptyArchive)).toBeUndefined();
});

test("dropped segments are missed only by a state that has caught up with the leader", async () => {
  const engine = { archiveEnd: { segment: 1, offset: 0 }, archiveSegments: [{ number: 1, jobs: 2 }] };
  let hasCaughtUp = false;
  const archive = { ...emptyArchive, async *records() {} };
  const damaged = vi.fn();
  const clock = new ManualClock();
  const given = [archive, { replica: { engine }, hasCaughtUp: () => hasCaughtUp }, damaged, clock] as unknown;
  const check = new ArchiveCheck(...(given as ConstructorParameters<typeof ArchiveCheck>));
  clock.advance(100);
  await clock.whenTimerIsSet(100);
  expect(damaged).not.toHaveBeenCalled();
  hasCaughtUp = true;
  clock.advance(100);
  await clock.whenTimerIsSet(2000);
  expect(damaged).toHaveBeenCalledOnce();
  check.stop();
});

test("a check that meets a full disk is repeated soon, and daily once it has succeeded", async () => {
  const opened = { replica: { engine: { archiveSegments: [] } }, hasCaughtUp: () => true };
  const records = vi
    .fn(() => [])
    .mockImplementationOnce(() => {
      throw new DiskFull();
    });
  const clock = new ManualClock();
  const given = [{ ...emptyArchive, records }, opened, vi.fn(), clock] as unknown;
  const check = new ArchiveCheck(...(given as ConstructorParameters<typeof ArchiveCheck>));
  clock.advance(2000);
  await clock.whenTimerIsSet(2000);
  clock.advance(2000);
  await clock.whenTimerIsSet(24 * 3600_000);
  expect(records).toHaveBeenCalledTimes(2);
  check.stop();
});
