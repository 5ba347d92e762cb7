// Tombstones for deleted jobs, and for archive records that are no longer valid.
//
// A tombstone in a cohort hides the job's records in that cohort, and lasts as long as the cohort. A tombstone without a
// cohort says that the job was deleted, so that its worker gets the right error. It lasts for the server's retention.

import { HashIndex, hashMore, hashNumber } from "./hash-index.js";
import { Pages } from "./pages.js";

/** Each row covers this many sequence numbers, with one bit for each. */
const span = 512;
const words = span / 32;
const bitsAt = 8;
const noCohort = 0;

enum F {
  block = 0,
  cohort = 1,
  changedMs = 2,
}
enum I {
  isUsed = 6,
  next = 7,
}

/** Stores one bit for each sequence number, so a million consecutive jobs take 190 KB. */
export class DeletedJobs extends Pages {
  private readonly index = new HashIndex();

  constructor(private readonly seed: number) {
    super(bitsAt * 4 + span / 8, I.next);
  }

  override get bytes(): number {
    return super.bytes + this.index.bytes;
  }

  has(seq: number, cohort = noCohort): boolean {
    if (this.used === 0) return false;
    const block = Math.floor(seq / span);
    const row = this.find(block, cohort);
    const bit = seq - block * span;
    return row !== -1 && (this.int(row, bitsAt + (bit >>> 5)) & (1 << (bit & 31))) !== 0;
  }

  add(seq: number, servingMs: number, cohort = noCohort): void {
    const block = Math.floor(seq / span);
    let row = this.find(block, cohort);
    if (row === -1) {
      row = this.allocate();
      this.setNum(row, F.block, block);
      this.setNum(row, F.cohort, cohort);
      this.setInt(row, I.isUsed, 1);
      for (let i = 0; i < words; i++) this.setInt(row, bitsAt + i, 0);
      this.index.add(this.hash(block, cohort), row);
    } else this.touch(row);
    const bit = seq - block * span;
    this.setNum(row, F.changedMs, servingMs);
    this.setInt(row, bitsAt + (bit >>> 5), this.int(row, bitsAt + (bit >>> 5)) | (1 << (bit & 31)));
  }

  /** Removes the tombstone that says that a job was deleted. Its old records stay hidden. */
  remove(seq: number): void {
    if (!this.has(seq)) return;
    const [row, bit] = [this.find(Math.floor(seq / span), noCohort), seq % span];
    this.touch(row);
    this.setInt(row, bitsAt + (bit >>> 5), this.int(row, bitsAt + (bit >>> 5)) & ~(1 << (bit & 31)));
  }

  /** Yields the tombstones that were added under a negated sequence number, each with its positive number. See `isWrittenOff`. */
  *negated(): Iterable<{ seq: number; cohort: number }> {
    for (let row = 0; row < this.rows; row++) {
      if (this.isFree(row) || this.block(row) >= 0) continue;
      const [first, cohort] = [this.block(row) * span, this.cohort(row)];
      for (let key = first; key < first + span; key++) if (this.has(key, cohort)) yield { seq: -key, cohort };
    }
  }

  /** Removes the tombstones of all other cohorts. */
  keepOnly(cohorts: ReadonlySet<number>): void {
    this.removeIf((row) => this.cohort(row) !== noCohort && !cohorts.has(this.cohort(row)));
  }

  /** Removes the tombstones without a cohort whose row last changed before this serving time. */
  forgetBefore(ms: number): void {
    this.removeIf((row) => this.cohort(row) === noCohort && this.num(row, F.changedMs) < ms);
  }

  private removeIf(isUnwanted: (row: number) => boolean): void {
    for (let row = 0; row < this.rows; row++) {
      if (this.isFree(row) || !isUnwanted(row)) continue;
      this.touch(row);
      this.index.remove(this.hash(this.block(row), this.cohort(row)), row);
      this.setInt(row, I.isUsed, 0);
      this.release(row);
    }
  }

  private hash(block: number, cohort: number): number {
    return hashMore(hashNumber(this.seed, block), cohort);
  }

  private find(block: number, cohort: number): number {
    for (let row = this.index.first(this.hash(block, cohort)); row !== -1; row = this.index.next())
      if (this.block(row) === block && this.cohort(row) === cohort) return row;
    return -1;
  }

  private block(row: number): number {
    return this.num(row, F.block);
  }
  private cohort(row: number): number {
    return this.num(row, F.cohort);
  }
  isFree(row: number): boolean {
    return this.int(row, I.isUsed) === 0;
  }
  /** Returns the content of a row for `contentDigest`. */
  content(row: number): number[] {
    const bits = Array.from({ length: words }, (_, i) => this.int(row, bitsAt + i) >>> 0);
    return [this.block(row), this.cohort(row), this.num(row, F.changedMs), ...bits];
  }

  restored(rows: number): void {
    this.finishRestore(rows, (row) => this.isFree(row));
    for (let row = 0; row < rows; row++)
      if (!this.isFree(row)) this.index.add(this.hash(this.block(row), this.cohort(row)), row);
  }

  freeRows(): number {
    return this.countFree((row) => this.isFree(row));
  }
}
