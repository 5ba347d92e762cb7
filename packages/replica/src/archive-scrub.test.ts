// Tests when the scrub checks the archive, and how it retries a segment that it could not check.

import { ManualClock } from "@corvo/protocol";
import { expect, test, vi } from "vitest";
import { ArchiveScrub } from "./archive-scrub.js";

test("a segment that cannot be checked is reported and tried again, and the scrub repeats the next day", async () => {
  const clock = new ManualClock();
  const check = vi.fn(async (segment: number) => ({ ranges: [], hasDamagedMetadata: segment === 2 }));
  check.mockRejectedValueOnce(new Error("too many open files"));
  const [attempt, onError] = [vi.fn(async () => {}), vi.fn()];
  const scrub = new ArchiveScrub({ segments: () => [1, 2], check }, { attempt }, () => true, clock);
  const [minuteMs, dayMs] = [60_000, 86_400_000];
  /** Advances the clock, and resolves when the scrub has begun a pause of this length. */
  const runPass = (afterMs: number, pauseMs: number) => {
    clock.advance(afterMs);
    return clock.whenTimerIsSet(pauseMs);
  };

  scrub.start(onError);
  await runPass(2000, minuteMs);
  expect(onError).toHaveBeenCalledOnce();
  expect(attempt).toHaveBeenCalledExactlyOnceWith(2);
  expect([scrub.checkedMs, scrub.problem]).toEqual([0, "too many open files"]);

  await runPass(minuteMs, dayMs);
  expect([scrub.checkedMs, scrub.problem]).toEqual([clock.nowMs(), undefined]);
  await runPass(dayMs, dayMs);
  expect(check.mock.calls.map(([segment]) => segment)).toEqual([1, 2, 1, 1, 2]);
  scrub.stop();
});
