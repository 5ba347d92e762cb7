// Offers the postponed jobs of a queue to the workers that have not handed them back, so that such a worker need not wait
// until the delay is over. The index is not in snapshots, because it follows from the column `postponedIn`.

import { perEngine } from "../../core/feature.js";
import { makePending } from "../../core/lists.js";
import { isVisible, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";
import { SortedNumbers } from "../../core/tables/sorted-numbers.js";
import type { Tenant } from "../../core/tenant.js";
import { type HandBacks, handBackTable, keyOfWorker, refusersOf, type WorkerName } from "./table.js";

/** One fetch looks at no more than this many of the jobs that its worker may take. */
const recalledJobsMax = 256;

/** The postponed jobs of one queue. A job that has stopped waiting in another way stays until a fetch notices that. */
class PostponedJobs {
  readonly seqs = new SortedNumbers();
  private readonly jobs = new Map<number, { serial: number; refusers: Set<string> }>();
  /** How many of the jobs each worker has handed back. */
  private readonly refused = new Map<string, number>();

  add(record: HandBacks): void {
    const refusers = refusersOf(record);
    this.seqs.add(record.seq);
    this.jobs.set(record.seq, { serial: record.serial, refusers });
    for (const worker of refusers) this.refused.set(worker, (this.refused.get(worker) ?? 0) + 1);
  }

  remove(seq: number): void {
    for (const worker of this.jobs.get(seq)!.refusers) {
      const left = this.refused.get(worker)! - 1;
      if (left === 0) this.refused.delete(worker);
      else this.refused.set(worker, left);
    }
    this.seqs.remove(seq);
    this.jobs.delete(seq);
  }

  countFor(worker: string): number {
    return this.jobs.size - (this.refused.get(worker) ?? 0);
  }

  /** Returns the serials of the records of the oldest jobs that a worker may take. */
  oldestFor(worker: string): number[] {
    const wanted = Math.min(this.countFor(worker), recalledJobsMax);
    const serials: number[] = [];
    for (let i = 0; serials.length < wanted; i++) {
      const { serial, refusers } = this.jobs.get(this.seqs.at(i))!;
      if (!refusers.has(worker)) serials.push(serial);
    }
    return serials;
  }
}

/** The key is the queue's serial. */
const postponedByQueue = perEngine(() => new Map<number, PostponedJobs>());

function addToIndex(s: State, record: HandBacks): void {
  postponedByQueue(s)
    .getOrInsertComputed(record.postponedIn, () => new PostponedJobs())
    .add(record);
}

export function restorePostponed(s: State): void {
  postponedByQueue(s).clear();
  for (const record of handBackTable.rows(s)) if (record.postponedIn !== 0) addToIndex(s, record);
}

/** Call this when a job was postponed. It wakes the queue, because another worker may be waiting. */
export function notePostponed(s: State, record: HandBacks, queue: Queue, untilMs: number): void {
  forgetPostponed(s, record);
  record.postponedIn = queue.serial;
  record.postponedUntilMs = untilMs;
  addToIndex(s, record);
  s.wake(queue);
}

/** Call this before a record is removed, and before its workers change. */
export function forgetPostponed(s: State, record: HandBacks): void {
  const queueSerial = record.postponedIn;
  if (queueSerial === 0) return;
  record.postponedIn = 0;
  const postponed = postponedByQueue(s).get(queueSerial)!;
  postponed.remove(record.seq);
  if (postponed.seqs.size === 0) postponedByQueue(s).delete(queueSerial);
}

/** Puts up to `count` postponed jobs that a worker has not handed back in line again. */
export function recallPostponed(s: State, queue: Queue, worker: string, count: number): void {
  let left = count;
  for (const serial of postponedByQueue(s).get(queue.serial)?.oldestFor(worker) ?? []) {
    if (left <= 0) return;
    const record = handBackTable.bySerial(s, serial)!;
    const row = liveJobRow(s, record.seq);
    forgetPostponed(s, record);
    s.wake(queue);
    if (!isStillPostponed(s, row, queue, record)) continue;
    makePending(s, row);
    left--;
  }
}

function isStillPostponed(s: State, row: number, queue: Queue, { postponedUntilMs }: HandBacks): boolean {
  const isScheduled = s.jobs.state(row) === JobState.scheduled && s.jobs.dueMs(row) === postponedUntilMs;
  return isScheduled && isVisible(s, row) && s.queueOfJob(row) === queue;
}

export function hasPostponedJobs(s: State): boolean {
  return postponedByQueue(s).size > 0;
}

/** Returns about how many postponed jobs a worker's fetch could take, by the full names of their queues. */
export function postponedJobsFor(s: State, _tenant: Tenant, worker: WorkerName): Map<string, number> {
  const key = keyOfWorker(worker);
  const counts = new Map<string, number>();
  for (const [serial, postponed] of postponedByQueue(s)) {
    const queue = s.queues.bySerial.get(serial);
    const count = postponed.countFor(key);
    if (queue !== undefined && count > 0) counts.set(queue.name, count);
  }
  return counts;
}
