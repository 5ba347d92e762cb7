// Fits intact records and gaps from another node into the damaged ranges of a segment. Records have the same offsets on
// every node, but the nodes can have erased different ones.

import { recordHeaderBytes } from "../format/segment.js";
import {
  type ArchiveItem,
  type ArchivePatch,
  type ArchiveRange,
  type CheckedItem,
  type DamagedRange,
  restOfSegment,
  unknownSeq,
} from "./archive-store.js";

/** Converts another node's content of a range to patches. Throws unless the items cover exactly that range. */
export function patchesFrom(range: ArchiveRange, items: readonly ArchiveItem[]): ArchivePatch[] {
  const patches: ArchivePatch[] = [];
  const mismatch = () =>
    new Error(`the response does not match the requested part of archive segment ${range.segment}`);
  let { offset } = range;
  for (const item of items) {
    const place = "skipTo" in item ? item.skipTo : item.place;
    const end = "skipTo" in item ? place.offset : offset + recordHeaderBytes + item.bytes.length;
    if (place.segment !== range.segment || end <= offset || ("place" in item && place.offset !== offset))
      throw mismatch();
    if ("place" in item) patches.push({ offset, end, record: item });
    else if (item.lost === undefined) patches.push({ offset, end });
    offset = end;
  }
  if (offset === range.end) return patches;
  if (range.end !== restOfSegment) throw mismatch();
  return [...patches, { offset, end: restOfSegment }]; // The segment has no more records.
}

/** Returns the content of a damaged range after ascending patches have been applied. What they do not cover stays damaged. */
export function applyPatches(range: DamagedRange, patches: readonly ArchivePatch[]): CheckedItem[] {
  const { segment } = range;
  const items: CheckedItem[] = [];
  let { offset } = range;
  const leaveDamaged = (end: number): void => {
    // A range with a known job has only values after that job.
    const content = offset > range.offset && range.seq !== unknownSeq ? { seq: unknownSeq, isValue: true } : {};
    if (offset < end) items.push({ skipTo: { segment, offset: end }, lost: { ...range, ...content, offset, end } });
  };
  for (let i = firstEndingAfter(patches, offset); i < patches.length && patches[i].offset < range.end; i++) {
    const patch = patches[i];
    if (patch.record !== undefined && (patch.offset < offset || patch.end > range.end)) continue;
    leaveDamaged(patch.offset);
    offset = Math.min(patch.end, range.end);
    items.push(patch.record ?? { skipTo: { segment, offset } });
  }
  leaveDamaged(range.end);
  return items;
}

/** Returns the damaged ranges among some items. */
export function damageAmong(items: readonly CheckedItem[]): DamagedRange[] {
  return items.flatMap((item) => ("skipTo" in item && item.lost) || []);
}

/** Returns the one of some ascending ranges that contains an offset. */
export function rangeAt<T extends ArchiveRange>(ranges: readonly T[], offset: number): T | undefined {
  const range = ranges.at(firstEndingAfter(ranges, offset));
  return range !== undefined && range.offset <= offset ? range : undefined;
}

/** Joins those of a segment's ascending ranges that touch each other. */
export function mergeRanges(ranges: readonly ArchiveRange[]): ArchiveRange[] {
  const merged: ArchiveRange[] = [];
  for (const { segment, offset, end } of ranges) {
    const last = merged.at(-1);
    if (last?.end === offset) last.end = end;
    else merged.push({ segment, offset, end });
  }
  return merged;
}

function firstEndingAfter(ranges: readonly { end: number }[], offset: number): number {
  let [low, high] = [0, ranges.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (ranges[middle].end <= offset) low = middle + 1;
    else high = middle;
  }
  return low;
}
