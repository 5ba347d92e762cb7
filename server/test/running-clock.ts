import { type Clock, ManualClock } from "@corvo/protocol";
import { cleanUps } from "./clean-up.js";

const stepMs = 5;

const isWaitingForDisk = (): boolean => process.getActiveResourcesInfo().some((name) => name.startsWith("FSReq"));

/**
 * Returns a clock for tests of several nodes, which need time to pass for heartbeats, elections and retries. It takes one
 * small step for each turn of the event loop, and does not catch up when the process has been kept waiting. A timeout
 * therefore means the same amount of progress on a busy machine as on an idle one. The clock runs at most `speed` times
 * as fast as real time, and stops when the test file ends.
 *
 * It also stands still while the process waits for the disk. Other tests can delay a sync by a second, and a node would
 * then rightly hand over its leadership.
 */
export function runningClock(speed = 1): Clock {
  const clock = new ManualClock();
  const timer = setInterval(() => isWaitingForDisk() || clock.advance(stepMs * speed), stepMs);
  cleanUps.push(() => clearInterval(timer));
  return {
    nowMs: () => clock.nowMs(),
    monotonicMs: () => clock.monotonicMs(),
    after: (delayMs, run) => clock.after(delayMs, run),
    soon: (run) => clock.soon(run),
  };
}
