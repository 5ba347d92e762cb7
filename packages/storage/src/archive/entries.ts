// Splits a part of an archive segment into its entries: finished jobs, values, gaps and damaged stretches. Everything
// that reads a segment from front to back builds on this.

import type { ReadableFile } from "../disk/disk.js";
import { checksum } from "../format/checksum.js";
import { getRecordHeader, kinds, type RecordHeader, recordHeaderBytes, segmentHeaderBytes } from "../format/segment.js";
import { isZero, viewOf } from "../format/segment-reader.js";
import { restOfSegment } from "./archive-store.js";
import { endlessGapIndex } from "./gaps.js";

/** The size of one read. */
const windowBytes = 1024 * 1024;
/** Hardly any value is smaller than this, because the engine keeps small payloads in the job's own record. */
const typicalValueBytesMin = 1024;

export const chainBroken = "a record is corrupt or missing, because its checksum does not match";
export const bodyDamaged = "the checksum of the record's body is wrong";

/** A record whose header is intact. Its body has not been checked. Offsets are those of `ArchivePlace`. */
export interface RecordEntry {
  type: "job" | "value" | "gap" | "footer";
  offset: number;
  /** The offset of the next entry. */
  end: number;
  header: RecordHeader;
  /** It is empty for gaps, footers, and values that were not asked for. It stays valid. */
  body: Uint8Array;
}

/** The bytes from a damaged header up to the next intact one. */
export interface UnreadableEntry {
  type: "unreadable";
  offset: number;
  end: number;
  what: string;
  /** The kind that the damaged header names, or undefined if the file ends too early. */
  kind: number | undefined;
}

export type Entry = RecordEntry | UnreadableEntry;

const types = new Map<number, RecordEntry["type"]>([
  [kinds.archived, "job"],
  [kinds.value, "value"],
  [kinds.gap, "gap"],
  [kinds.footer, "footer"],
]);
const noBody = new Uint8Array(0);

/**
 * Reads about a megabyte of consecutive entries, at least one, from `from` up to the offset `limit`. Only a gap or a
 * footer can end after the limit.
 */
export async function readEntries(
  file: ReadableFile,
  seed: number,
  from: number,
  limit: number,
  wantsValues: boolean,
): Promise<Entry[]> {
  const wanted = Math.min(windowBytes, limit - from);
  const window = await file.read(segmentHeaderBytes + from, wanted);
  const view = viewOf(window);
  const entries: Entry[] = [];
  for (let offset = from; offset < limit; ) {
    const at = offset - from;
    const header = at + recordHeaderBytes <= window.length ? getRecordHeader(view, at, seed) : undefined;
    const type = types.get(header?.kind ?? 0);
    if (header === undefined || type === undefined)
      return entries.length > 0 ? entries : [await unreadableAt(file, seed, window, from, limit)];
    const end = offset + recordHeaderBytes + header.length;
    let body: Uint8Array = noBody;
    if (type === "job" || type === "value") {
      const isInWindow = end <= from + window.length;
      if (!isInWindow && entries.length > 0) break;
      if (!isInWindow && (end > limit || segmentHeaderBytes + end > (await file.size())))
        return [{ type: "unreadable", offset, end: limit, what: cutInRecord, kind: undefined }];
      if (type === "job" || wantsValues)
        body = isInWindow
          ? window.subarray(at + recordHeaderBytes, end - from)
          : await file.read(segmentHeaderBytes + offset + recordHeaderBytes, header.length);
    }
    entries.push({ type, offset, end, header, body });
    if (type === "footer") break;
    offset = end;
  }
  return entries;
}

const cutInRecord = "the file ends in the middle of a record";

/** Describes the stretch that starts with the damaged header at the start of `window`. */
async function unreadableAt(
  file: ReadableFile,
  seed: number,
  window: Uint8Array,
  offset: number,
  limit: number,
): Promise<UnreadableEntry> {
  if (window.length < recordHeaderBytes)
    return { type: "unreadable", offset, end: limit, what: "records are missing", kind: undefined };
  const what = isZero(window.subarray(0, recordHeaderBytes))
    ? "records are missing"
    : "the checksum of the record's header is wrong";
  const entry: UnreadableEntry = { type: "unreadable", offset, end: limit, what, kind: window[recordHeaderBytes - 1] };
  for (let start = offset + recordHeaderBytes; start < limit; start += windowBytes) {
    const wanted = Math.min(windowBytes + recordHeaderBytes - 1, limit - start);
    const bytes = await file.read(segmentHeaderBytes + start, wanted);
    const view = viewOf(bytes);
    for (let at = 0; at + recordHeaderBytes <= bytes.length; at++) {
      const kind = bytes[at + recordHeaderBytes - 1];
      if (kind >= kinds.archived && kind <= kinds.gap && getRecordHeader(view, at, seed) !== undefined)
        return { ...entry, end: start + at };
    }
    if (bytes.length < wanted) return { ...entry, kind: undefined };
  }
  return entry;
}

export function hasIntactBody({ header, body }: RecordEntry, seed: number): boolean {
  return checksum(body, seed) === header.bodySum;
}

/** Returns the offset up to which a gap has erased the records. */
export function erasedUntil({ header, end }: Pick<RecordEntry, "header" | "end">): number {
  return header.index === endlessGapIndex ? restOfSegment : end;
}

/**
 * Guesses whether a damaged stretch contained values. Such damage concerns only the jobs that own them, so it must not
 * stop a node. The guess never makes a stretch count as erased: reading any record in it still fails.
 */
export function looksLikeValues({ kind, offset, end }: UnreadableEntry, segmentHasValues: boolean): boolean {
  if (kind === undefined || kind === kinds.archived) return false;
  return kind === kinds.value || (segmentHasValues && end - offset >= typicalValueBytesMin);
}
