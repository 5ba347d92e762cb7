// Counts the leader changes that this node sees, and measures how long the cluster had no leader. The cluster status
// and the metrics report these numbers.

const changesMax = 20;

/** Records the history of leader changes for one shard, as this node has observed it. */
export class Elections {
  /** The number of leader changes since this node started. The first leader does not count. */
  count = 0;
  /** How long the cluster had no leader before the last change. */
  lastGapMs = 0;
  /**
   * The most recent leader changes, newest first. `atMs` is the monotonic time of a change, and `gapMs` is how long
   * there was no leader before it.
   */
  changes: { leader: number; atMs: number; gapMs: number }[] = [];
  /** The monotonic time at which this node first saw the current leader. It is undefined while there is no leader. */
  sinceMs: number | undefined;
  private leader = 0;
  private lostMs: number | undefined;

  /** Records the ID of the current leader, or 0 if there is none. */
  seen(leader: number, nowMs: number): void {
    if (leader === 0) {
      if (this.leader !== 0) this.lostMs ??= nowMs;
      this.sinceMs = undefined;
      return;
    }
    this.sinceMs ??= nowMs;
    if (this.leader !== 0 && leader !== this.leader) {
      this.count++;
      this.sinceMs = nowMs;
      this.lastGapMs = this.lostMs === undefined ? 0 : nowMs - this.lostMs;
      this.changes = [{ leader, atMs: nowMs, gapMs: this.lastGapMs }, ...this.changes].slice(0, changesMax);
    }
    this.lostMs = undefined;
    this.leader = leader;
  }
}
