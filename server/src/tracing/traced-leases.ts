// Remembers which leased jobs have a sampled trace, so that the acknowledgements of all other jobs need not be decoded.

import { digitOf } from "./context.js";

/**
 * The maximum number of traced jobs to remember. Above this limit, the oldest job is forgotten, and its acknowledgement
 * gets no span.
 */
const leasesMax = 10_000;
/** The set of traced jobs stores only this many hexadecimal digits from the end of each job ID. */
const digits = 6;

/**
 * The IDs of the running jobs that are being traced. IDs are looked up directly in an encoded request, without creating
 * strings. Only their last six hexadecimal digits are compared, so IDs with the same ending count as equal.
 */
export class TracedLeases {
  private readonly tails = new Set<number>();
  /**
   * For each value of an ID's last two hexadecimal digits, the number of IDs in the set that end with it. Every
   * acknowledgement is looked up in the set, and a count of 0 quickly rules out most of them.
   */
  private readonly counts = new Uint16Array(256);

  get size(): number {
    return this.tails.size;
  }

  /** Adds the job ID that ends at the offset `end` in `buf`. */
  add(buf: Uint8Array, end: number): void {
    const tail = tailOf(buf, end);
    if (this.tails.has(tail)) return;
    this.tails.add(tail);
    this.counts[tail & 255]++;
    if (this.tails.size <= leasesMax) return;
    for (const oldest of this.tails) {
      this.remove(oldest);
      return;
    }
  }

  /** Removes the job ID that ends at the offset `end` in `buf`. Returns whether the ID was in the set. */
  take(buf: Uint8Array, end: number): boolean {
    return this.counts[(digitOf(buf[end - 2]) << 4) | digitOf(buf[end - 1])] > 0 && this.remove(tailOf(buf, end));
  }

  private remove(tail: number): boolean {
    if (!this.tails.delete(tail)) return false;
    this.counts[tail & 255]--;
    return true;
  }
}

function tailOf(buf: Uint8Array, end: number): number {
  let tail = 0;
  for (let at = Math.max(0, end - digits); at < end; at++) tail = (tail << 4) | digitOf(buf[at]);
  return tail;
}
