// Keeps the queue of fetches that wait for jobs, and divides new jobs among them.

import type { QueueSelection } from "@corvo/engine";
import type { Clock } from "@corvo/protocol";

/** What a fetch waits for: queues by their full names, or all queues of a queue set. */
export type FetchQueues = readonly string[] | QueueSelection;

/** One waiting fetch. `wake` is called at most once: for a job, at the deadline, or never after `cancel`. */
export interface WaitingFetch {
  /** Stops waiting. Returns true if the fetch was still waiting. */
  cancel(): boolean;
}

/**
 * `share`, if given, is the most jobs that the fetch should take, so that other fetches get some too. `place` is given if
 * the fetch is woken early, for jobs that are not stored yet. If it gets none, it can return to that place in line.
 */
export type Wake = (byDeadline: boolean, share?: number, place?: number) => void;

interface Entry {
  /** Entries with a lower number are woken first. */
  place: number;
  lines: WaitQueue[];
  slots: number;
  wake: Wake;
  beforeWake: (() => void) | undefined;
  cancelTimer: () => void;
  done: boolean;
}

/**
 * The fetches that wait for one queue or one selection, oldest first. `live` counts the entries that are not done. Done entries are
 * removed before they become the majority.
 */
interface WaitQueue {
  queue: string | QueueSelection;
  entries: Entry[];
  live: number;
  /** The sum of the live entries' slots. */
  slots: number;
}

/** Divides jobs evenly among fetches. What a small fetch cannot take goes to the larger ones, so no job is left over. */
function sharesOf(entries: readonly Entry[], jobs: number): Map<Entry, number> | undefined {
  const shares = new Map<Entry, number>();
  let left = jobs;
  for (const entry of entries.toSorted((a, b) => a.slots - b.slots)) {
    const share = Math.ceil(left / (entries.length - shares.size));
    shares.set(entry, Math.min(share, entry.slots));
    left -= Math.min(share, entry.slots);
  }
  // If there are more jobs than slots, every fetch takes what it asks for, which may include jobs fetched ahead.
  return left > 0 ? undefined : shares;
}

/**
 * Long polls that wait for jobs, by queue, first come, first served. They are woken by events, without polling. Every
 * operation costs O(queues of the fetch), amortised, except that a return to an earlier place is linear in the line.
 * A selection has one line for all its queues, so finding a queue's fetches also asks each selection that has a line.
 */
export class FetchWaiters {
  private readonly lines = new Map<string | QueueSelection, WaitQueue>();
  private readonly selections = new Set<QueueSelection>();
  private waiting = 0;
  private lastPlace = 0;
  /** Called after a fetch has started or stopped waiting. */
  onChange: (() => void) | undefined;

  constructor(private readonly clock: Clock) {}

  get size(): number {
    return this.waiting;
  }

  /**
   * Makes a fetch wait. `beforeWake` may cancel it, in which case the next fetch is woken instead. `slots` is the
   * number of jobs that its worker can start. Without a `place`, it joins the end of the line.
   */
  sleep(
    queues: FetchQueues,
    waitMs: number,
    wake: Wake,
    beforeWake?: () => void,
    slots = 1,
    place = ++this.lastPlace,
  ): WaitingFetch {
    const entry: Entry = { place, lines: [], slots, wake, beforeWake, cancelTimer: () => {}, done: false };
    entry.cancelTimer = this.clock.after(waitMs, () => {
      if (this.stillWaits(entry)) this.finish(entry, true);
    });
    this.waiting++;
    if ("choose" in queues) this.selections.add(queues);
    for (const queue of "choose" in queues ? [queues] : new Set(queues)) {
      let line = this.lines.get(queue);
      if (!line) this.lines.set(queue, (line = { queue, entries: [], live: 0, slots: 0 }));
      line.entries.splice(line.entries.findLastIndex((other) => other.place < place) + 1, 0, entry);
      line.live++;
      line.slots += slots;
      entry.lines.push(line);
    }
    this.onChange?.();
    return { cancel: () => this.drop(entry) };
  }

  /** Reports whether a fetch waits for this queue or with this selection. */
  has(queue: string | QueueSelection): boolean {
    if (this.lines.has(queue)) return true;
    if (typeof queue === "string") for (const selection of this.selections) if (selection.includes(queue)) return true;
    return false;
  }

  /** Returns how many jobs the fetches that wait for this queue could start. */
  slotsFor(queue: string): number {
    return this.linesFor(queue).reduce((sum, { slots }) => sum + slots, 0);
  }

  private linesFor(queue: string): WaitQueue[] {
    const own = this.lines.get(queue);
    const lines = own ? [own] : [];
    for (const selection of this.selections) if (selection.includes(queue)) lines.push(this.lines.get(selection)!);
    return lines;
  }

  /** Returns the queues for which fetches wait. */
  queues(): string[] {
    return [...this.lines.keys()].flatMap((queue) => (typeof queue === "string" ? queue : queue.names()));
  }

  /** Wakes fetches for `count` jobs of a queue, oldest first, and spreads the jobs over them. */
  wake(queue: string, count: number, isEarly = false): void {
    const lines = this.linesFor(queue);
    const entries =
      lines.length === 1 ? lines[0].entries : lines.flatMap((line) => line.entries).sort((a, b) => a.place - b.place);
    this.wakeFirst(entries, count, isEarly);
  }

  private wakeFirst(entries: readonly Entry[], count: number, isEarly: boolean): void {
    const chosen: Entry[] = [];
    for (const entry of entries) {
      if (chosen.length >= count) break;
      if (this.stillWaits(entry)) chosen.push(entry);
    }
    const shares = chosen.length > 1 && count < Infinity ? sharesOf(chosen, count) : undefined;
    for (const entry of chosen) this.finish(entry, false, shares?.get(entry), isEarly ? entry.place : undefined);
  }

  wakeAll(): void {
    for (const queue of [...this.lines.keys()]) this.wakeFirst(this.lines.get(queue)?.entries ?? [], Infinity, false);
  }

  private stillWaits(entry: Entry): boolean {
    if (!entry.done) entry.beforeWake?.();
    return !entry.done;
  }

  private finish(entry: Entry, byDeadline: boolean, share?: number, place?: number): void {
    if (entry.done) return;
    this.drop(entry);
    entry.wake(byDeadline, share, place);
  }

  private drop(entry: Entry): boolean {
    if (entry.done) return false;
    entry.done = true;
    this.waiting--;
    entry.cancelTimer();
    for (const line of entry.lines) {
      line.live--;
      line.slots -= entry.slots;
      if (line.live === 0 && typeof line.queue !== "string") this.selections.delete(line.queue);
      if (line.live === 0) this.lines.delete(line.queue);
      else if (line.live * 2 < line.entries.length) line.entries = line.entries.filter((e) => !e.done);
    }
    this.onChange?.();
    return true;
  }
}
