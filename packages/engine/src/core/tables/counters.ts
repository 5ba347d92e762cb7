// Statistics for each queue and minute, which the dashboard shows as charts.

import { HashIndex, hashMore } from "./hash-index.js";
import { inPage, Pages, pageShift } from "./pages.js";
import type { Queue } from "./queues.js";

const minuteMs = 60_000;
const tenMinutes = 10;
/** Per-minute rows are kept for a day. They are then merged into ten-minute rows, which are kept for a week. */
const minutesKept = 24 * 60;
const tensKept = 7 * 24 * 60;
/** Rows take 216 bytes each, so this limits them to 41 MiB. Beyond the limit, the oldest rows are removed. */
const rowsMax = 200_000;

/** The upper bounds of the histogram buckets in milliseconds. One more bucket counts all longer durations. */
export const histogramBoundsMs = [
  5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 30_000, 60_000, 300_000, 3_600_000,
] as const;
const buckets = histogramBoundsMs.length + 1;

/** The columns of the events that are counted. */
export const Counted = {
  enqueued: 5,
  started: 6,
  completed: 7,
  failed: 8,
  dead: 9,
  cancelled: 10,
  held: 11,
  deleted: 12,
  requeued: 13,
} as const;
enum I {
  /** The queue's serial, or 0 in a row with the totals of all queues. */
  queue = 0,
  /** The start of the row's period in minutes since 1970, or 0 if the row is free. */
  minute = 1,
  next = 2,
  /** The queue's previous row, which may have been freed since. */
  before = 3,
  /** The length of the row's period in minutes, which is 1 or 10. */
  span = 4,
  /** Eight columns with the number of jobs in each unfinished state when the row was created. */
  depth = 14,
  wait = 22,
  run = 38,
}
const strideBytes = (I.run + buckets) * 4;

/** A queue's statistics for a period of one or ten minutes. */
export interface CountRecord {
  atMs: number;
  spanMs: number;
  enqueued: number;
  started: number;
  completed: number;
  failed: number;
  dead: number;
  cancelled: number;
  held: number;
  deleted: number;
  requeued: number;
  /** This field and the next seven count the jobs in each state at the start of the period. */
  pending: number;
  active: number;
  heldDepth: number;
  retrying: number;
  scheduled: number;
  waiting: number;
  rollingBack: number;
  parked: number;
  /** `wait` and `run` are histograms of waiting and running times, with the buckets of `histogramBoundsMs`. */
  wait: number[];
  run: number[];
}

/**
 * Has a row for each queue and each minute in which the queue was active, and rows with the totals of all queues. The
 * rows are replicated, so every node shows the same charts. The current rows are cached, which makes counting an event
 * as cheap as an addition.
 */
export class Counters extends Pages {
  /** The minute of the current entry. */
  minute = 0;
  private all = -1;
  /** The queue that was counted last in this entry. The next fields locate its row and the row with the totals. */
  private counted: Queue | undefined;
  private own = new Int32Array(0);
  private ownAt = 0;
  private shared = this.own;
  private sharedAt = 0;
  private readonly heads = new Int32Array(2).fill(-1);
  private readonly tails = new Int32Array(2).fill(-1);
  private readonly tens = new HashIndex();

  constructor() {
    super(strideBytes, I.next);
  }

  override get bytes(): number {
    return super.bytes + this.tens.bytes;
  }

  /** Advances to the minute of `nowMs`, and merges or removes the rows that have become too old. */
  advance(nowMs: number, queueOf: (serial: number) => Queue | undefined): void {
    this.counted = undefined;
    const minute = Math.floor(nowMs / minuteMs);
    if (minute <= this.minute) return; // If the clock was set back, `move` has shifted the rows.
    this.minute = minute;
    for (let row = this.heads[0]; row !== -1 && this.int(row, I.minute) < minute - minutesKept; row = this.heads[0]) {
      this.fold(row);
      this.drop(0, queueOf);
    }
    while (this.heads[1] !== -1 && this.int(this.heads[1], I.minute) < minute - tensKept) this.drop(1, queueOf);
  }

  /**
   * Shifts all rows after the system clock was set. It shifts by multiples of ten minutes, so that periods stay
   * aligned.
   */
  move(ms: number): void {
    const minutes = Math.trunc(ms / minuteMs / tenMinutes) * tenMinutes;
    if (minutes === 0) return;
    this.minute += minutes;
    for (let row = 0; row < this.rows; row++) {
      if (this.isFree(row)) continue;
      const [queue, minute] = [this.int(row, I.queue), this.int(row, I.minute)];
      const isTen = this.int(row, I.span) !== 1;
      this.touch(row);
      this.setInt(row, I.minute, minute + minutes);
      if (isTen) this.tens.remove(tenHash(queue, minute), row);
      if (isTen) this.tens.add(tenHash(queue, minute + minutes), row);
    }
  }

  /** Adds one to a counter. */
  count(queue: Queue, field: number): void {
    if (queue !== this.counted) this.begin(queue);
    this.own[this.ownAt + field]++;
    this.shared[this.sharedAt + field]++;
  }

  /** Records how long a job was pending. */
  waited(queue: Queue, ms: number): void {
    this.count(queue, I.wait + bucketOf(ms));
  }

  /** Records how long an attempt ran. */
  ran(queue: Queue, ms: number): void {
    this.count(queue, I.run + bucketOf(ms));
  }

  /** Caches the current rows of a queue and of the totals, because most events of an entry belong to the same queue. */
  private begin(queue: Queue): void {
    const row = this.rowOf(queue);
    const all = this.rowOfAll();
    this.touch(row);
    this.touch(all);
    this.own = this.i32[row >>> pageShift];
    this.ownAt = (row & inPage) * (strideBytes / 4);
    this.shared = this.i32[all >>> pageShift];
    this.sharedAt = (all & inPage) * (strideBytes / 4);
    this.counted = queue;
  }

  private rowOf(queue: Queue): number {
    const row = queue.counts;
    if (row !== -1 && this.int(row, I.minute) === this.minute) return row;
    const made = this.make(queue.serial, this.minute, 1, row);
    queue.counts = made;
    const { pending, active, held, retrying, scheduled, waiting, rollingBack, parked } = queue;
    this.setDepth(made, pending, active, held, retrying, scheduled, waiting, rollingBack, parked);
    return made;
  }

  private rowOfAll(): number {
    if (this.all !== -1 && this.int(this.all, I.minute) === this.minute) return this.all;
    this.all = this.make(0, this.minute, 1, this.all);
    return this.all;
  }

  private setDepth(row: number, ...depth: number[]): void {
    for (const [i, value] of depth.entries()) this.setInt(row, I.depth + i, value);
  }

  private make(queue: number, minute: number, span: number, before: number): number {
    const row = this.allocate();
    for (let i = 0; i < strideBytes / 4; i++) this.setInt(row, i, 0);
    this.setInt(row, I.queue, queue);
    this.setInt(row, I.minute, minute);
    this.setInt(row, I.span, span);
    this.setInt(row, I.before, before);
    this.append(span === 1 ? 0 : 1, row);
    if (span !== 1) this.tens.add(tenHash(queue, minute), row);
    return row;
  }

  private append(list: number, row: number): void {
    this.setInt(row, I.next, -1);
    const tail = this.tails[list];
    if (tail === -1) this.heads[list] = row;
    else {
      this.touch(tail);
      this.setInt(tail, I.next, row);
    }
    this.tails[list] = row;
  }

  /** Adds a per-minute row to the ten-minute row that covers it. */
  private fold(row: number): void {
    const queue = this.int(row, I.queue);
    const minute = Math.floor(this.int(row, I.minute) / tenMinutes) * tenMinutes;
    let ten = this.findTen(queue, minute);
    if (ten === -1) {
      ten = this.make(queue, minute, tenMinutes, -1);
      for (let i = I.depth; i < I.wait; i++) this.setInt(ten, i, this.int(row, i));
    }
    this.addCounts(ten, row, 1);
  }

  /** Adds the counters and histograms of one row to those of another, or subtracts them. */
  private addCounts(to: number, from: number, sign: 1 | -1): void {
    this.touch(to);
    const add = (i: number): void => this.setInt(to, i, this.int(to, i) + sign * this.int(from, i));
    for (let i = Counted.enqueued as number; i < I.depth; i++) add(i);
    for (let i = I.wait as number; i < I.run + buckets; i++) add(i);
  }

  private findTen(queue: number, minute: number): number {
    for (let row = this.tens.first(tenHash(queue, minute)); row !== -1; row = this.tens.next()) {
      if (this.int(row, I.queue) === queue && this.int(row, I.minute) === minute) return row;
    }
    return -1;
  }

  private drop(list: number, queueOf: (serial: number) => Queue | undefined): void {
    const row = this.heads[list];
    this.heads[list] = this.int(row, I.next);
    if (this.heads[list] === -1) this.tails[list] = -1;
    const serial = this.int(row, I.queue);
    if (list === 1) this.tens.remove(tenHash(serial, this.int(row, I.minute)), row);
    else if (serial === 0) {
      if (this.all === row) this.all = -1;
    } else {
      const queue = queueOf(serial);
      if (queue?.counts === row) queue.counts = -1;
    }
    this.touch(row);
    this.setInt(row, I.minute, 0);
    this.release(row);
  }

  /** Removes the oldest rows if there are too many. The engine calls it once per entry. */
  trim(queueOf: (serial: number) => Queue | undefined): void {
    while (this.used > rowsMax) this.drop(this.heads[1] !== -1 ? 1 : 0, queueOf);
  }

  /** Removes the rows of the queues that `isKept` rejects, and subtracts them from the totals. */
  keepOnly(isKept: (serial: number) => boolean, queueOf: (serial: number) => Queue | undefined): void {
    for (const list of [0, 1]) {
      const rows: number[] = [];
      for (let row = this.heads[list]; row !== -1; row = this.int(row, I.next)) rows.push(row);
      const totals = new Map(
        rows.flatMap((row) => (this.int(row, I.queue) === 0 ? [[this.int(row, I.minute), row]] : [])),
      );
      const kept: number[] = [];
      for (const row of rows) {
        const serial = this.int(row, I.queue);
        if (serial === 0 || isKept(serial)) {
          this.heads[list] = this.int(row, I.next);
          kept.push(row);
          continue;
        }
        const total = totals.get(this.int(row, I.minute));
        if (total !== undefined) this.addCounts(total, row, -1);
        this.drop(list, queueOf);
      }
      this.tails[list] = -1;
      for (const row of kept) this.append(list, row);
    }
  }

  /** Returns a queue's statistics for a time range, oldest first. Without a queue, it returns the totals. */
  records(queue: Queue | undefined, fromMs: number, toMs: number): CountRecord[] {
    const serial = queue === undefined ? 0 : queue.serial;
    const found: CountRecord[] = [];
    const from = Math.floor(fromMs / minuteMs);
    let row = queue === undefined ? this.all : queue.counts;
    for (let last = Number.POSITIVE_INFINITY; row !== -1; row = this.int(row, I.before)) {
      const minute = this.int(row, I.minute);
      // The row may have been freed and reused.
      if (
        this.int(row, I.queue) !== serial ||
        this.int(row, I.span) !== 1 ||
        minute === 0 ||
        minute >= last ||
        minute < from
      )
        break;
      last = minute;
      if (minute * minuteMs <= toMs) found.push(this.record(row));
    }
    for (let row = this.tails[1] === -1 ? -1 : this.heads[1]; row !== -1; row = this.int(row, I.next)) {
      const minute = this.int(row, I.minute);
      if (this.int(row, I.queue) === serial && minute >= from && minute * minuteMs <= toMs)
        found.push(this.record(row));
    }
    return found.sort((a, b) => a.atMs - b.atMs);
  }

  /**
   * Calls `visit` for each minute of the last day in which the queue was active, newest first, with the number of
   * pending jobs at the start of that minute. It stops when `visit` returns false.
   */
  pendingBefore(queue: Queue, visit: (minute: number, pending: number) => boolean): void {
    let last = Number.POSITIVE_INFINITY;
    for (let row = queue.counts; row !== -1; row = this.int(row, I.before)) {
      const minute = this.int(row, I.minute);
      // The row may have been freed and reused.
      if (this.int(row, I.queue) !== queue.serial || this.int(row, I.span) !== 1 || minute === 0 || minute >= last)
        return;
      last = minute;
      if (!visit(minute, this.int(row, I.depth))) return;
    }
  }

  /**
   * Returns the summed statistics of the queues with these serials, oldest first. The job counts by state are left at
   * 0.
   */
  sums(queues: ReadonlySet<number>, fromMs: number, toMs: number): CountRecord[] {
    const from = Math.floor(fromMs / minuteMs);
    const sums = new Map<number, Float64Array>();
    for (const list of [1, 0]) {
      for (let row = this.heads[list]; row !== -1; row = this.int(row, I.next)) {
        const minute = this.int(row, I.minute);
        if (minute < from || minute * minuteMs > toMs || !queues.has(this.int(row, I.queue))) continue;
        const key = minute * 2 + list;
        let sum = sums.get(key);
        if (sum === undefined) {
          sums.set(key, (sum = new Float64Array(strideBytes / 4)));
          sum[I.minute] = minute;
          sum[I.span] = this.int(row, I.span);
        }
        for (let i = Counted.enqueued as number; i < I.depth; i++) sum[i] += this.int(row, i) >>> 0;
        for (let i = I.wait as number; i < I.run + buckets; i++) sum[i] += this.int(row, i) >>> 0;
      }
    }
    return Array.from(sums.values(), (sum) => recordOf((field) => sum[field])).sort((a, b) => a.atMs - b.atMs);
  }

  private record(row: number): CountRecord {
    return recordOf((field) => this.int(row, field) >>> 0);
  }

  isFree(row: number): boolean {
    return this.int(row, I.minute) === 0;
  }

  /** Rebuilds the lists and each queue's link to its newest row after a snapshot was loaded. */
  restored(rows: number, minute: number, queueOf: (serial: number) => Queue | undefined): void {
    this.minute = minute;
    if (rows === 0) return;
    this.finishRestore(rows, (row) => this.isFree(row));
    const followed = new Set<number>();
    for (let row = 0; row < rows; row++) if (!this.isFree(row)) followed.add(this.int(row, I.next));
    for (let row = 0; row < rows; row++) {
      if (this.isFree(row)) continue;
      const list = this.int(row, I.span) === 1 ? 0 : 1;
      const serial = this.int(row, I.queue);
      if (!followed.has(row)) this.heads[list] = row;
      if (this.int(row, I.next) === -1) this.tails[list] = row;
      if (list === 1) {
        this.tens.add(tenHash(serial, this.int(row, I.minute)), row);
        continue;
      }
      const newest = serial === 0 ? this.all : (queueOf(serial)?.counts ?? -1);
      if (newest !== -1 && this.int(newest, I.minute) > this.int(row, I.minute)) continue;
      const queue = queueOf(serial);
      if (serial === 0) this.all = row;
      else if (queue !== undefined) queue.counts = row;
    }
  }

  freeRows(): number {
    return this.countFree((row) => this.isFree(row));
  }

  /** Yields the content of all rows in order for `contentDigest`, with the links between rows set to 0. */
  *contents(): Generator<number[]> {
    for (let list = 0; list < 2; list++) {
      for (let row = this.heads[list]; row !== -1; row = this.int(row, I.next)) {
        yield Array.from({ length: strideBytes / 4 }, (_, i) =>
          i === I.next || i === I.before ? 0 : this.int(row, i) >>> 0,
        );
      }
    }
  }
}

function recordOf(at: (field: number) => number): CountRecord {
  const many = (field: number): number[] => Array.from({ length: buckets }, (_, i) => at(field + i));
  return {
    atMs: at(I.minute) * minuteMs,
    spanMs: at(I.span) * minuteMs,
    enqueued: at(Counted.enqueued),
    started: at(Counted.started),
    completed: at(Counted.completed),
    failed: at(Counted.failed),
    dead: at(Counted.dead),
    cancelled: at(Counted.cancelled),
    held: at(Counted.held),
    deleted: at(Counted.deleted),
    requeued: at(Counted.requeued),
    pending: at(I.depth),
    active: at(I.depth + 1),
    heldDepth: at(I.depth + 2),
    retrying: at(I.depth + 3),
    scheduled: at(I.depth + 4),
    waiting: at(I.depth + 5),
    rollingBack: at(I.depth + 6),
    parked: at(I.depth + 7),
    wait: many(I.wait),
    run: many(I.run),
  };
}

function tenHash(queue: number, minute: number): number {
  return hashMore(hashMore(0x5bd1e995, queue), minute);
}

function bucketOf(ms: number): number {
  for (let i = 0; i < histogramBoundsMs.length; i++) if (ms <= histogramBoundsMs[i]) return i;
  return histogramBoundsMs.length;
}
