// Makes the leader log a tick when one of the engine's timers is due, because the engine has no clock.

import type { Clock } from "@corvo/protocol";

/**
 * Calls `run` when the engine's next deadline is reached, at most a few milliseconds late. Two calls are at least
 * `spacingMs` apart, so that a million leases do not cause a million entries. While it waits for a deadline, the ticker
 * checks the clock every second in case it has jumped. It then also calls `run` if `mustRecordTime` returns true, which
 * means that the log should record the current time.
 */
export class Ticker {
  private cancel: (() => void) | undefined;
  private scheduledAtMs = Number.POSITIVE_INFINITY;
  private notBeforeMs = 0;
  private stopped = false;

  constructor(
    private readonly clock: Clock,
    private readonly run: () => void,
    private readonly mustRecordTime: () => boolean = () => false,
    /** The shortest time between two calls of `run`. The default is well below the documented precision of 20 ms. */
    private readonly spacingMs = 5,
  ) {}

  /** Sets the next deadline in Unix milliseconds, or Infinity for none. */
  setDeadline(deadlineMs: number): void {
    if (deadlineMs === this.scheduledAtMs && this.cancel) return;
    this.cancel?.();
    this.cancel = undefined;
    this.scheduledAtMs = deadlineMs;
    this.stopped = false;
    if (deadlineMs === Number.POSITIVE_INFINITY) return;
    const nowMs = this.clock.nowMs();
    const waitMs = Math.max(deadlineMs - nowMs, this.notBeforeMs - this.clock.monotonicMs(), 0);
    this.cancel = this.clock.after(Math.min(waitMs, timeRecordIntervalMs), () => this.onTimer());
  }

  stop(): void {
    this.stopped = true;
    this.cancel?.();
    this.cancel = undefined;
    this.scheduledAtMs = Number.POSITIVE_INFINITY;
  }

  private onTimer(): void {
    this.cancel = undefined;
    if (this.stopped) return;
    const deadlineMs = this.scheduledAtMs;
    if (this.clock.nowMs() < deadlineMs && !this.mustRecordTime()) {
      this.scheduledAtMs = Number.NaN;
      return this.setDeadline(deadlineMs);
    }
    this.notBeforeMs = this.clock.monotonicMs() + this.spacingMs;
    this.scheduledAtMs = Number.NaN;
    this.run();
  }
}

/** How often the log records the time while jobs are leased. A restart extends leases by at most this much. */
export const timeRecordIntervalMs = 1000;
