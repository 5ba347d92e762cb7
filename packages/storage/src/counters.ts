/** Upper bounds of the buckets of sync durations, in milliseconds. One additional bucket counts longer syncs. */
export const syncMsBuckets: readonly number[] = [0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1000];

/** Counters of a log since it was opened, for metrics. */
export class LogCounters {
  /** Calls of `append`. */
  appends = 0;
  /** Records: group commits. */
  batches = 0;
  entries = 0;
  /** Bytes of records, headers included. */
  bytes = 0;
  syncs = 0;
  syncMsSum = 0;
  syncMsLast = 0;
  syncMsLongest = 0;
  /** When the running sync began, in monotonic milliseconds. Undefined: none runs. */
  syncingSinceMs: number | undefined;
  readonly syncMsCounts: number[] = new Array(syncMsBuckets.length + 1).fill(0);
  /** Gets the duration of each sync. */
  onSynced: ((durationMs: number) => void) | undefined;

  synced(durationMs: number): void {
    this.syncingSinceMs = undefined;
    this.syncs++;
    this.syncMsSum += durationMs;
    this.syncMsLast = durationMs;
    if (durationMs > this.syncMsLongest) this.syncMsLongest = durationMs;
    let bucket = 0;
    while (bucket < syncMsBuckets.length && durationMs > syncMsBuckets[bucket]) bucket++;
    this.syncMsCounts[bucket]++;
    this.onSynced?.(durationMs);
  }
}
