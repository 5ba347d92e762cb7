// A small histogram of the durations recorded in the last 30 to 60 seconds. It provides the percentiles in the node's
// status.

/** Each bucket's upper bound is 10 % above that of the previous bucket. */
const step = 1.1;
const shortestMs = 0.01;
// This many buckets cover durations of up to about 40 s.
const buckets = 160;
const windowMs = 30_000;

/**
 * Counts durations in two windows of 30 s, the current one and the previous one. Adding a duration costs one logarithm.
 */
export class RecentTimes {
  private counts = new Float64Array(buckets);
  private before = new Float64Array(buckets);
  private startMs = 0;

  /** Records a duration. `nowMs` is the monotonic time. */
  add(ms: number, nowMs: number): void {
    this.rotate(nowMs);
    const place = Math.ceil(Math.log(Math.max(ms, shortestMs) / shortestMs) / Math.log(step));
    this.counts[Math.min(place, buckets - 1)]++;
  }

  /** Returns the 99th percentile, or 0 if nothing was recorded. */
  p99(nowMs: number): number {
    return this.quantile(0.99, 1, nowMs);
  }

  /** Returns the median, or 0 if fewer than ten durations were recorded. */
  median(nowMs: number): number {
    return this.quantile(0.5, 10, nowMs);
  }

  private quantile(share: number, countMin: number, nowMs: number): number {
    this.rotate(nowMs);
    const total = this.counts.reduce((sum, count, i) => sum + count + this.before[i], 0);
    let left = Math.ceil(total * share);
    if (total < countMin) return 0;
    for (let i = 0; i < buckets; i++) {
      left -= this.counts[i] + this.before[i];
      if (left <= 0) return shortestMs * step ** i;
    }
    return shortestMs * step ** (buckets - 1);
  }

  /** Starts a new window if the current one is over, and forgets the durations that are too old. */
  private rotate(nowMs: number): void {
    const passedMs = nowMs - this.startMs;
    if (passedMs < windowMs) return;
    [this.counts, this.before] = [this.before, this.counts];
    this.counts.fill(0);
    if (passedMs >= 2 * windowMs) this.before.fill(0);
    this.startMs = nowMs;
  }
}
