import type { Clock, TimerOptions } from "@corvo/protocol";

/** Clocks that a time service keeps, and the time that a report needs, differ by less. */
const toleranceMs = 50;
/** Monotonic time drifts by less than the tolerance meanwhile. Members report every second. */
const forgetMs = 60_000;

/**
 * A clock whose wall time is the median of the members' wall clocks. So one wrong clock does not become the time of the
 * log when its node leads, or when an operator sets it. With fewer than three members it is the clock of this node.
 */
export class ClusterClock implements Clock {
  /** Wall time minus this node's monotonic time, by member. */
  private readonly ahead = new Map<number, { ms: number; heardMs: number }>();
  private lowestMs = Number.NEGATIVE_INFINITY;
  private highestMs = Number.POSITIVE_INFINITY;

  constructor(private readonly clock: Clock) {}

  /** Another member has reported its wall clock. */
  heard(from: number, wallMs: number): void {
    const heardMs = this.clock.monotonicMs();
    this.ahead.set(from, { ms: wallMs - heardMs, heardMs });
    for (const [id, one] of [...this.ahead]) if (heardMs - one.heardMs > forgetMs) this.ahead.delete(id);
    const others = [...this.ahead.values()].map(({ ms }) => ms).sort((a, b) => a - b);
    // The median of all lies between these two of the others, wherever the own clock is.
    this.lowestMs = (others[Math.floor(others.length / 2) - 1] ?? Number.NEGATIVE_INFINITY) - toleranceMs;
    this.highestMs = (others[Math.ceil(others.length / 2)] ?? Number.POSITIVE_INFINITY) + toleranceMs;
  }

  /** How far the clock of this node is from those of the others. 0: it is one of the right ones. */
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
