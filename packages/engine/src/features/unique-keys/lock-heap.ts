// Orders locks by the time at which they end. There can be a lock for every job of a day, so unlike `TimerHeap`, this heap
// stores only row numbers, and reads the times from the rows.

import { ensure } from "../../core/tables/invariant.js";
import type { Pages } from "../../core/tables/pages.js";

const shift = 12;
const inChunk = (1 << shift) - 1;

type Locks = Pages & { untilMs(lock: number): number; seq(lock: number): number };

/**
 * A binary heap, ordered by time and then by job. The integer `field` of a row holds its position plus 1, or 0 if it is not
 * in a heap. Remove a lock before you change its time.
 */
export class LockHeap {
  size = 0;
  private readonly chunks: Int32Array[] = [];

  constructor(
    private readonly locks: Locks,
    private readonly field: number,
  ) {}

  get bytes(): number {
    return this.size * Int32Array.BYTES_PER_ELEMENT;
  }

  /** The earliest time, or Infinity if the heap is empty. */
  get nextMs(): number {
    return this.size === 0 ? Infinity : this.locks.untilMs(this.next);
  }

  /** The lock with the earliest time. The heap must not be empty. */
  get next(): number {
    return this.lockAt(0);
  }

  add(lock: number): void {
    this.addUnordered(lock);
    this.rise(this.size - 1, lock);
  }

  /** Adds a lock during a restore. Call `order` after the last one. */
  addUnordered(lock: number): void {
    if (this.size >>> shift === this.chunks.length) this.chunks.push(new Int32Array(inChunk + 1));
    this.put(this.size++, lock);
  }

  /** Removes a lock if it is in the heap. */
  remove(lock: number): void {
    const at = this.locks.int(lock, this.field) - 1;
    if (at === -1) return;
    this.locks.setInt(lock, this.field, 0);
    if (at === --this.size) return;
    const last = this.lockAt(this.size);
    if (at > 0 && this.isBefore(last, this.lockAt((at - 1) >>> 1))) this.rise(at, last);
    else this.sink(at, last);
  }

  /** Restores the order after the times have changed. */
  order(): void {
    for (let at = (this.size >>> 1) - 1; at >= 0; at--) this.sink(at, this.lockAt(at));
  }

  check(): void {
    for (let at = 0; at < this.size; at++) {
      const lock = this.lockAt(at);
      ensure(this.locks.int(lock, this.field) === at + 1, `lock ${lock} does not have its position ${at}`);
      ensure(at === 0 || !this.isBefore(lock, this.lockAt((at - 1) >>> 1)), `lock ${lock} is before its parent`);
    }
  }

  private rise(from: number, lock: number): void {
    let at = from;
    while (at > 0) {
      const parent = (at - 1) >>> 1;
      if (!this.isBefore(lock, this.lockAt(parent))) break;
      this.put(at, this.lockAt(parent));
      at = parent;
    }
    this.put(at, lock);
  }

  private sink(from: number, lock: number): void {
    let at = from;
    for (let child = 2 * at + 1; child < this.size; child = 2 * at + 1) {
      if (child + 1 < this.size && this.isBefore(this.lockAt(child + 1), this.lockAt(child))) child++;
      if (!this.isBefore(this.lockAt(child), lock)) break;
      this.put(at, this.lockAt(child));
      at = child;
    }
    this.put(at, lock);
  }

  private isBefore(lock: number, other: number): boolean {
    const { locks } = this;
    return (locks.untilMs(lock) - locks.untilMs(other) || locks.seq(lock) - locks.seq(other)) < 0;
  }

  private lockAt(at: number): number {
    return this.chunks[at >>> shift][at & inChunk];
  }

  private put(at: number, lock: number): void {
    this.chunks[at >>> shift][at & inChunk] = lock;
    this.locks.setInt(lock, this.field, at + 1);
  }
}
