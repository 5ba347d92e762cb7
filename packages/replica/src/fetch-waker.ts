// Decides when waiting fetches should try again: after an entry has made jobs available, just before an entry with new
// jobs is proposed, and when a queue's rate limit allows more jobs.

import type { Engine } from "@corvo/engine";
import type { FetchWaiters } from "./fetch-waiters.js";
import type { LogClock } from "./log-clock.js";
import { countNewJobs } from "./new-jobs.js";

/** If a queue seems to have jobs that no fetch gets, its waiting fetches retry at most this often. */
const soonMs = 1;
/**
 * A wake-up counts at most this many available jobs with flow control, because counting them is slow. If jobs remain
 * after a fetch, the next fetch is woken.
 */
const countedJobsMax = 256;

/** Wakes waiting fetches when jobs become available, including when a queue's rate limit allows them again. */
export class FetchWaker {
  /** The throttled queues that have waiting fetches, each with a timer for the end of its throttling. */
  private readonly throttled = new Map<string, { untilMs: number; cancel: () => void }>();
  /** The queues that `wakeSoon` will check. */
  private readonly uncertain = new Set<string>();
  /**
   * While `wakeEarly` runs, this holds the number of new jobs for each queue in the entry that is about to be proposed.
   */
  arriving: ReadonlyMap<string, number> | undefined;

  constructor(
    private readonly engine: Engine,
    private readonly waiters: FetchWaiters,
    private readonly clock: LogClock,
  ) {}

  /** Wakes as many waiting fetches of each queue as it has jobs for. Call it after entries were applied. */
  wakeReady(): void {
    if (this.waiters.size === 0) return void this.engine.takeReady();
    for (const queue of this.engine.takeReady()) this.wake(queue);
  }

  /** Wakes at most `fetchesMax` fetches for the jobs of an entry that is about to be proposed. */
  wakeEarly(entry: Uint8Array, fetchesMax: number): void {
    const waitingBefore = this.waiters.size;
    this.arriving = countNewJobs(entry);
    for (const [queue, count] of this.arriving) {
      if (!this.waiters.has(queue)) continue;
      const jobs = Math.min(count, this.engine.roomForLeases(queue, this.clock.nowMs()));
      const woken = waitingBefore - this.waiters.size;
      if (woken + Math.min(jobs, this.waiters.size) <= fetchesMax) this.waiters.wake(queue, jobs, true);
    }
    this.arriving = undefined;
  }

  /** Checks these queues again in a millisecond, and wakes their waiting fetches if they have jobs then. */
  wakeSoon(queues: readonly string[]): void {
    const isPlanned = this.uncertain.size > 0;
    for (const queue of queues) this.uncertain.add(queue);
    if (isPlanned) return;
    this.clock.after(soonMs, () => {
      const all = [...this.uncertain];
      this.uncertain.clear();
      for (const queue of all) this.wake(queue);
    });
  }

  /** Arranges to wake the fetches of these queues when their throttling ends. Each queue has at most one timer. */
  watchThrottles(queues: readonly string[]): void {
    const nowMs = this.clock.nowMs();
    for (const queue of queues) {
      const untilMs = this.engine.throttledUntilMs(queue, nowMs);
      if (untilMs <= nowMs) continue;
      const timer = this.throttled.get(queue);
      if (timer && timer.untilMs <= untilMs) continue;
      timer?.cancel();
      const cancel = this.clock.at(untilMs, () => {
        this.throttled.delete(queue);
        this.wake(queue);
      });
      this.throttled.set(queue, { untilMs, cancel });
    }
  }

  /** Cancels all timers. */
  stop(): void {
    for (const { cancel } of this.throttled.values()) cancel();
    this.throttled.clear();
  }

  private wake(queue: string): void {
    if (!this.waiters.has(queue)) return;
    const wanted = Math.min(this.waiters.freeSlotsFor(queue), countedJobsMax);
    const grantable = this.engine.fetchable([queue], this.clock.nowMs(), wanted);
    if (grantable > 0) this.waiters.wake(queue, grantable);
    else this.watchThrottles([queue]);
    if (this.engine.hasPostponedJobs) this.waiters.wakeOffered(queue);
  }
}
