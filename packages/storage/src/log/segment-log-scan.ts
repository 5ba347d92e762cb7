// Reads all of a segment log without changing it, and tells a torn last write from real damage. Both startup and `corvo
// verify` use it.

import { formats } from "@corvo/protocol/formats";
import type { Disk, DiskFile } from "../disk/disk.js";
import type { StorageIdentity } from "../format/identity.js";
import {
  aligned,
  alignmentOf,
  decodeSegmentHeader,
  encodeSegmentHeader,
  formatOfSegment,
  headerProblem,
  kinds,
  recordHeaderBytes,
  type SegmentIdentity,
  seedOf,
  segmentHeaderBytes,
} from "../format/segment.js";
import { examineTail, isZero, SegmentReader, type SegmentRecord } from "../format/segment-reader.js";
import { BatchIndex } from "./batch-index.js";
import { decodeBatch, endsWithMark, type LogPosition } from "./batch-record.js";
import { emptyLogMark, type SyncMark } from "./hard-state.js";
import type { HardState } from "./log-store.js";

/** One error at one position of a file. */
export interface Problem {
  path: string;
  /** The record's number in its file, counted from 0, if the problem concerns a record. */
  record?: number;
  offset: number;
  /** The log index or creation sequence, if it is known. */
  index?: number;
  what: string;
}

export interface ScannedSegment {
  path: string;
  number: number;
  seed: number;
  sizeBytes: number;
  /** The size with which the file was created. Large records make the file longer. */
  allocatedBytes: number;
  /** The start of the last intact record, or the end of the header if there are no records. */
  lastOffset: number;
  /** The end of the last intact record, where the next one starts. */
  end: number;
  records: number;
  batches: number;
  lastKind: number;
}

/** What a log's directory contains. */
export interface LogScan {
  /** The segments in order, including the active one and the empty ones after it. */
  segments: ScannedSegment[];
  /** The position in `segments` of the active segment, which receives the next record. */
  active: number;
  index: BatchIndex;
  last: LogPosition;
  /** The end of the last record that contains entries, a hard state or a reset. */
  mark: SyncMark;
  hardState: HardState | undefined;
  sealed: boolean;
  /** The checksum of the last record. */
  chain: number;
  /** The remains of a last record that was never synced, which can be removed. */
  torn?: Problem & { end: number };
  /**
   * The first damage after the last intact record that a power cut cannot explain, if everything before it is intact. The
   * lost records may have been acknowledged.
   */
  damagedEnd?: Problem;
  records: number;
  batches: number;
  /** A reset made the segments before this number obsolete. */
  keepFrom: number;
  /** All errors that a torn write cannot explain, unless they are only a `damagedEnd`. */
  problems: Problem[];
  /** Whether dropping the end of the log would leave some problems, or would destroy intact data. */
  isDamagedInside: boolean;
}

export function logSegmentName(number: number): string {
  return `${String(number).padStart(10, "0")}.seg`;
}

export function logSegmentIdentity(identity: StorageIdentity, number: number, allocatedBytes: number): SegmentIdentity {
  return {
    purpose: "log",
    clusterId: identity.clusterId,
    nodeId: identity.nodeId,
    shard: identity.shard,
    salt: identity.salt,
    number,
    allocatedBytes,
  };
}

export async function scanLog(disk: Disk, directory: string, identity: StorageIdentity): Promise<LogScan> {
  const scan: LogScan = {
    segments: [],
    active: 0,
    index: new BatchIndex(),
    last: { index: 0, term: 0 },
    mark: emptyLogMark,
    hardState: undefined,
    sealed: false,
    chain: 0,
    records: 0,
    batches: 0,
    keepFrom: 0,
    problems: [],
    isDamagedInside: false,
  };
  const names = (await disk.list(directory)).filter((name) => /^\d{10}\.seg$/.test(name));
  let open = true; // Whether the previous segment's records continue in this one.
  for (const name of names) {
    const path = `${directory}/${name}`;
    const number = Number(name.slice(0, 10));
    const before = scan.segments.at(-1);
    if (before !== undefined && number !== before.number + 1) {
      scan.problems.push({
        path,
        offset: 0,
        what: `the previous segment ${logSegmentName(before.number + 1)} is missing`,
      });
    }
    const file = await disk.open(path, "read");
    try {
      const segment = await scanSegment(scan, file, number, identity, open);
      scan.segments.push(segment);
      if (open) scan.active = scan.segments.length - 1;
      open = open && segment.lastKind === kinds.continued;
    } finally {
      await file.close();
    }
  }
  const last = scan.segments.at(-1);
  const oldest = scan.segments[0];
  if (
    oldest !== undefined &&
    oldest.number > 1 &&
    oldest.records === 0 &&
    scan.problems.length === 0 &&
    scan.torn === undefined
  ) {
    scan.problems.push({
      path: oldest.path,
      offset: segmentHeaderBytes,
      what: "the log begins with an empty segment: the previous segments are missing",
    });
  }
  if (last === undefined) scan.problems.push({ path: directory, offset: 0, what: "there are no log segments" });
  else if (open && last.records > 0) {
    scan.problems.push({
      path: `${directory}/${logSegmentName(last.number + 1)}`,
      offset: 0,
      what: `the segment after ${logSegmentName(last.number)} is missing`,
    });
  }
  if (!scan.isDamagedInside) [scan.damagedEnd] = scan.problems.splice(0);
  return scan;
}

/** Reads one segment into `scan`. If `open` is set, its records continue the log; otherwise it must be empty. */
async function scanSegment(
  scan: LogScan,
  file: DiskFile,
  number: number,
  identity: StorageIdentity,
  open: boolean,
): Promise<ScannedSegment> {
  const sizeBytes = await file.size();
  const headerBytes = await file.read(0, segmentHeaderBytes);
  const stored = decodeSegmentHeader(headerBytes);
  const allocatedBytes = (typeof stored === "string" ? undefined : stored.allocatedBytes) ?? sizeBytes;
  const expected = logSegmentIdentity(identity, number, allocatedBytes);
  const header = headerProblem(headerBytes, expected);
  if (header !== undefined) scan.problems.push({ path: file.path, offset: 0, what: header });
  // An intact header of another node or of a newer version means that the file is not ours to drop.
  if (header !== undefined && formatOfSegment(headerBytes) === formats.storage) scan.isDamagedInside = true;
  // The correct header is known without reading it, so records after a damaged header can still be checked.
  const seed = seedOf(encodeSegmentHeader(expected));
  const segment: ScannedSegment = {
    path: file.path,
    number,
    seed,
    sizeBytes,
    allocatedBytes,
    lastOffset: segmentHeaderBytes,
    end: segmentHeaderBytes,
    records: 0,
    batches: 0,
    lastKind: 0,
  };
  const reader = new SegmentReader(
    file,
    seed,
    alignmentOf("log"),
    segmentHeaderBytes,
    Math.max(sizeBytes, segmentHeaderBytes),
  );
  for (;;) {
    const step = reader.tryNext() ?? (await reader.next());
    if (step.type === "record") {
      const { record } = step;
      const place = { path: file.path, record: record.number, offset: record.offset, index: record.index };
      if (!open)
        scan.problems.push({
          ...place,
          what: "this segment contains records, but the previous segment does not link to it",
        });
      const what = takeRecord(scan, number, record);
      if (what !== undefined) scan.problems.push({ ...place, what });
      if (scan.problems.length > 0) scan.isDamagedInside = true;
      segment.lastOffset = record.offset;
      segment.end = record.end;
      segment.records++;
      if (record.kind === kinds.batch || record.kind === kinds.reset) {
        segment.batches++;
        scan.mark = { segment: number, offset: record.end, index: scan.last.index };
      }
      segment.lastKind = record.kind;
      continue;
    }
    const place = { path: file.path, record: step.number, offset: step.offset, index: scan.last.index + 1 };
    const isActive = open && segment.lastKind !== kinds.continued;
    if (sizeBytes < allocatedBytes) {
      // A segment has its full size on disk before it gets its name, so a power cut cannot shorten it.
      const what = `the file has only ${sizeBytes} of its ${allocatedBytes} bytes, so records from here on may be missing: this is damage, not an interrupted write`;
      scan.problems.push({ ...place, what });
      return segment;
    }
    if (!isActive) {
      // Only the active segment is written, so this cannot be a torn write.
      if (step.type === "damaged") scan.problems.push({ ...place, what: step.what });
      return segment;
    }
    await classifyEnd(
      scan,
      file,
      segment,
      place,
      step.type === "damaged"
        ? {
            what: step.what,
            end: step.header === undefined ? undefined : step.offset + recordHeaderBytes + step.header.length,
          }
        : undefined,
    );
    return segment;
  }
}

/**
 * Decides whether the bytes after the last intact record of the active segment are empty, a torn write, or damage. A
 * power cut loses unsynced sectors and leaves the zeros with which segments are filled. A record with such a gap was
 * therefore torn, unless the sync mark in `hard-state` lies after it. A record without a gap is damaged.
 */
async function classifyEnd(
  scan: LogScan,
  file: DiskFile,
  segment: ScannedSegment,
  place: Problem | Omit<Problem, "what">,
  damage: { what: string; end: number | undefined } | undefined,
): Promise<void> {
  const sealed = damage === undefined && segment.lastKind === kinds.seal;
  // After a seal, only the record that opens the log again can follow.
  const to = sealed ? Math.min(segment.sizeBytes, segment.end + 4096) : segment.sizeBytes;
  const behind = damage?.end ?? place.offset + alignmentOf("log");
  const tail = await examineTail(file, place.offset, behind, to, segment.sizeBytes, segment.seed, alignmentOf("log"));
  const what = damage?.what ?? "the header of a record is missing, but data follows it";
  if (tail.intactAt !== undefined) {
    scan.isDamagedInside = true;
    scan.problems.push({
      ...place,
      what: `${what}, but an intact record follows at offset ${tail.intactAt}: this is damage, not an interrupted write`,
    });
  } else if (
    damage?.end !== undefined &&
    tail.usedEnd > aligned(damage.end, alignmentOf("log")) &&
    damage.end <= segment.sizeBytes
  ) {
    scan.problems.push({
      ...place,
      what: `${what}, and more data follows it: this is damage, not an interrupted write`,
    });
  } else if (tail.usedEnd > place.offset || damage !== undefined) {
    const end = damage?.end ?? tail.usedEnd;
    const bytes = await file.read(place.offset, end - place.offset);
    const hasGap =
      end > segment.sizeBytes ||
      hasGapAtSector(bytes, place.offset) ||
      (damage?.end === undefined ? !endsWithMark(bytes) : bytes.at(-1) === 0);
    if (hasGap) scan.torn = { ...place, what, end: Math.max(tail.usedEnd, place.offset) };
    else
      scan.problems.push({
        ...place,
        what: `${what}, but the record was written completely: this is damage, not an interrupted write`,
      });
  }
}

/**
 * Reports whether some sector ends in eight zeros. Records contain at most seven in a row. `offset` is the file
 * position of the first byte.
 */
function hasGapAtSector(bytes: Uint8Array, offset: number): boolean {
  for (let end = sectorBytes - (offset % sectorBytes); end <= bytes.length; end += sectorBytes) {
    if (isZero(bytes.subarray(Math.max(0, end - 8), end))) return true;
  }
  return false;
}

/** Disks write at least this many bytes atomically. */
const sectorBytes = 512;

/** Adds an intact record to the scan, or returns a string that says why it cannot be at this position. */
function takeRecord(scan: LogScan, segment: number, record: SegmentRecord): string | undefined {
  // The record before the first one of the oldest segment may be deleted, except at the very start of the log.
  const linked = scan.records === 0 ? segment !== 1 || record.chain === 0 : record.chain === scan.chain;
  scan.chain = record.sum;
  scan.records++;
  scan.sealed = record.kind === kinds.seal;
  if (!linked)
    return "a record is corrupt or missing, because its checksum does not match: this record does not follow from the previous record";
  if (record.kind === kinds.continued || record.kind === kinds.seal || record.kind === kinds.opened) return undefined;
  if (record.kind !== kinds.batch && record.kind !== kinds.reset)
    return `a log cannot contain a record of kind ${record.kind}`;
  const batch = decodeBatch(record.body, record.index);
  if (typeof batch === "string") return batch;
  if (batch.hardState !== undefined) scan.hardState = batch.hardState;
  const oldest = scan.batches++ === 0;
  if (record.kind === kinds.reset) {
    if (batch.base === undefined) return "a reset record does not say at which index the log restarts";
    scan.index.clear();
    scan.last = batch.base;
    scan.keepFrom = segment;
    return undefined;
  }
  if (oldest) {
    if (batch.base === undefined) return "the first record does not say at which index the log starts";
    scan.last = batch.base;
  } else if (batch.base !== undefined && (batch.base.index !== scan.last.index || batch.base.term !== scan.last.term)) {
    return `the log ends at index ${scan.last.index}, but the record continues from ${batch.base.index}`;
  }
  if (batch.count === 0) return undefined;
  if (batch.firstIndex > scan.last.index + 1)
    return `the log has a gap: it ends at index ${scan.last.index}, but the next record begins at ${batch.firstIndex}`;
  scan.index.push(batch.firstIndex, segment, record.offset, record.end - record.offset);
  scan.last = { index: batch.firstIndex + batch.count - 1, term: batch.lastTerm };
  return undefined;
}
