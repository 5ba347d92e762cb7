// The gate that holds the limits of one queue, and the sliding window behind its rate limit.

import type { Queue, QueueGate } from "../../core/tables/queues.js";

const gateKind = 1;

/** A limit of 0 means unlimited. */
export class LimitsGate implements QueueGate {
  readonly kind = gateKind;
  concurrencyMax = 0;
  depthMax = 0;
  throttle: ThrottleLog | undefined;

  /** The rate limit counts fetches. Prefetched jobs would start together, and so exceed it. */
  get forbidsPrefetch(): boolean {
    return this.throttle !== undefined;
  }

  get countsActiveJobs(): boolean {
    return this.concurrencyMax > 0;
  }

  get limitsDepth(): boolean {
    return this.depthMax > 0;
  }

  get settings(): number[] {
    return [this.concurrencyMax, this.depthMax, this.throttle?.rate ?? 0, this.throttle?.windowMs ?? 0];
  }

  room(queue: Queue, nowMs: number): number {
    const slots = this.concurrencyMax === 0 ? Infinity : Math.max(0, this.concurrencyMax - queue.leases);
    return this.throttle === undefined ? slots : Math.min(slots, this.throttle.room(nowMs) + queue.resumable);
  }

  blocksNewAttempts(nowMs: number): boolean {
    return this.throttle?.room(nowMs) === 0;
  }

  opensAtMs(nowMs: number): number {
    return this.throttle?.freeAtMs(nowMs) ?? 0;
  }

  recordLease(nowMs: number, isResumed: boolean): void {
    if (!isResumed) this.throttle?.record(nowMs);
  }

  moveTimes(ms: number): void {
    this.throttle?.move(ms);
  }

  save(): number[] {
    const saved = this.settings;
    for (let i = 0; this.throttle !== undefined && i < this.throttle.count; i++) saved.push(this.throttle.at(i));
    return saved;
  }

  static restore(
    kind: number,
    [concurrencyMax, depthMax, rate, windowMs, ...times]: readonly number[],
  ): LimitsGate | undefined {
    if (kind !== gateKind) return undefined;
    const throttle = rate > 0 ? new ThrottleLog(rate, windowMs) : undefined;
    for (const ms of times) throttle?.restore(ms);
    return Object.assign(new LimitsGate(), { concurrencyMax, depthMax, throttle });
  }
}

/**
 * A sliding window that allows at most `rate` leases in any period of `windowMs`. It stores their times in a ring
 * buffer, and removes the old ones at the next lease.
 */
export class ThrottleLog {
  private times = new Float64Array(16);
  /** The position of the oldest time in the ring. */
  private from = 0;
  count = 0;

  constructor(
    /** The maximum number of leases in a window. */
    public rate: number,
    public windowMs: number,
  ) {}

  /**
   * When the next fetch is allowed, if there are no others before. A fetch at time t counts up to t + window inclusive.
   */
  freeAtMs(nowMs: number): number {
    if (this.count < this.rate) return nowMs;
    return this.at(this.count - this.rate) + this.windowMs + 1;
  }

  /** Returns how many leases are allowed at this time. */
  room(nowMs: number): number {
    let low = 0;
    for (let high = this.count; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.at(middle) + this.windowMs < nowMs) low = middle + 1;
      else high = middle;
    }
    return Math.max(0, this.rate - (this.count - low));
  }

  record(nowMs: number): void {
    this.forget(nowMs);
    this.restore(nowMs);
  }

  /** Changes the limit. Fetches within the old window count towards the new one. */
  change(rate: number, windowMs: number, nowMs: number): void {
    this.forget(nowMs);
    this.rate = rate;
    this.windowMs = windowMs;
  }

  private forget(nowMs: number): void {
    while (this.count > 0 && this.at(0) + this.windowMs < nowMs) {
      this.from = (this.from + 1) % this.times.length;
      this.count--;
    }
  }

  /** Adds a time during a restore, oldest first. */
  restore(timeMs: number): void {
    if (this.count === this.times.length) this.grow();
    this.times[(this.from + this.count) % this.times.length] = timeMs;
    this.count++;
  }

  /** Moves all times by this much. */
  move(ms: number): void {
    for (let i = 0; i < this.count; i++) this.times[(this.from + i) % this.times.length] += ms;
  }

  /** The i-th oldest time. */
  at(i: number): number {
    return this.times[(this.from + i) % this.times.length];
  }

  private grow(): void {
    const bigger = new Float64Array(this.times.length * 2);
    for (let i = 0; i < this.count; i++) bigger[i] = this.at(i);
    this.times = bigger;
    this.from = 0;
  }
}
