// A job that was retried or moved after it had finished has several records in the archive. This table remembers which
// of them is the current one.

import { HashIndex, hashNumber } from "./hash-index.js";
import { Pages } from "./pages.js";

enum F {
  seq = 0,
  cohort = 1,
}
enum I {
  segment = 4,
  offset = 5,
  next = 6,
}

/**
 * Has one mark for each such job while it is finished. A mark means nothing once the cohort of its record is gone, and
 * `keepOnly` removes it later. A row whose `cohort` is 0 is free.
 */
export class ArchiveMarks extends Pages {
  private readonly index = new HashIndex();

  constructor(private readonly seed: number) {
    super(32, I.next);
  }

  override get bytes(): number {
    return super.bytes + this.index.bytes;
  }

  find(seq: number): number {
    if (this.used === 0) return -1;
    for (let mark = this.index.first(hashNumber(this.seed, seq)); mark !== -1; mark = this.index.next())
      if (this.seq(mark) === seq) return mark;
    return -1;
  }

  set(seq: number, cohort: number, segment: number, offset: number): void {
    let mark = this.find(seq);
    if (mark === -1) {
      mark = this.allocate();
      this.setNum(mark, F.seq, seq);
      this.index.add(hashNumber(this.seed, seq), mark);
    } else this.touch(mark);
    this.setNum(mark, F.cohort, cohort);
    this.setInt(mark, I.segment, segment);
    this.setInt(mark, I.offset, offset);
  }

  remove(mark: number): void {
    this.touch(mark);
    this.index.remove(hashNumber(this.seed, this.seq(mark)), mark);
    this.setNum(mark, F.cohort, 0);
    this.release(mark);
  }

  /** Removes the marks of all other cohorts. */
  keepOnly(cohorts: ReadonlySet<number>): void {
    for (let mark = 0; mark < this.rows; mark++)
      if (!this.isFree(mark) && !cohorts.has(this.cohort(mark))) this.remove(mark);
  }

  seq(mark: number): number {
    return this.num(mark, F.seq);
  }
  cohort(mark: number): number {
    return this.num(mark, F.cohort);
  }
  segment(mark: number): number {
    return this.int(mark, I.segment);
  }
  offset(mark: number): number {
    return this.int(mark, I.offset);
  }
  isFree(mark: number): boolean {
    return this.cohort(mark) === 0;
  }

  restored(rows: number): void {
    this.finishRestore(rows, (mark) => this.isFree(mark));
    for (let mark = 0; mark < rows; mark++)
      if (!this.isFree(mark)) this.index.add(hashNumber(this.seed, this.seq(mark)), mark);
  }

  freeRows(): number {
    return this.countFree((mark) => this.isFree(mark));
  }
}
