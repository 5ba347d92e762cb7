// Chooses the job with which a tripped key probes. Every other probe is a job that has never run, or else the one whose
// last lease is the oldest, so a few bad jobs cannot keep a healthy key tripped, whatever their priority. The other probes
// follow the queue's order, so new bad jobs cannot do that either.
//
// The scheduler does not know this order, so the jobs that it offers step aside for a moment, until it offers one whose
// fencing token is at most `fenceMax`. That is 0 at first. If nobody was found when the moment is over, it rises to the lowest
// token of those that stepped aside. A job that cannot start, for example in a paused queue, thus never holds up the probes.
//
// A probe can end without a success or a failure, as a workflow does that begins with a sleep. Nobody steps aside then, so
// that the workflows that have woken up to call the provider get their turn.

import { enter, leave } from "../../core/lists.js";
import type { State } from "../../core/state.js";
import { encodeUtf8 } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { JobState } from "../../core/tables/job-table.js";
import { type GuardedUse, startPause } from "./breaker.js";
import { refreshKey } from "./keys.js";
import type { FlowState } from "./state.js";
import type { Breaker } from "./tables.js";

/** This is long enough for the waiting fetches of the limit's other queues to offer their jobs. */
const asideMs = 100;
const asideText = encodeUtf8("postponed, so that another job can probe a tripped key");

/** Call this when a job of a key starts. If the key is tripped, the job is its probe and the next pause begins. */
export function countStart(flow: FlowState, { limit, key }: GuardedUse): void {
  const breaker = limit.breakerOf(key);
  if (!breaker?.isTripped) return;
  breaker.probes++;
  breaker.fenceMax = flow.s.lastFence;
  startPause(flow.s, breaker);
  refreshKey(flow, key);
}

function fenceMaxOf(s: State, { fenceMax, lowestFenceAside, asideUntilMs }: Breaker): number {
  return s.logTimeMs < asideUntilMs ? fenceMax : Math.max(fenceMax, lowestFenceAside);
}

/** Returns a function that takes a pending job out of line, if one of its keys would rather probe with another job. */
export function stepAside({ s }: FlowState, row: number, uses: readonly GuardedUse[]): (() => void) | undefined {
  const fence = s.jobs.fence(row);
  const breaker = uses
    .map(({ limit, key }) => limit.breakerOf(key))
    .find((one) => one?.isTripped && fence > fenceMaxOf(s, one));
  if (breaker === undefined) return undefined;
  return () => {
    if (s.logTimeMs >= breaker.asideUntilMs) {
      breaker.fenceMax = fenceMaxOf(s, breaker);
      breaker.lowestFenceAside = 0;
      breaker.asideUntilMs = s.logTimeMs + asideMs;
    }
    breaker.lowestFenceAside = Math.min(fence, breaker.lowestFenceAside || Infinity);
    const queue = leave(s, row);
    s.jobs.setDueMs(row, breaker.asideUntilMs);
    enter(s, row, queue, JobState.retrying);
    s.emitJobEvent(EventType.retrying, row, queue);
    s.events.setReason(asideText);
  };
}
