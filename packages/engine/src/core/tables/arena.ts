// Storage for byte strings of any length, such as payloads, outside the garbage-collected heap. The engine calls such a
// byte string a text. Table rows refer to texts by address.

import { ensure, InvariantBroken } from "./invariant.js";

/** The size of a normal segment. A text that is larger than half of this gets a segment of its own. */
export const segmentBytes = 2 * 1024 * 1024;
const offsetBits = 18;
const offsetMask = (1 << offsetBits) - 1;
const segmentsMax = 1 << (32 - offsetBits);
/**
 * New jobs are rejected once this fraction of the segments is in use. The rest is kept for results, failures and chain
 * steps.
 */
const fullShare = 0.75;
/** The most bytes of texts with which an engine accepts new jobs, however much memory the machine has. */
export const textBytesMax = segmentsMax * fullShare * segmentBytes;
const headerBytes = 8;
/** Replaces the owner in the header of a text that was freed, so that snapshots can leave the text out. */
const noOwner = -(2 ** 31);
/** This many empty segments are kept for reuse. */
const sparesMax = 8;
/** A full segment is compacted when less than this fraction of it is still in use. */
const sparseShare = 0.5;
/**
 * When memory is low, segments are compacted earlier, and `movedPerByteWhenShort` bytes are moved for each new byte.
 */
const sparseShareWhenShort = 0.8;
const movedPerByteWhenShort = 5;

/** What a text contains. The kind also says in which table the owner of the text is a row. */
export const TextKind = {
  /** A job's `EnqueueRequest`. */
  request: 0,
  /** A job's `JobDocument`. */
  document: 1,
  /** A feature's data. A negative owner refers to an entity, and `PagedTable` describes the other owners. */
  feature: 2,
  /** A request ID with the request's hash and response. */
  remembered: 3,
} as const;

class Segment {
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** A view of the same memory for reading headers. A header has two words: the owner, and `length * 4 + kind`. */
  readonly words: Int32Array<ArrayBuffer>;
  /** The offset at which the next text will be stored. */
  used = 0;
  /** The total size of the texts that have not been freed, including their headers. */
  live = 0;
  sealed = false;
  sparse = false;
  /** Whether a snapshot is reading the segment, so that it must not be overwritten. */
  held = false;
  /** The headers of the texts that were freed while the segment was held. The snapshot still needs those texts. */
  freedWhileHeld: number[] = [];
  constructor(
    readonly number: number,
    bytes: number,
    buffer = new ArrayBuffer(bytes),
  ) {
    this.bytes = new Uint8Array(buffer);
    this.words = new Int32Array(buffer);
  }
}

/** Lets the arena update a row when compaction moves the row's text. */
export interface TextOwners {
  /** Reports whether the owner still refers to the text at this address. */
  holds(kind: number, owner: number, address: number): boolean;
  moved(kind: number, owner: number, address: number): void;
}

/**
 * Appends texts to segments, and frees a segment when its last text is freed. Segments that are mostly empty are
 * compacted a little at a time, so that a few old jobs cannot pin a lot of memory.
 *
 * An address is a 32-bit number made of the segment's number and an offset in units of 8 bytes. The address 0 means "no
 * text". Addresses differ between nodes, so they must never be hashed.
 */
export class Arena {
  private readonly segments: (Segment | undefined)[] = [undefined];
  private readonly freeNumbers: number[] = [];
  private readonly spares: ArrayBuffer[] = [];
  private open: Segment | undefined;
  private sparse: Segment[] = [];
  private victim: Segment | undefined;
  private victimAt = 0;
  private holding = false;
  /** The size of the texts that were added since the last `compact`. */
  addedBytes = 0;
  /** The memory of all segments. */
  bytes = 0;
  /** The total size of the texts that have not been freed, including their headers. */
  liveBytes = 0;

  /** Tests can lower `segmentsAllowed` to fill the arena quickly. */
  constructor(private readonly segmentsAllowed = segmentsMax) {}

  /** The memory of the segments, except for the gaps in the one that is being filled and the one that is being emptied. */
  get takenBytes(): number {
    return Math.max(this.liveBytes, this.bytes - 2 * segmentBytes);
  }

  /** The memory that is left for new jobs. No jobs may be added when it is 0 or less. */
  get freeBytes(): number {
    return (this.segmentsAllowed * fullShare - (this.segments.length - this.freeNumbers.length)) * segmentBytes;
  }

  /** Stores a copy of `source[start, end)` and returns its address. */
  put(kind: number, owner: number, source: Uint8Array, start: number, end: number): number {
    const length = end - start;
    const size = (headerBytes + length + 7) & ~7;
    const segment = size > segmentBytes / 2 ? this.addSegment(size) : this.room(size);
    const at = segment.used;
    segment.used += size;
    segment.live += size;
    this.liveBytes += size;
    this.addedBytes += size;
    if (size > segmentBytes / 2) segment.sealed = true;
    segment.words[at >>> 2] = owner;
    segment.words[(at >>> 2) + 1] = length * 4 + kind;
    const bytes = segment.bytes;
    let to = at + headerBytes;
    if (length <= 32) for (let from = start; from < end; from++) bytes[to++] = source[from];
    else bytes.set(source.subarray(start, end), to);
    return ((segment.number << offsetBits) | (at >>> 3)) >>> 0;
  }

  /**
   * Returns the buffer that contains a text, which has `length(address)` bytes from `start(address)`. The result is
   * valid until a text is added or freed.
   */
  memory(address: number): Uint8Array<ArrayBuffer> {
    return this.segments[address >>> offsetBits]!.bytes;
  }

  start(address: number): number {
    return ((address & offsetMask) << 3) + headerBytes;
  }

  length(address: number): number {
    return this.segments[address >>> offsetBits]!.words[((address & offsetMask) << 1) + 1] >>> 2;
  }

  /** Returns the memory that a text takes, including its header. The address 0 takes none. */
  size(address: number): number {
    return address === 0 ? 0 : (headerBytes + this.length(address) + 7) & ~7;
  }

  view(address: number): Uint8Array<ArrayBuffer> {
    const start = this.start(address);
    return this.memory(address).subarray(start, start + this.length(address));
  }

  free(address: number): void {
    const segment = this.segments[address >>> offsetBits];
    if (segment === undefined) throw new InvariantBroken(`no text at address ${address}`);
    const size = (headerBytes + (segment.words[((address & offsetMask) << 1) + 1] >>> 2) + 7) & ~7;
    segment.live -= size;
    this.liveBytes -= size;
    if (segment.live < 0) throw new InvariantBroken(`segment ${segment.number} lost more texts than it contained`);
    if (segment.held) segment.freedWhileHeld.push((address & offsetMask) << 1);
    else segment.words[(address & offsetMask) << 1] = noOwner;
    if (!segment.sealed) return;
    if (segment.live === 0) this.drop(segment);
    else if (!segment.sparse && segment.live < segment.used * sparseShare) this.markSparse(segment);
  }

  private room(size: number): Segment {
    let segment = this.open;
    if (segment !== undefined && segment.live === 0 && !segment.held) segment.used = 0;
    if (segment !== undefined && segment.used + size <= segmentBytes) return segment;
    if (segment !== undefined) this.seal(segment);
    segment = this.addSegment(segmentBytes);
    this.open = segment;
    return segment;
  }

  private seal(segment: Segment): void {
    segment.sealed = true;
    this.open = undefined;
    if (segment.live === 0) this.drop(segment);
    else if (segment.live < segment.used * sparseShare) this.markSparse(segment);
  }

  private addSegment(bytes: number): Segment {
    const number = this.freeNumbers.pop() ?? this.segments.length;
    if (number >= this.segmentsAllowed) throw new InvariantBroken("the arena is full");
    const segment = new Segment(number, bytes, bytes === segmentBytes ? this.spares.pop() : undefined);
    this.segments[number] = segment;
    this.bytes += bytes;
    return segment;
  }

  private drop(segment: Segment): void {
    this.segments[segment.number] = undefined;
    this.freeNumbers.push(segment.number);
    this.bytes -= segment.bytes.length;
    if (segment === this.victim) this.victim = undefined;
    if (!segment.held && segment.bytes.length === segmentBytes && this.spares.length < sparesMax)
      this.spares.push(segment.bytes.buffer);
  }

  private markSparse(segment: Segment): void {
    segment.sparse = true;
    this.sparse.push(segment);
  }

  /**
   * Moves up to `budgetBytes` of texts out of sparse segments. When memory is low, it moves more, so that fragmentation
   * cannot grow faster than it is removed. It does nothing while a snapshot is being written.
   */
  compact(owners: TextOwners, budgetBytes: number, isShort = false): void {
    const budget = isShort ? Math.max(budgetBytes, this.addedBytes * movedPerByteWhenShort) : budgetBytes;
    if (!this.holding && (isShort || this.victim !== undefined || this.sparse.length > 0))
      this.moveTexts(owners, budget, isShort);
    this.addedBytes = 0;
  }

  private moveTexts(owners: TextOwners, budgetBytes: number, isShort: boolean): void {
    let budget = budgetBytes;
    while (budget > 0) {
      const victim = this.victim ?? this.nextVictim() ?? (isShort ? this.emptiest() : undefined);
      if (victim === undefined) return;
      if (this.victimAt >= victim.used)
        throw new InvariantBroken(`segment ${victim.number} has ${victim.live} live bytes without an owner`);
      const at = this.victimAt;
      const owner = victim.words[at >>> 2];
      const lengthAndKind = victim.words[(at >>> 2) + 1];
      const length = lengthAndKind >>> 2;
      const kind = lengthAndKind & 3;
      const size = (headerBytes + length + 7) & ~7;
      const address = ((victim.number << offsetBits) | (at >>> 3)) >>> 0;
      this.victimAt += size;
      budget -= 64;
      if (owner === noOwner || !owners.holds(kind, owner, address)) continue;
      budget -= size;
      owners.moved(kind, owner, this.put(kind, owner, victim.bytes, at + headerBytes, at + headerBytes + length));
      this.free(address);
    }
  }

  /** Returns the emptiest segment, or undefined if compacting would gain little. */
  private emptiest(): Segment | undefined {
    if (this.liveBytes >= this.bytes * sparseShareWhenShort) return undefined;
    let found: Segment | undefined;
    let least = sparseShareWhenShort;
    for (const segment of this.segments) {
      if (segment === undefined || !segment.sealed || segment.live >= segment.used * least) continue;
      found = segment;
      least = segment.live / segment.used;
    }
    if (found === undefined) return undefined;
    found.sparse = true;
    this.victim = found;
    this.victimAt = 0;
    return found;
  }

  private nextVictim(): Segment | undefined {
    for (;;) {
      const segment = this.sparse.pop();
      if (segment === undefined) return undefined;
      if (this.segments[segment.number] !== segment) continue;
      this.victim = segment;
      this.victimAt = 0;
      return segment;
    }
  }

  /** Returns the current segments for a snapshot. They are not overwritten until `end` is called. */
  cut(): ArenaCut {
    ensure(!this.holding, "two cuts of the arena at the same time");
    this.holding = true;
    const segments = this.segments.filter((segment) => segment !== undefined && segment.used > 0) as Segment[];
    for (const segment of segments) segment.held = true;
    return {
      parts: segments.map((segment) => new SegmentCut(segment)),
      end: () => {
        this.holding = false;
        for (const segment of segments) {
          segment.held = false;
          for (const header of segment.freedWhileHeld.splice(0)) segment.words[header] = noOwner;
        }
      },
    };
  }

  /** Restores a part of a segment. `used` is the size of the whole segment, and `at` is the offset of the part. */
  restore(number: number, used: number, at: number, part: Uint8Array): void {
    ensure(
      number > 0 && number < segmentsMax && at + part.length <= used && used % 8 === 0,
      `invalid part of segment ${number}`,
    );
    let segment = this.segments[number];
    if (segment === undefined) {
      segment = new Segment(number, used);
      segment.used = used;
      segment.sealed = true;
      while (this.segments.length <= number) this.segments.push(undefined);
      this.segments[number] = segment;
      this.bytes += used;
    }
    ensure(segment.used === used, `segment ${number} with two sizes`);
    segment.bytes.set(part, at);
  }

  /** Records during a restore that a row refers to this text. */
  restoreLive(kind: number, owner: number, address: number): void {
    const segment = this.segments[address >>> offsetBits];
    const at = (address & offsetMask) << 3;
    if (segment === undefined || at + headerBytes > segment.used)
      throw new InvariantBroken(`text ${address} is in no segment`);
    const lengthAndKind = segment.words[(at >>> 2) + 1];
    const size = (headerBytes + (lengthAndKind >>> 2) + 7) & ~7;
    if ((lengthAndKind & 3) !== kind || segment.words[at >>> 2] !== owner || at + size > segment.used) {
      throw new InvariantBroken(`text ${address} has the wrong content`);
    }
    segment.live += size;
    this.liveBytes += size;
  }

  /** Completes a restore. Call it after all calls of `restore` and `restoreLive`. */
  restored(): void {
    for (let number = this.segments.length - 1; number > 0; number--) {
      const segment = this.segments[number];
      if (segment === undefined) this.freeNumbers.push(number);
      else if (segment.live === 0) this.drop(segment);
      else if (segment.live < segment.used * sparseShare) this.markSparse(segment);
    }
  }

  /** Recounts the texts that are in use, and throws `InvariantBroken` if the totals differ. */
  check(owners: TextOwners): void {
    let total = 0;
    let bytes = 0;
    for (const segment of this.segments) {
      if (segment === undefined) continue;
      let live = 0;
      for (let at = 0; at < segment.used;) {
        const lengthAndKind = segment.words[(at >>> 2) + 1];
        const size = (headerBytes + (lengthAndKind >>> 2) + 7) & ~7;
        const owner = segment.words[at >>> 2];
        const address = ((segment.number << offsetBits) | (at >>> 3)) >>> 0;
        if (owner !== noOwner && owners.holds(lengthAndKind & 3, owner, address)) live += size;
        at += size;
      }
      ensure(live === segment.live, `segment ${segment.number}: ${live} live bytes, not ${segment.live}`);
      total += live;
      bytes += segment.bytes.length;
    }
    ensure(
      total === this.liveBytes && bytes === this.bytes,
      `arena: ${total} live of ${bytes} bytes, not ${this.liveBytes} of ${this.bytes}`,
    );
  }
}

export interface ArenaCut {
  readonly parts: SegmentCut[];
  end(): void;
}

/** A segment as it was when a snapshot started. */
class SegmentCut {
  readonly number: number;
  readonly used: number;
  /** The offset of the first text that has not been copied completely. */
  private textAt = 0;

  constructor(private readonly segment: Segment) {
    this.number = segment.number;
    this.used = segment.used;
  }

  /**
   * Fills `into` with the bytes from the offset `from` on. Call it for consecutive ranges. Freed texts and padding
   * become zeros, because they can have the payloads of deleted jobs.
   */
  copy(from: number, into: Uint8Array): void {
    const { bytes, words } = this.segment;
    const to = from + into.length;
    into.set(bytes.subarray(from, to));
    while (this.textAt < to) {
      const start = this.textAt + headerBytes;
      const end = start + (words[(this.textAt >>> 2) + 1] >>> 2);
      const next = (end + 7) & ~7;
      if (words[this.textAt >>> 2] === noOwner) into.fill(0, Math.max(0, start - from), next - from);
      else if (next <= to) for (let at = end; at < next; at++) into[at - from] = 0;
      if (next > to) return;
      this.textAt = next;
    }
  }
}
