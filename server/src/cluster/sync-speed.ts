// Estimates how long this node's disk needs for a sync, so that nodes can compare their disks. Syncs are timed on the
// main thread, so a sync also looks slow when that thread is too busy to notice that it has finished. That delay must
// not be mistaken for a slow disk. The leader is always the busiest node, so transferring leadership would only move
// the delay to the next leader.

import { monitorEventLoopDelay, performance } from "node:perf_hooks";
import type { LogCounters } from "@corvo/storage";

/**
 * The disk's speed is estimated from this many recent samples. One sample is taken for each second in which a sync has
 * finished.
 */
const samplesKept = 8;
const delayResolutionMs = 50;
/**
 * The number of event loop turns that may pass before the main thread notices that a disk sync has finished. It takes
 * at most two turns, and the third is a safety margin.
 */
const turnsPerSync = 3;

export interface MainThread {
  /**
   * Reports how busy the main thread has been since the previous call. `idleShare` is the fraction of that time in
   * which the thread was idle. `longestDelayMs` is the longest time that an event may have waited for the thread.
   */
  measure(): { idleShare: number; longestDelayMs: number };
  stop?(): void;
}

/**
 * Measures how long recent disk syncs of the Raft log took, both with and without the delays caused by a busy event
 * loop.
 */
export class SyncSpeed {
  private samples: { meanMs: number; diskMs: number }[] = [];
  private before: Pick<LogCounters, "syncs" | "syncMsSum">;

  constructor(
    private readonly counters: Pick<LogCounters, "syncs" | "syncMsSum">,
    private readonly mainThread: MainThread,
  ) {
    this.before = { ...counters };
  }

  /** Takes a sample of the syncs since the previous call. Call it every second. */
  sample(): void {
    const { syncs, syncMsSum } = this.counters;
    const { idleShare, longestDelayMs } = this.mainThread.measure();
    if (syncs === this.before.syncs) return;
    const meanMs = (syncMsSum - this.before.syncMsSum) / (syncs - this.before.syncs);
    // Estimate how much of the measured sync time was due to the disk, and not to a busy main thread that was late to
    // notice the end of the sync. We use the larger of two estimates. The first multiplies the measured time by the
    // fraction of time in which the thread was idle. The second subtracts the event loop's delays, which also works if
    // the thread is never idle.
    const diskMs = Math.max(meanMs * idleShare, meanMs - turnsPerSync * longestDelayMs);
    this.samples = [...this.samples, { meanMs, diskMs }].slice(-samplesKept);
    this.before = { syncs, syncMsSum };
  }

  /** The median duration of the recent disk syncs in milliseconds, or 0 if there are too few samples. */
  get typicalMs(): number {
    const sorted = this.samples.map(({ meanMs }) => meanMs).sort((a, b) => a - b);
    return sorted.length < samplesKept / 2 ? 0 : sorted[Math.floor(sorted.length / 2)];
  }

  /**
   * The shortest recent disk sync in milliseconds, not counting event loop delays, or 0 if there are too few samples.
   * To decide whether its own disk is slow, the leader compares this best case with the other nodes' median
   * (`typicalMs`). That deliberately favors the leader, so that it does not look slower when all disks slow down or
   * recover together.
   */
  get leastMs(): number {
    return this.samples.length < samplesKept ? 0 : Math.min(...this.samples.map(({ diskMs }) => diskMs));
  }
}

/** Measures the event loop of this process until `stop` is called. */
export function watchEventLoop(): MainThread {
  const delays = monitorEventLoopDelay({ resolution: delayResolutionMs });
  delays.enable();
  let before = performance.eventLoopUtilization();
  return {
    measure() {
      const { utilization } = performance.eventLoopUtilization(before);
      before = performance.eventLoopUtilization();
      // No delay samples means that the main thread was blocked for the whole period, so the delay is treated as
      // infinite.
      const longestDelayMs = delays.count > 0 ? delays.max / 1e6 : Number.POSITIVE_INFINITY;
      delays.reset();
      return { idleShare: 1 - (utilization || 0), longestDelayMs };
    },
    stop: () => delays.disable(),
  };
}
