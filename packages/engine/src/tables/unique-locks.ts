import { type Arena, TextKind } from "./arena.js";
import { HashIndex, hashBytes, hashMore, sameBytes } from "./hash-index.js";
import type { NamespaceMemory } from "./namespace-memory.js";
import { Pages } from "./pages.js";
import { TimerHeap } from "./timer-heap.js";

enum F {
  seq = 0,
  createdMs = 1,
  untilMs = 2,
  queueSerial = 3,
}
enum I {
  key = 8,
  timer = 9,
  next = 10,
  namespace = 11,
}

const rowBytes = 64;

/**
 * Unique keys in use: (queue, key) → job, and idempotency keys: (namespace, key) → job. A lock ends with its job, or at a
 * given time if the job had a `unique_period`. Locks of a destroyed queue are never found again, because they refer to its serial. Invariant: `key`
 * 0 means that the row is free.
 */
export class UniqueLocks extends Pages {
  readonly expiries = new TimerHeap(this, I.timer);
  private readonly index = new HashIndex();

  constructor(
    private readonly arena: Arena,
    private readonly seed: number,
    private readonly memory: NamespaceMemory,
  ) {
    super(48, I.next);
  }

  override get bytes(): number {
    return super.bytes + this.index.bytes + this.expiries.bytes;
  }

  /** The lock of this key, even if it has ended. -1: none. */
  find(queueSerial: number, bytes: Uint8Array, start: number, end: number): number {
    const hash = this.hash(queueSerial, bytes, start, end);
    for (let lock = this.index.first(hash); lock !== -1; lock = this.index.next()) {
      if (this.num(lock, F.queueSerial) !== queueSerial) continue;
      const key = this.key(lock);
      const at = this.arena.start(key);
      if (sameBytes(this.arena.memory(key), at, at + this.arena.length(key), bytes, start, end)) return lock;
    }
    return -1;
  }

  /** Adds a lock for a key without one. */
  add(
    { serial: queueSerial, namespace }: { serial: number; namespace: number },
    bytes: Uint8Array,
    start: number,
    end: number,
    seq: number,
    createdMs: number,
  ): number {
    const lock = this.allocate();
    this.setNum(lock, F.seq, seq);
    this.setNum(lock, F.createdMs, createdMs);
    this.setNum(lock, F.untilMs, 0);
    this.setNum(lock, F.queueSerial, queueSerial);
    this.setInt(lock, I.timer, 0);
    this.setInt(lock, I.key, this.arena.put(TextKind.uniqueKey, lock, bytes, start, end) | 0);
    this.setInt(lock, I.namespace, namespace);
    this.index.add(this.hash(queueSerial, bytes, start, end), lock);
    this.memory.add(namespace, this.bytesOf(lock));
    return lock;
  }

  /** Keeps the key until this time, after its job was completed. */
  keepUntil(lock: number, untilMs: number): void {
    this.touch(lock);
    this.setNum(lock, F.untilMs, untilMs);
    this.expiries.add(lock, untilMs, this.seq(lock));
  }

  remove(lock: number): void {
    this.touch(lock);
    this.memory.add(this.namespace(lock), -this.bytesOf(lock));
    const key = this.key(lock);
    const at = this.arena.start(key);
    this.index.remove(
      this.hash(this.num(lock, F.queueSerial), this.arena.memory(key), at, at + this.arena.length(key)),
      lock,
    );
    this.expiries.remove(lock);
    this.arena.free(key);
    this.setInt(lock, I.key, 0);
    this.release(lock);
  }

  /** Sequence of the job that holds it. */
  seq(lock: number): number {
    return this.num(lock, F.seq);
  }
  createdMs(lock: number): number {
    return this.num(lock, F.createdMs);
  }
  /** Unix milliseconds at which the key becomes free. 0: its job is live. */
  untilMs(lock: number): number {
    return this.num(lock, F.untilMs);
  }
  queueSerial(lock: number): number {
    return this.num(lock, F.queueSerial);
  }
  /** Number of the namespace of its queue. */
  namespace(lock: number): number {
    return this.int(lock, I.namespace);
  }
  /** Memory of a lock with its index entries and its key. */
  bytesOf(lock: number): number {
    return rowBytes + this.arena.size(this.key(lock));
  }
  key(lock: number): number {
    return this.int(lock, I.key) >>> 0;
  }
  moveKey(lock: number, address: number): void {
    this.touch(lock);
    this.setInt(lock, I.key, address | 0);
  }
  /** Moves the end of all locks with a time by this much. */
  move(ms: number): void {
    for (let lock = 0; lock < this.rows; lock++) {
      if (this.isFree(lock) || this.untilMs(lock) === 0) continue;
      this.touch(lock);
      this.setNum(lock, F.untilMs, Math.max(1, this.untilMs(lock) + ms));
    }
    this.expiries.reorder((lock) => this.untilMs(lock));
  }
  isFree(lock: number): boolean {
    return this.int(lock, I.key) === 0;
  }

  /** Call it after restoring pages and texts. */
  restored(rows: number): void {
    this.finishRestore(rows, (lock) => this.isFree(lock));
    for (let lock = 0; lock < rows; lock++) {
      if (this.isFree(lock)) continue;
      const key = this.key(lock);
      this.arena.restoreLive(TextKind.uniqueKey, lock, key);
      const at = this.arena.start(key);
      this.index.add(this.hash(this.queueSerial(lock), this.arena.memory(key), at, at + this.arena.length(key)), lock);
      this.memory.add(this.namespace(lock), this.bytesOf(lock));
      if (this.untilMs(lock) !== 0) this.expiries.addUnordered(lock, this.untilMs(lock), this.seq(lock));
    }
    this.expiries.order();
  }

  freeRows(): number {
    return this.countFree((lock) => this.isFree(lock));
  }

  private hash(queueSerial: number, bytes: Uint8Array, start: number, end: number): number {
    return hashMore(hashBytes(this.seed, bytes, start, end), queueSerial);
  }
}
