// Finds the woken jobs, which are those with `resumesAttempt`, in the lists of a queue's priorities.
//
// A woken job joins its list at the end like any other, but starts in the order of its creation, ahead of the jobs that
// have not woken up. Otherwise every workflow of a backlog would begin before the first one finished. This index is not
// in snapshots, because it follows from the lists.

import type { JobTable } from "./job-table.js";
import type { RowPositions } from "./queue-positions.js";
import type { SequenceIndex } from "./sequence-index.js";
import { SortedNumbers } from "./sorted-numbers.js";

/** The parts of the engine's state that the index reads. */
export interface JobRows {
  readonly level: number;
  readonly jobs: JobTable;
  readonly sequences: SequenceIndex;
  readonly queuePositions: RowPositions;
}

/** The woken jobs of one priority. */
class Line {
  readonly seqs = new SortedNumbers();
  /** Their tickets in `QueuePositions`. */
  readonly tickets = new SortedNumbers();
  /** The row of the one that is nearest to the head of the list. Only engine level 1 starts that one first. */
  nearest = -1;
}

export class WokenJobs {
  total = 0;
  private readonly lines: (Line | undefined)[] = [];

  constructor(
    private readonly s: JobRows,
    private readonly flag: number,
  ) {}

  /** Whether woken jobs go ahead of the others. At engine level 1, they pass only jobs that wait for a rate limit. */
  get goFirst(): boolean {
    return this.s.level >= 2;
  }

  /** Returns the row of the woken job that starts next, or -1. */
  first(priority: number): number {
    const line = this.lines[priority];
    if (line === undefined) return -1;
    return this.goFirst ? this.s.sequences.get(line.seqs.at(0)) : line.nearest;
  }

  /** Call this when a woken job was added at either end of its list, and has its ticket. */
  add(priority: number, row: number, isAtFront: boolean): void {
    const line = (this.lines[priority] ??= new Line());
    if (line.nearest === -1 || isAtFront) line.nearest = row;
    line.seqs.add(this.s.jobs.seq(row));
    line.tickets.add(this.s.queuePositions.of(row));
    this.total++;
  }

  /** Call this when a woken job leaves its list, while it still has its link to the next job. */
  remove(priority: number, row: number): void {
    const { jobs, queuePositions } = this.s;
    const line = this.lines[priority]!;
    if (line.seqs.size === 1) return this.reset(priority);
    line.seqs.remove(jobs.seq(row));
    line.tickets.remove(queuePositions.of(row));
    this.total--;
    if (this.goFirst || line.nearest !== row) return;
    let next = jobs.next(row);
    while (!jobs.hasFlag(next, this.flag)) next = jobs.next(next);
    line.nearest = next;
  }

  /** Call this when a whole list was removed. */
  reset(priority: number): void {
    this.total -= this.lines[priority]?.seqs.size ?? 0;
    this.lines[priority] = undefined;
  }

  /** Returns how many jobs of its priority start before a job that has `listedAhead` jobs before it in its list. */
  countAhead(priority: number, row: number, listedAhead: number): number {
    const { jobs, queuePositions } = this.s;
    const line = this.lines[priority];
    if (line === undefined || !this.goFirst) return listedAhead;
    if (jobs.hasFlag(row, this.flag)) return line.seqs.countBelow(jobs.seq(row));
    return listedAhead + line.tickets.size - line.tickets.countBelow(queuePositions.of(row));
  }
}
