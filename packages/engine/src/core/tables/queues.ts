// Queues. Each queue keeps its unfinished jobs in linked lists of rows of the job table, one list for each priority of
// pending jobs and one for each other state. A feature can restrict a queue with gates, and can give it a scheduler that
// chooses the next job.

import { decodeUtf8 } from "@corvo/protocol";
import { finishedStates, noRetentionSettings } from "./cohorts.js";
import { HashIndex, hashBytes, hashMore, sameBytes } from "./hash-index.js";
import { JobState, type JobTable } from "./job-table.js";
import { Activity, type QueueTotals, RateMeter } from "./queue-metrics.js";
import { QueuePositions } from "./queue-positions.js";
import { type JobRows, WokenJobs } from "./woken-jobs.js";

/**
 * Lets a feature limit how many jobs of a queue may start. A gate is stored in snapshots together with its queue, and
 * disappears with it. Call `State.touchQueue` before you change one.
 */
export interface QueueGate {
  /** Identifies the gate's class in snapshots. See the hook `restoreGate`. */
  readonly kind: number;
  /** Whether workers must start the queue's jobs at once, instead of prefetching them. */
  readonly forbidsPrefetch: boolean;
  /** Whether the end of a lease can let another job start. */
  readonly countsActiveJobs: boolean;
  /** Whether the gate can reject new jobs. Only then does the hook `admitToQueue` run for the queue. */
  readonly limitsDepth: boolean;
  /** Returns how many more jobs may start at this time. */
  room(queue: Queue, nowMs: number): number;
  /** Reports whether only jobs with `resumesAttempt` may be leased at this time. */
  blocksNewAttempts(nowMs: number): boolean;
  /** Returns when the passing of time will open the gate, or 0 if time has no effect on it. */
  opensAtMs(nowMs: number): number;
  recordLease(nowMs: number, isResumed: boolean): void;
  /** Shifts stored times after the system clock was set. */
  moveTimes(ms: number): void;
  /** Returns the gate's whole state. */
  save(): number[];
}

/**
 * A gate that also chooses the queue's next job. Pending jobs that have `schedulerFlag` are in `schedulerList` instead
 * of the list of their priority, and only the scheduler knows their order and whether they can start. Its `room` must
 * be 0 when no job can start, because waiting fetches would otherwise be retried without end.
 */
export interface QueueScheduler extends QueueGate {
  /** Whether jobs may start in another order than that of the priority lists. */
  readonly reorders: boolean;
  /** Whether jobs wait for a limit that they do not name, so that the job at the front may be unable to start. */
  readonly hasClosedSharedKey: boolean;
  /** The fencing token of the queue's latest lease. Queues that compete for a limit are woken in this order. */
  readonly lastFence: number;
  /** The number of jobs in `schedulerList` for each priority. */
  readonly pendingByPriority: Int32Array;
  /** The number of jobs with `resumesAttempt` in `schedulerList`, or 0 if none of them can start. */
  readonly resumable: number;
  /** Returns the row of the job that starts next, or -1 if no job can start. It changes nothing. */
  next(onlyResumed?: boolean): number;
  /** Counts up to `max` jobs of `schedulerList` that could start together. It changes nothing. */
  countRunnable(nowMs: number, max: number): number;
  /** Any job of the queue is about to enter a list. Its row still has its previous state and queue. */
  entering(row: number, state: number, atFront: boolean): void;
  /** Any job of the queue has left its list. Its row still has its state. */
  left(row: number): void;
  /** The queue's pending and scheduled jobs were cleared, except for `kept`. The hook `jobRemoved` follows later. */
  cleared(kept: readonly number[]): void;
  /** Returns a number that is higher for the later jobs of `schedulerList`. */
  arrivalOf(row: number): number;
  /** An active job is about to complete, or one of its steps that had failed. */
  succeeded(row: number, hadFailed: boolean): void;
  /** An active job or one of its steps is about to fail. Returns why the failure uses no attempt, if it does not. */
  failed(row: number, error: Uint8Array, hadFailed: boolean): Excuse | undefined;
}

/** In an `outage`, the job waits for its key. If one is only `suspected`, the job keeps its backoff. */
export type Excuse = "outage" | "suspected";

/** The job flag that hands a pending job over to its queue's scheduler. The queue must have one by then. */
export const schedulerFlag = 1 << 11;
/**
 * The flag of a job whose next lease continues an attempt that was suspended. That attempt has already counted towards the
 * job's rate limits, so they neither delay the job nor count it again. The flag must not change while the job is pending.
 */
export const resumesAttempt = 1 << 23;

/** A queue has a list for each priority, one for each other unfinished state, `parkedList` and `schedulerList`. */
export const listsPerQueue = 19;
/** The first lists contain pending jobs, one per priority. */
export const priorities = 10;
/** The lists that follow those of the priorities. */
export const List = {
  active: 10,
  held: 11,
  retrying: 12,
  scheduled: 13,
  waiting: 16,
  rollingBack: 17,
  parked: 18,
} as const;
/** Pending jobs that a feature keeps from being leased with `park`. Workflows in the state `parked` are in `List.parked`. */
export const parkedList = 14;
/** Pending jobs that have `schedulerFlag` and are not parked, in the order in which they became pending. */
export const schedulerList = 15;

const noGates: readonly QueueGate[] = [];
/** Returns the list for a job in this state. */
export function listOf(jobs: JobTable, row: number, state: number): number {
  switch (state) {
    case JobState.pending:
      if (jobs.waits(row) !== 0) return parkedList;
      return jobs.hasFlag(row, schedulerFlag) ? schedulerList : jobs.priority(row);
    case JobState.active:
      return List.active;
    case JobState.held:
      return List.held;
    case JobState.retrying:
      return List.retrying;
    case JobState.waiting:
      return List.waiting;
    case JobState.rollingBack:
      return List.rollingBack;
    case JobState.parked:
      return List.parked;
    default:
      return List.scheduled;
  }
}

/** A pattern whose queues are paused, with who paused it, when and why. */
export interface PausedPattern {
  readonly pattern: string;
  matches(ownName: string): boolean;
  readonly actor: string;
  readonly atMs: number;
  readonly reason: string;
}

/**
 * A queue with its settings, lists and counters. Queues are plain objects, because there are far fewer queues than
 * jobs.
 */
export class Queue {
  /** Job rows refer to the queue by this number. It is reused after the queue is destroyed and its rows are freed. */
  readonly number: number;
  /** Unique keys and the search index refer to the queue by this number, which is never reused. */
  readonly serial: number;
  /** The number of the queue's namespace, which is 0 for `default`. */
  readonly namespace: number;
  /** The full name. Outside `default`, it starts with the namespace, as in `acme::mail`. */
  readonly name: string;
  readonly nameBytes: Uint8Array<ArrayBuffer>;
  /** The name without the namespace prefix. */
  readonly ownName: string;
  readonly ownBytes: Uint8Array<ArrayBuffer>;
  /** The log time at which the queue was first used, in Unix milliseconds. */
  readonly createdMs: number;

  /** Whether the queue was paused by its name. Use `isPaused` to find out whether it gives jobs. */
  paused = false;
  /** The oldest paused pattern that matches the queue. The feature `queue-patterns` stores it. */
  pausedBy: PausedPattern | undefined = undefined;
  /** Whether the search index should index the text of the queue's jobs. The feature `text-index` stores and sets it. */
  hasTextIndex = false;
  /** Empty for most queues. Change it with `Queues.setGates`. */
  gates: readonly QueueGate[] = noGates;
  /** The gate that chooses the next job, if the queue has one. */
  scheduler: QueueScheduler | undefined = undefined;

  /** `head` and `tail` have the first and the last row of each list, or -1 if the list is empty. */
  readonly head = new Int32Array(listsPerQueue).fill(-1);
  readonly tail = new Int32Array(listsPerQueue).fill(-1);
  readonly count = new Int32Array(listsPerQueue);
  /** How many handlers still run jobs that have stopped being active. It is counted again after a restore. */
  revokedLeases = 0;
  /** Counts how often the queue has been cleared. */
  epoch = 0;
  destroyed = false;

  /** This counter and the next two count the queue's finished jobs that are still in the archive. */
  completed = 0;
  dead = 0;
  cancelled = 0;
  /** The total number of failed attempts. */
  failed = 0;

  retention = noRetentionSettings;
  /** The rows of its cohorts for each of `finishedStates`, in the order of their records. Only `Cohorts` changes them. */
  readonly cohorts: number[][] = finishedStates.map(() => []);
  /** The space in the archive that the values of unfinished jobs use. */
  unfinishedBytes = 0;
  /** The space in the archive that finished jobs and their values use. */
  finishedBytes = 0;

  /** The memory that its unfinished jobs take, without their steps. It is counted again after a restore. */
  memoryBytes = 0;

  // The following fields differ between nodes. They are neither in snapshots nor in the state hash.

  /** The positions in each list of pending jobs, created on first use. */
  readonly orders: (QueuePositions | undefined)[] = new Array(priorities).fill(undefined);
  /** Finds the jobs with `resumesAttempt` in the lists of the priorities. It is created on first use. */
  resumed: WokenJobs | undefined = undefined;
  /** The rate at which jobs are leased. */
  readonly grants = new RateMeter();
  /** The value of `activity`, created on first use. */
  private measured: Activity | undefined;
  /** Its own counters for Prometheus, which only the oldest queues have. */
  totals: QueueTotals | undefined = undefined;
  /** The number of the event that paused the queue, or 0 if it is unknown. The event may no longer be stored. */
  pauseSeq = 0;
  /** When a worker last fetched from the queue, in Unix milliseconds. It is 0 if none has since this node started. */
  askedMs = 0;
  /** The size of the latest list of jobs that found no memory, or 0. Conditions ask whether it would fit now. */
  refusedListBytes = 0;
  /** Whether the queue is in `State.ready`. */
  ready = false;
  /** False only if no job is pending. A `QueueSelection` resets it, and then skips the queue cheaply. */
  mayHaveJobs = true;
  /** Shifts the stored times after the system clock was set. */
  moveTimes(ms: number): void {
    for (const gate of this.gates) gate.moveTimes(ms);
    this.grants.move(ms);
    this.measured?.move(ms);
    if (this.askedMs !== 0) this.askedMs += ms;
  }
  /** The queue's newest row in `Counters`, or -1. */
  counts = -1;
  /** Whether the queue is in `State.refilled`. */
  refilled = false;
  /** Whether the queue is already waiting to be sent to the search index. */
  isInViewFeed = false;
  /** The serial of the last snapshot that has saved this queue. */
  cutSerial = 0;

  constructor(given: {
    number: number;
    serial: number;
    namespace: number;
    nameBytes: Uint8Array<ArrayBuffer>;
    createdMs: number;
  }) {
    this.number = given.number;
    this.serial = given.serial;
    this.namespace = given.namespace;
    this.nameBytes = given.nameBytes;
    this.name = decodeUtf8(given.nameBytes);
    const ownStart = given.namespace === 0 ? 0 : this.name.indexOf("::") + 2;
    this.ownName = this.name.slice(ownStart);
    this.ownBytes = given.nameBytes.subarray(ownStart);
    this.createdMs = given.createdMs;
  }

  /** The rates at which the queue's jobs are enqueued, started, completed and failed. */
  get activity(): Activity {
    return (this.measured ??= new Activity());
  }
  /** Whether anything has happened to the queue's jobs since this node started. */
  get wasActive(): boolean {
    return this.measured !== undefined;
  }

  get isPaused(): boolean {
    return this.paused || this.pausedBy !== undefined;
  }

  order(priority: number): QueuePositions {
    return (this.orders[priority] ??= new QueuePositions());
  }

  /** Call this when a job with `resumesAttempt` was added at either end of the list of its priority. */
  addResumed(s: JobRows, priority: number, row: number): void {
    (this.resumed ??= new WokenJobs(s, resumesAttempt)).add(priority, row, this.head[priority] === row);
  }

  /** The number of pending jobs that are not parked. Use `grantable` to find out whether any of them can start. */
  get pending(): number {
    const { count } = this;
    let jobs = count[schedulerList];
    for (let priority = 0; priority < priorities; priority++) jobs += count[priority];
    return jobs;
  }
  /** The number of pending jobs that are parked. */
  get blocked(): number {
    return this.count[parkedList];
  }
  get active(): number {
    return this.count[List.active];
  }
  /** The number of handlers that are running, including those that have been asked to stop. */
  get leases(): number {
    return this.active + this.revokedLeases;
  }
  get held(): number {
    return this.count[List.held];
  }
  get retrying(): number {
    return this.count[List.retrying];
  }
  get scheduled(): number {
    return this.count[List.scheduled];
  }
  get waiting(): number {
    return this.count[List.waiting];
  }
  get rollingBack(): number {
    return this.count[List.rollingBack];
  }
  /** The number of workflows in the state `parked`. */
  get parked(): number {
    return this.count[List.parked];
  }

  /** Returns how many jobs a fetch could lease now at most. If the result is not 0, the queue has a next job. */
  grantable(nowMs: number): number {
    if (this.isPaused) return 0;
    const { gates } = this;
    let jobs = this.pending;
    for (let i = 0; i < gates.length; i++) jobs = Math.min(jobs, gates[i].room(this, nowMs));
    return jobs;
  }

  /** At most this many pending jobs can continue a suspended attempt now. If it is not 0, at least one can. */
  get resumable(): number {
    return (this.resumed?.total ?? 0) + (this.scheduler?.resumable ?? 0);
  }

  /** Reports whether a rate limit lets only the jobs with `resumesAttempt` run. */
  blocksNewAttempts(nowMs: number): boolean {
    const { gates } = this;
    for (let i = 0; i < gates.length; i++) if (gates[i].blocksNewAttempts(nowMs)) return true;
    return false;
  }

  /** Returns the job in the list of a priority that starts next, or -1. */
  firstOf(priority: number, onlyResumed: boolean): number {
    const { resumed } = this;
    if (resumed === undefined) return onlyResumed ? -1 : this.head[priority];
    const woken = resumed.first(priority);
    return onlyResumed || (woken !== -1 && resumed.goFirst) ? woken : this.head[priority];
  }

  /** The number of pending jobs in the lists of the priorities, which no scheduler holds back. */
  get plainPending(): number {
    return this.pending - this.count[schedulerList];
  }

  /** Adds `by` to the counter of completed, dead or cancelled jobs. */
  countFinished(state: number, by: number): void {
    if (state === JobState.completed) this.completed += by;
    else if (state === JobState.dead) this.dead += by;
    else this.cancelled += by;
  }
}

/** All queues, by number, name and serial. */
export class Queues {
  /** A destroyed queue stays in this array until its rows are freed. */
  readonly byNumber: (Queue | undefined)[] = [];
  readonly bySerial = new Map<number, Queue>();
  /** The queues by their full names. */
  readonly byName = new Map<string, Queue>();
  /** The queues that have gates. While there are none, enqueues skip their checks. */
  readonly withGates = new Set<Queue>();
  /** The paused patterns of each namespace, oldest first. */
  readonly pausedPatterns = new Map<number, PausedPattern[]>();
  /** The numbers that can be reused, starting with the last one. */
  freeNumbers: number[] = [];
  lastSerial = 0;
  /** How many queues each namespace has. */
  private readonly counts = new Map<number, number>();
  private readonly index = new HashIndex();
  private last: Queue | undefined;

  constructor(private readonly seed: number) {}

  /** The number of queues that have not been destroyed. */
  get size(): number {
    return this.bySerial.size;
  }

  /** Returns how many queues a namespace has. */
  countOf(namespace: number): number {
    return this.counts.get(namespace) ?? 0;
  }

  /** Returns the number of queues outside `default`, counting at most `eachMax` for each namespace. */
  countOfOthers(eachMax: number): number {
    let sum = 0;
    for (const [namespace, count] of this.counts) if (namespace !== 0) sum += Math.min(count, eachMax);
    return sum;
  }

  of(number: number): Queue {
    return this.byNumber[number]!;
  }

  /** Finds a queue by its namespace and its name without the prefix. */
  find(namespace: number, bytes: Uint8Array, start: number, end: number): Queue | undefined {
    const last = this.last;
    if (
      last !== undefined &&
      last.namespace === namespace &&
      sameBytes(last.ownBytes, 0, last.ownBytes.length, bytes, start, end)
    )
      return last;
    const hash = hashMore(hashBytes(this.seed, bytes, start, end), namespace);
    for (let number = this.index.first(hash); number !== -1; number = this.index.next()) {
      const queue = this.byNumber[number]!;
      if (queue.namespace !== namespace) continue;
      if (!sameBytes(queue.ownBytes, 0, queue.ownBytes.length, bytes, start, end)) continue;
      this.last = queue;
      return queue;
    }
    return undefined;
  }

  /** Creates a queue. `nameBytes` is its full name. */
  create(namespace: number, nameBytes: Uint8Array<ArrayBuffer>, createdMs: number): Queue {
    const number = this.freeNumbers.pop() ?? this.byNumber.length;
    const serial = ++this.lastSerial;
    const queue = new Queue({ number, serial, namespace, nameBytes, createdMs });
    this.applyPausedPatterns(queue);
    this.put(queue);
    return queue;
  }

  applyPausedPatterns(queue: Queue): void {
    queue.pausedBy = this.pausedPatterns.get(queue.namespace)?.find(({ matches }) => matches(queue.ownName));
  }

  /** Adds a new or restored queue to the indexes. */
  put(queue: Queue): void {
    while (this.byNumber.length <= queue.number) this.byNumber.push(undefined);
    this.byNumber[queue.number] = queue;
    if (queue.destroyed) return;
    this.bySerial.set(queue.serial, queue);
    this.byName.set(queue.name, queue);
    this.counts.set(queue.namespace, this.countOf(queue.namespace) + 1);
    this.index.add(this.hash(queue), queue.number);
  }

  setGates(queue: Queue, gates: readonly QueueGate[]): void {
    queue.gates = gates;
    queue.scheduler = gates.find((gate): gate is QueueScheduler => "next" in gate);
    if (gates.length > 0) this.withGates.add(queue);
    else this.withGates.delete(queue);
  }
  /** Removes a queue. Its number stays in use until `recycle`. */
  destroy(queue: Queue): void {
    this.setGates(queue, noGates);
    queue.destroyed = true;
    this.bySerial.delete(queue.serial);
    this.byName.delete(queue.name);
    this.counts.set(queue.namespace, this.countOf(queue.namespace) - 1);
    this.index.remove(this.hash(queue), queue.number);
    if (this.last === queue) this.last = undefined;
  }

  recycle(queue: Queue): void {
    this.byNumber[queue.number] = undefined;
    this.freeNumbers.push(queue.number);
  }

  private hash({ ownBytes, namespace }: Queue): number {
    return hashMore(hashBytes(this.seed, ownBytes, 0, ownBytes.length), namespace);
  }
}

/** Returns the row of the job that starts next, or -1 if no job is ready. */
export function nextJobIn(queue: Queue, nowMs: number): number {
  const onlyResumed = queue.blocksNewAttempts(nowMs);
  if (queue.scheduler !== undefined) return queue.scheduler.next(onlyResumed);
  let priority = 0;
  while (priority < priorities - 1 && queue.firstOf(priority, onlyResumed) === -1) priority++;
  return queue.firstOf(priority, onlyResumed);
}
