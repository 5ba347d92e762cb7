// A clock for tests that stands still until the test moves it. The event loop keeps turning, so `soon` and timers
// without a delay run by themselves.
import { type Clock, systemClock } from "./clock.js";

interface Timer {
  delayMs: number;
  /** The monotonic time at which the timer fires. */
  dueMs: number;
  run: () => void;
}

export class ManualClock implements Clock {
  /** The monotonic time does not start at 0, because some code uses 0 to mean "never". */
  #monotonicMs = 1000;
  #wallOffsetMs: number;
  /** The timers that have not fired, in the order in which they were set. */
  readonly #timers = new Set<Timer>();
  readonly #timerWaits = new Set<{ delayMs: number; resolve: () => void }>();

  /** By default the clock starts at the real time, so that certificates and tokens made by the test are valid. */
  constructor(startMs = systemClock.nowMs()) {
    this.#wallOffsetMs = startMs - this.#monotonicMs;
  }

  nowMs(): number {
    return Math.floor(this.#monotonicMs + this.#wallOffsetMs);
  }

  monotonicMs(): number {
    return this.#monotonicMs;
  }

  after(delayMs: number, run: () => void): () => void {
    const timer = { delayMs, dueMs: this.#monotonicMs + Math.max(delayMs, 0), run };
    this.#timers.add(timer);
    if (delayMs <= 0) this.soon(() => this.#fire(timer));
    for (const wait of this.#timerWaits) if (wait.delayMs === delayMs && this.#timerWaits.delete(wait)) wait.resolve();
    return () => void this.#timers.delete(timer);
  }

  soon(run: () => void): void {
    systemClock.soon(run);
  }

  /** The number of timers that have neither fired nor been cancelled. */
  get pending(): number {
    return this.#timers.size;
  }

  /**
   * Moves the time forward and fires each timer at its own time, including timers that are set on the way. Promise
   * callbacks and I/O run only after this method has returned.
   */
  advance(ms: number): void {
    this.#runUntil(this.#monotonicMs + ms);
  }

  /**
   * Moves the time forward in one step and then fires the timers that are due, as if the process had been suspended.
   * A repeating timer fires only once, so a jump of a month costs no more than a jump of a second.
   */
  jump(ms: number): void {
    this.#monotonicMs += ms;
    this.#runUntil(this.#monotonicMs);
  }

  /** Moves only the wall clock, in either direction, as if someone had set it. No time passes. */
  shiftWallClock(ms: number): void {
    this.#wallOffsetMs += ms;
  }

  /** Resolves when a timer with exactly this delay is pending. Use it to move the clock only after the timer is set. */
  whenTimerIsSet(delayMs: number): Promise<void> {
    for (const timer of this.#timers) if (timer.delayMs === delayMs) return Promise.resolve();
    return new Promise((resolve) => this.#timerWaits.add({ delayMs, resolve }));
  }

  #runUntil(endMs: number): void {
    for (let timer = this.#earliest(); timer !== undefined && timer.dueMs <= endMs; timer = this.#earliest()) {
      this.#monotonicMs = Math.max(this.#monotonicMs, timer.dueMs);
      this.#fire(timer);
    }
    this.#monotonicMs = Math.max(this.#monotonicMs, endMs);
  }

  #earliest(): Timer | undefined {
    let earliest: Timer | undefined;
    for (const timer of this.#timers) if (earliest === undefined || timer.dueMs < earliest.dueMs) earliest = timer;
    return earliest;
  }

  #fire(timer: Timer): void {
    if (this.#timers.delete(timer)) timer.run();
  }
}
