// Splits a part of an archive segment into its entries: finished jobs, values, gaps and damaged stretches. Everything
// that reads a segment from front to back builds on this.

import type { ReadableFile } from "../disk/disk.js";
import { checksum } from "../format/checksum.js";
import { getRecordHeader, kinds, type RecordHeader, recordHeaderBytes, segmentHeaderBytes } from "../format/segment.js";
import { isZero, viewOf } from "../format/segment-reader.js";
import { type DamagedRange, restOfSegment, unknownSeq } from "./archive-store.js";
import { endlessGapIndex } from "./gaps.js";
import { SalvagedFile } from "./salvaged-file.js";

/** The size of one read. */
const windowBytes = 1024 * 1024;

/** The link of a record that was appended while the header before it was unreadable. That header may be readable later. */
export const unknownChain = 0;

export const recordsMissing = "records are missing";

/** An intact record. Offsets are those of `ArchivePlace`. */
export interface RecordEntry {
  type: "job" | "value" | "gap";
  offset: number;
  /** The offset of the next entry. */
  end: number;
  header: RecordHeader;
  /** It is empty for gaps, and for values that were not asked for. It stays valid. */
  body: Uint8Array;
}

/** A record with a damaged body, or the bytes from a damaged header up to the next intact one. */
export interface DamagedEntry extends Omit<DamagedRange, "segment"> {
  type: "damaged";
  /** The header at `offset`, if it is intact. It can be that of the footer. */
  header: RecordHeader | undefined;
}

export type Entry = RecordEntry | DamagedEntry;

const types = new Map<number, RecordEntry["type"]>([
  [kinds.archived, "job"],
  [kinds.value, "value"],
  [kinds.gap, "gap"],
]);
const noBody = new Uint8Array(0);

interface EntryRange {
  from: number;
  limit: number;
  /** The checksum of the record before `from`, if it is known. */
  chain: number | undefined;
  /** Whether to read and check the bodies of values. */
  values: boolean;
}

/**
 * Reads and checks about a megabyte of consecutive entries, at least one, from `from` up to the offset `limit`. Only a gap
 * can end after the limit.
 */
export async function readEntries(
  file: ReadableFile,
  seed: number,
  { from, limit, chain, values }: EntryRange,
): Promise<Entry[]> {
  const window = await file.read(segmentHeaderBytes + from, Math.min(windowBytes, limit - from));
  const view = viewOf(window);
  const entries: Entry[] = [];

  const damaged = (offset: number, end: number, problem: string, header?: RecordHeader): DamagedEntry => {
    const { kind, index = unknownSeq } = header?.kind === kinds.footer ? {} : (header ?? {});
    const isValue = kind === kinds.value || kind === kinds.lostValue;
    const what = file instanceof SalvagedFile && file.hasReadError ? readError : problem;
    return { type: "damaged", offset, end, what, header, seq: index, isValue, isBlank: isMarker(header) };
  };

  /** Describes the bytes at an offset where no job, value or gap starts. */
  const unreadable = async (offset: number, header: RecordHeader | undefined): Promise<DamagedEntry> => {
    const stop = isMarker(header) && header!.bodySum > offset ? Math.min(limit, header!.bodySum) : limit;
    const start = offset + recordHeaderBytes;
    const inWindow = findHeader(window.subarray(start - from, stop - from), seed);
    const end = inWindow >= 0 ? start + inWindow : await nextHeader(file, seed, start, stop);
    if (isMarker(header)) return damaged(offset, end, "the record was already damaged when it was copied", header);
    const isMissing = header !== undefined || isZero(window.subarray(offset - from, start - from));
    return damaged(offset, end, isMissing ? recordsMissing : "the checksum of the record's header is wrong", header);
  };

  for (let offset = from; offset < limit;) {
    const at = offset - from;
    const header = at + recordHeaderBytes <= window.length ? getRecordHeader(view, at, seed) : undefined;
    const type = types.get(header?.kind ?? 0);
    const end = offset + recordHeaderBytes + (header?.length ?? 0);
    const isInWindow = end <= from + window.length;
    if (!isInWindow && type !== "gap" && entries.length > 0) break;
    let entry: Entry;
    if (header === undefined || type === undefined) entry = await unreadable(offset, header);
    else if (type !== "gap" && !isInWindow && (end > limit || segmentHeaderBytes + end > (await file.size())))
      entry = damaged(offset, limit, "the file ends in the middle of a record");
    else if (header.chain !== (chain ?? header.chain) && header.chain !== unknownChain)
      entry = damaged(
        offset,
        Math.min(end, limit),
        "a record is corrupt or missing, because its checksum does not match",
      );
    else if (type === "gap" || (type === "value" && !values)) entry = { type, offset, end, header, body: noBody };
    else {
      const body = isInWindow
        ? window.subarray(at + recordHeaderBytes, end - from)
        : await file.read(segmentHeaderBytes + offset + recordHeaderBytes, header.length);
      entry =
        checksum(body, seed) === header.bodySum
          ? { type, offset, end, header, body }
          : damaged(offset, end, "the checksum of the record's body is wrong", header);
    }
    entries.push(entry);
    offset = entry.end;
    chain = chainAfter(entry);
  }
  return entries;
}

export const readError = "the disk cannot read the record (EIO or a similar error)";

const isMarker = (header: RecordHeader | undefined): boolean =>
  header?.kind === kinds.lostJob || header?.kind === kinds.lostValue;

/** Returns the link that the next record must have, or undefined if damage has made it unknown. */
export const chainAfter = (entry: Entry): number | undefined =>
  entry.type === "damaged" ? undefined : entry.header.sum;

/** Returns the offset of the first intact header from `from` on, or `limit` if there is none. */
async function nextHeader(file: ReadableFile, seed: number, from: number, limit: number): Promise<number> {
  for (let start = from; start < limit; start += windowBytes) {
    const wanted = Math.min(windowBytes + recordHeaderBytes - 1, limit - start);
    const bytes = await file.read(segmentHeaderBytes + start, wanted);
    const at = findHeader(bytes, seed);
    if (at >= 0) return start + at;
    if (bytes.length < wanted) break;
  }
  return limit;
}

function findHeader(bytes: Uint8Array, seed: number): number {
  const view = viewOf(bytes);
  for (let at = 0; at + recordHeaderBytes <= bytes.length; at++) {
    const kind = bytes[at + recordHeaderBytes - 1];
    if (kind >= kinds.archived && kind <= kinds.lostValue && getRecordHeader(view, at, seed) !== undefined) return at;
  }
  return -1;
}

/** Returns the offset up to which a gap has erased the records. */
export function erasedUntil({ header, end }: Pick<RecordEntry, "header" | "end">): number {
  return header.index === endlessGapIndex ? restOfSegment : end;
}

/** Returns the offset up to which the records are damaged. The last marker of a truncated segment has no end. */
export function damagedUntil({ isBlank, header, offset, end }: DamagedEntry): number {
  return isBlank && header?.bodySum === restOfSegment && end === offset + recordHeaderBytes ? restOfSegment : end;
}
