// Finds the locks of idempotency keys by their digests. It chains the rows of each bucket, which takes at most 8 bytes for
// a row, where `HashIndex` takes up to 21.

import { inPage, pageRows, pageShift } from "../../core/tables/pages.js";

/** The partitions grow separately, so growing never causes a long pause. The top byte of a hash selects one. */
const partitions = 256;
const rowsPerBucketMax = 2;

/** Buckets and links hold a row plus 1, or 0 at the end of a chain. */
export class DigestIndex {
  size = 0;
  private readonly buckets = Array.from({ length: partitions }, () => new Int32Array(1));
  private readonly counts = new Int32Array(partitions);
  private readonly links: Int32Array[] = [];

  /** `hashOf` returns a row's unsigned hash of 32 bits, which must not change while the row is in the index. */
  constructor(private readonly hashOf: (row: number) => number) {}

  get bytes(): number {
    return this.size * 2 * Int32Array.BYTES_PER_ELEMENT;
  }

  /** Returns the first row in the bucket of a hash, or -1. The caller must compare the digests. */
  first(hash: number): number {
    const buckets = this.buckets[hash >>> 24];
    return buckets[hash & (buckets.length - 1)] - 1;
  }

  /** Returns the next row in the same bucket, or -1. */
  after(row: number): number {
    return this.links[row >>> pageShift][row & inPage] - 1;
  }

  add(row: number): void {
    while (row >>> pageShift >= this.links.length) this.links.push(new Int32Array(pageRows));
    const partition = this.hashOf(row) >>> 24;
    if (++this.counts[partition] > this.buckets[partition].length * rowsPerBucketMax) this.grow(partition);
    this.prepend(this.buckets[partition], row);
    this.size++;
  }

  remove(row: number): void {
    const hash = this.hashOf(row);
    const buckets = this.buckets[hash >>> 24];
    let before = this.first(hash);
    if (before === row) buckets[hash & (buckets.length - 1)] = this.after(row) + 1;
    else {
      while (this.after(before) !== row) before = this.after(before);
      this.link(before, this.after(row));
    }
    this.counts[hash >>> 24]--;
    this.size--;
  }

  private grow(partition: number): void {
    const larger = new Int32Array(this.buckets[partition].length * 2);
    for (const first of this.buckets[partition])
      for (let row = first - 1, next = -1; row !== -1; row = next) {
        next = this.after(row);
        this.prepend(larger, row);
      }
    this.buckets[partition] = larger;
  }

  private prepend(buckets: Int32Array, row: number): void {
    const at = this.hashOf(row) & (buckets.length - 1);
    this.link(row, buckets[at] - 1);
    buckets[at] = row + 1;
  }

  private link(row: number, next: number): void {
    this.links[row >>> pageShift][row & inPage] = next + 1;
  }
}
