// The current segments of an archive. It gives readers their files, and hides from them that a compaction can replace a
// file, and a drop can remove it, while they read.

import { errorCode, isReadError, type ReadableFile } from "../disk/disk.js";
import { segmentHeaderBytes } from "../format/segment.js";
import { ArchiveDamaged, type ArchivePlace, unknownSeq } from "./archive-store.js";
import { DroppedSegments } from "./dropped.js";
import { FileCache } from "./file-cache.js";
import type { ArchiveFiles } from "./files.js";
import { type ArchiveFooter, decodeGaps, gapsRange, readFooter } from "./footer.js";
import type { Gaps } from "./gaps.js";
import type { ArchiveIndex } from "./memory-index.js";
import { emptyFile, SalvagedFile } from "./salvaged-file.js";
import { scanArchiveSegment } from "./scan.js";
import type { ArchiveTail } from "./tail.js";

/** What the archive knows about a segment. An `ArchiveTail` is one that has no footer yet. */
export interface Segment {
  number: number;
  seed: number;
  /** The offset after the last record. */
  end: number;
  /** The number of values. */
  values: number;
  /** The footer, once it has been written. Until then, and if it is damaged, `index` and `gaps` exist. */
  footer?: ArchiveFooter | undefined;
  index?: ArchiveIndex | undefined;
  /** These two parts of the footer are loaded when they are first needed. */
  gaps?: Gaps | undefined;
  firstSeqs?: Float64Array | undefined;
  /** Whether the file is truncated or missing, so that an unknown number of records after `end` are damaged. */
  isTruncated?: boolean;
  /** Whether the file may only seem truncated, because a read has failed. */
  hasReadError?: boolean;
}

/** The most files that stay open for reads in the thread pool. */
const openFilesMax = 64;
/** The most segments with a footer whose gaps stay in memory. A segment can have a gap for every second record. */
const gapListsMax = 16;

export class SegmentSet {
  /** The segment that receives new records. */
  tail: ArchiveTail | undefined;
  /** The segments whose last records are still in buffers, by number. This includes the tail. */
  readonly tails = new Map<number, ArchiveTail>();
  readonly finished = new Map<number, Segment>();
  dropped = new DroppedSegments();
  readonly cache: FileCache;
  /** Changes whenever a file is replaced or removed. */
  generation = 0;
  readonly #rebuilding = new WeakMap<Segment, Promise<void>>();
  /** The segments that count towards `gapListsMax`, from oldest to newest. */
  readonly #withGaps = new Set<Segment>();
  #unindexed: number[] | undefined;
  #changing: Promise<unknown> | undefined;

  constructor(
    private readonly files: ArchiveFiles,
    readonly reportDamage: (place: ArchivePlace) => void,
  ) {
    this.cache = new FileCache(files.disk, openFilesMax);
  }

  get(number: number): Segment | undefined {
    return this.finished.get(number) ?? this.tails.get(number);
  }

  /**
   * Runs a read on a segment's file, and runs it again if the file has changed in the meantime. Resolves to undefined if
   * the segment was dropped. The read also sees the records in buffers. It never fails because of damage.
   */
  async use<T>(number: number, read: (segment: Segment, file: ReadableFile) => Promise<T>): Promise<T | undefined> {
    for (;;) {
      while (this.#changing !== undefined) await this.#changing;
      const { generation } = this;
      const segment = this.get(number);
      if (segment === undefined && this.dropped.has(number)) return undefined;
      if (segment === undefined) throw segmentMissing(number);
      try {
        const tail = this.tails.get(number);
        const result = await (tail?.hasHeader === false
          ? read(segment, tail.asFile())
          : this.useFile(number, (file) => read(segment, tail?.asFile(file) ?? file)));
        if (generation === this.generation) return result;
      } catch (cause) {
        if (generation === this.generation) throw cause;
      }
    }
  }

  /** See `RepairableArchive.unindexedSegments`. */
  unindexed(): readonly number[] {
    this.#unindexed ??= [...this.finished.values(), ...(this.tail ? [this.tail] : [])]
      .filter(isUnindexed)
      .map(({ number }) => number);
    return this.#unindexed;
  }

  /** Call this when a segment's index has been replaced or has got a damaged range. */
  indexChanged(): void {
    this.#unindexed = undefined;
  }

  /** Runs a read on what is left of a segment's file. */
  useFile<T>(number: number, read: (file: SalvagedFile) => Promise<T>): Promise<T> {
    return this.cache
      .use(this.files.path(number), (file) => read(new SalvagedFile(file)))
      .catch((cause) => {
        if (errorCode(cause) !== "ENOENT" && !isReadError(cause)) throw cause;
        const nothing = new SalvagedFile(emptyFile);
        nothing.hasReadError = isReadError(cause);
        return read(nothing);
      });
  }

  /** Loads a segment again if it seemed truncated at startup, and its footer has become readable since. */
  async reload(number: number): Promise<void> {
    const segment = this.finished.get(number);
    const footer = await this.use(number, ({ seed }, file) => readFooter(file, seed));
    if (footer === undefined || !segment?.isTruncated || this.finished.get(number) !== segment) return;
    this.finished.set(number, segmentWithFooter(number, segment.seed, footer));
    this.indexChanged();
  }

  /** Replaces a segment whose footer is damaged with one whose index is in memory, until a repair writes a new file. */
  rebuild(segment: Segment): Promise<void> {
    const rebuilding = this.#rebuilding.get(segment) ?? this.#rebuild(segment);
    this.#rebuilding.set(segment, rebuilding);
    return rebuilding.finally(() => this.#rebuilding.delete(segment));
  }

  async #rebuild(segment: Segment): Promise<void> {
    const { number, seed, end } = segment;
    const scan = await this.use(number, (_, file) => scanArchiveSegment(file, seed, { limit: end }));
    if (scan === undefined || this.finished.get(number) !== segment) return; // It was compacted or dropped.
    this.finished.set(number, { number, seed, end, values: scan.values, index: scan.index, gaps: scan.gaps });
    this.indexChanged();
    this.reportDamage({ segment: number, offset: end });
  }

  /** Replaces or removes a segment's file while no read starts. Calls must not overlap. */
  async change(number: number, run: () => Promise<void>): Promise<void> {
    this.generation++;
    this.cache.forget(this.files.path(number));
    const changed = run().finally(() => {
      this.generation++;
      this.indexChanged();
      this.#changing = undefined;
    });
    this.#changing = changed.catch(() => {}); // The caller gets the error.
    return changed;
  }

  /** Returns the end of the gap at this offset, or undefined if there is none or the segment was dropped. */
  async endOfGapAt(number: number, offset: number): Promise<number | undefined> {
    for (;;) {
      const known = this.get(number)?.gaps;
      if (known !== undefined) return known.endOfGapAt(offset);
      const loaded = await this.use(number, async (segment, file) => {
        const { footer, seed } = segment;
        if (footer !== undefined) segment.gaps ??= decodeGaps(await file.read(...gapsRange(footer)), footer, seed);
        this.limitGapLists(segment);
        return { segment, gaps: segment.gaps };
      });
      if (loaded === undefined) return undefined;
      if (loaded.gaps === undefined) await this.rebuild(loaded.segment);
    }
  }

  /** Call this when a segment has both its gaps and a footer. It frees the gaps of others, which their footers have too. */
  limitGapLists(segment: Segment): void {
    if (!segment.footer?.gaps || this.#withGaps.add(segment).size <= gapListsMax) return;
    const [oldest] = this.#withGaps;
    this.#withGaps.delete(oldest);
    oldest.gaps = undefined;
  }
}

export function segmentWithFooter(number: number, seed: number, footer: ArchiveFooter): Segment {
  return { number, seed, end: footer.place - segmentHeaderBytes, values: footer.values, footer };
}

/** Reports whether damage hides jobs that the segment's index does not list. */
export function isUnindexed({ isTruncated = false, index, footer }: Segment): boolean {
  return isTruncated || (footer?.records ? footer : index)?.minSeq === unknownSeq;
}

function segmentMissing(number: number): ArchiveDamaged {
  return new ArchiveDamaged(number, 0, "the segment is missing");
}
