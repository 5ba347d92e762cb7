import { onTestFinished, vi } from "vitest";

/**
 * Until the test ends, time passes by at most 10 ms for each turn of the event loop. So a process that the machine holds
 * up reads its sockets before a short limit is over. Timers of Node's own HTTP server keep the real time.
 */
export function useRunningClock(): void {
  vi.useFakeTimers({
    toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "performance"],
    shouldAdvanceTime: true,
    advanceTimeDelta: 10,
  });
  onTestFinished(() => void vi.useRealTimers());
}
