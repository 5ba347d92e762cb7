import { decodeUtf8 } from "@corvo/protocol";
import type { QueueTotals } from "../state/measurements.js";
import { Activity } from "./activity.js";
import { HashIndex, hashBytes, hashMore, sameBytes } from "./hash-index.js";
import { JobState } from "./job-table.js";
import { QueuePositions } from "./queue-positions.js";
import { RateMeter } from "./rate-meter.js";
import type { ThrottleLog } from "./throttle-log.js";

/**
 * Lists of a queue: pending by priority, then one for each other live state, then pending jobs with open dependencies.
 */
export const listsPerQueue = 15;
/** The first lists contain pending jobs, one per priority. Jobs are leased only from these. */
export const priorities = 10;
/** The lists behind them. */
export const List = { active: 10, held: 11, retrying: 12, scheduled: 13 } as const;
/** Pending jobs with open dependencies. */
export const blockedList = 14;

/** Number of the list for a job in this state with this number of open dependencies. */
export function listOf(state: number, priority: number, waits: number): number {
  switch (state) {
    case JobState.pending:
      return waits === 0 ? priority : blockedList;
    case JobState.active:
      return List.active;
    case JobState.held:
      return List.held;
    case JobState.retrying:
      return List.retrying;
    default:
      return List.scheduled;
  }
}

/**
 * A queue with its settings, lists and counters. There are few queues (`limits.queuesMax`), so each one is an object.
 */
export class Queue {
  /** Number for references from rows. Reused after the queue is destroyed and its rows are freed. */
  readonly number: number;
  /** Unique number for references from locks and archive counters. Never reused. */
  readonly serial: number;
  /** Number of its namespace; 0: `default`. */
  readonly namespace: number;
  /** Its name in the whole server: in other namespaces than `default` it begins with the namespace and `::`. */
  readonly name: string;
  readonly nameBytes: Uint8Array<ArrayBuffer>;
  /** Its name in its namespace. */
  readonly ownName: string;
  readonly ownBytes: Uint8Array<ArrayBuffer>;
  /** Log time of its first use, in Unix milliseconds. */
  readonly createdMs: number;
  /** Archive position at its creation. Earlier records belong to a destroyed queue with the same name. */
  readonly bornSegment: number;
  readonly bornOffset: number;

  paused = false;
  /** Maximum number of active jobs. 0: unlimited. */
  concurrencyMax = 0;
  /** Maximum number of waiting jobs. 0: unlimited. Derived from the entities (see `depth.ts`). */
  depthMax = 0;
  /** Limits fetches in any sliding window. Undefined: no limit. */
  throttle: ThrottleLog | undefined;

  /** First and last row of each list. -1: empty. */
  readonly head = new Int32Array(listsPerQueue).fill(-1);
  readonly tail = new Int32Array(listsPerQueue).fill(-1);
  readonly count = new Int32Array(listsPerQueue);
  /** Incremented with each clear. */
  epoch = 0;
  destroyed = false;

  /** Number of stored finished jobs. */
  completed = 0;
  dead = 0;
  cancelled = 0;
  /** Total number of failed attempts. */
  failed = 0;

  // The following fields differ between nodes. They are neither in snapshots nor in the state hash.

  /** Positions in the pending lists, created on first use. */
  readonly orders: (QueuePositions | undefined)[] = new Array(priorities).fill(undefined);
  /** Rate of leases. */
  readonly grants = new RateMeter();
  /** Created on first use. */
  private measured: Activity | undefined;
  /** Its own counters for Prometheus, which only the oldest queues have. */
  totals: QueueTotals | undefined = undefined;
  /** Number of the event that paused it, which may not be stored any more. 0: unknown. */
  pauseSeq = 0;
  /** Last fetch from it, in Unix milliseconds. 0: none since this node started. */
  askedMs = 0;
  /** True: it is in the list of queues from which jobs may have become available. */
  ready = false;
  /** The clock was set by this much: moves the measured times. */
  moveTimes(ms: number): void {
    this.throttle?.move(ms);
    this.grants.move(ms);
    this.measured?.move(ms);
    if (this.askedMs !== 0) this.askedMs += ms;
  }
  /** Its newest row of counters. -1: none. */
  counts = -1;
  /** True: it had no pending job and got one, since the last `takeRefilled`. */
  refilled = false;
  /** True: the read view will get its changes. */
  fed = false;
  /** Serial of the snapshot that already contains it. */
  cutSerial = 0;

  constructor(given: {
    number: number;
    serial: number;
    namespace: number;
    nameBytes: Uint8Array<ArrayBuffer>;
    createdMs: number;
    bornSegment: number;
    bornOffset: number;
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
    this.bornSegment = given.bornSegment;
    this.bornOffset = given.bornOffset;
  }

  /** Rates of what happens to its jobs. */
  get activity(): Activity {
    return (this.measured ??= new Activity());
  }
  /** False: nothing has happened to its jobs since this node started. */
  get wasActive(): boolean {
    return this.measured !== undefined;
  }

  order(priority: number): QueuePositions {
    return (this.orders[priority] ??= new QueuePositions());
  }

  /** Number of jobs that can be leased. */
  get pending(): number {
    const { count } = this;
    let jobs = 0;
    for (let priority = 0; priority < priorities; priority++) jobs += count[priority];
    return jobs;
  }
  /** Number of pending jobs with open dependencies. */
  get blocked(): number {
    return this.count[blockedList];
  }
  get active(): number {
    return this.count[List.active];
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

  /** True if the queue can lease jobs at this time, apart from having one. */
  open(nowMs: number): boolean {
    return (
      !this.paused &&
      (this.concurrencyMax === 0 || this.active < this.concurrencyMax) &&
      (this.throttle === undefined || this.throttle.freeAtMs(nowMs) <= nowMs)
    );
  }

  /** Number of jobs that can be leased at this time. */
  grantable(nowMs: number): number {
    if (!this.open(nowMs)) return 0;
    const room = this.concurrencyMax === 0 ? this.pending : Math.min(this.pending, this.concurrencyMax - this.active);
    return this.throttle === undefined ? room : Math.min(room, this.throttle.room(nowMs));
  }

  /** Changes the counter of a finished state. */
  countFinished(state: number, by: number): void {
    if (state === JobState.completed) this.completed += by;
    else if (state === JobState.dead) this.dead += by;
    else this.cancelled += by;
  }
}

/** All queues, by number, name and serial. */
export class Queues {
  /** By number. A destroyed queue stays until its rows are freed. */
  readonly byNumber: (Queue | undefined)[] = [];
  readonly bySerial = new Map<number, Queue>();
  /** By the name in the whole server. */
  readonly byName = new Map<string, Queue>();
  /** Numbers to reuse, last first. */
  freeNumbers: number[] = [];
  lastSerial = 0;
  /** How many queues each namespace has. */
  private readonly counts = new Map<number, number>();
  private readonly index = new HashIndex();
  private last: Queue | undefined;

  constructor(private readonly seed: number) {}

  /** Number of existing queues. */
  get size(): number {
    return this.bySerial.size;
  }

  /** Queues of a namespace. */
  countOf(namespace: number): number {
    return this.counts.get(namespace) ?? 0;
  }

  /** Queues of all namespaces except `default`, of each at most `eachMax`. */
  countOfOthers(eachMax: number): number {
    let sum = 0;
    for (const [namespace, count] of this.counts) if (namespace !== 0) sum += Math.min(count, eachMax);
    return sum;
  }

  of(number: number): Queue {
    return this.byNumber[number]!;
  }

  /** The queue that has this name in its namespace. */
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

  /** `nameBytes`: its name in the whole server. */
  create(
    namespace: number,
    nameBytes: Uint8Array<ArrayBuffer>,
    createdMs: number,
    bornSegment: number,
    bornOffset: number,
  ): Queue {
    const number = this.freeNumbers.pop() ?? this.byNumber.length;
    const serial = ++this.lastSerial;
    const queue = new Queue({ number, serial, namespace, nameBytes, createdMs, bornSegment, bornOffset });
    this.put(queue);
    return queue;
  }

  /** Also used by restores. */
  put(queue: Queue): void {
    while (this.byNumber.length <= queue.number) this.byNumber.push(undefined);
    this.byNumber[queue.number] = queue;
    if (queue.destroyed) return;
    this.bySerial.set(queue.serial, queue);
    this.byName.set(queue.name, queue);
    this.counts.set(queue.namespace, this.countOf(queue.namespace) + 1);
    this.index.add(this.hash(queue), queue.number);
  }

  /** Removes a queue. Its number stays in use until `recycle`. */
  destroy(queue: Queue): void {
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
