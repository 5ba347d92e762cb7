// Cohorts, in which the engine counts finished jobs, and the settings that decide how long they are kept. The engine has
// nothing in memory about a single finished job, so retention deletes a whole cohort at a time.

import { type FinishedState, JobState } from "./job-table.js";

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

/**
 * The jobs of one queue and state that finished at about the same time. Their records are in one archive segment, between
 * `startOffset` and `endOffset`, mixed with those of other cohorts. A record is valid only while its cohort exists.
 */
export class Cohort {
  endOffset = 0;
  /** When the first job and the newest job finished, in Unix milliseconds. `close` moves `firstMs` back. */
  firstMs = 0;
  newestMs = 0;
  /** The number of valid records. A cohort is removed when it has none left. */
  jobs = 0;
  /** The size of the valid records and their values. */
  bytes = 0;
  /** The part of `bytes` that is in values, by the segment that has them. */
  valueBytes: Map<number, number> | undefined = undefined;
  /** How many times `ArchiveMarks` and `DeletedJobs` have stored something about this cohort. */
  marks = 0;

  constructor(
    /** This number is never reused, and never 0. */
    readonly id: number,
    readonly state: FinishedState,
    readonly segment: number,
    readonly startOffset: number,
  ) {}

  /** Makes the cohort too old to take any more jobs. */
  close(): void {
    this.firstMs = Number.NEGATIVE_INFINITY;
  }

  /** Adds `bytes`, which can be negative, to the values in a segment. */
  countValue(segment: number, bytes: number): void {
    const values = (this.valueBytes ??= new Map());
    const sum = (values.get(segment) ?? 0) + bytes;
    if (sum === 0) values.delete(segment);
    else values.set(segment, sum);
    this.bytes += bytes;
  }

  /** The part of `bytes` that is in the jobs' own records. */
  get recordBytes(): number {
    let { bytes } = this;
    for (const inValues of this.valueBytes?.values() ?? []) bytes -= inValues;
    return bytes;
  }

  /** Returns the cohort's whole state. */
  save(): number[] {
    const { id, state, segment, startOffset, endOffset, firstMs, newestMs, jobs, bytes, marks } = this;
    const saved = [id, state, segment, startOffset, endOffset, firstMs, newestMs, jobs, bytes, marks];
    for (const [number, inValues] of this.valueBytes ?? []) saved.push(number, inValues);
    return saved;
  }

  static restore([id, state, segment, startOffset, ...rest]: readonly number[]): Cohort {
    const c = new Cohort(id, state as FinishedState, segment, startOffset);
    [c.endOffset, c.firstMs, c.newestMs, c.jobs, c.bytes, c.marks] = rest.splice(0, 6);
    for (let i = 0; i < rest.length; i += 2) (c.valueBytes ??= new Map()).set(rest[i], rest[i + 1]);
    return c;
  }
}

/** Returns the cohort whose range contains a position. `cohorts` are those of one queue and state, in their order. */
export function findCohort(cohorts: readonly Cohort[], segment: number, offset: number): Cohort | undefined {
  let low = 0;
  let high = cohorts.length - 1;
  while (low <= high) {
    const middle = (low + high) >>> 1;
    const cohort = cohorts[middle];
    if (segment < cohort.segment || (segment === cohort.segment && offset < cohort.startOffset)) high = middle - 1;
    else if (segment > cohort.segment || offset >= cohort.endOffset) low = middle + 1;
    else return cohort;
  }
  return undefined;
}
