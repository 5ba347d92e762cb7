// Measures the time during which a leader could not receive heartbeats, so that it does not count against leases.
// `Leadership` covers the time without any leader. This file covers a leader that stalls, for example because its
// process is suspended, its disk or its followers are slow, or its node does not pass requests to it.
//
// While any job is leased, the leader logs an entry at least once a second, but only after the previous entry has been
// committed. Every kind of stall therefore shows up as a long gap between two entries.

import { timeRecordIntervalMs } from "./ticker.js";

/**
 * This much of each gap still counts against leases, so that the leases of dead workers expire even on a server that
 * stalls constantly. It is short enough for a delayed heartbeat to arrive before its lease expires.
 */
const countedMs = 250;

/** Computes how long leases must be paused because of the gap since the leader's last entry. */
export class Pauses {
  /** Reports whether requests can reach this replica. While they cannot, no time counts against leases. */
  isReachable: () => boolean = () => true;
  /** The log time of the last entry that this node has proposed. */
  lastEntryMs = 0;

  constructor(private readonly pauseMsMin = 1.5 * timeRecordIntervalMs) {}

  /** Returns how much of the time between the last entry and a new one at `nowMs` must not count against leases. */
  before(nowMs: number): number {
    const gapMs = nowMs - this.lastEntryMs;
    if (!this.isReachable()) return gapMs;
    return gapMs > this.pauseMsMin ? gapMs - countedMs : 0;
  }
}
