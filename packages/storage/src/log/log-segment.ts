// Reads entries back from the log's segment files, for replay and for followers that have fallen behind.

import type { DiskFile } from "../disk/disk.js";
import type { StorageIdentity } from "../format/identity.js";
import { encodeSegmentHeader, seedOf, segmentHeaderBytes } from "../format/segment.js";
import { recordIn } from "../format/segment-reader.js";
import type { BatchIndex } from "./batch-index.js";
import { decodeBatch } from "./batch-record.js";
import { LogDamaged, type LoggedEntry } from "./log-store.js";
import { logSegmentIdentity } from "./segment-log-scan.js";
import type { Spare } from "./segment-reserve.js";

/** The size of one read. A read always returns at least one record. */
const readBytes = 512 * 1024;

/** An open segment of the log. */
export interface LogSegment {
  file: DiskFile;
  path: string;
  number: number;
  seed: number;
  /** The size with which the file was created. Large records make it longer. */
  sizeBytes: number;
  /** The offset of the next record. */
  end: number;
  /** The number of batches in the segment. */
  batches: number;
  readers: number;
  dropped: boolean;
}

export function openedSegment(spare: Spare, identity: StorageIdentity): LogSegment {
  const seed = seedOf(encodeSegmentHeader(logSegmentIdentity(identity, spare.number, spare.sizeBytes)));
  return {
    file: spare.file,
    path: spare.path,
    number: spare.number,
    seed,
    sizeBytes: spare.sizeBytes,
    end: segmentHeaderBytes,
    batches: 0,
    readers: 0,
    dropped: false,
  };
}

/**
 * Reads entries from `from` towards `to`: as many as fit into one read, and at least those of one record. `lastIndex`
 * is the log's last index.
 */
export async function readEntries(
  segments: readonly LogSegment[],
  index: BatchIndex,
  lastIndex: number,
  from: number,
  to: number,
): Promise<LoggedEntry[]> {
  const first = index.find(from);
  if (first < 0) throw new RangeError(`entry ${from} was removed from the Raft log while it was being read`);
  const number = index.segmentOf(first);
  const segment = segments.find((candidate) => candidate.number === number);
  if (segment === undefined) throw new Error(`internal error: log file ${number} is not open`);
  const { start, end, batches } = neighbours(index, first, lastIndex, to);
  segment.readers++;
  try {
    const bytes = await segment.file.read(start, end - start);
    return batches.flatMap((batch) => decodeEntries(segment, bytes, start, batch, from));
  } finally {
    segment.readers--;
    if (segment.dropped && segment.readers === 0) await segment.file.close();
  }
}

interface BatchRange {
  offset: number;
  first: number;
  last: number;
}

/**
 * Returns the batches from `first` on that can be read together, which are in the same segment and not beyond the entry
 * `to`.
 */
function neighbours(
  index: BatchIndex,
  first: number,
  lastIndex: number,
  to: number,
): { start: number; end: number; batches: BatchRange[] } {
  const start = index.offsetOf(first);
  let end = start;
  const batches: BatchRange[] = [];
  for (let batch = first; batch < index.count; batch++) {
    if (index.firstOf(batch) > to || index.segmentOf(batch) !== index.segmentOf(first)) break;
    const batchEnd = index.offsetOf(batch) + index.lengthOf(batch);
    if (batches.length > 0 && batchEnd - start > readBytes) break;
    end = batchEnd;
    const last = batch + 1 < index.count ? index.firstOf(batch + 1) - 1 : lastIndex;
    batches.push({ offset: index.offsetOf(batch), first: index.firstOf(batch), last: Math.min(to, last) });
  }
  return { start, end, batches };
}

function decodeEntries(
  segment: LogSegment,
  bytes: Uint8Array,
  start: number,
  { offset, first, last }: BatchRange,
  from: number,
): LoggedEntry[] {
  const record = recordIn(bytes, offset - start, segment.seed);
  const batch = typeof record === "string" ? record : decodeBatch(record.body, record.index);
  if (typeof batch === "string") throw new LogDamaged(segment.path, offset, batch);
  if (batch.firstIndex !== first || batch.firstIndex + batch.count <= last)
    throw new LogDamaged(
      segment.path,
      offset,
      `the log file is corrupt: entries ${first} to ${last} are not where they should be`,
    );
  return batch.entries(from, last);
}
