// Reads an archive from front to back, for the search index, copies, compactions and the scrub. Segments can be
// replaced and dropped meanwhile.

import type { ReadableFile } from "../disk/disk.js";
import { recordHeaderBytes } from "../format/segment.js";
import {
  type ArchivePlace,
  type ArchiveRange,
  type CheckedItem,
  type DamagedRange,
  restOfSegment,
  unknownSeq,
} from "./archive-store.js";
import { chainAfter, damagedUntil, erasedUntil, readEntries, readError, recordsMissing } from "./entries.js";
import { readBlock, readFirstSeqs } from "./footer.js";
import type { Segment, SegmentSet } from "./segment-set.js";

/** Yields the records, gaps and damaged ranges between two places, in batches. */
export async function* readItems(
  segments: SegmentSet,
  from: ArchivePlace,
  to: ArchivePlace,
  values: boolean,
): AsyncGenerator<CheckedItem[]> {
  const last = to.offset > 0 ? to.segment : to.segment - 1;
  const numbers = segments.dropped.othersBetween(from.segment, last);
  // A receiver that has the start of a dropped segment must learn that the rest is erased.
  if (from.offset > 0 && from.segment <= last && numbers[0] !== from.segment) numbers.unshift(from.segment);
  for (const number of numbers) {
    const offset = number === from.segment ? from.offset : 0;
    const end = number === to.segment ? to.offset : restOfSegment;
    yield* reporting(segments, readSegment(segments, { segment: number, offset, end }, values));
  }
}

/** Passes batches on, and reports the damage in them. */
export async function* reporting(segments: SegmentSet, batches: AsyncIterable<CheckedItem[]>) {
  for await (const items of batches) {
    for (const item of items) if ("skipTo" in item && item.lost !== undefined) segments.reportDamage(item.lost);
    yield items;
  }
}

/** Like `readItems` for a part of one segment. It does not report damage. */
export async function* readSegment(
  segments: SegmentSet,
  { segment: number, offset: start, end: stop }: ArchiveRange,
  values = true,
): AsyncGenerator<CheckedItem[]> {
  const placeAt = (offset: number): ArchivePlace => ({ segment: number, offset });
  let offset = start;
  const skipTo = (end: number): CheckedItem => {
    offset = Math.min(end, stop);
    return { skipTo: placeAt(offset) };
  };
  const skipDamage = (lost: DamagedRange): CheckedItem => ({ ...skipTo(lost.end), lost });
  /** The checksum of the record before `offset`, if it was read from the current file. */
  let chain = start === 0 ? segments.get(number)?.seed : undefined;
  let generation = start === 0 ? segments.generation : -1;
  let indexed: { end: number; jobs: IndexedJob[] | undefined } | undefined;
  while (offset < stop) {
    if (generation !== segments.generation) {
      // The offset may lie in the middle of a gap.
      ({ generation } = segments);
      chain = indexed = undefined;
      const end = await segments.endOfGapAt(number, offset);
      if (end !== undefined) yield [skipTo(end)];
      continue;
    }
    const read = await segments.use(number, async (segment, file) => {
      const { seed, end, isTruncated, hasReadError } = segment;
      const limit = Math.min(stop, end);
      const entries = offset < limit ? await readEntries(file, seed, { from: offset, limit, chain, values }) : [];
      if (entries.some((entry) => entry.header === undefined && entry.end > (indexed?.end ?? 0)))
        indexed = { end, jobs: await indexedJobs(segment, file) };
      return { isAtEnd: offset === end && !isTruncated, hasReadError, entries };
    });
    if (read === undefined) {
      if (offset > 0) yield [skipTo(restOfSegment)];
      return;
    }
    if (generation !== segments.generation) continue;
    if (read.isAtEnd && stop === restOfSegment) return;
    const items: CheckedItem[] = [];
    if (read.entries.length === 0) {
      const unknown = { seq: unknownSeq, isValue: false, isBlank: !read.hasReadError };
      const what = read.hasReadError ? readError : recordsMissing;
      items.push(skipDamage({ ...placeAt(offset), end: stop, what, ...unknown }));
    }
    for (const entry of read.entries) {
      chain = chainAfter(entry);
      if (entry.type === "damaged") {
        const { seq, isValue, what, isBlank, header } = entry;
        const range = { ...placeAt(offset), end: Math.min(stop, damagedUntil(entry)), seq, isValue, what, isBlank };
        const jobs = header === undefined ? indexed?.jobs : undefined;
        for (const part of jobs === undefined ? [range] : splitByJob(range, jobs)) items.push(skipDamage(part));
      } else if (entry.type === "gap") items.push(skipTo(erasedUntil(entry)));
      else {
        const isValue = entry.type === "value";
        if (values || !isValue)
          items.push({ place: placeAt(offset), seq: entry.header.index, bytes: entry.body, isValue });
        offset = entry.end;
      }
    }
    yield items;
  }
}

interface IndexedJob {
  seq: number;
  offset: number;
}

/** Returns the entries of a segment's index by ascending offset, or undefined if the index is damaged. */
async function indexedJobs({ index, footer, seed }: Segment, file: ReadableFile): Promise<IndexedJob[] | undefined> {
  const jobs: IndexedJob[] = [];
  if (footer === undefined)
    for (const cursor = index!.merge(); cursor.next();) jobs.push({ seq: cursor.seq, offset: cursor.offset });
  else {
    const firsts = await readFirstSeqs(file, footer, seed);
    for (let number = 0; number < footer.blocks; number++) {
      const block = firsts && (await readBlock(file, footer, firsts, number, seed));
      if (block === undefined) return undefined;
      for (const [i, offset] of block.offsets.entries()) jobs.push({ seq: block.first + block.relative[i], offset });
    }
  }
  return jobs.sort((a, b) => a.offset - b.offset);
}

/** Splits a range without readable headers, so that each job that the index has in it starts a range of its own. */
function splitByJob(range: DamagedRange, jobs: readonly IndexedJob[]): DamagedRange[] {
  const before = jobs.findLastIndex(({ offset }) => offset < range.offset);
  const parts = [{ ...range, isValue: jobs[before]?.seq !== unknownSeq }];
  for (let i = before + 1; i < jobs.length && jobs[i].offset + recordHeaderBytes <= range.end; i++) {
    parts.at(-1)!.end = jobs[i].offset;
    parts.push({ ...range, ...jobs[i] });
  }
  return parts.filter(({ offset, end }) => offset < end);
}
