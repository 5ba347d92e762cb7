// Reads finished jobs from the archive, wherever they currently are, and loads values ahead of their use.

import { kinds, recordHeaderBytes, segmentHeaderBytes } from "../format/segment.js";
import { readRecordAt, recordIn, viewOf } from "../format/segment-reader.js";
import { ArchiveDamaged, type ArchivePlace, type VisitDamage, type VisitRecord } from "./archive-store.js";
import { blockOf, type FooterBlock, findInBlock, readBlock, readFirstSeqs } from "./footer.js";
import type { Segment, SegmentSet } from "./segment-set.js";
import { Semaphore } from "./semaphore.js";

/** The size of the first read of a record. Most records fit into it. */
const readHintBytes = 4096;
/** The largest read that fetches many records at once, and the largest distance between two wanted records in it. */
const groupBytesMax = 1024 * 1024;
const groupDistanceBytesMax = 16 * 1024;
/**
 * The most concurrent reads of all searches together. Each takes memory, and one of the threads that also sync the log.
 */
const readsMax = 3;
/** The number of jobs that are located without a pause. */
const seqsPerStepMax = 1000;

/** A part of a segment that is to be read. */
interface Range {
  place: ArchivePlace;
  length: number;
}

type Wanted = Range & { seq: number };
type StoredJob = { seq: number; bytes: Uint8Array };
/** It is undefined if the record was erased. */
type ReadResult = StoredJob | ArchiveDamaged | undefined;

/** Finds records by the sequence of their job: in buffers, through indexes in memory, and through footers in files. */
export class ArchiveLookup {
  private readonly reads = new Semaphore(readsMax);
  /** Receives the bytes that `warm` reads. Nothing looks at them, so all reads share it. */
  private discarded: Uint8Array | undefined;

  constructor(private readonly segments: SegmentSet) {}

  /** See `ArchiveStore.findEach`. */
  async findEach(seqs: readonly number[], visit: VisitRecord, onDamaged: VisitDamage): Promise<void> {
    const deliver = ({ seq, place }: Wanted, record: StoredJob | ArchiveDamaged): unknown => {
      if (record instanceof ArchiveDamaged) return void onDamaged(seq, record);
      if (record.seq === seq) return visit({ seq, place, bytes: record.bytes, isValue: false });
      const what = `the file is corrupt: job number ${seq} was expected here, but job number ${record.seq} was found`;
      return void onDamaged(seq, new ArchiveDamaged(place.segment, place.offset, what));
    };
    const sorted = Float64Array.from(new Set(seqs)).sort();
    for (let from = 0; from < sorted.length; from += seqsPerStepMax) {
      const inFiles: Wanted[] = [];
      for (const [seq, place] of await this.places(sorted.subarray(from, from + seqsPerStepMax))) {
        const wanted = { seq, place, length: readHintBytes };
        const buffered = this.inBuffer(place);
        if (buffered === undefined) inFiles.push(wanted);
        else if (deliver(wanted, buffered) === false) return;
      }
      for (const group of groupNeighbours(inFiles)) {
        const records = await this.reads.run(() => this.readGroup(group.map(({ place }) => place)));
        for (const [i, record] of records.entries())
          if (record !== undefined && deliver(group[i], record) === false) return;
      }
    }
  }

  /** Returns a job's latest record if it is still in a buffer, as it is just after the job has finished. */
  buffered(seq: number): { place: ArchivePlace; bytes: Uint8Array } | undefined {
    const { tail } = this.segments;
    const offset = tail?.index.find(seq) ?? -1;
    if (offset < 0) return undefined;
    const place = { segment: tail!.number, offset };
    const record = this.inBuffer(place);
    return record?.seq === seq ? { place, bytes: record.bytes } : undefined;
  }

  /** Reads the finished job at this place. */
  async read(place: ArchivePlace): Promise<ReadResult> {
    const buffered = this.inBuffer(place);
    if (buffered !== undefined) return buffered;
    const { segment, offset } = place;
    const record = await this.segments.use(segment, ({ seed }, file) =>
      readRecordAt(file, segmentHeaderBytes + offset, seed, readHintBytes, kinds.archived),
    );
    if (typeof record !== "string") return record && { seq: record.index, bytes: record.body };
    if ((await this.segments.endOfGapAt(segment, offset)) !== undefined || this.segments.dropped.has(segment))
      return undefined;
    return new ArchiveDamaged(segment, offset, record);
  }

  /** See `ArchiveStore.warm`. */
  async warm(values: readonly Range[]): Promise<void> {
    const ranges = values
      .filter(({ place }) => !this.segments.tails.get(place.segment)?.isBuffered(place.offset))
      .map(({ place, length }) => ({ place, length: recordHeaderBytes + length }));
    const load = (group: Range[]): Promise<void> =>
      this.segments.use(group[0].place.segment, async (_, file) => {
        const into = (this.discarded ??= new Uint8Array(groupBytesMax));
        const end = endOf(group[group.length - 1]);
        for (let at = group[0].place.offset; at < end; at += groupBytesMax)
          await file.read(segmentHeaderBytes + at, Math.min(groupBytesMax, end - at), into);
      });
    await Promise.allSettled([...groupNeighbours(ranges)].map((group) => this.reads.run(() => load(group))));
  }

  private inBuffer({ segment, offset }: ArchivePlace): StoredJob | undefined {
    const record = this.segments.tails.get(segment)?.peek(offset);
    return record?.kind === kinds.archived ? { seq: record.index, bytes: record.body.slice() } : undefined;
  }

  /** Returns the places of the latest records of these jobs, for those that have one. `seqs` are ascending. */
  private async places(seqs: Float64Array): Promise<Map<number, ArchivePlace>> {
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
      let last: { segment: Segment; block: FooterBlock } | undefined;
      for (const seq of missing) {
        const segment = this.segments.finished.get(number);
        let offset = -1; // This also stays -1 if the segment was dropped in the meantime.
        if (segment?.index !== undefined) offset = segment.index.find(seq);
        else if (segment !== undefined && within(segment, seq)) {
          const firsts = segment.firstSeqs;
          if (last?.segment !== segment || firsts === undefined || blockOf(firsts, seq) !== last.block.number)
            last = await this.block(number, seq);
          if (last !== undefined) offset = findInBlock(last.block, seq);
          else if (this.segments.finished.get(number) !== segment) return this.places(seqs); // Its footer may be gone.
        }
        if (offset >= 0) places.set(seq, { segment: number, offset });
        else remaining.push(seq);
      }
      missing = remaining;
    }
    return places;
  }

  /** Reads the footer block that would contain a sequence. Resolves to undefined if there is none or it is damaged. */
  private async block(number: number, seq: number): Promise<{ segment: Segment; block: FooterBlock } | undefined> {
    const found = await this.segments.use(number, async (segment, file) => {
      const { footer, seed } = segment;
      if (footer === undefined || !within(segment, seq)) return undefined;
      const firsts = (segment.firstSeqs ??= await readFirstSeqs(file, footer, seed));
      return { segment, block: firsts && (await readBlock(file, footer, firsts, blockOf(firsts, seq), seed)) };
    });
    if (found === undefined) return undefined;
    const { segment, block } = found;
    if (block !== undefined) return { segment, block };
    await this.segments.rebuild(segment);
    return undefined;
  }

  /** Reads records of one segment, with ascending offsets, in one read. Erased records are undefined. */
  private async readGroup(places: readonly ArchivePlace[]): Promise<ReadResult[]> {
    const { segment, offset } = places[0];
    if (places.length === 1) return [await this.read(places[0])];
    const length = places[places.length - 1].offset - offset + readHintBytes;
    const read = await this.segments.use(segment, async ({ seed }, file) => ({
      seed,
      bytes: await file.read(segmentHeaderBytes + offset, length),
    }));
    if (read === undefined) return [];
    const view = viewOf(read.bytes);
    const found = new Array<ReadResult>(places.length);
    // A record that is damaged or too long for this read is read again by itself, which also gives the exact error.
    const alone: Promise<void>[] = [];
    for (const [i, place] of places.entries()) {
      const record = recordIn(read.bytes, place.offset - offset, read.seed, view);
      if (typeof record !== "string" && record.kind === kinds.archived)
        found[i] = { seq: record.index, bytes: record.body };
      else alone.push(this.read(place).then((one) => void (found[i] = one)));
    }
    await Promise.all(alone);
    return found;
  }
}

const endOf = ({ place, length }: Range): number => place.offset + length;

/** Yields groups of ranges that are close enough for one read, in the order of the files. */
function* groupNeighbours<T extends Range>(ranges: T[]): Generator<T[]> {
  ranges.sort(({ place: a }, { place: b }) => a.segment - b.segment || a.offset - b.offset);
  for (let from = 0, to = 1; from < ranges.length; from = to++) {
    const first = ranges[from].place;
    for (; to < ranges.length; to++) {
      const { segment, offset } = ranges[to].place;
      const isNear = segment === first.segment && offset <= endOf(ranges[to - 1]) + groupDistanceBytesMax;
      if (!isNear || endOf(ranges[to]) - first.offset > groupBytesMax) break;
    }
    yield ranges.slice(from, to);
  }
}

/** Reports whether the segment's range of sequences includes this job. */
function within({ footer }: Segment, seq: number): boolean {
  return footer !== undefined && footer.records > 0 && seq >= footer.minSeq && seq <= footer.maxSeq;
}
