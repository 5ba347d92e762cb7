import { setTimeout as delay } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { ArchiveCheck } from "./archive-check.js";

test("dropped segments are missed only by a state that has heard of the leader", async () => {
  const engine = { appliedTerm: 2, archiveEnd: { segment: 1, offset: 0 }, archiveSegments: [{ number: 1, jobs: 2 }] };
  const raft = { leaderId: 1, term: 3, appliedIndex: 5, commitIndex: 5 };
  const archive = { recordsIn: () => 0, hold: () => () => {}, async *records() {} };
  const damaged = vi.fn();
  const given = [archive, { replica: { engine }, raft }, damaged] as unknown;
  const check = new ArchiveCheck(...(given as ConstructorParameters<typeof ArchiveCheck>));
  await delay(10);
  expect(damaged).not.toHaveBeenCalled();
  engine.appliedTerm = 3;
  await expect.poll(() => damaged).toHaveBeenCalledOnce();
  check.stop();
});
