// Implements `corvo dev`'s virtual time, which an application's tests advance by hand.

import type { Clock } from "@corvo/protocol";
import { LogClock } from "./log-clock.js";

/**
 * Log time that stands still until it is moved, for testing applications that use Corvo. Long polls, elections and
 * other things that concern connections follow the real clock.
 */
export class VirtualClock extends LogClock {
  private ms: number;
  private readonly alarms = new Set<{ atMs: number; run: () => void }>();

  constructor(clock: Clock) {
    super(clock);
    this.ms = clock.nowMs();
  }

  /** Moves log time forward to `ms`, and runs the callbacks that are due by then. Log time never moves backwards. */
  moveTo(ms: number): void {
    this.ms = Math.max(this.ms, Math.ceil(ms));
    for (const alarm of [...this.alarms]) if (alarm.atMs <= this.ms && this.alarms.delete(alarm)) alarm.run();
  }

  /** The log time of the earliest callback that was registered with `at`, or Infinity if there is none. */
  get nextMs(): number {
    return Math.min(Number.POSITIVE_INFINITY, ...[...this.alarms].map(({ atMs }) => atMs));
  }

  override nowMs(): number {
    return this.ms;
  }
  override at(atMs: number, run: () => void): () => void {
    const alarm = { atMs, run };
    this.alarms.add(alarm);
    return () => void this.alarms.delete(alarm);
  }
  override leadFrom(lastMs: number): number {
    this.ms = Math.max(this.ms, lastMs);
    return 0;
  }
  override stepMs(): number {
    return 0;
  }
}
