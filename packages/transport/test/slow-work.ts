// Shows how much work a server does without returning to its event loop, whatever the speed of the machine.
import { systemClock } from "@corvo/protocol";
import { onTestFinished, vi } from "vitest";

/**
 * Stops the system's clock until the test ends, and lets each call of `work` advance it by 5 ms. After `calls` calls,
 * `longestMs` resolves to the most time that they have taken between two rounds of immediates.
 */
export function slowWork(calls: number): { work(): void; longestMs: Promise<number> } {
  let nowMs = systemClock.monotonicMs();
  const clock = vi.spyOn(systemClock, "monotonicMs").mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const { promise, resolve } = Promise.withResolvers<number>();
  let [left, heldMs, longestMs] = [calls, 0, 0];
  const work = (): void => {
    if (heldMs === 0) setImmediate(() => (heldMs = 0));
    nowMs += 5;
    longestMs = Math.max(longestMs, (heldMs += 5));
    if (--left === 0) resolve(longestMs);
  };
  return { work, longestMs: promise };
}
