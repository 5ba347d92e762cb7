// Protects the cluster from the wrong clocks of a minority of its voters.

import type { Clock, TimerOptions } from "@corvo/protocol";

/** Synchronized clocks differ by less than this, including the time that a report takes to arrive. */
const toleranceMs = 50;
/** Log time can be slightly ahead of the cluster's time, and must not pull it along. */
const logAheadMsMax = 1000;

/** What the clock needs to know about its cluster. Both values are empty until the node has loaded its data. */
export interface ClockContext {
  voters(): readonly number[];
  logTimeMs(): number;
}

/**
 * A clock whose wall time advances with monotonic time, and moves further only as far as a majority of the voters' wall
 * clocks demand. When all voters of an odd number have reported, that is their median. For a single voter, it is simply
 * the local clock.
 *
 * Clocks are compared as offsets, which are their wall time minus this node's monotonic time.
 */
export class ClusterClock implements Clock {
  /** The offset that each other node has reported last. */
  private readonly reported = new Map<number, number>();
  /** The offset of the cluster's time. It is undefined until a majority has reported. */
  private agreedMs: number | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly id: number,
    private readonly context: ClockContext,
  ) {}

  /** Records another node's wall clock. */
  observe(from: number, wallMs: number): void {
    const monotonicMs = this.clock.monotonicMs();
    this.reported.set(from, wallMs - monotonicMs);
    this.agree(this.clock.nowMs(), monotonicMs);
  }

  /** How far this node's clock is from the cluster's time, or 0 if it is within the tolerance. */
  get offsetMs(): number {
    return this.clock.nowMs() - this.nowMs();
  }

  nowMs(): number {
    const wallMs = this.clock.nowMs();
    if (this.reported.size === 0) return wallMs;
    const monotonicMs = this.clock.monotonicMs();
    if (Math.abs(wallMs - monotonicMs - (this.agreedMs ?? Infinity)) < toleranceMs) return wallMs;
    this.agree(wallMs, monotonicMs);
    if (this.agreedMs === undefined) return wallMs;
    const agreedMs = monotonicMs + this.agreedMs;
    return clamp(wallMs, Math.ceil(agreedMs - toleranceMs), Math.floor(agreedMs + toleranceMs));
  }

  private agree(wallMs: number, monotonicMs: number): void {
    const voters = this.context.voters();
    const offsets: number[] = [];
    for (const id of voters) {
      const offsetMs = id === this.id ? wallMs - monotonicMs : this.reported.get(id);
      if (offsetMs !== undefined) offsets.push(offsetMs);
    }
    const majority = Math.floor(voters.length / 2) + 1;
    if (offsets.length < majority) return;
    offsets.sort((a, b) => a - b);
    // A node that has just started remembers no agreement, so it continues from the time in its log.
    const keptMs = Math.max(this.agreedMs ?? -Infinity, this.context.logTimeMs() - logAheadMsMax - monotonicMs);
    // A majority says that it is at least the first time, and a majority says that it is at most the second.
    this.agreedMs = clamp(keptMs, offsets[offsets.length - majority], offsets[majority - 1]);
  }

  monotonicMs(): number {
    return this.clock.monotonicMs();
  }
  after(delayMs: number, run: () => void, options?: TimerOptions): () => void {
    return this.clock.after(delayMs, run, options);
  }
  soon(run: () => void): void {
    this.clock.soon(run);
  }
}

function clamp(value: number, lowest: number, highest: number): number {
  return Math.min(Math.max(value, lowest), highest);
}
