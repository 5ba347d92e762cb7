// Reads an archive from front to back, for the search index, backups and snapshot transfers. Segments can be compacted
// and dropped meanwhile.

import {
  ArchiveDamaged,
  type ArchiveItem,
  type ArchivePlace,
  type ExportOptions,
  restOfSegment,
} from "./archive-store.js";
import { bodyDamaged, chainBroken, erasedUntil, hasIntactBody, looksLikeValues, readEntries } from "./entries.js";
import type { SegmentSet } from "./segment-set.js";

interface ReadOptions extends Pick<ExportOptions, "skipDamagedValue"> {
  values: boolean;
}

/** Yields the checked records and the gaps between two places, in batches. They must all be in the files. */
export async function* readItems(
  segments: SegmentSet,
  from: ArchivePlace,
  to: ArchivePlace,
  options: ReadOptions,
): AsyncGenerator<ArchiveItem[]> {
  const last = to.offset > 0 ? to.segment : to.segment - 1;
  const numbers = segments.dropped.othersBetween(from.segment, last);
  // A receiver that has the start of a dropped segment must learn that the rest is erased.
  if (from.offset > 0 && from.segment <= last && numbers[0] !== from.segment) numbers.unshift(from.segment);
  for (const number of numbers) {
    const start = number === from.segment ? from.offset : 0;
    yield* readSegment(segments, number, start, number === to.segment ? to.offset : restOfSegment, options);
  }
}

async function* readSegment(
  segments: SegmentSet,
  number: number,
  start: number,
  stop: number,
  { values, skipDamagedValue }: ReadOptions,
): AsyncGenerator<ArchiveItem[]> {
  const placeAt = (offset: number): ArchivePlace => ({ segment: number, offset });
  let offset = start;
  const skipTo = (end: number): ArchiveItem => {
    offset = Math.min(end, stop);
    return { skipTo: placeAt(offset) };
  };
  /** The checksum of the record before `offset`, if it was read from the current file. */
  let chain = start === 0 ? segments.get(number)?.seed : undefined;
  let generation = start === 0 ? segments.generation : -1;
  while (offset < stop) {
    if (generation !== segments.generation) {
      // The offset may lie in the middle of a gap.
      ({ generation } = segments);
      chain = undefined;
      const end = await segments.endOfGapAt(number, offset);
      if (end !== undefined) yield [skipTo(end)];
      continue;
    }
    const read = await segments.use(number, async (segment, file) => {
      const limit = Math.min(stop, segment.end);
      return { segment, entries: offset < limit ? await readEntries(file, segment.seed, offset, limit, values) : [] };
    });
    if (read === undefined) {
      if (offset > 0) yield [skipTo(restOfSegment)];
      return;
    }
    if (generation !== segments.generation) continue;
    const { segment, entries } = read;
    if (entries.length === 0 && stop === restOfSegment && offset === segment.end) return;
    if (entries.length === 0) throw new ArchiveDamaged(number, segment.end, "records are missing");
    const items: ArchiveItem[] = [];
    const skipValue = (what: string, end: number): void => {
      const damage = new ArchiveDamaged(number, offset, what);
      if (values && skipDamagedValue?.(damage, end) !== true) throw damage;
      items.push(skipTo(end));
    };
    for (const entry of entries) {
      if (entry.type === "unreadable") {
        if (!looksLikeValues(entry, segment.values > 0)) throw new ArchiveDamaged(number, offset, entry.what);
        skipValue(entry.what, entry.end);
        chain = undefined;
        continue;
      }
      const { type, header, body } = entry;
      if (type === "footer" || header.chain !== (chain ?? header.chain))
        throw new ArchiveDamaged(number, offset, chainBroken);
      chain = header.sum;
      if (type === "gap") items.push(skipTo(erasedUntil(entry)));
      else if (type === "value" && !values) offset = entry.end;
      else if (hasIntactBody(entry, segment.seed)) {
        items.push({ place: placeAt(offset), seq: header.index, bytes: body, isValue: type === "value" });
        offset = entry.end;
      } else if (type === "value") skipValue(bodyDamaged, entry.end);
      else throw new ArchiveDamaged(number, offset, bodyDamaged);
    }
    yield items;
  }
}
