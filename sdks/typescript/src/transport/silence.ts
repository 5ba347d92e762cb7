// Notices a node that has gone silent, because its machine has frozen or it is cut off from its cluster. Such a node closes
// no connection, and it may even answer PINGs. A slow response alone proves nothing either, so the client leaves a node
// only if another one serves a call while this one does not. The Go and Python SDKs do the same, with the same times.
import { pause } from "../core/retry.js";

/** A node is checked when calls have waited this long and none has got a response. */
const suspectMs = 500;
/** The other nodes are asked only if the suspect has not responded after this time. */
const headStartMs = 400;
/** After another node has responded, the suspect still has this long. Both may have waited for the same leader. */
const graceMs = 300;
/** A check ends after this time, which is how long a node waits for a leader. */
const checkMs = 10_000;
/** The time between two checks while a call is merely slow. */
const recheckMs = 2_000;

/** Resolves with whether the node at `url` has served a read, for which it needs the leader. It never rejects. */
export type Serves = (url: string, signal: AbortSignal) => Promise<boolean>;

/** Watches the calls to one node. */
export class SilenceWatch {
  private waiting = 0;
  /** Undefined means that every call has got a response. */
  private silentSinceMs: number | undefined;
  private timer: NodeJS.Timeout | undefined;
  private runningCheck: AbortController | undefined;

  constructor(
    private readonly url: string,
    private readonly others: readonly string[],
    private readonly serves: Serves,
    /** Called with a node that serves while this one does not. */
    private readonly leaveFor: (other: string) => void,
  ) {}

  /** Call it for each request that should get a response at once, and call `ended` afterwards. */
  sent(): void {
    this.waiting++;
    this.silentSinceMs ??= performance.now();
    this.scheduleCheck(suspectMs);
  }

  /** A request whose caller has given up leaves the node under suspicion, so that short time limits do not hide its silence. */
  ended(isUnanswered: boolean): void {
    this.waiting--;
    if (isUnanswered) return;
    this.silentSinceMs = this.waiting > 0 ? performance.now() : undefined;
    this.runningCheck?.abort();
  }

  private scheduleCheck(ms: number): void {
    this.timer ??= setTimeout(() => void this.checkIfSuspect(), ms).unref();
  }

  private async checkIfSuspect(): Promise<void> {
    const isSuspect = this.silentSinceMs !== undefined && performance.now() - this.silentSinceMs >= suspectMs;
    if (isSuspect) {
      const other = await this.check();
      if (other !== undefined) this.leaveFor(other);
      if (this.waiting === 0) this.silentSinceMs = undefined;
    }
    this.timer = undefined;
    if (this.silentSinceMs === undefined) return;
    const dueMs = Math.max(1, this.silentSinceMs + suspectMs - performance.now());
    this.scheduleCheck(isSuspect && dueMs === 1 ? recheckMs : dueMs);
  }

  /** Returns the node to move to, if there is one. */
  private async check(): Promise<string | undefined> {
    const over = (this.runningCheck = new AbortController());
    const { signal } = over;
    const limit = setTimeout(() => over.abort(), checkMs).unref();
    void this.serves(this.url, signal).then((serves) => serves && over.abort());
    await pause(headStartMs, signal);
    const ask = async (url: string) => (!signal.aborted && (await this.serves(url, signal)) ? url : Promise.reject());
    const other = await Promise.any(this.others.map(ask)).catch(() => undefined);
    if (other !== undefined) await pause(graceMs, signal);
    const isSilent = !signal.aborted;
    this.runningCheck = undefined;
    clearTimeout(limit);
    over.abort();
    return isSilent ? other : undefined;
  }
}
