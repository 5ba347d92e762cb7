// Decides whether a follower's state is recent enough to serve clients. The decision is based on the applied index that
// the leader reports every second.

/** A follower counts as ready for clients while its state is less than this many milliseconds behind the leader's. */
const lagMsMax = 5000;

/** Compares a follower's applied index with the applied indexes that the leader has recently reported. */
export class Lag {
  /** The leader's applied index at recent times, oldest first. */
  private samples: { atMs: number; index: number }[] = [];
  private hasCaughtUp = false;

  /** Records the applied index that the leader has reported. */
  observe(index: number, nowMs: number): void {
    const old = this.samples.filter(({ atMs }) => nowMs - atMs >= lagMsMax);
    this.samples = [...this.samples.slice(Math.max(old.length - 1, 0)), { atMs: nowMs, index }];
  }

  /**
   * Reports whether this follower lags behind the leader, given its applied index. It counts as behind at startup, and
   * whenever it lacks an entry that the leader had applied five seconds ago. In both cases, it stays behind until it
   * has fully caught up.
   */
  isBehind(applied: number, nowMs: number): boolean {
    const latest = this.samples.at(-1);
    if (latest !== undefined && applied >= latest.index) this.hasCaughtUp = true;
    const past = this.samples.findLast(({ atMs }) => nowMs - atMs >= lagMsMax);
    if (past !== undefined && applied < past.index) this.hasCaughtUp = false;
    return !this.hasCaughtUp;
  }
}
