import { ManualClock } from "@corvo/protocol";
import { DiskFull } from "@corvo/storage";
import { expect, test, vi } from "vitest";
import { ArchiveCheck } from "./archive-check.js";

test("dropped segments are missed only by a state that has heard of the leader", async () => {
  const engine = { appliedTerm: 2, archiveEnd: { segment: 1, offset: 0 }, archiveSegments: [{ number: 1, jobs: 2 }] };
  const raft = { leaderId: 1, term: 3, appliedIndex: 5, commitIndex: 5 };
  const archive = { recordsIn: () => 0, async *records() {} };
  const damaged = vi.fn();
  const clock = new ManualClock();
  const given = [archive, { replica: { engine }, raft }, damaged, clock] as unknown;
  const check = new ArchiveCheck(...(given as ConstructorParameters<typeof ArchiveCheck>));
  clock.advance(100);
  await clock.whenTimerIsSet(100);
  expect(damaged).not.toHaveBeenCalled();
  engine.appliedTerm = 3;
  clock.advance(100);
  await clock.whenTimerIsSet(2000);
  expect(damaged).toHaveBeenCalledOnce();
  check.stop();
});

test("a check that meets a full disk is repeated soon, and daily once it has succeeded", async () => {
  const engine = { appliedTerm: 1, archiveSegments: [] };
  const raft = { leaderId: 1, term: 1, appliedIndex: 5, commitIndex: 5 };
  const records = vi
    .fn(() => [])
    .mockImplementationOnce(() => {
      throw new DiskFull();
    });
  const clock = new ManualClock();
  const given = [{ records }, { replica: { engine }, raft }, vi.fn(), clock] as unknown;
  const check = new ArchiveCheck(...(given as ConstructorParameters<typeof ArchiveCheck>));
  clock.advance(2000);
  await clock.whenTimerIsSet(2000);
  clock.advance(2000);
  await clock.whenTimerIsSet(24 * 3600_000);
  expect(records).toHaveBeenCalledTimes(2);
  check.stop();
});
