// Keeps track of the fetches that are waiting for jobs, and divides new jobs among them in the order of their arrival.

import type { QueueSelection } from "@corvo/engine";
import type { Clock } from "@corvo/protocol";

/** The queues that a fetch waits for, either as a list of full names or as the selection of a queue set. */
export type FetchQueues = readonly string[] | QueueSelection;

/**
 * A handle to a waiting fetch. The fetch is woken at most once, by a job or by its deadline, and never after `cancel`.
 */
export interface WaitingFetch {
  /** Stops waiting. Returns true if the fetch was still waiting. */
  cancel(): boolean;
}

/**
 * Wakes a waiting fetch. `share`, if given, is the most jobs that the fetch should take, so that other fetches get some
 * too. `place` is given if the fetch is woken early, for jobs that are not committed yet. A fetch that then gets no job
 * can pass `place` to `FetchWaiters.sleep` to keep its position.
 */
export type Wake = (byDeadline: boolean, share?: number, place?: number) => void;

interface Entry {
  /** The fetch's position in the order of arrival. Fetches with a lower number are woken first. */
  place: number;
  lines: WaitQueue[];
  /** The number of jobs that the fetch's worker can start immediately. */
  freeSlots: number;
  wake: Wake;
  beforeWake: (() => void) | undefined;
  /** Reports whether a queue has jobs that are only for some workers, and that this fetch could take. */
  isOffered: ((queue: string) => boolean) | undefined;
  cancelTimer: () => void;
  done: boolean;
}

/** The fetches that wait for one queue or one queue selection, oldest first. */
interface WaitQueue {
  queue: string | QueueSelection;
  /** Entries that are done stay in this list until they outnumber the others, so that cancelling a fetch is cheap. */
  entries: Entry[];
  /** The number of entries that are not done. It is never 0, because an empty wait queue is deleted. */
  live: number;
  /** The total number of jobs that the workers of the waiting fetches can start immediately. */
  freeSlots: number;
}

/** Divides jobs evenly among fetches, and gives those that a small fetch cannot take to the larger ones. */
function sharesOf(entries: readonly Entry[], jobs: number): Map<Entry, number> | undefined {
  const shares = new Map<Entry, number>();
  let left = jobs;
  for (const entry of entries.toSorted((a, b) => a.freeSlots - b.freeSlots)) {
    const share = Math.ceil(left / (entries.length - shares.size));
    shares.set(entry, Math.min(share, entry.freeSlots));
    left -= Math.min(share, entry.freeSlots);
  }
  // With more jobs than the workers can start, there are no shares. Each fetch takes all it asked for, including
  // prefetch.
  return left > 0 ? undefined : shares;
}

/**
 * Holds the long polls that wait for jobs, and wakes them first come, first served. The amortized cost of an operation
 * is proportional to the number of queues in the fetch, except that returning to an earlier position is linear in the
 * number of waiting fetches. A queue selection has a single wait queue for all its queues, so finding the fetches for a
 * queue also checks every selection that has waiting fetches.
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
   * Registers a fetch that waits for up to `waitMs`. `beforeWake` may cancel the fetch, in which case the next one is
   * woken instead. `freeSlots` is the number of jobs that its worker can start. Without `place`, the fetch is the
   * last in line.
   */
  sleep(
    queues: FetchQueues,
    waitMs: number,
    wake: Wake,
    beforeWake?: () => void,
    freeSlots = 1,
    place = ++this.lastPlace,
    isOffered?: Entry["isOffered"],
  ): WaitingFetch {
    const entry: Entry = {
      place,
      lines: [],
      freeSlots,
      wake,
      beforeWake,
      isOffered,
      cancelTimer: () => {},
      done: false,
    };
    entry.cancelTimer = this.clock.after(waitMs, () => {
      if (this.stillWaits(entry)) this.finish(entry, true);
    });
    this.waiting++;
    if ("choose" in queues) this.selections.add(queues);
    for (const queue of "choose" in queues ? [queues] : new Set(queues)) {
      let line = this.lines.get(queue);
      if (!line) this.lines.set(queue, (line = { queue, entries: [], live: 0, freeSlots: 0 }));
      line.entries.splice(line.entries.findLastIndex((other) => other.place < place) + 1, 0, entry);
      line.live++;
      line.freeSlots += freeSlots;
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
  freeSlotsFor(queue: string): number {
    return this.linesFor(queue).reduce((sum, { freeSlots }) => sum + freeSlots, 0);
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
    this.wakeFirst(this.entriesFor(queue), count, isEarly);
  }

  /** Wakes the oldest fetch for which `isOffered` holds. */
  wakeOffered(queue: string): void {
    const entry = this.entriesFor(queue).find((one) => !one.done && one.isOffered?.(queue) && this.stillWaits(one));
    if (entry !== undefined) this.finish(entry, false);
  }

  private entriesFor(queue: string): Entry[] {
    const lines = this.linesFor(queue);
    if (lines.length === 1) return lines[0].entries;
    return lines.flatMap((line) => line.entries).sort((a, b) => a.place - b.place);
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
      line.freeSlots -= entry.freeSlots;
      if (line.live === 0 && typeof line.queue !== "string") this.selections.delete(line.queue);
      if (line.live === 0) this.lines.delete(line.queue);
      else if (line.live * 2 < line.entries.length) line.entries = line.entries.filter((e) => !e.done);
    }
    this.onChange?.();
    return true;
  }
}
