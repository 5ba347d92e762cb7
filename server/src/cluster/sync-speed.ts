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
/** The main thread notices the end of a sync within two turns of its event loop. The third turn is a safety margin. */
const turnsPerSync = 3;

export interface MainThread {
  /**
   * Reports how busy the main thread has been since the previous call. `idleShare` is the fraction of that time in
   * which the thread was idle. `longestDelayMs` is the longest time that an event may have waited for the thread.
   */
  measure(): { idleShare: number; longestDelayMs: number };
  stop?(): void;
}

/** Samples the durations of recent syncs, both as measured and with the main thread's delays subtracted. */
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
    // The sync time without the main thread's delays is estimated in two ways, and the larger result is used. The first
    // scales the time by the thread's idle share. The second subtracts the event loop's delays, which also works for a
    // thread that is never idle, as long as each turn of its event loop is short.
    const diskMs = Math.max(meanMs * idleShare, meanMs - turnsPerSync * longestDelayMs);
    this.samples = [...this.samples, { meanMs, diskMs }].slice(-samplesKept);
    this.before = { syncs, syncMsSum };
  }

  /** The median duration of a recent sync, or 0 if there have been too few. */
  get typicalMs(): number {
    const sorted = this.samples.map(({ meanMs }) => meanMs).sort((a, b) => a - b);
    return sorted.length < samplesKept / 2 ? 0 : sorted[Math.floor(sorted.length / 2)];
  }

  /**
   * The lowest recent sync time, without the main thread's delays, or 0 if there are too few samples. The leader
   * compares this value with the other nodes' `typicalMs`. A minimum rises later and falls earlier than a median, so
   * the leader does not look slower than the others when all disks slow down or recover together.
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
      // If the main thread was blocked for the whole period, it had no chance to record its own delay.
      const longestDelayMs = delays.count > 0 ? delays.max / 1e6 : Number.POSITIVE_INFINITY;
      delays.reset();
      return { idleShare: 1 - (utilization || 0), longestDelayMs };
    },
    stop: () => delays.disable(),
  };
}
