// The table of unfinished jobs. Every job passes through it several times, so it uses numbered columns in typed arrays.

import { Pages } from "./pages.js";

/** Is notified when the searchable data of a job changes. */
export interface RowFeed {
  changed(row: number): void;
  removed(row: number): void;
}

/** The values of `corvo.v1.JobState`. */
export const JobState = {
  pending: 1,
  active: 2,
  held: 3,
  completed: 4,
  retrying: 5,
  dead: 6,
  cancelled: 7,
  scheduled: 8,
  waiting: 9,
  rollingBack: 10,
  parked: 11,
} as const;

/** The names of the states, indexed by their values. */
export const jobStateNames = [
  "",
  "pending",
  "active",
  "held",
  "completed",
  "retrying",
  "dead",
  "cancelled",
  "scheduled",
  "waiting",
  "rolling_back",
  "parked",
] as const;

/** The states of the jobs that clearing a queue can delete. */
export const clearedStates: readonly number[] = [
  JobState.pending,
  JobState.scheduled,
  JobState.waiting,
  JobState.rollingBack,
  JobState.parked,
];

/** The size of a row. The enums below give the positions of its doubles, integers and bytes. */
const strideBytes = 128;
const doubles = strideBytes / 8;
const integers = strideBytes / 4;

enum F {
  seq = 0,
  createdMs = 1,
  dueMs = 2,
  fence = 3,
  expireMs = 4,
  startedMs = 5,
  failedMs = 6,
  batch = 15,
}
enum I {
  next = 14,
  prev = 15,
  timer = 16,
  expiry = 17,
  queue = 18,
  attempt = 19,
  maxRetries = 20,
  leaseMs = 21,
  worker = 22,
  lock = 23,
  request = 24,
  document = 25,
  epoch = 26,
  flags = 27,
  waits = 28,
}
/** The bytes 118 and 119 are unused. */
enum B {
  priority = 116,
  state = 117,
}

/** How likely a job is to have crashed its worker. See `crash-isolation.ts`. */
export const Suspicion = {
  none: 0,
  /** The lease of its latest attempt expired. */
  suspect: 1,
  /** The job must not run on the same worker as another suspect. */
  isolated: 2,
} as const;

/** The states of finished jobs, which are stored in the archive. */
export type FinishedState = typeof JobState.completed | typeof JobState.dead | typeof JobState.cancelled;

/** The columns in which the timer heaps store a row's position. */
export const timerField = I.timer;
export const expiryField = I.expiry;

/**
 * Has a row for each unfinished job, with everything that scheduling needs. The engine also calls these jobs "live":
 * they have any state but completed, dead and cancelled. Payloads and other texts are in the arena, and the row has
 * their addresses. Every used row is in the sequence index and in exactly one list of its queue (see `lists.ts`).
 */
export class JobTable extends Pages {
  /** Passes changes to the search index, if this node has one. */
  feed: RowFeed | undefined;

  constructor() {
    super(strideBytes, I.next);
  }

  /** Call this before you change a job, so that snapshots, dry runs and the search index notice. */
  override touch(row: number): void {
    super.touch(row);
    if (this.feed !== undefined) this.feed.changed(row);
  }

  /**
   * Call this instead of `touch` before a change that the search index ignores, such as a link, a lease or an address.
   */
  keep(row: number): void {
    super.touch(row);
  }

  /** Adds an empty row for the job with this sequence number. */
  add(seq: number): number {
    const row = this.allocate();
    const page = row >>> 10;
    const at = (row & 1023) * doubles;
    const f64 = this.f64[page];
    const i32 = this.i32[page];
    f64[at] = seq;
    for (let i = 1; i < doubles; i++) f64[at + i] = 0;
    const ints = (row & 1023) * integers;
    i32[ints + I.next] = -1;
    i32[ints + I.prev] = -1;
    i32[ints + I.lock] = -1;
    return row;
  }

  remove(row: number): void {
    this.keep(row);
    if (this.feed !== undefined) this.feed.removed(row);
    this.setState(row, 0);
    this.release(row);
  }

  /** Rebuilds the list of free rows after a snapshot was loaded. */
  /** The table never shrinks, but the snapshots should after a backlog has drained. */
  override isUnused(page: Uint8Array): boolean {
    for (let at = B.state; at < page.length; at += strideBytes) if (page[at] !== 0) return false;
    return true;
  }

  restored(rows: number): void {
    this.finishRestore(rows, (row) => this.state(row) === 0);
  }

  freeRows(): number {
    return this.countFree((row) => this.state(row) === 0);
  }

  /** Jobs are numbered from 1 in the order of their creation. This number and `createdMs` make up the job's ID. */
  seq(row: number): number {
    return this.f64[row >>> 10][(row & 1023) * doubles + F.seq];
  }

  /** The log time at which the job was created, in Unix milliseconds. */
  createdMs(row: number): number {
    return this.f64[row >>> 10][(row & 1023) * doubles + F.createdMs];
  }
  setCreatedMs(row: number, value: number): void {
    this.f64[row >>> 10][(row & 1023) * doubles + F.createdMs] = value;
  }

  /**
   * The meaning of this time depends on the job's state:
   * - For an active job, it is when the lease expires, in serving time.
   * - For a scheduled or retrying job, it is when the job is due, in Unix milliseconds.
   * - For a pending job, it is when the job became pending.
   * - For a held job, it is when the job was due before the hold, or 0 if it was not waiting for a time.
   */
  dueMs(row: number): number {
    return this.f64[row >>> 10][(row & 1023) * doubles + F.dueMs];
  }
  setDueMs(row: number, value: number): void {
    this.f64[row >>> 10][(row & 1023) * doubles + F.dueMs] = value;
  }

  /** Reports whether the job is scheduled or retrying, and so has a time at which it becomes pending. */
  waitsForTime(row: number): boolean {
    const state = this.state(row);
    return state === JobState.retrying || state === JobState.scheduled;
  }

  /** The fencing token of the job's latest lease, or 0 if the job was never leased. */
  fence(row: number): number {
    return this.f64[row >>> 10][(row & 1023) * doubles + F.fence];
  }
  setFence(row: number, value: number): void {
    this.f64[row >>> 10][(row & 1023) * doubles + F.fence] = value;
  }

  /**
   * When the job expires unless it is fetched, in Unix milliseconds, or 0 if it never expires. The value is negated
   * once the job has been fetched.
   */
  expireMs(row: number): number {
    return this.f64[row >>> 10][(row & 1023) * doubles + F.expireMs];
  }
  setExpireMs(row: number, value: number): void {
    this.f64[row >>> 10][(row & 1023) * doubles + F.expireMs] = value;
  }

  /** When the job was last fetched, in Unix milliseconds, or 0 if it never was. */
  startedMs(row: number): number {
    return this.f64[row >>> 10][(row & 1023) * doubles + F.startedMs];
  }
  setStartedMs(row: number, value: number): void {
    this.f64[row >>> 10][(row & 1023) * doubles + F.startedMs] = value;
  }

  /**
   * When the job last failed, in Unix milliseconds. It is 0 if the job has not failed since it was added or manually
   * retried.
   */
  failedMs(row: number): number {
    return this.f64[row >>> 10][(row & 1023) * doubles + F.failedMs];
  }
  setFailedMs(row: number, value: number): void {
    this.f64[row >>> 10][(row & 1023) * doubles + F.failedMs] = value;
  }

  /** The next row in the job's list, or -1. */
  next(row: number): number {
    return this.i32[row >>> 10][(row & 1023) * integers + I.next];
  }
  setNext(row: number, value: number): void {
    this.i32[row >>> 10][(row & 1023) * integers + I.next] = value;
  }

  /** The previous row in the job's list, or -1. */
  prev(row: number): number {
    return this.i32[row >>> 10][(row & 1023) * integers + I.prev];
  }
  setPrev(row: number, value: number): void {
    this.i32[row >>> 10][(row & 1023) * integers + I.prev] = value;
  }

  /** The number of the job's queue. */
  queue(row: number): number {
    return this.i32[row >>> 10][(row & 1023) * integers + I.queue];
  }
  setQueue(row: number, value: number): void {
    this.i32[row >>> 10][(row & 1023) * integers + I.queue] = value;
  }

  /** The number of attempts so far. Each fetch starts an attempt. */
  attempt(row: number): number {
    return this.i32[row >>> 10][(row & 1023) * integers + I.attempt];
  }
  setAttempt(row: number, value: number): void {
    this.i32[row >>> 10][(row & 1023) * integers + I.attempt] = value;
  }

  /** The maximum number of attempts, including the first. */
  maxRetries(row: number): number {
    return this.i32[row >>> 10][(row & 1023) * integers + I.maxRetries];
  }
  setMaxRetries(row: number, value: number): void {
    this.i32[row >>> 10][(row & 1023) * integers + I.maxRetries] = value;
  }

  /** The duration of the job's latest lease, in milliseconds. */
  leaseMs(row: number): number {
    return this.i32[row >>> 10][(row & 1023) * integers + I.leaseMs];
  }
  setLeaseMs(row: number, value: number): void {
    this.i32[row >>> 10][(row & 1023) * integers + I.leaseMs] = value;
  }

  /** The number of the worker that holds the job, or 0. */
  worker(row: number): number {
    return this.i32[row >>> 10][(row & 1023) * integers + I.worker];
  }
  setWorker(row: number, value: number): void {
    this.i32[row >>> 10][(row & 1023) * integers + I.worker] = value;
  }

  /** The row of the job's unique key, or -1. If the job was cleared, another job may own that row by now. */
  lock(row: number): number {
    return this.i32[row >>> 10][(row & 1023) * integers + I.lock];
  }
  setLock(row: number, value: number): void {
    this.i32[row >>> 10][(row & 1023) * integers + I.lock] = value;
  }

  /** The arena address of the job's `EnqueueRequest`. */
  request(row: number): number {
    return this.i32[row >>> 10][(row & 1023) * integers + I.request] >>> 0;
  }
  setRequest(row: number, value: number): void {
    this.i32[row >>> 10][(row & 1023) * integers + I.request] = value;
  }

  /** The arena address of the job's `JobDocument`, or 0 if it has none. */
  document(row: number): number {
    return this.i32[row >>> 10][(row & 1023) * integers + I.document] >>> 0;
  }
  setDocument(row: number, value: number): void {
    this.i32[row >>> 10][(row & 1023) * integers + I.document] = value;
  }

  /** The queue's epoch when the job entered its list. See `isVisible`. */
  epoch(row: number): number {
    return this.i32[row >>> 10][(row & 1023) * integers + I.epoch];
  }
  setEpoch(row: number, value: number): void {
    this.i32[row >>> 10][(row & 1023) * integers + I.epoch] = value;
  }

  /** The serial of the job's batch, or 0. */
  batch(row: number): number {
    return this.f64[row >>> 10][(row & 1023) * doubles + F.batch];
  }
  setBatch(row: number, value: number): void {
    this.f64[row >>> 10][(row & 1023) * doubles + F.batch] = value;
  }

  /** The features' parking counters, packed into one integer. It is 0 unless the job is parked. See `park`. */
  waits(row: number): number {
    return this.i32[row >>> 10][(row & 1023) * integers + I.waits];
  }
  setWaits(row: number, value: number): void {
    this.i32[row >>> 10][(row & 1023) * integers + I.waits] = value;
  }

  /** Says which features apply to the job. See `jobFlag`. It is 0 for a plain job. */
  flags(row: number): number {
    return this.i32[row >>> 10][(row & 1023) * integers + I.flags];
  }
  hasFlag(row: number, flag: number): boolean {
    return (this.flags(row) & flag) !== 0;
  }
  setFlag(row: number, flag: number): void {
    this.keep(row);
    this.i32[row >>> 10][(row & 1023) * integers + I.flags] |= flag;
  }
  clearFlag(row: number, flag: number): void {
    this.keep(row);
    this.i32[row >>> 10][(row & 1023) * integers + I.flags] &= ~flag;
  }

  /** A value of `JobState`, or 0 if the row is free. */
  state(row: number): number {
    return this.u8[row >>> 10][(row & 1023) * strideBytes + B.state];
  }
  setState(row: number, value: number): void {
    this.u8[row >>> 10][(row & 1023) * strideBytes + B.state] = value;
  }

  /** The priority is 0 for critical, 1 for high, 2 for normal, and 3 to 9 for lower priorities. */
  priority(row: number): number {
    return this.u8[row >>> 10][(row & 1023) * strideBytes + B.priority] & priorityMask;
  }
  setPriority(row: number, value: number): void {
    const page = this.u8[row >>> 10];
    const at = (row & 1023) * strideBytes + B.priority;
    page[at] = (page[at] & ~priorityMask) | value;
  }

  /** Whether the job was retried after it had finished. An archive mark then invalidates its old record. */
  revived(row: number): boolean {
    return (this.u8[row >>> 10][(row & 1023) * strideBytes + B.priority] & History.revived) !== 0;
  }
  setRevived(row: number): void {
    this.u8[row >>> 10][(row & 1023) * strideBytes + B.priority] |= History.revived;
  }

  /** Whether the job may refer to values. If it does not, no code needs to look for references. See `values.ts`. */
  hasValues(row: number): boolean {
    return (this.u8[row >>> 10][(row & 1023) * strideBytes + B.priority] & History.values) !== 0;
  }
  setHasValues(row: number, value: boolean): void {
    const page = this.u8[row >>> 10];
    const at = (row & 1023) * strideBytes + B.priority;
    page[at] = value ? page[at] | History.values : page[at] & ~History.values;
  }

  /**
   * A value of `Suspicion`. Workers count their suspects, so do not change it while the job is assigned to a worker.
   */
  suspicion(row: number): number {
    return (this.u8[row >>> 10][(row & 1023) * strideBytes + B.priority] & History.suspicion) >>> suspicionShift;
  }
  setSuspicion(row: number, value: number): void {
    const page = this.u8[row >>> 10];
    const at = (row & 1023) * strideBytes + B.priority;
    page[at] = (page[at] & ~History.suspicion) | (value << suspicionShift);
  }
}

/** The byte `B.priority` also holds these bits, above the priority. */
const History = { revived: 16, suspicion: 96, values: 128 } as const;
const suspicionShift = 5;
const priorityMask = 15;
