// Estimates how long this node's disk needs for a sync, so that nodes can compare their disks. A sync is timed on the main
// thread, so it also looks slow when that thread is too busy to notice its end. The leader is always the busiest node, and
// its successor would be just as busy, so that must not be taken for a slow disk.

import { performance } from "node:perf_hooks";
import type { LogCounters } from "@corvo/storage";

/** A disk is judged by this many samples. There is one for each second in which a sync has finished. */
const samplesKept = 8;

export class SyncSpeed {
  private samples: { meanMs: number; idleMs: number }[] = [];
  private before: Pick<LogCounters, "syncs" | "syncMsSum">;

  /** `idleShare` returns the fraction of the time since its previous call in which the main thread had nothing to do. */
  constructor(
    private readonly counters: Pick<LogCounters, "syncs" | "syncMsSum">,
    private readonly idleShare = watchEventLoop(),
  ) {
    this.before = { ...counters };
  }

  /** Call it every second. */
  sample(): void {
    const { syncs, syncMsSum } = this.counters;
    const idleShare = this.idleShare();
    if (syncs === this.before.syncs) return;
    const meanMs = (syncMsSum - this.before.syncMsSum) / (syncs - this.before.syncs);
    this.samples = [...this.samples, { meanMs, idleMs: meanMs * idleShare }].slice(-samplesKept);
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
    return this.samples.length < samplesKept ? 0 : Math.min(...this.samples.map(({ idleMs }) => idleMs));
  }
}

function watchEventLoop(): () => number {
  let before = performance.eventLoopUtilization();
  return () => {
    const { utilization } = performance.eventLoopUtilization(before);
    before = performance.eventLoopUtilization();
    return 1 - (utilization || 0);
  };
}
