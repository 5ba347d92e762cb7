import { type Clock, ManualClock } from "@corvo/protocol";
import { cleanUps } from "./clean-up.js";

const stepMs = 5;

/**
 * Returns a clock for tests of several nodes, which need time to pass for heartbeats, elections and retries. It takes one
 * small step for each turn of the event loop, and does not catch up when the process has been kept waiting. A timeout
 * therefore means the same amount of progress on a busy machine as on an idle one. The clock runs at most `speed` times
 * as fast as real time, and stops when the test file ends.
 */
export function runningClock(speed = 1): Clock {
  const clock = new ManualClock();
  const timer = setInterval(() => clock.advance(stepMs * speed), stepMs);
  cleanUps.push(() => clearInterval(timer));
  return {
    nowMs: () => clock.nowMs(),
    monotonicMs: () => clock.monotonicMs(),
    after: (delayMs, run) => clock.after(delayMs, run),
    soon: (run) => clock.soon(run),
  };
}
