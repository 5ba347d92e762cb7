import { digitOf } from "./context.js";

/** Above this number the oldest are removed, and their acks have no spans. */
const leasesMax = 10_000;
/** Number of hexadecimal digits at the end of a job ID that identify it here. */
const digits = 6;

/** A set of job IDs that is queried with encoded IDs. Another ID with the same end counts as the same. */
export class TracedLeases {
  private readonly tails = new Set<number>();
  /** How many of them end with each pair of digits. Every ack is looked up, and this rules out most. */
  private readonly counts = new Uint16Array(256);

  get size(): number {
    return this.tails.size;
  }

  /** `end`: end of the ID. */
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

  /** Removes an ID. Returns whether it was in the set. */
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
