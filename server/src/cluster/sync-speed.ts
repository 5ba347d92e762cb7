// Estimates how long this node's disk needs for a sync, so that nodes can compare their disks. A sync is timed on the main
// thread, so it also looks slow when that thread is too busy to notice its end. The leader is always the busiest node, and
// its successor would be just as busy, so that must not be taken for a slow disk.

import { monitorEventLoopDelay, performance } from "node:perf_hooks";
import type { LogCounters } from "@corvo/storage";

/** A disk is judged by this many samples. There is one for each second in which a sync has finished. */
const samplesKept = 8;
const delayResolutionMs = 50;
/** The main thread notices the end of a sync in the current or the next turn of its event loop. One more is a margin. */
const turnsPerSync = 3;

export interface MainThread {
  /**
   * Describes the time since the previous call: the fraction in which the thread had nothing to do, and the longest time
   * for which an event may have waited for it.
   */
  measure(): { idleShare: number; longestDelayMs: number };
  stop?(): void;
}

export class SyncSpeed {
  private samples: { meanMs: number; diskMs: number }[] = [];
  private before: Pick<LogCounters, "syncs" | "syncMsSum">;

  constructor(
    private readonly counters: Pick<LogCounters, "syncs" | "syncMsSum">,
    private readonly mainThread: MainThread,
  ) {
    this.before = { ...counters };
  }

  /** Call it every second. */
  sample(): void {
    const { syncs, syncMsSum } = this.counters;
    const { idleShare, longestDelayMs } = this.mainThread.measure();
    if (syncs === this.before.syncs) return;
    const meanMs = (syncMsSum - this.before.syncMsSum) / (syncs - this.before.syncs);
    // The second estimate also works for a thread that is never idle, as long as its turns are short.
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
   * How long the disk alone has needed even in its best recent second, or 0 if there have been too few syncs. It rises
   * later than `typicalMs` and falls earlier, so no node stands out when all disks slow down or recover together.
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
