// Decides how many requests a receiver gets at once. A receiver that is down or overloaded is left alone for a while, so
// its events wait without using up their attempts. It is then tried with one request, and each success allows another.

import type { Clock } from "@corvo/protocol";

/** The maximum number of concurrent deliveries to one receiver, so that one that hangs does not delay the others. */
const concurrencyMax = 8;
/** The receiver is to blame when this many different events have failed in a row. Fewer may be bad events. */
const failingEventsMax = 8;
/** A receiver that has recovered gets its events after at most this time. */
const pauseMsMax = 60_000;
/** A longer `Retry-After` is probably a mistake. */
const retryAfterMsMax = 86_400_000;

export interface PaceOptions {
  clock: Clock;
  /** Returns the current Unix time in milliseconds. */
  nowMs: () => number;
  /** Returns a random number that is at least 0 and less than 1. */
  random: () => number;
}

export class Pace {
  /** The end of the latest pause in Unix milliseconds, or 0 if the receiver has accepted an event since then. */
  backoffUntilMs = 0;
  private concurrency = concurrencyMax;
  /** The pauses and the failed deliveries since the last success. */
  private pauses = 0;
  private readonly failing = new Set<number>();
  private cancelPause: (() => void) | undefined;

  constructor(
    private readonly o: PaceOptions,
    private readonly onResume: () => void,
  ) {}

  get isPaused(): boolean {
    return this.cancelPause !== undefined;
  }

  /** How many requests may be open now. */
  get inFlightMax(): number {
    return this.isPaused ? 0 : this.concurrency;
  }

  /** True if the receiver has failed again after a pause. */
  get keepsFailing(): boolean {
    return this.pauses > 1;
  }

  /** A success during a pause changes nothing, because its request is older than the pause. */
  succeeded(): void {
    if (this.isPaused) return;
    this.forgetFailures();
    this.concurrency = Math.min(this.concurrency + 1, concurrencyMax);
  }

  /** `retryAfterMs` is the wait that the response has asked for, or 0. */
  failed(delivery: number, retryAfterMs: number): void {
    const askedMs = Math.min(retryAfterMs, retryAfterMsMax);
    if (this.isPaused) {
      if (askedMs > 0 && this.o.nowMs() + askedMs > this.backoffUntilMs) this.pause(askedMs);
      return;
    }
    const isRecovering = this.concurrency < concurrencyMax;
    if (askedMs === 0 && !isRecovering && this.failing.add(delivery).size < failingEventsMax) return;
    this.pauses++;
    this.pause(Math.max(askedMs, Math.min(backoffMs(this.pauses, this.o.random()), pauseMsMax)));
  }

  pause(ms: number): void {
    this.cancelPause?.();
    this.concurrency = 1;
    this.backoffUntilMs = Math.ceil(this.o.nowMs() + ms);
    this.cancelPause = this.o.clock.after(ms, () => {
      this.cancelPause = undefined;
      this.onResume();
    });
  }

  /** Returns to full speed at once. */
  reset(): void {
    this.cancelPause?.();
    this.cancelPause = undefined;
    this.forgetFailures();
    this.concurrency = concurrencyMax;
  }

  private forgetFailures(): void {
    this.pauses = this.backoffUntilMs = 0;
    this.failing.clear();
  }
}

const backoffMsMax = 300_000;

/**
 * Returns the delay after the n-th failure: n² × 200 ms, up to five minutes. A jitter of up to 25% either way spreads
 * the retries.
 */
export function backoffMs(attempts: number, random: number): number {
  return Math.min(backoffMsMax, attempts * attempts * 200) * (0.75 + random / 2);
}
