// The state hash. Replicas compare it to detect that their states have diverged.

/** The number of recent hashes that are kept for comparison with the leader's. */
const hashesKept = 1024;

/** A node's report to the other nodes has room for this many hashes. */
const marksMax = 8;
/** Multiplying by this gives the upper 32 bits of a number. */
const upper = 2 ** -32;

/**
 * Identifies each kind of change in the hash. The numbers 1 to 8 are the job states, and `entities.ts` uses those from
 * 112. Logs contain hashes, so never change a number.
 */
export enum Hashed {
  archived = 16,
  recordVoided = 17,
  recordMoved = 18,
  deleted = 19,
  leaseExtended = 20,
  requeued = 21,

  priority = 22,
  unparked = 23,
  undeleted = 24,
  merged = 29,
  /** A change of a feature's paged table. */
  pagedTable = 32,
  queueCreated = 64,
  paused = 65,
  gate = 66,
  cleared = 68,
  destroyed = 69,
  answerKept = 80,
  itemKept = 81,
  leadership = 96,
  purged = 97,
  restored = purged,
  entry = 98,
  clockStep = 99,
  retention = 100,
}

/**
 * A 64-bit hash into which every change of a row or queue is mixed. Replicas that apply the same log have the same
 * hash, and once a replica diverges, its hash stays different. It detects bugs and corruption, but not attacks.
 */
export class RollingHash {
  /** The two halves are signed, so that V8 stores them as small integers. */
  private a = 0x243f6a88;
  private b = 0x85a308d3 | 0;
  private readonly indexes = new Float64Array(hashesKept);
  private readonly lows = new Uint32Array(hashesKept);
  private readonly highs = new Uint32Array(hashesKept);

  /** The hash after every 1,024th entry, oldest first. Nodes send these to each other for comparison. */
  readonly marks: { index: number; low: number; high: number }[] = [];

  get low(): number {
    return this.a >>> 0;
  }
  get high(): number {
    return this.b >>> 0;
  }
  restore(low: number, high: number): void {
    this.a = low | 0;
    this.b = high | 0;
  }

  /**
   * Mixes in one change: its kind, the job or queue that changed, and a related value. All three are integers of up to
   * 53 bits.
   */
  mix(what: number, which: number, value: number): void {
    let a = Math.imul(this.a ^ (which >>> 0), 0x9e3779b1) + what;
    a = Math.imul((a << 13) | (a >>> 19), 0x85ebca6b);
    let b = Math.imul(this.b ^ (value >>> 0), 0xc2b2ae35) + ((which * upper) >>> 0) + ((value * upper) >>> 0);
    b = Math.imul((b << 17) | (b >>> 15), 0x27d4eb2f);
    this.a = a ^ (b >>> 15);
    this.b = b ^ (a >>> 13);
  }

  /** Stores the hash at this index for later comparison. */
  keep(index: number): void {
    const at = index % hashesKept;
    this.indexes[at] = index;
    this.lows[at] = this.low;
    this.highs[at] = this.high;
    if (at === 0) this.mark(index);
  }

  private mark(index: number): void {
    this.marks.push({ index, low: this.low, high: this.high });
    if (this.marks.length > marksMax) this.marks.shift();
  }

  /** Returns false if the hash at this index is known and differs from the given one. */
  agrees(index: number, low: number, high: number): boolean {
    const at = index % hashesKept;
    return this.indexes[at] !== index || (this.lows[at] === low && this.highs[at] === high);
  }
}
