const changesMax = 20;

/** Counts changes of the leader as this node sees them, and measures how long there was none. */
export class Elections {
  /** Since the start of this node. The first leader that it sees does not count. */
  count = 0;
  /** How long the cluster had no leader before the last change. */
  lastGapMs = 0;
  /** The last changes, newest first. `atMs` is monotonic time. */
  changes: { leader: number; atMs: number; gapMs: number }[] = [];
  /** Since when the present leader leads, as far as this node has seen it, in monotonic time. Undefined: there is none. */
  sinceMs: number | undefined;
  private leader = 0;
  private lostMs: number | undefined;

  /** `leader`: ID of the member that leads now; 0: none. */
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
