// Finds the queues in which retention has something to delete, so that a purge does not have to look at the others.
// It is derived from the state, and is not in snapshots. A dry run may update it.

import type { Cohort } from "./cohorts.js";
import { JobState } from "./job-table.js";
import type { Queue } from "./queues.js";

/** What the index asks the archive about a queue. */
interface Source {
  /** Returns the time after which its next cohort expires. Only a reported change of the queue can make that earlier. */
  nextExpiryMs(queue: Queue): number;
  oldestCohorts(queue: Queue, fits?: (cohort: Cohort) => boolean): Cohort[];
}

/** The order in which a limit in bytes deletes jobs. Dead jobs go last, because somebody still has to look at them. */
const deletionOrder: readonly number[] = [JobState.completed, JobState.cancelled, JobState.dead];
/** This is longer than any serving time, so the state of a cohort counts more than its age. */
const stateStepMs = 2 ** 48;

export class PurgeIndex {
  /** Add a queue when its cohorts or its retention change. The next query then updates its entries. */
  readonly changed = new Set<Queue>();
  private readonly byExpiry = new QueueHeap();
  private readonly aboveLimit = new Set<Queue>();
  /** The namespaces that have finished jobs. */
  private readonly namespaces = new Map<number, { bytes: number; byRank: QueueHeap }>();
  /** The queues that `nextQueue` has moved back in `byRank`. They return to their places with `namespaceSizes`. */
  private readonly movedBack: Queue[] = [];
  private readonly countedBytes = new Map<Queue, number>();

  private ranksByState = false;

  constructor(private readonly source: Source) {}

  /** Call this before a purge. At engine level 1, a limit in bytes deleted the oldest jobs, whatever their state. */
  setLevel(level: number): void {
    const ranksByState = level >= 2;
    if (ranksByState === this.ranksByState) return;
    this.ranksByState = ranksByState;
    for (const queue of this.countedBytes.keys()) this.changed.add(queue);
  }

  /** Returns the cohort of a queue that a limit in bytes deletes first, among the cohorts that fit. */
  nextCohort(queue: Queue, fits?: (cohort: Cohort) => boolean): Cohort | undefined {
    return this.source.oldestCohorts(queue, fits).sort((a, b) => this.rankOf(a) - this.rankOf(b) || a.id - b.id)[0];
  }

  /** A limit in bytes deletes all cohorts of a lower tier before any of a higher one. */
  tierOf({ state }: Cohort): number {
    return this.ranksByState ? deletionOrder.indexOf(state) : 0;
  }

  private rankOf(cohort: Cohort): number {
    return this.tierOf(cohort) * stateStepMs + cohort.newestMs;
  }

  /** Returns the queues in which a cohort may have expired, in any order. */
  dueQueues(nowMs: number): Queue[] {
    this.update();
    const due = this.byExpiry.before(nowMs);
    for (const queue of due) this.changed.add(queue); // Its time may have become later.
    return due;
  }

  /** Returns the queues that exceed their own limit in bytes, in any order. */
  queuesAboveLimit(): Queue[] {
    this.update();
    return [...this.aboveLimit];
  }

  /** Returns the size of each namespace's finished jobs, starting with the smallest. */
  namespaceSizes(): { namespace: number; bytes: number }[] {
    for (const queue of this.movedBack.splice(0)) this.changed.add(queue);
    this.update();
    const sizes = [...this.namespaces].map(([namespace, { bytes }]) => ({ namespace, bytes }));
    return sizes.sort((a, b) => a.bytes - b.bytes || a.namespace - b.namespace);
  }

  /** Returns the queue whose `nextCohort` goes first in a namespace. */
  nextQueue(namespace: number, fits: (cohort: Cohort) => boolean): Queue | undefined {
    this.update();
    const byRank = this.namespaces.get(namespace)?.byRank;
    while (byRank?.first !== undefined) {
      const { queue, tie } = byRank.first;
      const cohort = this.nextCohort(queue, fits);
      if (cohort?.id === tie) return queue;
      byRank.delete(queue);
      if (cohort !== undefined) byRank.add(queue, this.rankOf(cohort), cohort.id);
      this.movedBack.push(queue);
    }
    return undefined;
  }

  private update(): void {
    for (const queue of this.changed) this.updateQueue(queue);
    this.changed.clear();
  }

  private updateQueue(queue: Queue): void {
    const { namespace, finishedBytes, retention } = queue;
    const usage = this.namespaces.get(namespace) ?? { bytes: 0, byRank: new QueueHeap() };
    usage.bytes += finishedBytes - (this.countedBytes.get(queue) ?? 0);
    if (usage.bytes === 0) this.namespaces.delete(namespace);
    else this.namespaces.set(namespace, usage);
    for (const entries of [this.byExpiry, usage.byRank, this.aboveLimit, this.countedBytes]) entries.delete(queue);
    const next = this.nextCohort(queue);
    if (next === undefined) return;
    this.byExpiry.add(queue, this.source.nextExpiryMs(queue), 0);
    usage.byRank.add(queue, this.rankOf(next), next.id);
    if (retention.maxBytes > 0 && finishedBytes > retention.maxBytes) this.aboveLimit.add(queue);
    this.countedBytes.set(queue, finishedBytes);
  }
}

interface Entry {
  readonly queue: Queue;
  readonly ms: number;
  readonly tie: number;
  position: number;
}

/** A binary heap of queues, ordered by a time and then by a tiebreaker. Unlike a `TimerHeap`, it is small when empty. */
class QueueHeap {
  private readonly entries: Entry[] = [];
  private readonly byQueue = new Map<Queue, Entry>();

  get first(): Entry | undefined {
    return this.entries[0];
  }

  /** Returns the queues with an earlier time. */
  before(ms: number, position = 0, found: Queue[] = []): Queue[] {
    if (position >= this.entries.length || this.entries[position].ms >= ms) return found;
    found.push(this.entries[position].queue);
    this.before(ms, 2 * position + 1, found);
    return this.before(ms, 2 * position + 2, found);
  }

  add(queue: Queue, ms: number, tie: number): void {
    const entry = { queue, ms, tie, position: this.entries.length };
    this.entries.push(entry);
    this.byQueue.set(queue, entry);
    this.settle(entry);
  }

  delete(queue: Queue): void {
    const entry = this.byQueue.get(queue);
    if (entry === undefined) return;
    this.byQueue.delete(queue);
    const last = this.entries.at(-1)!;
    this.swap(entry, last);
    this.entries.pop();
    if (last !== entry) this.settle(last);
  }

  /** Moves an entry up or down to its place. */
  private settle(entry: Entry): void {
    const { entries } = this;
    for (;;) {
      const parent = entries[Math.max(0, entry.position - 1) >>> 1];
      const left = entries.at(2 * entry.position + 1);
      const right = entries.at(2 * entry.position + 2);
      const child = left && right && precedes(right, left) ? right : left;
      if (precedes(entry, parent)) this.swap(entry, parent);
      else if (child && precedes(child, entry)) this.swap(entry, child);
      else return;
    }
  }

  private swap(a: Entry, b: Entry): void {
    [a.position, b.position] = [b.position, a.position];
    this.entries[a.position] = a;
    this.entries[b.position] = b;
  }
}

function precedes(a: Entry, b: Entry): boolean {
  return a.ms < b.ms || (a.ms === b.ms && a.tie < b.tie);
}
