// What the engine measures for Prometheus, in log time. None of it is part of the state: no result depends on it, and no
// snapshot or hash contains it.
import type { Queue, Queues } from "../tables/queues.js";

/** Upper bounds in seconds. One additional bucket counts longer durations. */
export const jobSecondsBuckets: readonly number[] = [
  0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10, 30, 60, 300, 600, 1800, 3600, 21_600,
];
const boundsMs = Float64Array.from(jobSecondsBuckets, (seconds) => seconds * 1000);

/** Histogram of durations for metrics. */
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
  readonly waiting = new Durations();
  readonly running = new Durations();
}

export class Measurements {
  /** How long jobs were pending before a worker fetched them. */
  waiting = new Durations();
  /** How long workers held jobs, whether the attempt succeeded, failed, was released or expired. */
  running = new Durations();
  /** Acks, failures, heartbeats and releases with a stale fence. */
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
