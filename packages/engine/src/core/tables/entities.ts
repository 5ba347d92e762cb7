// The storage behind `defineTable`. The rows of all feature tables share this one table, which gives them snapshots,
// hashing, timers and memory accounting. A row is called an entity here, and its table is called its kind.

import { type Arena, TextKind } from "./arena.js";
import { noBytes } from "./bytes.js";
import { hashBytes, hashMore, KeyIndex, sameBytes } from "./hash-index.js";
import { ensure } from "./invariant.js";
import type { NamespaceMemory } from "./namespace-memory.js";
import { Pages } from "./pages.js";
import type { RollingHash } from "./rolling-hash.js";
import { SequenceIndex } from "./sequence-index.js";
import { TimerHeap } from "./timer-heap.js";

export const entityKindsMax = 256;
/** The owner of rows that apply to all namespaces, such as server-wide webhooks. */
export const wholeServer = 65_535;

enum F {
  dueMs = 8,
  serial = 9,
}
enum I {
  key = 20,
  text = 21,
  timer = 22,
  next = 23,
  prev = 24,
  /** The first of the four integer columns that features can use. */
  free = 25,
}
const kindAt = 116;
const flagAt = 117;
/** The namespace's number is stored in two bytes at this offset. */
const namespaceAt = 118;

/** The namespace under which rows of tables with `owner: "server"` are stored. */
export const noNamespace = 0;

/** The memory of a row, including its entries in the indexes. */
const rowBytes = 160;

/** Identifies each kind of change in the state hash. */
const Change = { added: 112, removed: 113, text: 114, number: 115, integer: 116, flag: 117, due: 118 } as const;

/**
 * An entity has a kind, a key, a value (its text), eight doubles, four integers, eight flags and a timer. All changes
 * go through the setters, which preserve data for snapshots and update the state hash. The entities of each kind form a
 * linked list in the order of their serials. A row whose `kind` is 0 is free.
 */
export class EntityTable extends Pages {
  /** The entities that have a timer, ordered by time and then by serial. */
  readonly due = new TimerHeap(this, I.timer);
  /** The same for the `servingKinds`, whose timers are in serving time. */
  readonly servingDue = new TimerHeap(this, I.timer);
  /** The serial of the newest entity. Serials increase in steps of `serialStep`. */
  lastSerial: number;
  private readonly index = new KeyIndex(this);
  private readonly heads = new Int32Array(entityKindsMax).fill(-1);
  private readonly tails = new Int32Array(entityKindsMax).fill(-1);

  private readonly bySerials = new SequenceIndex();
  private readonly bits = new Float64Array(1);
  private readonly halves = new Int32Array(this.bits.buffer);

  constructor(
    private readonly arena: Arena,
    private readonly seed: number,
    private readonly hash: RollingHash,
    readonly counts: EntityCounts,
    serialOffset: number,
    private readonly serialStep: number,
    private readonly servingKinds: ReadonlySet<number>,
  ) {
    super(120, I.next);
    this.lastSerial = serialOffset;
  }

  /** The serial that the next entity will get. Features build IDs from it. */
  get nextSerial(): number {
    return this.lastSerial + this.serialStep;
  }

  override get bytes(): number {
    return super.bytes + this.index.bytes + this.due.bytes + this.servingDue.bytes + this.bySerials.bytes;
  }

  /** Adds an entity whose columns are 0, and returns its row. Several entities can have the same key. */
  add(
    kind: number,
    namespace: number,
    key: Uint8Array,
    keyStart: number,
    keyEnd: number,
    text: Uint8Array,
    textStart: number,
    textEnd: number,
  ): number {
    ensure(kind > 0 && kind < entityKindsMax, `unknown kind ${kind} of entities`);
    const row = this.allocate();
    const serial = (this.lastSerial += this.serialStep);
    for (let i = 0; i < 10; i++) super.setNum(row, i, 0);
    for (let i = 0; i < 4; i++) this.setInt(row, I.free + i, 0);
    super.setNum(row, F.serial, serial);
    this.setInt(row, I.timer, 0);
    this.setByte(row, kindAt, kind);
    this.setByte(row, flagAt, 0);
    this.setByte(row, namespaceAt, namespace & 255);
    this.setByte(row, namespaceAt + 1, namespace >>> 8);
    this.setInt(
      row,
      I.key,
      keyEnd === keyStart ? 0 : this.arena.put(TextKind.feature, ownerOfKey(row), key, keyStart, keyEnd) | 0,
    );
    this.setInt(
      row,
      I.text,
      textEnd === textStart ? 0 : this.arena.put(TextKind.feature, ownerOfText(row), text, textStart, textEnd) | 0,
    );
    this.join(kind, this.tails[kind], row);
    this.join(kind, row, -1);
    this.counts.add(kind, this.namespace(row), 1, this.bytesOf(row));
    const hash = this.hashOf(kind, namespace, key, keyStart, keyEnd);
    this.index.add(hash, row, this.oldest(hash, kind, namespace, key, keyStart, keyEnd));
    this.bySerials.set(serial, row);
    this.hash.mix(
      Change.added,
      serial * 64 + kind,
      hashBytes(hashBytes(kind + namespace * 64, key, keyStart, keyEnd), text, textStart, textEnd),
    );
    return row;
  }

  /** Links two rows in the list of a kind. Pass -1 for the start or the end of the list. */
  private join(kind: number, prev: number, next: number): void {
    if (prev === -1) this.heads[kind] = next;
    else {
      this.touch(prev);
      this.setInt(prev, I.next, next);
    }
    if (next === -1) this.tails[kind] = prev;
    else {
      this.touch(next);
      this.setInt(next, I.prev, prev);
    }
  }

  remove(row: number): void {
    const kind = this.kind(row);
    ensure(kind !== 0, `entity row ${row} is free`);
    this.touch(row);
    this.timersOf(row).remove(row);
    this.counts.add(kind, this.namespace(row), -1, this.bytesOf(row));
    const key = this.keyAddress(row);
    this.index.remove(this.withKey(row, this.hashOf), row);
    if (key !== 0) this.arena.free(key);
    const text = this.textAddress(row);
    if (text !== 0) this.arena.free(text);
    this.join(kind, this.preceding(row), this.following(row));
    this.bySerials.remove(this.serial(row));
    this.hash.mix(Change.removed, this.serial(row), kind);
    this.setByte(row, kindAt, 0);
    this.setInt(row, I.key, 0);
    this.setInt(row, I.text, 0);
    this.release(row);
  }

  /** Returns the oldest entity with this kind, namespace and key, or -1. */
  find(kind: number, namespace: number, key: Uint8Array, start: number, end: number): number {
    return this.oldest(this.hashOf(kind, namespace, key, start, end), kind, namespace, key, start, end);
  }

  /** Returns all entities with this kind, namespace and key, oldest first. */
  all(kind: number, namespace: number, key: Uint8Array, start: number, end: number): number[] {
    return this.index.ring(this.find(kind, namespace, key, start, end));
  }

  private oldest(hash: number, kind: number, namespace: number, key: Uint8Array, start: number, end: number): number {
    let row = this.index.first(hash);
    while (row !== -1 && !this.is(row, kind, namespace, key, start, end)) row = this.index.next();
    return row;
  }

  private is(row: number, kind: number, namespace: number, key: Uint8Array, start: number, end: number): boolean {
    if (this.kind(row) !== kind || this.namespace(row) !== namespace) return false;
    const address = this.keyAddress(row);
    if (address === 0) return start === end;
    const at = this.arena.start(address);
    return sameBytes(this.arena.memory(address), at, at + this.arena.length(address), key, start, end);
  }

  private hashOf(kind: number, namespace: number, key: Uint8Array, start: number, end: number): number {
    return hashMore(hashBytes(this.seed, key, start, end), kind + namespace * entityKindsMax);
  }

  /**
   * Returns the entity with this serial, or -1. It checks the kind, because callers can send the serial of any entity.
   */
  bySerial(kind: number, serial: number): number {
    const row = this.bySerials.get(serial);
    return row !== -1 && this.kind(row) === kind ? row : -1;
  }

  /** Returns the oldest entity of a kind, or -1. Use `following` to iterate over the others. */
  first(kind: number): number {
    return this.heads[kind];
  }
  following(row: number): number {
    return this.int(row, I.next);
  }
  last(kind: number): number {
    return this.tails[kind];
  }
  preceding(row: number): number {
    return this.int(row, I.prev);
  }
  count(kind: number): number {
    return this.counts.of(kind);
  }

  kind(row: number): number {
    return this.byte(row, kindAt);
  }
  /** Returns the number of the entity's namespace. */
  namespace(row: number): number {
    return this.byte(row, namespaceAt) | (this.byte(row, namespaceAt + 1) << 8);
  }
  /** Returns the number that identifies the entity. Unlike its row, a serial is never reused. */
  serial(row: number): number {
    return this.num(row, F.serial);
  }

  /** Returns a copy of the entity's key. */
  keyOf(row: number): Uint8Array {
    const address = this.keyAddress(row);
    return address === 0 ? noBytes : this.arena.view(address).slice();
  }
  /** Returns a copy of the entity's value. */
  textOf(row: number): Uint8Array {
    const address = this.textAddress(row);
    return address === 0 ? noBytes : this.arena.view(address).slice();
  }
  /** Returns the buffer that contains the entity's value. It is valid until a text is added or freed. */
  textMemory(row: number): Uint8Array {
    const address = this.textAddress(row);
    return address === 0 ? noBytes : this.arena.memory(address);
  }
  textStart(row: number): number {
    const address = this.textAddress(row);
    return address === 0 ? 0 : this.arena.start(address);
  }
  textEnd(row: number): number {
    const address = this.textAddress(row);
    return address === 0 ? 0 : this.arena.start(address) + this.arena.length(address);
  }
  setText(row: number, text: Uint8Array, start: number, end: number): void {
    this.touch(row);
    const old = this.textAddress(row);
    const before = this.bytesOf(row);
    const address = start === end ? 0 : this.arena.put(TextKind.feature, ownerOfText(row), text, start, end);
    this.setInt(row, I.text, address | 0);
    if (old !== 0) this.arena.free(old);
    this.counts.resize(this.kind(row), this.namespace(row), this.bytesOf(row) - before);
    this.hash.mix(Change.text, this.serial(row), hashBytes(0, text, start, end));
  }

  /** Sets one of the eight doubles. Read it with `num(row, i)`. */
  override setNum(row: number, i: number, value: number): void {
    this.touch(row);
    super.setNum(row, i, value);
    this.bits[0] = value;
    this.hash.mix(
      Change.number + i * 128,
      this.serial(row),
      (this.halves[0] >>> 0) + (this.halves[1] & 0x1fffff) * 4294967296,
    );
    this.hash.mix(Change.number, 0, this.halves[1] >>> 21);
  }
  /** Returns one of the four integers. */
  int4(row: number, i: number): number {
    return this.int(row, I.free + i);
  }
  setInt4(row: number, i: number, value: number): void {
    this.touch(row);
    this.setInt(row, I.free + i, value);
    this.hash.mix(Change.integer + i * 128, this.serial(row), value >>> 0);
  }
  flag(row: number): number {
    return this.byte(row, flagAt);
  }
  setFlag(row: number, value: number): void {
    this.touch(row);
    this.setByte(row, flagAt, value);
    this.hash.mix(Change.flag, this.serial(row), value);
  }

  /** Returns when the entity's timer fires in Unix milliseconds, or 0 if it has no timer. */
  dueMs(row: number): number {
    return this.num(row, F.dueMs);
  }
  timersOf(row: number): TimerHeap {
    return this.servingKinds.has(this.kind(row)) ? this.servingDue : this.due;
  }
  /** Sets the timer. Pass 0 to cancel it. */
  setDue(row: number, ms: number): void {
    this.touch(row);
    this.timersOf(row).remove(row);
    super.setNum(row, F.dueMs, ms);
    if (ms !== 0) this.timersOf(row).add(row, ms, this.serial(row));
    this.hash.mix(Change.due, this.serial(row), ms);
  }

  /** Returns the memory that an entity takes, including its key, value and index entries. */
  bytesOf(row: number): number {
    return rowBytes + this.arena.size(this.keyAddress(row)) + this.arena.size(this.textAddress(row));
  }

  keyAddress(row: number): number {
    return this.int(row, I.key) >>> 0;
  }
  textAddress(row: number): number {
    return this.int(row, I.text) >>> 0;
  }
  private withKey(row: number, use: EntityTable["find"]): number {
    const address = this.keyAddress(row);
    const at = address === 0 ? 0 : this.arena.start(address);
    const bytes = address === 0 ? noBytes : this.arena.memory(address);
    const end = address === 0 ? 0 : at + this.arena.length(address);
    return use.call(this, this.kind(row), this.namespace(row), bytes, at, end);
  }

  /** Implements `TextOwners.holds`. Entities use negative owners, because paged tables use the others. */
  holds(owner: number, address: number): boolean {
    const row = -1 - owner;
    if (row >>> 1 >= this.rows || this.kind(row >>> 1) === 0) return false;
    return ((row & 1) === 0 ? this.keyAddress(row >>> 1) : this.textAddress(row >>> 1)) === address;
  }
  moved(owner: number, address: number): void {
    const row = -1 - owner;
    this.touch(row >>> 1);
    this.setInt(row >>> 1, (row & 1) === 0 ? I.key : I.text, address | 0);
  }

  /** Rebuilds the indexes and timers after the pages and texts of a snapshot were loaded. */
  restored(rows: number, lastSerial: number): void {
    this.lastSerial = lastSerial;
    if (rows === 0) return;
    this.finishRestore(rows, (row) => this.kind(row) === 0);
    const sharing: number[] = [];
    for (let row = 0; row < rows; row++) {
      const kind = this.kind(row);
      if (kind === 0) continue;
      if (this.keyAddress(row) !== 0) this.arena.restoreLive(TextKind.feature, ownerOfKey(row), this.keyAddress(row));
      if (this.textAddress(row) !== 0)
        this.arena.restoreLive(TextKind.feature, ownerOfText(row), this.textAddress(row));
      if (this.withKey(row, this.find) === -1) this.index.add(this.withKey(row, this.hashOf), row, -1);
      else sharing.push(row);
      this.bySerials.set(this.serial(row), row);
      this.counts.add(kind, this.namespace(row), 1, this.bytesOf(row));
      if (this.int(row, I.prev) === -1) this.heads[kind] = row;
      if (this.int(row, I.next) === -1) this.tails[kind] = row;
      if (this.dueMs(row) !== 0) this.timersOf(row).addUnordered(row, this.dueMs(row), this.serial(row));
    }
    for (const row of sharing.sort((a, b) => this.serial(a) - this.serial(b)))
      this.index.add(this.withKey(row, this.hashOf), row, this.withKey(row, this.find));
    this.due.order();
    this.servingDue.order();
  }

  freeRows(): number {
    return this.countFree((row) => this.kind(row) === 0);
  }
}

function ownerOfKey(row: number): number {
  return -1 - row * 2;
}
function ownerOfText(row: number): number {
  return -2 - row * 2;
}

/** Counts entities by kind and namespace, and charges their memory to their namespaces. */
export class EntityCounts {
  private readonly all = new Int32Array(entityKindsMax);
  private readonly byNamespace = new Map<number, number>();
  /** For some kinds, a second account to which their memory is charged. */
  readonly parts = new Array<NamespaceMemory | undefined>(entityKindsMax).fill(undefined);

  constructor(
    private readonly memory: NamespaceMemory,
    /** The kinds whose memory is charged. */
    private readonly meteredKinds: ReadonlySet<number>,
  ) {}

  /** Counts an entity that was added (`by` is 1) or is about to be removed (-1). */
  add(kind: number, namespace: number, by: 1 | -1, bytes: number): void {
    this.all[kind] += by;
    const owner = kind + namespace * entityKindsMax;
    const count = (this.byNamespace.get(owner) ?? 0) + by;
    if (count === 0) this.byNamespace.delete(owner);
    else this.byNamespace.set(owner, count);
    this.resize(kind, namespace, by * bytes);
  }

  resize(kind: number, namespace: number, growthBytes: number): void {
    if (this.meteredKinds.has(kind)) this.memory.add(namespace, growthBytes);
    this.parts[kind]?.add(namespace, growthBytes);
  }

  of(kind: number): number {
    return this.all[kind];
  }

  /** Returns how many entities a namespace has, and how many all namespaces except `default` have in total. */
  share(kind: number, namespace: number): { own: number; ofOthers: number } {
    const count = (owner: number): number => this.byNamespace.get(kind + owner * entityKindsMax) ?? 0;
    return { own: count(namespace), ofOthers: this.all[kind] - count(0) - count(wholeServer) };
  }
}

/** Checks the lists, indexes and timers of all entities, or throws `InvariantBroken`. */
export function checkEntities(e: EntityTable): void {
  let listed = 0;
  // Look up each key only once, because thousands of rows can share a key.
  const found = new Uint8Array(e.rows);
  for (let kind = 1; kind < entityKindsMax; kind++) {
    let before = -1;
    let count = 0;
    for (let row = e.first(kind); row !== -1; row = e.following(row)) {
      ensure(
        e.kind(row) === kind && e.preceding(row) === before,
        `entity row ${row} is in the wrong list or has the wrong neighbour`,
      );
      ensure(before === -1 || e.serial(before) < e.serial(row), `entity row ${row} is older than the one before it`);
      ensure(e.bySerial(kind, e.serial(row)) === row, `entity row ${row} is not found by its serial`);
      if (found[row] === 0) {
        const key = e.keyOf(row);
        for (const one of e.all(kind, e.namespace(row), key, 0, key.length)) found[one] = 1;
      }
      ensure(found[row] === 1, `entity row ${row} is not found by its key`);
      ensure(e.timersOf(row).has(row) === (e.dueMs(row) !== 0), `entity row ${row} has the wrong timer`);
      before = row;
      count++;
    }
    ensure(
      e.last(kind) === before && e.count(kind) === count,
      `kind ${kind}: ${count} entities, ${e.count(kind)} counted`,
    );
    listed += count;
  }
  ensure(listed === e.used && e.freeRows() + e.used === e.rows, `${e.used} entities, ${listed} in lists`);
  for (const timers of [e.due, e.servingDue]) timers.check("entities", (row) => e.dueMs(row));
}
