import type { Clock } from "@corvo/protocol";

/** One waiting fetch. `wake` is called at most once: for a job, at the deadline, or never after `cancel`. */
export interface WaitingFetch {
  /** True: the fetch was waiting and will not be woken. */
  cancel(): boolean;
}

interface Entry {
  lines: Line[];
  wake: (byDeadline: boolean) => void;
  beforeWake: (() => void) | undefined;
  cancelTimer: () => void;
  done: boolean;
}

/**
 * Fetches that wait for one queue, oldest first. Invariant: `live` is the number of entries that are not done; done
 * ones are removed before they are the majority.
 */
interface Line {
  queue: string;
  entries: Entry[];
  live: number;
}

/**
 * Long polls that wait for jobs, by queue, first come, first served. They are woken by events, without polling. Every
 * operation costs O(queues of the fetch), amortised.
 */
export class FetchWaiters {
  private readonly lines = new Map<string, Line>();
  private waiting = 0;
  /** Called after a fetch has begun or ceased to wait. */
  onChange: (() => void) | undefined;

  constructor(private readonly clock: Clock) {}

  get size(): number {
    return this.waiting;
  }

  /** `beforeWake` may cancel the fetch. Then the next one is woken in its place. */
  sleep(
    queues: readonly string[],
    waitMs: number,
    wake: (byDeadline: boolean) => void,
    beforeWake?: () => void,
  ): WaitingFetch {
    const entry: Entry = { lines: [], wake, beforeWake, cancelTimer: () => {}, done: false };
    entry.cancelTimer = this.clock.after(waitMs, () => {
      if (this.stillWaits(entry)) this.finish(entry, true);
    });
    this.waiting++;
    for (const queue of new Set(queues)) {
      let line = this.lines.get(queue);
      if (!line) this.lines.set(queue, (line = { queue, entries: [], live: 0 }));
      line.entries.push(entry);
      line.live++;
      entry.lines.push(line);
    }
    this.onChange?.();
    return { cancel: () => this.drop(entry) };
  }

  /** True: a fetch waits for this queue. */
  has(queue: string): boolean {
    return this.lines.has(queue);
  }

  /** Queues for which fetches wait. */
  queues(): string[] {
    return [...this.lines.keys()];
  }

  /** Wakes up to `count` fetches of a queue, oldest first. */
  wake(queue: string, count: number): void {
    const line = this.lines.get(queue);
    if (!line) return;
    const chosen: Entry[] = [];
    for (const entry of line.entries) {
      if (chosen.length >= count) break;
      if (this.stillWaits(entry)) chosen.push(entry);
    }
    for (const entry of chosen) this.finish(entry, false);
  }

  wakeAll(): void {
    for (const queue of this.queues()) this.wake(queue, Number.POSITIVE_INFINITY);
  }

  private stillWaits(entry: Entry): boolean {
    if (!entry.done) entry.beforeWake?.();
    return !entry.done;
  }

  private finish(entry: Entry, byDeadline: boolean): void {
    if (entry.done) return;
    this.drop(entry);
    entry.wake(byDeadline);
  }

  private drop(entry: Entry): boolean {
    if (entry.done) return false;
    entry.done = true;
    this.waiting--;
    entry.cancelTimer();
    for (const line of entry.lines) {
      line.live--;
      if (line.live === 0) this.lines.delete(line.queue);
      else if (line.live * 2 < line.entries.length) line.entries = line.entries.filter((e) => !e.done);
    }
    this.onChange?.();
    return true;
  }
}
