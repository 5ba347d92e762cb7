// Cohorts, in which the engine counts finished jobs, and the settings that decide how long they are kept. The engine has
// nothing in memory about a single finished job, so retention deletes a whole cohort at a time.

import { type FinishedState, JobState } from "./job-table.js";
import { inPage, Pages, pageShift } from "./pages.js";

/** The finished states. Arrays that have an element for each of them use this order. */
export const finishedStates: readonly FinishedState[] = [JobState.completed, JobState.dead, JobState.cancelled];

/** Returns the position of a state in `finishedStates`. */
export function finishedIndex(state: number): number {
  return state === JobState.completed ? 0 : state === JobState.dead ? 1 : 2;
}

/** How long finished jobs are kept, and how much space they may use. Replace the object to change it. */
export interface RetentionSettings {
  /** The duration for each of `finishedStates`. In a queue's settings, it is `useDefault` if it is not set. */
  readonly keepMs: readonly number[];
  /** The limit in bytes, or 0 for none. */
  readonly maxBytes: number;
}

export const useDefault = -1;
/** The settings of a queue that has none of its own. */
export const noRetentionSettings: RetentionSettings = { keepMs: finishedStates.map(() => useDefault), maxBytes: 0 };

enum F {
  id = 0,
  ledger = 1,
  newestMs = 2,
  bytes = 3,
  endedMs = 8,
}
enum I {
  /** The queue's number. It also links the free rows. */
  queue = 8,
  segment = 9,
  startOffset = 10,
  endSegment = 11,
  endOffset = 12,
  jobs = 13,
  marks = 14,
}
enum B {
  state = 60,
  isClosed = 61,
  isScattered = 62,
}
const strideBytes = 72;
/** The memory of a row's number in its queue's list, including the list's spare capacity. */
const listedBytes = 12;

/**
 * The jobs of one queue and state that finished at about the same time. Their records are in one range of the archive,
 * mixed with those of other cohorts. A record is valid only while its cohort exists.
 *
 * This object only points to a row, so compare cohorts by `id`, and do not use one after it was removed.
 */
export class Cohort {
  /** The row's page, and its offset there in bytes. Every job that finishes uses many columns. */
  private readonly f64: Float64Array;
  private readonly i32: Int32Array;
  private readonly u8: Uint8Array;
  private readonly at: number;

  constructor(
    private readonly table: Pages,
    readonly row: number,
  ) {
    this.f64 = table.f64[row >>> pageShift];
    this.i32 = table.i32[row >>> pageShift];
    this.u8 = table.u8[row >>> pageShift];
    this.at = (row & inPage) * strideBytes;
  }

  /** This number is never reused, and never 0. */
  get id(): number {
    return this.f64[(this.at >>> 3) + F.id];
  }
  get queueNumber(): number {
    return this.i32[(this.at >>> 2) + I.queue];
  }
  get state(): FinishedState {
    return this.u8[this.at + B.state] as FinishedState;
  }
  get ledgerId(): number {
    return this.f64[(this.at >>> 3) + F.ledger];
  }
  /** The range starts at `segment` and `startOffset`, and ends before `endSegment` and `endOffset`. */
  get segment(): number {
    return this.i32[(this.at >>> 2) + I.segment];
  }
  get startOffset(): number {
    return this.i32[(this.at >>> 2) + I.startOffset];
  }
  get endSegment(): number {
    return this.i32[(this.at >>> 2) + I.endSegment];
  }
  get endOffset(): number {
    return this.i32[(this.at >>> 2) + I.endOffset];
  }
  /** When the newest job finished, in serving time. */
  get newestMs(): number {
    return this.f64[(this.at >>> 3) + F.newestMs];
  }
  /** The latest finish time that its jobs show, in Unix milliseconds. */
  get endedMs(): number {
    return this.f64[(this.at >>> 3) + F.endedMs];
  }
  /** The number of valid records. A cohort is removed when it has none left. */
  get jobs(): number {
    return this.i32[(this.at >>> 2) + I.jobs];
  }
  /** The size of the valid records and their values. */
  get bytes(): number {
    return this.f64[(this.at >>> 3) + F.bytes];
  }
  /** How many times `ArchiveMarks` and `DeletedJobs` have stored something about this cohort. */
  get marks(): number {
    return this.i32[(this.at >>> 2) + I.marks];
  }
  /** Whether it must not take any more jobs. */
  get isClosed(): boolean {
    return this.u8[this.at + B.isClosed] !== 0;
  }
  /** Whether it has ever had a record or a value outside of `segment`. */
  get isScattered(): boolean {
    return this.u8[this.at + B.isScattered] !== 0;
  }

  /** Extends the range to the end of a new record. */
  extend(segment: number, offset: number, endedMs: number, servingMs: number): void {
    this.table.touch(this.row);
    this.i32[(this.at >>> 2) + I.endSegment] = segment;
    this.i32[(this.at >>> 2) + I.endOffset] = offset;
    if (servingMs > this.newestMs) this.f64[(this.at >>> 3) + F.newestMs] = servingMs;
    if (endedMs > this.endedMs) this.f64[(this.at >>> 3) + F.endedMs] = endedMs;
  }

  /** Adds jobs, and bytes in a segment. Both numbers can be negative. */
  count(jobs: number, segment: number, bytes: number): void {
    this.table.touch(this.row);
    this.i32[(this.at >>> 2) + I.jobs] = this.jobs + jobs;
    this.f64[(this.at >>> 3) + F.bytes] = this.bytes + bytes;
    if (segment !== this.segment) this.u8[this.at + B.isScattered] = 1;
  }

  countMark(): void {
    this.table.touch(this.row);
    this.i32[(this.at >>> 2) + I.marks] = this.marks + 1;
  }

  close(): void {
    this.table.touch(this.row);
    this.u8[this.at + B.isClosed] = 1;
  }

  /** Returns the whole row for `contentDigest`. */
  content(): number[] {
    return Array.from({ length: strideBytes / 4 }, (_, field) => this.i32[(this.at >>> 2) + field] >>> 0);
  }
}

/** The part of a `Queue` that lists its cohorts. */
interface Owner {
  readonly number: number;
  readonly cohorts: readonly number[][];
}

/** Has a row for each cohort. A row whose `id` is 0 is free. */
export class Cohorts extends Pages {
  constructor() {
    super(strideBytes, I.queue);
  }

  /** Free rows do not count, so that deleting finished jobs makes room under the memory limit. */
  override get bytes(): number {
    return this.used * (strideBytes + listedBytes);
  }

  at(row: number): Cohort {
    return new Cohort(this, row);
  }

  allOf(queue: Owner): Cohort[] {
    return queue.cohorts.flat().map((row) => this.at(row));
  }

  /** Returns the first cohort that fits, for each state that has one. */
  firstOf(queue: Owner, fits: (cohort: Cohort) => boolean = () => true): Cohort[] {
    return queue.cohorts.flatMap((rows) => rows.find((row) => fits(this.at(row))) ?? []).map((row) => this.at(row));
  }

  lastOf(queue: Owner, state: number): Cohort | undefined {
    const rows = queue.cohorts[finishedIndex(state)];
    return rows.length === 0 ? undefined : this.at(rows[rows.length - 1]);
  }

  /** Returns the cohort of a queue and state whose range contains a position. */
  find(queue: Owner | undefined, state: number, segment: number, offset: number): Cohort | undefined {
    if (queue === undefined) return undefined;
    const rows = queue.cohorts[finishedIndex(state)];
    let low = 0;
    let high = rows.length - 1;
    while (low <= high) {
      const middle = (low + high) >>> 1;
      const cohort = this.at(rows[middle]);
      if ((segment - cohort.segment || offset - cohort.startOffset) < 0) high = middle - 1;
      else if ((segment - cohort.endSegment || offset - cohort.endOffset) >= 0) low = middle + 1;
      else return cohort;
    }
    return undefined;
  }

  /** Adds an empty cohort that starts at a position. */
  add(id: number, ledgerId: number, queue: Owner, state: FinishedState, segment: number, offset: number): Cohort {
    const row = this.allocate();
    for (let field = 0; field < strideBytes / 4; field++) this.setInt(row, field, 0);
    this.setNum(row, F.id, id);
    this.setNum(row, F.ledger, ledgerId);
    this.setInt(row, I.queue, queue.number);
    this.setByte(row, B.state, state);
    this.setInt(row, I.segment, segment);
    this.setInt(row, I.startOffset, offset);
    queue.cohorts[finishedIndex(state)].push(row);
    return this.at(row);
  }

  remove(queue: Owner, { row, state }: Cohort): void {
    this.touch(row);
    const rows = queue.cohorts[finishedIndex(state)];
    const position = rows.indexOf(row);
    rows.splice(position, 1);
    // If an earlier cohort grew past the records of a removed one, they would be valid again.
    if (position === rows.length) this.lastOf(queue, state)?.close();
    this.setNum(row, F.id, 0);
    this.release(row);
  }

  /** Rebuilds the lists of the queues, which are given by their numbers. */
  restored(rows: number, queues: readonly (Owner | undefined)[]): void {
    this.finishRestore(rows, (row) => this.num(row, F.id) === 0);
    for (let row = 0; row < rows; row++) {
      const { id, queueNumber, state } = this.at(row);
      if (id !== 0) queues[queueNumber]?.cohorts[finishedIndex(state)].push(row);
    }
    for (const queue of queues)
      for (const list of queue?.cohorts ?? []) list.sort((a, b) => this.num(a, F.id) - this.num(b, F.id));
  }
}
