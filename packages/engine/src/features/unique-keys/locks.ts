// The table of keys in use. There can be one for every job, so it has its own compact rows. A lock maps a scope and a key
// to a job, and lasts until that job ends or until a given time. The locks of a deleted queue are never found again,
// because their scope is the queue's serial. A row is free if it has no key.
//
// From engine level 2, the lock of an idempotency key has no text, so its size does not depend on the key. It stores a digest
// of the key, and refers to a row with the name of its queue, which all such locks of that queue share. The text of
// a unique key's lock is a digest too, because a key can name a person, and its lock can outlive its job.
//
// When its key is released, a lock is remembered for a while, so that the key still identifies its last job. Such locks block
// nothing. Their number is limited, so they are not charged to their namespace.

import { sha256 } from "@corvo/protocol";
import type { JobRef } from "../../core/hooks.js";
import { forgetMax } from "../../core/limits.js";
import type { State } from "../../core/state.js";
import { definePagedTable, type PagedTable, pagedTextOwner } from "../../core/table.js";
import { type Arena, TextKind } from "../../core/tables/arena.js";
import { encodeUtf8, textOf } from "../../core/tables/bytes.js";
import { HashIndex, hashBytes, hashMore, sameBytes } from "../../core/tables/hash-index.js";
import { ensure } from "../../core/tables/invariant.js";
import type { NamespaceMemory } from "../../core/tables/namespace-memory.js";
import { Pages } from "../../core/tables/pages.js";
import { Hashed, type RollingHash } from "../../core/tables/rolling-hash.js";
import { DigestIndex } from "./digest-index.js";
import { LockHeap } from "./lock-heap.js";

enum F {
  seq = 0,
  createdMs = 1,
  untilMs = 2,
  scope = 3,
}
enum I {
  key = 8,
  timer = 9,
  next = 10,
  /** The namespace is in the low 16 bits, and the `Mark`s are above it. */
  namespaceAndMarks = 11,
}

/** This bit of `namespaceAndMarks` says that the lock has a digest. Its `key` is then the row of its queue's name, plus 1. */
const digested = 1 << 30;
/** The first 96 bits of the key's SHA-256 take the place of `scope` and `next`. */
const digestFields = [6, 7, I.next] as const;
/** The scope of the rows with names of queues. Their `seq` counts the locks that refer to them. */
const nameScope = 0;

export enum Mark {
  remembered = 1,
  /** The job is dead or cancelled. */
  failed = 2,
  /** The idempotency key lasts beyond `untilMs` while its job is unfinished. */
  followsJob = 4,
  /** The idempotency key's 24 hours are over, and `untilMs` only says when to look at its job again. */
  overdue = 8,
  /** The idempotency key applies to all queues of its namespace. */
  allQueues = 16,
  /** The job had started before it was deleted and undeleted. An outdated copy of the job may not show that. */
  started = 32,
  /** The job was undeleted, so it may have run, and nobody has approved it since. */
  mayHaveRun = 64,
}

/** At level 1, this separates an idempotency key from its queue's name. The byte cannot occur in UTF-8. */
const separator = 0xff;
export const dayMs = 86_400_000;
const rowBytes = 64;
/** The memory of a lock with a digest: its row, and its entries in the index and the heap. */
const digestedBytes = 60;
/** These limits apply to the keys of completed jobs and to those of failed jobs separately, so neither displaces the other. */
const rememberedMax = 50_000;
const rememberedMaxWithLowMemory = 1000;

export const locks = definePagedTable((s, slot) => new UniqueLocks(s, slot));

export class UniqueLocks extends Pages implements PagedTable {
  /** The unique periods. They count log time, because an outage must not make them drop new jobs for longer. */
  private readonly periods = new LockHeap(this, I.timer);
  /** The idempotency keys. This heap and the two below count serving time. */
  private readonly expiries = new LockHeap(this, I.timer);
  private readonly ofCompleted = new LockHeap(this, I.timer);
  private readonly ofFailed = new LockHeap(this, I.timer);
  private readonly heaps = [this.periods, this.expiries, this.ofCompleted, this.ofFailed];
  private readonly index = new HashIndex();
  private readonly digests = new DigestIndex((lock) => this.hashOfDigest(this.namespace(lock), this.int(lock, I.next)));

  private readonly arena: Arena;
  private readonly memory: NamespaceMemory;
  private readonly keyMemory: NamespaceMemory;
  private readonly seed: number;
  private readonly stateHash: RollingHash;
  constructor(
    s: State,
    private readonly slot: number,
  ) {
    super(48, I.next);
    this.arena = s.arena;
    this.memory = s.memory;
    this.keyMemory = s.keyMemory;
    this.seed = s.options.hashSeed ?? 0;
    this.stateHash = s.hash;
  }

  override get bytes(): number {
    return super.bytes + this.index.bytes + this.digests.bytes + this.heaps.reduce((sum, heap) => sum + heap.bytes, 0);
  }

  /** Returns the lock of a unique key, even if it has expired, or -1 if there is none. */
  findUniqueKey(level: number, scope: number, key: Uint8Array): number {
    const lock = level < 2 ? -1 : this.find(scope, digestText(key));
    return lock === -1 ? this.find(scope, key) : lock;
  }

  private find(scope: number, bytes: Uint8Array): number {
    const hash = this.hash(scope, bytes, 0, bytes.length);
    for (let lock = this.index.first(hash); lock !== -1; lock = this.index.next()) {
      if (this.num(lock, F.scope) !== scope) continue;
      const key = this.textAddress(lock);
      const at = this.arena.start(key);
      if (sameBytes(this.arena.memory(key), at, at + this.arena.length(key), bytes, 0, bytes.length)) return lock;
    }
    return -1;
  }

  /** Returns the locks that an idempotency key has in all queues of a namespace, with the latest job first. */
  findInAllQueues(namespace: number, key: Uint8Array): number[] {
    const found: number[] = [];
    const scope = namespaceScope(namespace);
    for (let lock = this.index.first(this.hash(scope, key, 0, key.length)); lock !== -1; lock = this.index.next()) {
      const text = this.arena.view(this.textAddress(lock));
      const isSame = text[key.length] === separator && sameBytes(text, 0, key.length, key, 0, key.length);
      if (isSame && this.scope(lock) === scope) found.push(lock);
    }
    const digest = digestOf(key);
    const { digests } = this;
    for (let lock = digests.first(this.hashOfDigest(namespace, digest[2])); lock !== -1; lock = digests.after(lock)) {
      const isSame = digestFields.every((field, i) => this.int(lock, field) === digest[i]);
      if (isSame && this.namespace(lock) === namespace) found.push(lock);
    }
    return found.sort((a, b) => this.seq(b) - this.seq(a) || (this.queueName(a) < this.queueName(b) ? -1 : 1));
  }

  /** Returns the name of the queue in which an idempotency key was taken, without its namespace. */
  queueName(lock: number): string {
    const text = this.arena.view(this.textAddress(this.hasDigest(lock) ? this.nameRow(lock) : lock));
    return textOf(text, text.indexOf(separator) + 1, text.length);
  }

  /** Gives a unique key to a job. It replaces any earlier lock of that key. */
  putUniqueKey(level: number, scope: number, namespace: number, key: Uint8Array, job: JobRef): number {
    if (level < 2) return this.put(scope, namespace, key, job);
    const ofLevel1 = this.find(scope, key);
    if (ofLevel1 !== -1) this.remove(ofLevel1);
    return this.put(scope, namespace, digestText(key), job);
  }

  private put(scope: number, namespace: number, bytes: Uint8Array, job: JobRef): number {
    const earlier = this.find(scope, bytes);
    if (earlier !== -1) this.remove(earlier);
    const lock = this.addRow(job, namespace);
    this.setNum(lock, F.scope, scope);
    this.setInt(
      lock,
      I.key,
      this.arena.put(TextKind.feature, pagedTextOwner(this.slot, lock), bytes, 0, bytes.length) | 0,
    );
    this.index.add(this.hash(scope, bytes, 0, bytes.length), lock);
    this.count(lock, 1);
    return lock;
  }

  /** Gives an idempotency key to a job. It replaces any earlier lock of that key in the same queue. */
  putIdempotencyKey(level: number, namespace: number, key: Uint8Array, queueName: string, job: JobRef): number {
    const name = encodeUtf8(queueName);
    if (level < 2)
      return this.put(namespaceScope(namespace), namespace, Buffer.concat([key, Uint8Array.of(separator), name]), job);
    for (const earlier of this.findInAllQueues(namespace, key))
      if (this.queueName(earlier) === queueName) this.remove(earlier);
    let nameRow = this.find(nameScope, name);
    if (nameRow === -1) nameRow = this.put(nameScope, 0, name, { seq: 0, createdMs: 0 });
    this.countReference(nameRow, 1);
    const lock = this.addRow(job, namespace | digested);
    const digest = digestOf(key);
    for (const [i, field] of digestFields.entries()) this.setInt(lock, field, digest[i]);
    this.setInt(lock, I.key, nameRow + 1);
    this.digests.add(lock);
    this.count(lock, 1);
    return lock;
  }

  private addRow({ seq, createdMs }: JobRef, namespaceAndMarks: number): number {
    const lock = this.allocate();
    this.stateHash.mix(Hashed.pagedTable, seq, 0);
    this.setNum(lock, F.seq, seq);
    this.setNum(lock, F.createdMs, createdMs);
    this.setNum(lock, F.untilMs, 0);
    this.setInt(lock, I.timer, 0);
    this.setInt(lock, I.namespaceAndMarks, namespaceAndMarks);
    return lock;
  }

  private countReference(nameRow: number, by: 1 | -1): void {
    this.touch(nameRow);
    this.setNum(nameRow, F.seq, this.seq(nameRow) + by);
    if (this.seq(nameRow) === 0) this.remove(nameRow);
  }

  /** Keeps the key until this time, even if its job has finished. */
  keepUntil(lock: number, untilMs: number, marks = 0): void {
    this.update(lock, marks, untilMs);
    this.stateHash.mix(Hashed.pagedTable, this.seq(lock), untilMs);
  }

  update(lock: number, marks: number, untilMs = this.untilMs(lock)): void {
    this.touch(lock);
    this.count(lock, -1);
    this.heapOf(lock).remove(lock);
    this.setInt(
      lock,
      I.namespaceAndMarks,
      this.namespace(lock) | (marks << 16) | (this.hasDigest(lock) ? digested : 0),
    );
    this.setNum(lock, F.untilMs, untilMs);
    this.heapOf(lock).add(lock);
    this.count(lock, 1);
  }

  /** Releases a key, and remembers its job. A failed job is remembered for longer, because someone may want to retry it. */
  remember(lock: number, releasedMs: number, hasFailed = this.has(lock, Mark.failed)): void {
    const marks = Mark.remembered | (this.marks(lock) & Mark.allQueues) | (hasFailed ? Mark.failed : 0);
    this.update(lock, marks, releasedMs + (hasFailed ? 7 : 1) * dayMs);
  }

  /** Passes expired locks to `expire`, which must update or remove them, and forgets the oldest remembered locks. */
  sweep(s: State, expire: (s: State, table: UniqueLocks, lock: number) => void): void {
    for (const heap of this.heaps) {
      const isRemembered = heap === this.ofCompleted || heap === this.ofFailed;
      const nowMs = heap === this.periods ? s.logTimeMs : s.servingMs;
      const max = !isRemembered ? Infinity : s.freeBytes === Infinity ? rememberedMax : rememberedMaxWithLowMemory;
      const countMax = forgetMax + (isRemembered ? Math.max(0, heap.size - rememberedMax) : 0);
      for (let count = 0; count < countMax && (heap.nextMs <= nowMs || heap.size > max);)
        count += this.visitFirst(heap, (lock) => (isRemembered ? this.remove(lock) : expire(s, this, lock)));
    }
  }

  /**
   * Passes about `countMax` of the idempotency keys that end before a time to `visit`, which must remove them or let them
   * end later. Returns true if there are more.
   */
  visitIdempotencyKeys(endMs: number, countMax: number, visit: (lock: number) => void): boolean {
    const heap = this.expiries;
    for (let count = 0; count < countMax && heap.nextMs < endMs;) count += this.visitFirst(heap, visit);
    return heap.nextMs < endMs;
  }

  /** Replicas can order the locks of one job and time differently, so these are handled together. Returns how many. */
  private visitFirst(heap: LockHeap, visit: (lock: number) => void): number {
    const { nextMs } = heap;
    let count = 0;
    for (const seq = this.seq(heap.next); heap.nextMs === nextMs && this.seq(heap.next) === seq; count++)
      visit(heap.next);
    return count;
  }

  /** Moves the ends of the unique periods after the clock was set. */
  movePeriods(ms: number): void {
    for (let lock = 0; lock < this.rows; lock++) {
      if (this.isFree(lock) || this.untilMs(lock) === 0 || this.heapOf(lock) !== this.periods) continue;
      this.touch(lock);
      this.setNum(lock, F.untilMs, Math.max(1, this.untilMs(lock) + ms));
    }
    this.periods.order();
  }

  remove(lock: number): void {
    this.touch(lock);
    this.count(lock, -1);
    this.heapOf(lock).remove(lock);
    if (this.hasDigest(lock)) {
      this.digests.remove(lock);
      this.countReference(this.nameRow(lock), -1);
    } else {
      this.index.remove(this.hashOfText(lock), lock);
      this.arena.free(this.textAddress(lock));
    }
    this.setInt(lock, I.key, 0);
    this.release(lock);
  }

  /** Returns the sequence number of the job that holds the lock. */
  seq(lock: number): number {
    return this.num(lock, F.seq);
  }
  job(lock: number): JobRef {
    return { seq: this.seq(lock), createdMs: this.createdMs(lock) };
  }
  createdMs(lock: number): number {
    return this.num(lock, F.createdMs);
  }
  /** Returns when the key becomes free, or 0 while its job is unfinished. */
  untilMs(lock: number): number {
    return this.num(lock, F.untilMs);
  }
  scope(lock: number): number {
    return this.hasDigest(lock) ? namespaceScope(this.namespace(lock)) : this.num(lock, F.scope);
  }
  /** Returns the number of the lock's namespace. */
  namespace(lock: number): number {
    return this.int(lock, I.namespaceAndMarks) & 0xffff;
  }
  marks(lock: number): number {
    return (this.int(lock, I.namespaceAndMarks) & ~digested) >>> 16;
  }
  has(lock: number, mark: Mark): boolean {
    return (this.marks(lock) & mark) !== 0;
  }
  /** Returns the memory that a lock is charged with, including its key and index entries. */
  bytesOf(lock: number): number {
    if (this.has(lock, Mark.remembered) || !this.isLock(lock)) return 0;
    return this.hasDigest(lock) ? digestedBytes : rowBytes + this.arena.size(this.textAddress(lock));
  }
  content(lock: number): number[] {
    const numbers = [this.seq(lock), this.createdMs(lock), this.untilMs(lock), this.scope(lock), this.marks(lock)];
    if (!this.hasDigest(lock)) return numbers;
    const name = this.arena.view(this.textAddress(this.nameRow(lock)));
    return [...numbers, ...digestFields.map((field) => this.int(lock, field) >>> 0), ...name];
  }
  textAddress(lock: number): number {
    return this.hasDigest(lock) ? 0 : this.int(lock, I.key) >>> 0;
  }
  setTextAddress(lock: number, address: number): void {
    this.touch(lock);
    this.setInt(lock, I.key, address | 0);
  }
  isFree(lock: number): boolean {
    return this.int(lock, I.key) === 0;
  }

  /** Reports whether a row is a lock, and neither free nor the name of a queue. */
  isLock(row: number): boolean {
    return !this.isFree(row) && this.scope(row) !== nameScope;
  }
  private hasDigest(lock: number): boolean {
    return (this.int(lock, I.namespaceAndMarks) & digested) !== 0;
  }
  private nameRow(lock: number): number {
    return this.int(lock, I.key) - 1;
  }

  /** Call it after restoring pages and texts. */
  restored(rows: number): void {
    this.finishRestore(rows, (lock) => this.isFree(lock));
    for (let lock = 0; lock < rows; lock++) {
      if (this.isFree(lock)) continue;
      if (this.hasDigest(lock)) this.digests.add(lock);
      else {
        this.arena.restoreLive(TextKind.feature, pagedTextOwner(this.slot, lock), this.textAddress(lock));
        this.index.add(this.hashOfText(lock), lock);
      }
      this.count(lock, 1);
      if (this.untilMs(lock) !== 0) this.heapOf(lock).addUnordered(lock);
    }
    for (const heap of this.heaps) heap.order();
  }

  /** Checks the heaps, and the references to names. */
  check(): void {
    for (const heap of this.heaps) heap.check();
    const references = new Map<number, number>();
    for (let row = 0; row < this.rows; row++) {
      if (this.isFree(row)) continue;
      if (!this.isLock(row)) references.set(row, (references.get(row) ?? 0) - this.seq(row));
      else if (this.hasDigest(row)) references.set(this.nameRow(row), (references.get(this.nameRow(row)) ?? 0) + 1);
    }
    for (const [row, surplus] of references) ensure(surplus === 0, `the name in row ${row} has miscounted its locks`);
  }

  freeRows(): number {
    return this.countFree((lock) => this.isFree(lock));
  }

  private heapOf(lock: number): LockHeap {
    if (!this.has(lock, Mark.remembered)) return this.scope(lock) < 0 ? this.expiries : this.periods;
    return this.has(lock, Mark.failed) ? this.ofFailed : this.ofCompleted;
  }

  private count(lock: number, by: 1 | -1): void {
    const bytes = by * this.bytesOf(lock);
    this.memory.add(this.namespace(lock), bytes);
    this.keyMemory.add(this.namespace(lock), bytes);
  }

  private hashOfDigest(namespace: number, lastWord: number): number {
    return hashMore(hashMore(this.seed, lastWord >>> 0), namespace);
  }

  private hashOfText(lock: number): number {
    const key = this.textAddress(lock);
    const at = this.arena.start(key);
    return this.hash(this.scope(lock), this.arena.memory(key), at, at + this.arena.length(key));
  }

  /** The hash leaves out the queue of an idempotency key, so that the key alone finds its locks. */
  private hash(scope: number, bytes: Uint8Array, start: number, end: number): number {
    let at = start;
    while (at < end && bytes[at] !== separator) at++;
    return hashMore(hashBytes(this.seed, bytes, start, at), scope);
  }
}

/** The scope of a lock is the serial of a queue, or this negative number for a whole namespace. */
function namespaceScope(namespace: number): number {
  return -1 - namespace;
}

/** One command asks for the same key several times. */
const latest = { key: Uint8Array.of(separator), digest: [0, 0, 0] };

function digestOf(key: Uint8Array): readonly number[] {
  if (!sameBytes(key, 0, key.length, latest.key, 0, latest.key.length)) {
    const hash = sha256(key);
    latest.key = new Uint8Array(key);
    latest.digest = [hash.readInt32LE(0), hash.readInt32LE(4), hash.readInt32LE(8)];
  }
  return latest.digest;
}

/** Starts with a byte that cannot occur in UTF-8, so it equals no key. It has seven bits in each further byte, and so no `separator`. */
function digestText(key: Uint8Array): Uint8Array {
  const text = new Uint8Array(1 + 3 * 4).fill(separator - 1);
  for (const [i, word] of digestOf(key).entries())
    for (let byte = 0; byte < 4; byte++) text[1 + 4 * i + byte] = (word >>> (8 * byte)) & 0x7f;
  return text;
}
