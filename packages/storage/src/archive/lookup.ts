// Reads finished jobs from the archive, wherever they currently are.

import { kinds, segmentHeaderBytes } from "../format/segment.js";
import { readRecordAt, recordIn, viewOf } from "../format/segment-reader.js";
import { ArchiveDamaged, type ArchivedRecord, type ArchivePlace, type VisitRecord } from "./archive-store.js";
import type { FileCache } from "./file-cache.js";
import { type ArchiveFooter, blockOf, type FooterBlock, findInBlock, readBlock, readFirstSeqs } from "./footer.js";
import type { ArchiveIndex } from "./memory-index.js";
import { Semaphore } from "./semaphore.js";
import type { ArchiveTail } from "./tail.js";

/** A segment that receives no more records. Its footer may still be missing. */
export interface FinishedSegment {
  number: number;
  seed: number;
  recordsBytes: number;
  /** The footer, once it has been written. Until then, searches use `index`. */
  footer: ArchiveFooter | undefined;
  index: ArchiveIndex | undefined;
  firstSeqs: Float64Array | undefined;
}

/** The current segments of an archive. */
export interface Segments {
  /** The segment that receives new records. */
  readonly tail: ArchiveTail | undefined;
  /** The segments whose last records are still in buffers, by number. This includes the tail. */
  readonly tails: ReadonlyMap<number, ArchiveTail>;
  readonly finished: ReadonlyMap<number, FinishedSegment>;
  readonly files: FileCache;
  path(number: number): string;
  /** Rebuilds a damaged footer from the records. Throws `ArchiveDamaged` if these are damaged too. */
  rebuild(segment: FinishedSegment): Promise<void>;
}

/** The size of the first read of a record. Most records fit into it. */
const readHintBytes = 4096;
/** The largest read that fetches many records at once, and the largest gap between two wanted records in it. */
const groupBytesMax = 1024 * 1024;
const groupGapBytesMax = 16 * 1024;
/**
 * The most concurrent reads of all searches together. Each takes memory, and one of the threads that also sync the log.
 */
const readsMax = 3;
/** The number of jobs that are located without a pause. */
const seqsPerStepMax = 1000;

type Wanted = [seq: number, place: ArchivePlace];

/** Finds records by the sequence of their job: in buffers, through indexes in memory, and through footers in files. */
export class ArchiveLookup {
  private readonly reads = new Semaphore(readsMax);

  constructor(private readonly segments: Segments) {}

  /** See `ArchiveStore.findEach`. */
  async findEach(seqs: readonly number[], visit: VisitRecord): Promise<void> {
    const sorted = Float64Array.from(new Set(seqs)).sort();
    for (let from = 0; from < sorted.length; from += seqsPerStepMax) {
      const places = await this.places(sorted.subarray(from, from + seqsPerStepMax));
      const inFiles: Wanted[] = [];
      for (const wanted of places) {
        const buffered = this.segments.tails.get(wanted[1].segment)?.read(wanted[1].offset);
        if (buffered === undefined) inFiles.push(wanted);
        else if (visit(checked(wanted, buffered)) === false) return;
      }
      for (const group of groupNeighbours(inFiles)) {
        const reading = this.reads.run(() => this.readGroup(group.map(([, place]) => place)));
        const records = await this.unlessDropped(group[0][1].segment, reading, []);
        for (const [i, record] of records.entries()) if (visit(checked(group[i], record)) === false) return;
      }
    }
  }

  /** Returns a job's latest record if it is still in a buffer, as it is just after the job has finished. */
  buffered(seq: number): { place: ArchivePlace; bytes: Uint8Array } | undefined {
    const { tail } = this.segments;
    const offset = tail?.index.find(seq) ?? -1;
    const record = offset < 0 ? undefined : tail!.read(offset);
    return record?.seq === seq ? { place: { segment: tail!.number, offset }, bytes: record.bytes } : undefined;
  }

  /** Returns the record at this place. */
  async read(place: ArchivePlace): Promise<{ seq: number; bytes: Uint8Array }> {
    const buffered = this.segments.tails.get(place.segment)?.read(place.offset);
    if (buffered !== undefined) return buffered;
    const seed = this.segments.tails.get(place.segment)?.seed ?? this.segments.finished.get(place.segment)?.seed;
    if (seed === undefined) throw new ArchiveDamaged(place.segment, place.offset, "the segment does not exist");
    const record = await this.segments.files.use(this.segments.path(place.segment), (file) =>
      readRecordAt(file, segmentHeaderBytes + place.offset, seed, readHintBytes),
    );
    if (typeof record === "string") throw new ArchiveDamaged(place.segment, place.offset, record);
    if (record.kind !== kinds.archived)
      throw new ArchiveDamaged(
        place.segment,
        place.offset,
        "the file is corrupt: a finished job was expected here, but the record contains something else",
      );
    return { seq: record.index, bytes: record.body };
  }

  /** Returns the places of the latest records of these jobs, for those that have one. `seqs` are ascending. */
  private async places(seqs: Iterable<number>): Promise<Map<number, ArchivePlace>> {
    const places = new Map<number, ArchivePlace>();
    const tail = this.segments.tail;
    let missing: number[] = [];
    for (const seq of seqs) {
      const offset = tail?.index.find(seq) ?? -1;
      if (offset >= 0) places.set(seq, { segment: tail!.number, offset });
      else missing.push(seq);
    }
    for (const number of [...this.segments.finished.keys()].sort((a, b) => b - a)) {
      if (missing.length === 0) break;
      const remaining: number[] = [];
      let block: FooterBlock | undefined;
      for (const seq of missing) {
        const segment = this.segments.finished.get(number);
        let offset = -1; // This also stays -1 if the segment was dropped in the meantime.
        if (segment?.index !== undefined) offset = segment.index.find(seq);
        else if (segment !== undefined && within(segment, seq)) {
          const firsts = segment.firstSeqs;
          if (block === undefined || firsts === undefined || blockOf(firsts, seq) !== block.number)
            block = await this.unlessDropped(number, this.block(segment, seq), undefined);
          offset =
            block === undefined
              ? await this.unlessDropped(number, this.inFooter(segment, seq), -1)
              : findInBlock(block, seq);
        }
        if (offset >= 0) places.set(seq, { segment: number, offset });
        else remaining.push(seq);
      }
      missing = remaining;
    }
    return places;
  }

  /** Awaits a read from a segment. If it fails because the segment was dropped in the meantime, this returns `none`. */
  private async unlessDropped<T>(segment: number, reading: Promise<T>, none: T): Promise<T> {
    try {
      return await reading;
    } catch (cause) {
      if (this.segments.finished.has(segment) || this.segments.tails.has(segment)) throw cause;
      return none;
    }
  }

  /** Reads the footer block that would contain a sequence. Resolves to undefined if there is none, or it is damaged. */
  private block(segment: FinishedSegment, seq: number): Promise<FooterBlock | undefined> {
    const { footer, seed } = segment;
    if (footer === undefined) return Promise.resolve(undefined);
    return this.segments.files.use(this.segments.path(segment.number), async (file) => {
      const firsts = (segment.firstSeqs ??= await readFirstSeqs(file, footer, seed));
      const number = firsts === undefined ? -1 : blockOf(firsts, seq);
      return number < 0 ? undefined : readBlock(file, footer, firsts!, number, seed);
    });
  }

  private async inFooter(segment: FinishedSegment, seq: number, rebuilt = false): Promise<number> {
    const { footer } = segment;
    if (footer === undefined || !within(segment, seq)) return -1;
    const block = await this.block(segment, seq);
    if (block !== undefined) return findInBlock(block, seq);
    // The footer is damaged, so it is rebuilt from the records. If these are damaged too, only this request fails, not
    // the archive.
    if (rebuilt)
      throw new ArchiveDamaged(
        segment.number,
        footer.place - segmentHeaderBytes,
        "the file's index of jobs is still unreadable after it was rebuilt; check the disk",
      );
    await this.segments.rebuild(segment);
    return this.inFooter(segment, seq, true);
  }

  /** Reads records of one segment, with ascending offsets, in one read. */
  private async readGroup(places: readonly ArchivePlace[]): Promise<{ seq: number; bytes: Uint8Array }[]> {
    const { segment, offset } = places[0];
    const seed = this.segments.tails.get(segment)?.seed ?? this.segments.finished.get(segment)?.seed;
    if (seed === undefined || places.length === 1) return Promise.all(places.map((place) => this.read(place)));
    const length = places[places.length - 1].offset - offset + readHintBytes;
    const bytes = await this.segments.files.use(this.segments.path(segment), (file) =>
      file.read(segmentHeaderBytes + offset, length),
    );
    const view = viewOf(bytes);
    const found = new Array<{ seq: number; bytes: Uint8Array }>(places.length);
    // A record that is damaged or too long for this read is read again by itself, which also gives the exact error.
    const alone: Promise<void>[] = [];
    for (const [i, place] of places.entries()) {
      const record = recordIn(bytes, place.offset - offset, seed, view);
      if (typeof record !== "string" && record.kind === kinds.archived)
        found[i] = { seq: record.index, bytes: record.body };
      else alone.push(this.read(place).then((read) => void (found[i] = read)));
    }
    await Promise.all(alone);
    return found;
  }
}

/** Yields groups of records that are close enough for one read, in the order of the files. */
function* groupNeighbours(wanted: Wanted[]): Generator<Wanted[]> {
  wanted.sort(([, a], [, b]) => a.segment - b.segment || a.offset - b.offset);
  for (let from = 0, to = 1; from < wanted.length; from = to++) {
    const first = wanted[from][1];
    for (; to < wanted.length; to++) {
      const { segment, offset } = wanted[to][1];
      const isNear = segment === first.segment && offset <= wanted[to - 1][1].offset + readHintBytes + groupGapBytesMax;
      if (!isNear || offset + readHintBytes - first.offset > groupBytesMax) break;
    }
    yield wanted.slice(from, to);
  }
}

function checked([seq, place]: Wanted, record: { seq: number; bytes: Uint8Array }): ArchivedRecord {
  if (record.seq === seq) return { seq, place, bytes: record.bytes, isValue: false };
  throw new ArchiveDamaged(
    place.segment,
    place.offset,
    `the file is corrupt: job number ${seq} was expected here, but job number ${record.seq} was found`,
  );
}

/** Reports whether the segment's range of sequences includes this job. */
function within({ footer }: FinishedSegment, seq: number): boolean {
  return footer !== undefined && footer.records > 0 && seq >= footer.minSeq && seq <= footer.maxSeq;
}
