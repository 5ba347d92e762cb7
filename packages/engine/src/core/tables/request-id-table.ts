// Stores the responses to requests that have a request ID, so that a retried request is not executed twice.

import { limits, nodeRequestIdPrefix, sdkRequestIdPrefix } from "@corvo/protocol";
import { type Arena, TextKind } from "./arena.js";
import { encodeUtf8 } from "./bytes.js";
import { HashIndex, hashBytes, sameBytes } from "./hash-index.js";
import { Pages } from "./pages.js";

enum F {
  atMs = 0,
}
enum I {
  text = 2,
  /** `next` and `prev` link all entries in the order in which they were added. */
  next = 3,
  prev = 4,
  /** The next newer entry of the same share. */
  nextOwn = 5,
  keyBytes = 6,
  share = 7,
}

/** A key consists of the verb (one byte), the namespace (two bytes) and the request ID, which starts here. */
const idStart = 3;
/**
 * Nodes and SDKs generate an ID for every request, thousands per second. Each kind of generated ID has its own share of
 * the table, so that it cannot evict the IDs that applications chose and rely on for an hour.
 */
const generatedPrefixes = [nodeRequestIdPrefix, sdkRequestIdPrefix].map((prefix) => encodeUtf8(prefix));
/** A share's number is the namespace's number plus `kindOfId` times this constant. */
const sharesPerKind = 65_536;

/** The memory that an entry takes besides its text: its row, the text's header and its slot in the index. */
const entryOverheadBytes = 56;

/** The size of a request's hash. */
export const requestHashBytes = 16;

/** Returns 0 for an ID that an application chose, and a higher number for each kind of generated ID. */
function kindOfId(key: Uint8Array, keyBytes: number): number {
  for (let i = 0; i < generatedPrefixes.length; i++) {
    const prefix = generatedPrefixes[i];
    if (sameBytes(key, idStart, Math.min(keyBytes, idStart + prefix.length), prefix, 0, prefix.length)) return i + 1;
  }
  return 0;
}

/** The entries that one namespace has for one kind of ID. */
interface Share {
  oldest: number;
  newest: number;
  entries: number;
  bytes: number;
}

/**
 * Each entry's text consists of its key, the hash of the request and the response. An entry expires after
 * `limits.requestIdKeepMs` of serving time. When the table is full, it evicts the oldest entry of the largest share, so a
 * busy namespace cannot evict the IDs of other namespaces. A row whose `text` is 0 is free.
 */
export class RequestIdTable extends Pages {
  oldest = -1;
  newest = -1;
  private readonly index = new HashIndex();
  private scratch = new Uint8Array(4096);
  private textBytes = 0;
  private readonly shares = new Map<number, Share>();

  constructor(
    private readonly arena: Arena,
    private readonly seed: number,
    private readonly requestIdsMax: number = limits.requestIdsMax,
    private readonly textBytesMax: number = limits.requestIdBytesKept,
  ) {
    super(32, I.next);
  }

  override get bytes(): number {
    return super.bytes + this.index.bytes;
  }

  /** The memory of the entries, with their texts. */
  get chargedBytes(): number {
    return this.textBytes + this.used * entryOverheadBytes;
  }

  /** Returns the entry with this key, or -1. */
  find(key: Uint8Array, keyBytes: number): number {
    const hash = hashBytes(this.seed, key, 0, keyBytes);
    for (let entry = this.index.first(hash); entry !== -1; entry = this.index.next()) {
      const text = this.text(entry);
      const at = this.arena.start(text);
      if (sameBytes(this.arena.memory(text), at, at + this.keyBytes(entry), key, 0, keyBytes)) return entry;
    }
    return -1;
  }

  /** Reports whether an entry was stored for a request with this hash. */
  sameHash(entry: number, hash: Uint8Array, start: number, bytes = requestHashBytes): boolean {
    const text = this.text(entry);
    const at = this.arena.start(text) + this.keyBytes(entry);
    return sameBytes(this.arena.memory(text), at, at + bytes, hash, start, start + bytes);
  }

  /** Returns the stored response, which is valid until the table changes. */
  response(entry: number): Uint8Array<ArrayBuffer> {
    return this.arena.view(this.text(entry)).subarray(this.keyBytes(entry) + requestHashBytes);
  }

  /** Returns the verb of the command that an entry was stored for. */
  verb(entry: number): number {
    const text = this.text(entry);
    return this.arena.memory(text)[this.arena.start(text)];
  }

  replaceResponse(entry: number, response: Uint8Array): void {
    const old = this.text(entry);
    const text = Buffer.concat([this.arena.view(old).subarray(0, this.keyBytes(entry) + requestHashBytes), response]);
    const addedBytes = text.length - this.arena.length(old);
    this.textBytes += addedBytes;
    this.shares.get(this.int(entry, I.share))!.bytes += addedBytes;
    this.touch(entry);
    this.arena.free(old);
    this.setInt(entry, I.text, this.arena.put(TextKind.remembered, entry, text, 0, text.length) | 0);
  }

  add(
    namespace: number,
    key: Uint8Array,
    keyBytes: number,
    hash: Uint8Array,
    hashStart: number,
    answer: Uint8Array,
    answerStart: number,
    answerEnd: number,
    atMs: number,
  ): void {
    const bytes = keyBytes + requestHashBytes + answerEnd - answerStart;
    const isFull = (): boolean => this.used >= this.requestIdsMax || this.textBytes + bytes > this.textBytesMax;
    while (this.oldest !== -1 && isFull()) this.forgetEntry(this.largestShare().oldest);
    if (this.scratch.length < bytes) this.scratch = new Uint8Array(bytes * 2);
    this.scratch.set(key.subarray(0, keyBytes));
    this.scratch.set(hash.subarray(hashStart, hashStart + requestHashBytes), keyBytes);
    this.scratch.set(answer.subarray(answerStart, answerEnd), keyBytes + requestHashBytes);
    const entry = this.allocate();
    this.setNum(entry, F.atMs, atMs);
    this.setInt(entry, I.keyBytes, keyBytes);
    this.setInt(entry, I.share, namespace + kindOfId(key, keyBytes) * sharesPerKind);
    this.setInt(entry, I.text, this.arena.put(TextKind.remembered, entry, this.scratch, 0, bytes) | 0);
    this.append(entry);
    this.index.add(hashBytes(this.seed, key, 0, keyBytes), entry);
  }

  private append(entry: number): void {
    this.setInt(entry, I.next, -1);
    this.setInt(entry, I.prev, this.newest);
    this.setInt(entry, I.nextOwn, -1);
    this.link(this.newest, I.next, entry);
    if (this.newest === -1) this.oldest = entry;
    this.newest = entry;
    this.link(this.shares.get(this.int(entry, I.share))?.newest ?? -1, I.nextOwn, entry);
    this.count(entry);
  }

  private link(entry: number, field: number, to: number): void {
    if (entry === -1) return;
    this.touch(entry);
    this.setInt(entry, field, to);
  }

  /** Adds the newest entry to the totals of its share. */
  private count(entry: number): void {
    const number = this.int(entry, I.share);
    const bytes = this.arena.length(this.text(entry));
    this.textBytes += bytes;
    const share = this.shares.get(number);
    if (share === undefined) {
      this.shares.set(number, { oldest: entry, newest: entry, entries: 1, bytes });
      return;
    }
    share.newest = entry;
    share.entries++;
    share.bytes += bytes;
  }

  /** Returns the share that uses most of the table. The lower number wins a tie, so that all replicas agree. */
  private largestShare(): Share {
    const sizeOf = ({ entries, bytes }: Share): number =>
      Math.max(entries / this.requestIdsMax, bytes / this.textBytesMax);
    let largest = -1;
    let most = -1;
    for (const [number, share] of this.shares) {
      const size = sizeOf(share);
      if (size < most || (size === most && number > largest)) continue;
      largest = number;
      most = size;
    }
    return this.shares.get(largest)!;
  }

  /** Removes up to `max` expired entries. */
  forget(nowMs: number, max: number): void {
    for (let i = 0; i < max && this.oldest !== -1 && this.atMs(this.oldest) + limits.requestIdKeepMs < nowMs; i++)
      this.forgetEntry(this.oldest);
  }

  /** Evicts up to `max` entries early, until the table takes at most `bytesMax`. */
  shrinkTo(bytesMax: number, max: number): void {
    for (let i = 0; i < max && this.chargedBytes > bytesMax; i++) this.forgetEntry(this.largestShare().oldest);
  }

  /** Removes the entries of the namespaces that `isKept` rejects. */
  keepOnly(isKept: (namespace: number) => boolean): void {
    for (const [number, share] of this.shares)
      if (!isKept(number % sharesPerKind)) while (share.entries > 0) this.forgetEntry(share.oldest);
  }

  /** Removes an entry, which must be the oldest of its share. */
  private forgetEntry(entry: number): void {
    const text = this.text(entry);
    const at = this.arena.start(text);
    this.index.remove(hashBytes(this.seed, this.arena.memory(text), at, at + this.keyBytes(entry)), entry);
    const bytes = this.arena.length(text);
    this.arena.free(text);
    this.textBytes -= bytes;
    const number = this.int(entry, I.share);
    const share = this.shares.get(number)!;
    share.oldest = this.int(entry, I.nextOwn);
    share.entries--;
    share.bytes -= bytes;
    if (share.entries === 0) this.shares.delete(number);
    const next = this.int(entry, I.next);
    const prev = this.int(entry, I.prev);
    if (prev === -1) this.oldest = next;
    if (next === -1) this.newest = prev;
    this.link(prev, I.next, next);
    this.link(next, I.prev, prev);
    this.touch(entry);
    this.setInt(entry, I.text, 0);
    this.release(entry);
  }

  /** The serving time at which an entry was added. */
  atMs(entry: number): number {
    return this.num(entry, F.atMs);
  }
  text(entry: number): number {
    return this.int(entry, I.text) >>> 0;
  }
  keyBytes(entry: number): number {
    return this.int(entry, I.keyBytes);
  }
  following(entry: number): number {
    return this.int(entry, I.next);
  }
  moveText(entry: number, address: number): void {
    this.touch(entry);
    this.setInt(entry, I.text, address | 0);
  }

  /** Rebuilds the index and the shares after the pages and texts of a snapshot were loaded. */
  restored(rows: number, oldest: number): void {
    this.finishRestore(rows, (entry) => this.text(entry) === 0);
    this.oldest = oldest;
    for (let entry = oldest; entry !== -1; entry = this.int(entry, I.next)) {
      const text = this.text(entry);
      this.arena.restoreLive(TextKind.remembered, entry, text);
      this.count(entry);
      const at = this.arena.start(text);
      this.index.add(hashBytes(this.seed, this.arena.memory(text), at, at + this.keyBytes(entry)), entry);
      this.newest = entry;
    }
  }

  freeRows(): number {
    return this.countFree((entry) => this.text(entry) === 0);
  }
}
