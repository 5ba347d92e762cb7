// Lets a fetch pass over a job that only other workers can take, because it has encoded values or its worker has handed it back.
//
// As in `lifecycle/crash-isolation.ts`, the fetch postpones the job, so that it blocks no job behind it. A worker that can take
// the job need not wait until the delay is over: its fetch puts the job at the head of the line again.

import { type HandBacks, HandBacksSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { hasEncodedValues } from "../../core/encoded-jobs.js";
import { defineFeature, onTimer, perEngine } from "../../core/feature.js";
import type { FetchFields } from "../../core/hooks.js";
import { enter, enterFirst, leave } from "../../core/lists.js";
import { isVisible, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { numericKey } from "../../core/tables/bytes.js";
import { hashNumber } from "../../core/tables/hash-index.js";
import { JobState } from "../../core/tables/job-table.js";
import { priorities, type Queue } from "../../core/tables/queues.js";
import { SortedNumbers } from "../../core/tables/sorted-numbers.js";
import type { Tenant } from "../../core/tenant.js";

/** The bounds of a postponed job's delay. Jitter adds up to the same amount again. */
const delayMsMin = 100;
const delayMsMax = 5_000;
/** One fetch looks at no more than this many of the jobs that its worker may take. */
const recalledJobsMax = 256;

/**
 * The key is the job's sequence number, and the value lists the workers that have handed the job back. The timer removes the
 * row when the delay is over. Until then, the row can outlast the postponement, for example if the job is cancelled.
 */
const postponementTable = defineTable({
  kind: 77,
  owner: "namespace",
  value: HandBacksSchema,
  numbers: ["seq", "queueSerial"],
  integers: ["priority"],
  flags: ["needsCodec"],
});
type Postponement = RowIn<typeof postponementTable>;

export const postponedJobs = defineFeature({
  tables: [postponementTable],
  timers: [onTimer(postponementTable, remove)],
  queries: { postponedJobsFor },
  properties: { hasPostponedJobs: (s: State) => postponementTable.count(s) > 0 },
  hooks: {
    beforeLease: recall,
    restored(s) {
      postponedByQueue(s).clear();
      for (const record of postponementTable.rows(s)) addToIndex(s, record);
    },
  },
});

/** A worker, as its fetches name it. */
type Fetcher = Pick<FetchFields, "workerId" | "hostname" | "canDecode">;

const keyOf = (id: string, hostname: string): string => JSON.stringify([id, hostname]);
const withoutCodec = "any worker without a codec";

/** Returns the keys under which a job can exclude a worker. */
function keysOf({ workerId, hostname, canDecode }: Fetcher): string[] {
  return canDecode ? [keyOf(workerId, hostname)] : [keyOf(workerId, hostname), withoutCodec];
}

/** The postponed jobs of one queue. This index is not in snapshots, because it follows from the table. */
class Postponed {
  private readonly seqsByPriority = Array.from({ length: priorities }, () => new SortedNumbers());
  readonly jobs = new Map<number, { serial: number; excluded: Set<string> }>();
  /** How many of the jobs exclude each key. */
  private readonly exclusions = new Map<string, number>();

  add(record: Postponement): void {
    const excluded = new Set(record.load().workers.map(({ id, hostname }) => keyOf(id, hostname)));
    if (record.needsCodec) excluded.add(withoutCodec);
    this.seqsByPriority[record.priority].add(record.seq);
    this.jobs.set(record.seq, { serial: record.serial, excluded });
    for (const key of excluded) this.exclusions.set(key, (this.exclusions.get(key) ?? 0) + 1);
  }

  remove({ seq, priority }: Postponement): void {
    for (const key of this.jobs.get(seq)!.excluded) {
      const left = this.exclusions.get(key)! - 1;
      if (left === 0) this.exclusions.delete(key);
      else this.exclusions.set(key, left);
    }
    this.seqsByPriority[priority].remove(seq);
    this.jobs.delete(seq);
  }

  /** The count is too low if a job excludes a worker under both of its keys. Some jobs then wait for the end of their delay. */
  countFor(keys: readonly string[]): number {
    return keys.reduce((count, key) => count - (this.exclusions.get(key) ?? 0), this.jobs.size);
  }

  /** Returns the serials of the rows of the first `count` jobs that a worker may take. */
  firstFor(keys: readonly string[], count: number): number[] {
    const wanted = Math.min(this.countFor(keys), count);
    const serials: number[] = [];
    for (const seqs of this.seqsByPriority)
      for (let i = 0; i < seqs.size && serials.length < wanted; i++) {
        const { serial, excluded } = this.jobs.get(seqs.at(i))!;
        if (!keys.some((key) => excluded.has(key))) serials.push(serial);
      }
    return serials;
  }
}

/** The key is the queue's serial. */
const postponedByQueue = perEngine(() => new Map<number, Postponed>());

function addToIndex(s: State, record: Postponement): void {
  postponedByQueue(s)
    .getOrInsertComputed(record.queueSerial, () => new Postponed())
    .add(record);
}

function remove(s: State, record: Postponement): void {
  const postponed = postponedByQueue(s).get(record.queueSerial)!;
  postponed.remove(record);
  if (postponed.jobs.size === 0) postponedByQueue(s).delete(record.queueSerial);
  record.remove();
}

/**
 * Takes a pending job out of line for a while. The delay grows with `waitedMs`, so that jobs which nobody can take cause little
 * work. `refusers` are the workers that have handed the job back.
 */
export function postpone(s: State, row: number, waitedMs: number, refusers: HandBacks["workers"] = []): void {
  const seq = s.jobs.seq(row);
  const queue = leave(s, row);
  const leastMs = Math.min(Math.max(Math.floor(waitedMs / 4), delayMsMin), delayMsMax);
  const untilMs = s.logTimeMs + leastMs + (hashNumber(seq, s.logTimeMs % 600_000) % (leastMs + 1));
  s.jobs.setDueMs(row, untilMs);
  enter(s, row, queue, JobState.scheduled);

  const earlier = postponementTable.find(s, queue.namespace, numericKey(seq));
  if (earlier !== undefined) remove(s, earlier);
  const record = postponementTable.add(s, queue.namespace, numericKey(seq), { workers: refusers });
  record.seq = seq;
  record.priority = s.jobs.priority(row);
  record.queueSerial = queue.serial;
  record.needsCodec = s.jobs.hasFlag(row, hasEncodedValues);
  record.dueMs = untilMs;
  addToIndex(s, record);
  // Another worker may be waiting.
  s.wake(queue);
}

/** Returns the row that says why a job is postponed, if it still is. */
export function postponementOf(s: State, row: number): Postponement | undefined {
  const record = postponementTable.find(s, s.queueOfJob(row).namespace, numericKey(s.jobs.seq(row)));
  return record && isInEffect(s, record, row) ? record : undefined;
}

function isInEffect(s: State, { dueMs, queueSerial }: Postponement, row: number): boolean {
  if (row === -1 || s.jobs.state(row) !== JobState.scheduled || s.jobs.dueMs(row) !== dueMs) return false;
  return isVisible(s, row) && s.queueOfJob(row).serial === queueSerial;
}

/** Puts as many postponed jobs in line again as a fetch can start. */
function recall(s: State, queue: Queue, fetch: FetchFields, freeSlots: number): undefined {
  if (postponementTable.count(s) === 0) return;
  const rows: number[] = [];
  for (const serial of postponedByQueue(s).get(queue.serial)?.firstFor(keysOf(fetch), recalledJobsMax) ?? []) {
    if (rows.length >= freeSlots) break;
    const record = postponementTable.bySerial(s, serial)!;
    const row = liveJobRow(s, record.seq);
    if (isInEffect(s, record, row)) rows.push(row);
    remove(s, record);
    s.wake(queue);
  }
  for (const row of rows.reverse()) enterFirst(s, row, leave(s, row));
}

/** Returns about how many postponed jobs a worker's fetch could take, by the full names of their queues. */
function postponedJobsFor(s: State, _tenant: Tenant, worker: Fetcher): Map<string, number> {
  const keys = keysOf(worker);
  const counts = new Map<string, number>();
  for (const [serial, postponed] of postponedByQueue(s)) {
    const queue = s.queues.bySerial.get(serial);
    const count = postponed.countFor(keys);
    if (queue !== undefined && count > 0) counts.set(queue.name, count);
  }
  return counts;
}
