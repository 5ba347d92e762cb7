// Ledgers, which record how many bytes finished jobs use in each archive segment.
//
// Recording that for every cohort would take memory for each pair of a queue and a segment. So when there are many
// cohorts, those that will expire together share one ledger. They normally go in the same purge, and their ledger with
// them. If one goes earlier, the ledger knows how many of its bytes are garbage, but not in which segments they are.

/** The `group` of a ledger that belongs to a single cohort. */
export const notShared = 0;

export class Ledger {
  /** The bytes in each segment. They include `unplacedBytes`. */
  readonly bySegment = new Map<number, number>();
  /** The sum of `bySegment`. */
  bytes = 0;
  /** The bytes of removed cohorts that `bySegment` still counts, because their segments are unknown. */
  unplacedBytes = 0;
  /** When the newest job finished, in serving time. */
  newestMs = 0;
  /** Rises with `unplacedBytes`, to a number above that of all other ledgers. It differs between nodes. */
  revision = 0;

  constructor(
    /** The ID of its first cohort. */
    readonly id: number,
    /** Cohorts can share a ledger if they have the same group, which stands for similar retention settings. */
    readonly group: number,
    /** When the first job finished, in serving time. */
    readonly firstMs: number,
  ) {}

  /** The size of its cohorts. */
  get liveBytes(): number {
    return this.bytes - this.unplacedBytes;
  }
}

/** The garbage that the ledgers still count in a segment. */
export interface UnplacedGarbage {
  bytesMax: number;
  /** The size if each ledger's garbage is spread evenly. */
  bytesLikely: number;
  /** The highest `revision` of those ledgers. */
  revision: number;
}

/** The memory of a ledger without entries, and of each entry in its `bySegment`. */
const ledgerBytes = 320;
const entryBytes = 48;

export class Ledgers {
  /** All ledgers, from oldest to newest. */
  readonly byId = new Map<number, Ledger>();
  /** The ledger of each group that new cohorts join. */
  readonly open = new Map<number, Ledger>();
  /** The number of entries in the `bySegment` of all ledgers. */
  entries = 0;
  /** The sum of their `unplacedBytes`. */
  unplacedBytes = 0;
  private readonly withUnplaced = new Set<Ledger>();
  private lastRevision = 0;
  private cachedGarbage: Map<number, UnplacedGarbage> | undefined;

  /** The memory of all ledgers. */
  get bytes(): number {
    return this.byId.size * ledgerBytes + this.entries * entryBytes;
  }

  add(id: number, group: number, firstMs: number, isOpen = group !== notShared): Ledger {
    const ledger = new Ledger(id, group, firstMs);
    this.byId.set(id, ledger);
    if (isOpen) this.open.set(group, ledger);
    return ledger;
  }

  remove(ledger: Ledger): void {
    this.byId.delete(ledger.id);
    if (this.open.get(ledger.group) === ledger) this.open.delete(ledger.group);
    if (this.withUnplaced.delete(ledger)) this.cachedGarbage = undefined;
    this.entries -= ledger.bySegment.size;
    this.unplacedBytes -= ledger.unplacedBytes;
  }

  /** Adds `bytes`, which can be negative, to what a ledger has in a segment. */
  count(ledger: Ledger, segment: number, bytes: number): void {
    const { bySegment } = ledger;
    const sum = (bySegment.get(segment) ?? 0) + bytes;
    this.entries -= bySegment.size;
    if (sum === 0) bySegment.delete(segment);
    else bySegment.set(segment, sum);
    this.entries += bySegment.size;
    ledger.bytes += bytes;
    if (ledger.unplacedBytes > 0) this.cachedGarbage = undefined;
  }

  /** Records that some of a ledger's bytes, in unknown segments, have become garbage. */
  countUnplaced(ledger: Ledger, bytes: number): void {
    if (bytes === 0) return;
    ledger.unplacedBytes += bytes;
    ledger.revision = ++this.lastRevision;
    this.unplacedBytes += bytes;
    this.withUnplaced.add(ledger);
    this.cachedGarbage = undefined;
  }

  /** Returns undefined if the ledgers count no garbage in this segment. */
  garbageIn(segment: number): UnplacedGarbage | undefined {
    return (this.cachedGarbage ??= this.garbageBySegment()).get(segment);
  }

  private garbageBySegment(): Map<number, UnplacedGarbage> {
    const all = new Map<number, UnplacedGarbage>();
    for (const ledger of this.withUnplaced)
      for (const [segment, bytes] of ledger.bySegment) {
        const garbage = all.get(segment) ?? { bytesMax: 0, bytesLikely: 0, revision: 0 };
        garbage.bytesMax += Math.min(bytes, ledger.unplacedBytes);
        garbage.bytesLikely += Math.floor(bytes * (ledger.unplacedBytes / ledger.bytes));
        garbage.revision = Math.max(garbage.revision, ledger.revision);
        all.set(segment, garbage);
      }
    return all;
  }

  /** Returns the state for a snapshot. */
  save(): number[] {
    const saved: number[] = [];
    for (const ledger of this.byId.values()) {
      const { id, group, firstMs, newestMs, unplacedBytes, bySegment } = ledger;
      saved.push(id, group, firstMs, Number(this.open.get(group) === ledger), newestMs, unplacedBytes, bySegment.size);
      for (const [segment, bytes] of bySegment) saved.push(segment, bytes);
    }
    return saved;
  }

  restore(saved: readonly number[]): void {
    for (let at = 0; at < saved.length;) {
      const [id, group, firstMs, isOpen, newestMs, unplacedBytes, segments] = saved.slice(at, (at += 7));
      const ledger = this.add(id, group, firstMs, isOpen === 1);
      ledger.newestMs = newestMs;
      for (let left = segments; left > 0 && at < saved.length; left--) this.count(ledger, saved[at++], saved[at++]);
      this.countUnplaced(ledger, unplacedBytes);
    }
  }
}
