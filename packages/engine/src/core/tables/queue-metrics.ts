// Rates, totals and histograms that each node measures for Prometheus and the dashboard. They are not part of the
// replicated state: no command depends on them, and they are in neither snapshots nor the state hash.

import type { Queue, Queues } from "./queues.js";

/** Measures a rate as an exponentially weighted average over about the last `spanMs`. */
export class RateMeter {
  private value = 0;
  private atMs = 0;
  private sinceMs = 0;

  constructor(private readonly spanMs = 60_000) {}

  add(nowMs: number): void {
    if (nowMs > this.atMs) this.fade(nowMs);
    this.value++;
  }

  /** Returns the events per second. It returns 0 until it has measured for at least a second. */
  perSecond(nowMs: number): number {
    if (this.value > 0 && nowMs > this.atMs) this.fade(nowMs);
    if (this.value === 0 || nowMs - this.sinceMs < 1000) return 0;
    return (this.value / (this.spanMs * (1 - Math.exp((this.sinceMs - nowMs) / this.spanMs)))) * 1000;
  }

  /** Shifts the stored times after the system clock was set. */
  move(ms: number): void {
    if (this.sinceMs === 0) return;
    this.sinceMs += ms;
    this.atMs += ms;
  }

  private fade(nowMs: number): void {
    if (this.sinceMs === 0 || nowMs - this.atMs > this.spanMs * 20) {
      this.sinceMs = nowMs;
      this.value = 0;
    } else this.value *= Math.exp((this.atMs - nowMs) / this.spanMs);
    this.atMs = nowMs;
  }
}

const spanMs = 10_000;

/** How many jobs per second a queue has enqueued, started, completed and failed over about the last 10 seconds. */
export class Activity {
  readonly enqueued = new RateMeter(spanMs);
  readonly started = new RateMeter(spanMs);
  readonly completed = new RateMeter(spanMs);
  readonly failed = new RateMeter(spanMs);

  /** Shifts the stored times after the system clock was set. */
  move(ms: number): void {
    for (const meter of [this.enqueued, this.started, this.completed, this.failed]) meter.move(ms);
  }
}

/** The upper bounds of the buckets in seconds. One more bucket counts all longer durations. */
export const jobSecondsBuckets: readonly number[] = [
  0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10, 30, 60, 300, 600, 1800, 3600, 21_600,
];
const boundsMs = Float64Array.from(jobSecondsBuckets, (seconds) => seconds * 1000);

/** A histogram of durations for Prometheus. */
export class Durations {
  readonly counts = new Float64Array(boundsMs.length + 1);
  sumMs = 0;

  add(ms: number): void {
    let bucket = 0;
    while (bucket < boundsMs.length && ms > boundsMs[bucket]) bucket++;
    this.counts[bucket]++;
    this.sumMs += ms;
  }
}

/** The oldest queues of a shard have their own metrics, up to this number. All others share one set. */
export const measuredQueuesMax = 500;
/** The name under which the other queues are reported. A queue with this name is one of them. */
export const otherQueues = "_other";

/** What has happened to the jobs of a queue while this node was the leader. */
export class QueueTotals {
  enqueued = 0;
  completed = 0;
  /** Attempts that failed, including those whose lease expired. */
  failed = 0;
  dead = 0;
  leaseExpiries = 0;
  /** Scheduled runs that added no job. */
  skippedRuns = 0;
  readonly waiting = new Durations();
  readonly running = new Durations();
}

export class Measurements {
  /** How long jobs were pending before a worker fetched them. */
  waiting = new Durations();
  /** How long workers held jobs, whether the attempt succeeded, failed, was released or expired. */
  running = new Durations();
  /** The number of acks, failures, heartbeats and releases that had an outdated fencing token. */
  staleFences = 0;
  /**
   * Every replica applies every entry, but only the leader counts it for its queue. The sum over all nodes therefore
   * counts each job once, and a node that replays its log or catches up counts nothing.
   */
  isLeader = false;
  readonly ofOtherQueues = new QueueTotals();

  constructor(private readonly queues: Queues) {}

  /**
   * Returns where to count an event of this queue, or undefined on a follower. Among many queues, only a scrape can tell
   * which are the oldest, so the queue counts as one of the others until a scrape gives it its own totals.
   */
  of(queue: Queue): QueueTotals | undefined {
    if (!this.isLeader) return undefined;
    if (queue.totals !== undefined) return queue.totals;
    if (this.queues.size > measuredQueuesMax || queue.name === otherQueues) return this.ofOtherQueues;
    return (queue.totals = new QueueTotals());
  }

  /** Forgets what was measured for the whole node while it replayed its log. */
  reset(): void {
    this.waiting = new Durations();
    this.running = new Durations();
    this.staleFences = 0;
  }
}
