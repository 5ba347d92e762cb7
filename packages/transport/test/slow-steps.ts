import { systemClock } from "@corvo/protocol";
import { onTestFinished, vi } from "vitest";

/** Until the test ends, each step of long work seems to take a millisecond, however fast the machine is. */
export function makeStepsSlow(): void {
  let nowMs = systemClock.monotonicMs();
  const spy = vi.spyOn(systemClock, "monotonicMs").mockImplementation(() => nowMs++);
  onTestFinished(() => spy.mockRestore());
}
