// An index of the pending jobs that wait for memory. The wait itself is a parking counter in the job's row, so it needs
// no memory of its own, and the index is rebuilt from the rows after a restore.

import type { JobTable } from "./job-table.js";
import type { Queue } from "./queues.js";
import { SortedNumbers } from "./sorted-numbers.js";

/** The `ParkingCounter` of a job that waits for memory. Its value is not a count, but says what the job needs room for. */
export const waitsForMemory = { firstBit: 28, mask: 7 << 28 } as const;

/** Returns what a job needs room for, or 0 if it does not wait for memory. See `features/steps/memory.ts`. */
export function memoryNeedOf(jobs: JobTable, row: number): number {
  return (jobs.waits(row) & waitsForMemory.mask) >>> waitsForMemory.firstBit;
}

/** The jobs of one queue that have the same need and priority. */
export interface MemoryLine {
  readonly queue: Queue;
  readonly need: number;
  readonly priority: number;
  /** It can still have the jobs of a queue that was cleared or destroyed. */
  readonly seqs: SortedNumbers;
}

export class MemoryLines {
  private readonly lines = new Map<string, MemoryLine>();

  constructor(private readonly jobs: JobTable) {}

  get isEmpty(): boolean {
    return this.lines.size === 0;
  }

  /** Returns the lines in an order that all replicas share, with the highest need first. */
  inOrder(): MemoryLine[] {
    return [...this.lines.values()].sort(
      (a, b) => b.need - a.need || a.priority - b.priority || a.queue.serial - b.queue.serial,
    );
  }

  /** Call this when a parked job has become pending. */
  add(queue: Queue, row: number): void {
    const need = memoryNeedOf(this.jobs, row);
    if (need === 0) return;
    const priority = this.jobs.priority(row);
    const key = keyOf({ queue, need, priority });
    const line = this.lines.get(key) ?? { queue, need, priority, seqs: new SortedNumbers() };
    this.lines.set(key, line);
    line.seqs.add(this.jobs.seq(row));
  }

  /** Call this when a parked job stops being pending. */
  remove(queue: Queue, row: number): void {
    const need = memoryNeedOf(this.jobs, row);
    if (need === 0) return;
    const line = this.lines.get(keyOf({ queue, need, priority: this.jobs.priority(row) }));
    this.drop(line!, this.jobs.seq(row));
  }

  drop(line: MemoryLine, seq: number): void {
    line.seqs.remove(seq);
    if (line.seqs.size === 0) this.lines.delete(keyOf(line));
  }
}

function keyOf({ queue, need, priority }: Omit<MemoryLine, "seqs">): string {
  return `${queue.serial} ${need} ${priority}`;
}
