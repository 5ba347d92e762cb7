// Provides log time, which is the time that the leader writes into log entries, even when the system clock jumps.

import type { Clock, TimerOptions } from "@corvo/protocol";

/**
 * The leader's clock for the log. It advances steadily like monotonic time, and gradually corrects small differences
 * from the wall clock. If the wall clock jumps by more than `stepMinMs`, the next entry records the jump, so that
 * durations such as leases stay correct.
 */
export class LogClock implements Clock {
  /** The offset that converts monotonic time to log time. */
  private aheadMs: number;
  /** The monotonic time at which `aheadMs` was last adjusted towards the wall clock. */
  private followedMs: number;

  constructor(private readonly clock: Clock) {
    this.followedMs = clock.monotonicMs();
    this.aheadMs = clock.nowMs() - this.followedMs;
  }

  /**
   * Resets the clock when this node becomes the leader, so that it continues no earlier than `lastMs`, the time of the
   * last entry. Returns the time since that entry, during which the cluster had no leader.
   */
  leadFrom(lastMs: number): number {
    const startMs = Math.max(this.clock.nowMs(), lastMs);
    this.followedMs = this.clock.monotonicMs();
    this.aheadMs = startMs - this.followedMs;
    return lastMs === 0 ? 0 : startMs - lastMs;
  }

  nowMs(): number {
    const evenMs = this.clock.monotonicMs() + this.aheadMs;
    const wallMs = this.clock.nowMs();
    // The wall clock counts whole milliseconds, so it is used as it is when the difference is only due to rounding.
    return Math.abs(wallMs - evenMs) < 2 ? wallMs : Math.floor(evenMs);
  }

  /**
   * Returns the size of the wall clock's jump, which the next entry must record. It returns 0 for a small difference,
   * and moves log time gradually towards the wall clock instead.
   */
  stepMs(): number {
    const beforeMs = this.clock.monotonicMs();
    const wallMs = this.clock.nowMs();
    const nowMs = this.clock.monotonicMs();
    // If the process was paused between the readings of the two clocks, their difference is meaningless.
    if (nowMs - beforeMs > 2) return 0;
    const behindMs = wallMs - (nowMs + this.aheadMs);
    if (Math.abs(behindMs) > stepMinMs) return Math.round(behindMs);
    const mostMs = (nowMs - this.followedMs) * slewMax;
    this.followedMs = nowMs;
    this.aheadMs += Math.min(Math.max(behindMs, -mostMs), mostMs);
    return 0;
  }

  /**
   * Moves log time by the jump that `stepMs` returned. Call it once the entry that records the jump has been proposed.
   */
  step(ms: number): void {
    this.aheadMs += ms;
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
  /** Calls `run` once when log time has reached `atMs`, or earlier if that is more than 23 days away. */
  at(atMs: number, run: () => void): () => void {
    return this.clock.after(Math.min(atMs - this.nowMs(), timerMsMax), run);
  }
}

/** The longest delay of a timer, about 23 days. */
const timerMsMax = 2_000_000_000;
/** A larger difference from the wall clock counts as a jump. Time services such as NTP use a similar threshold. */
const stepMinMs = 100;
/** While log time is being corrected, it runs at most this fraction faster or slower than monotonic time. */
const slewMax = 0.05;
