// Protects the cluster from one node's wrong clock.

import type { Clock, TimerOptions } from "@corvo/protocol";

/** Synchronized clocks differ by less than this, including the time that a report takes to arrive. */
const toleranceMs = 50;
/**
 * A node's reported time is forgotten after this long, before the monotonic clocks can drift apart by more than the
 * tolerance. Nodes report every second.
 */
const forgetMs = 60_000;

/**
 * A clock whose wall time follows the median of all nodes' wall clocks. One wrong clock therefore never determines the
 * log's time, even on the leader. With fewer than three nodes, this is simply the local clock.
 */
export class ClusterClock implements Clock {
  /** For each other node, this holds its wall time minus this node's monotonic time, and when it last reported. */
  private readonly ahead = new Map<number, { ms: number; lastSeenMs: number }>();
  /** The wall time is kept between the monotonic time plus `lowestMs` and the monotonic time plus `highestMs`. */
  private lowestMs = Number.NEGATIVE_INFINITY;
  private highestMs = Number.POSITIVE_INFINITY;

  constructor(private readonly clock: Clock) {}

  /** Records another node's wall clock. */
  observe(from: number, wallMs: number): void {
    const lastSeenMs = this.clock.monotonicMs();
    this.ahead.set(from, { ms: wallMs - lastSeenMs, lastSeenMs });
    for (const [id, one] of [...this.ahead]) if (lastSeenMs - one.lastSeenMs > forgetMs) this.ahead.delete(id);
    const others = [...this.ahead.values()].map(({ ms }) => ms).sort((a, b) => a - b);
    // Whatever this node's own clock says, the median of all clocks lies between these two bounds.
    this.lowestMs = (others[Math.floor(others.length / 2) - 1] ?? Number.NEGATIVE_INFINITY) - toleranceMs;
    this.highestMs = (others[Math.ceil(others.length / 2)] ?? Number.POSITIVE_INFINITY) + toleranceMs;
  }

  /** How far this node's clock is from the median, or 0 if it is within the tolerance. */
  get offsetMs(): number {
    return this.clock.nowMs() - this.nowMs();
  }

  nowMs(): number {
    const wallMs = this.clock.nowMs();
    if (this.ahead.size === 0) return wallMs;
    const monotonicMs = this.clock.monotonicMs();
    if (wallMs < monotonicMs + this.lowestMs) return Math.ceil(monotonicMs + this.lowestMs);
    if (wallMs > monotonicMs + this.highestMs) return Math.floor(monotonicMs + this.highestMs);
    return wallMs;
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
