// The gaps of an archive segment: the ranges whose records were erased. In the file, a gap is a record header of the
// kind `gap` whose length covers the range. Its body is never written, so the file system keeps a hole there.

import { recordHeaderBytes, segmentHeaderBytes } from "../format/segment.js";
import { restOfSegment } from "./archive-store.js";
import { lastAtMost } from "./memory-index.js";

/** The usual size of a block of a file system. Only whole blocks can be holes. */
const blockBytes = 4096;

/** The index in the header of a gap that reaches to `restOfSegment`. Such a gap is only a header, and ends its segment. */
export const endlessGapIndex = 1;

/** Returns the offset in the segment's file at which a gap's record ends. */
export function recordEndOfGap(start: number, end: number): number {
  return end === restOfSegment ? start + recordHeaderBytes : end;
}

/** Returns the disk space that a gap frees. */
export function holeBytesOf(start: number, end: number): number {
  const first = Math.ceil((segmentHeaderBytes + start + recordHeaderBytes) / blockBytes);
  const last = Math.floor((segmentHeaderBytes + recordEndOfGap(start, end)) / blockBytes);
  return Math.max(0, last - first) * blockBytes;
}

/** The gaps of one segment, in ascending order. */
export class Gaps {
  readonly starts: number[] = [];
  readonly ends: number[] = [];
  /** The total size of the gaps' records. */
  erasedBytes = 0;
  /** The part of `erasedBytes` that takes no disk space. */
  holeBytes = 0;

  add(start: number, end: number): void {
    this.starts.push(start);
    this.ends.push(end);
    this.erasedBytes += recordEndOfGap(start, end) - start;
    this.holeBytes += holeBytesOf(start, end);
  }

  /** Returns the end of the gap that contains this offset, or undefined if there is none. */
  endOfGapAt(offset: number): number | undefined {
    const at = lastAtMost(this.starts, this.starts.length, offset);
    return at >= 0 && offset < this.ends[at] ? this.ends[at] : undefined;
  }
}
