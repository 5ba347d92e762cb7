// The file format that the log, the archive, snapshots and backups share. All numbers are little-endian.
//
// A file starts with a header of 4096 bytes, which is durable before the file gets its final name. It fills a block, so
// that a torn write of a record cannot damage it. Bytes that are not listed are zero.
//
//      0  "CORVOSEG"            16  cluster ID (16 bytes)      48  salt (8 bytes)
//      8  u16 format            32  u64 node ID                56  u64 allocated size, only in log segments
//     10  u8 purpose            40  u64 segment number       4092  u32 CRC of everything before it
//     12  u32 shard
//
// Archive segments have node 0 and salt 0, so that they can be copied from one replica to another.
//
// Records follow, each starting at a multiple of the purpose's alignment. The rest of the file is zero, and 24 zero
// bytes where a record would start mark the end.
//
//      0  u32 checksum of the next five words        16  u32 low bits of the index
//      4  u32 length of the body                     20  u21 high bits of the index, u3 zero, u8 kind (never 0)
//      8  u32 CRC of the body                        24  the body
//     12  u32 checksum of the previous record, which forms a hash chain
//
// Both checksums start from the header's CRC. So bytes from another segment, cluster or node, or a record inside a
// payload, are never accepted as a record of this file. In the log, the chain's first link is the last record of the
// previous segment. In other files, it is the header's CRC.

import { formats } from "@corvo/protocol/formats";
import { checksum, finishMix, mixWord } from "./checksum.js";

export const segmentHeaderBytes = 4096;
export const recordHeaderBytes = 24;

export type SegmentPurpose = "log" | "archive" | "spill" | "snapshot" | "backup";
const purposes: readonly SegmentPurpose[] = ["log", "archive", "spill", "snapshot", "backup"];
/** Archive records are packed, because the engine counts their bytes. All other records start at multiples of eight. */
const alignments: Readonly<Record<SegmentPurpose, number>> = { log: 8, archive: 1, spill: 8, snapshot: 8, backup: 1 };

/** The kinds of records. The numbers are stored on disk and never change their meaning. */
export const kinds = {
  /**
   * The log entries and hard state of one group commit. Its index is that of the first entry, or the log's last index
   * if it has none.
   */
  batch: 1,
  /** Discards all earlier log entries. The log continues after this record's index. */
  reset: 2,
  /** The last record of a log segment, which says that the log continues in the next one. */
  continued: 3,
  /** Marks a clean stop of the log. */
  seal: 4,
  /** Marks that the log was opened again after a seal. */
  opened: 5,
  /** One finished job in the archive. Its index is the job's creation sequence. */
  archived: 16,
  /** The sorted IDs of a finished archive segment. */
  footer: 17,
  /** A large payload, checkpoint or result in the archive. Its index is the creation sequence of the job that owns it. */
  value: 18,
  /** Erased records in the archive. Its body is never written or read (see `archive/gaps.ts`). */
  gap: 19,
  /**
   * Stands for a damaged range of the archive whose bytes were not copied. It is only a header. Its index is the
   * `seq` of `LostRecord`, and the offset at which the range ends takes the place of the body's CRC.
   */
  lostJob: 20,
  /** Like `lostJob`, for a range without finished jobs. */
  lostValue: 21,
  /** The metadata of a snapshot that this node has written. */
  snapshotMeta: 32,
  /** A chunk of a snapshot. Its index is the chunk's number, counted from 0. */
  snapshotChunk: 33,
  /** The totals of a snapshot. */
  snapshotEnd: 34,
  /** The metadata of a snapshot that another node has sent. */
  snapshotReceived: 35,
  /** The metadata of a backup, as JSON. */
  backupMeta: 48,
  /** A chunk of a backup's snapshot. Its index is the chunk's number, counted from 0. */
  backupChunk: 49,
  /** Consecutive records and gaps of the archive in a backup. Its index is the number of their segment. */
  backupRecords: 50,
  /** The totals of a backup. */
  backupEnd: 51,
} as const;
const knownKinds = new Set<number>(Object.values(kinds));

export interface SegmentIdentity {
  purpose: SegmentPurpose;
  /** The cluster's ID, as 32 hexadecimal digits. */
  clusterId: string;
  nodeId: number;
  shard: number;
  /** The segment's number, or a snapshot's log index. */
  number: number;
  /** 16 random hexadecimal digits per data directory, so that clients cannot predict checksums. */
  salt: string;
  /** The size with which a log segment was created. A shorter file has lost its end. Other files leave it out. */
  allocatedBytes?: number;
}

export function alignmentOf(purpose: SegmentPurpose): number {
  return alignments[purpose];
}

export function aligned(offset: number, alignment: number): number {
  return Math.ceil(offset / alignment) * alignment;
}

export function encodeSegmentHeader(identity: SegmentIdentity): Uint8Array {
  const bytes = Buffer.alloc(segmentHeaderBytes);
  bytes.write("CORVOSEG", 0, "latin1");
  bytes.writeUInt16LE(formats.storage, 8);
  bytes[10] = purposes.indexOf(identity.purpose) + 1;
  bytes.writeUInt32LE(identity.shard, 12);
  bytes.write(identity.clusterId, 16, "hex");
  bytes.writeBigUInt64LE(BigInt(identity.nodeId), 32);
  bytes.writeBigUInt64LE(BigInt(identity.number), 40);
  bytes.write(identity.salt, 48, "hex");
  bytes.writeBigUInt64LE(BigInt(identity.allocatedBytes ?? 0), 56);
  bytes.writeUInt32LE(checksum(bytes.subarray(0, segmentHeaderBytes - 4)), segmentHeaderBytes - 4);
  return bytes;
}

/** Returns the initial value for both checksums of every record in a segment. */
export function seedOf(header: Uint8Array): number {
  return new DataView(header.buffer, header.byteOffset).getUint32(segmentHeaderBytes - 4, true);
}

/** Describes what is wrong with a header, or returns undefined if it has the expected identity. */
export function headerProblem(bytes: Uint8Array, expected: SegmentIdentity): string | undefined {
  const good = Buffer.from(encodeSegmentHeader(expected));
  if (good.equals(bytes)) return undefined;
  if (bytes.length < segmentHeaderBytes) return `the header is truncated after ${bytes.length} bytes`;
  const found = decodeSegmentHeader(bytes);
  if (typeof found === "string") return found;
  const differs = (Object.keys(expected) as (keyof SegmentIdentity)[]).filter((key) => found[key] !== expected[key]);
  return `the header belongs to another file: ${differs.map((key) => `${key} is ${found[key]}, not ${expected[key]}`).join(", ")}`;
}

/** Whether the bytes begin like the header of a segment, which may still be damaged. */
export const hasSegmentMagic = (bytes: Uint8Array): boolean =>
  Buffer.from(bytes.subarray(0, 8)).toString("latin1") === "CORVOSEG";

/** Returns the storage format of an intact header of any version, and undefined for anything else. */
export function formatOfSegment(bytes: Uint8Array): number | undefined {
  const isIntact =
    bytes.length >= segmentHeaderBytes &&
    hasSegmentMagic(bytes) &&
    seedOf(bytes) === checksum(bytes.subarray(0, segmentHeaderBytes - 4));
  return isIntact ? bytes[8] | (bytes[9] << 8) : undefined;
}

/** Decodes a header, or returns a string that describes what is wrong with it. */
export function decodeSegmentHeader(bytes: Uint8Array): SegmentIdentity | string {
  if (bytes.length < segmentHeaderBytes) return `the header is truncated after ${bytes.length} bytes`;
  const header = Buffer.from(bytes.buffer, bytes.byteOffset, segmentHeaderBytes);
  if (!hasSegmentMagic(header)) return "this is not a segment file: the magic number is missing";
  if (seedOf(header) !== checksum(header.subarray(0, segmentHeaderBytes - 4))) return "the header's checksum is wrong";
  // The version of a whole directory is checked first, so this file does not belong to the others.
  if (header.readUInt16LE(8) !== formats.storage)
    return `the header belongs to another file: its storage format is ${header.readUInt16LE(8)}, not ${formats.storage}`;
  const purpose = purposes[header[10] - 1];
  if (purpose === undefined) return `the purpose ${header[10]} of the header is unknown`;
  return {
    purpose,
    clusterId: header.toString("hex", 16, 32),
    nodeId: Number(header.readBigUInt64LE(32)),
    shard: header.readUInt32LE(12),
    number: Number(header.readBigUInt64LE(40)),
    salt: header.toString("hex", 48, 56),
    allocatedBytes: Number(header.readBigUInt64LE(56)),
  };
}

/**
 * Writes the header of a record. Returns its checksum, the next link of the chain. `bodySum` is `checksum(body, seed)`.
 */
export function putRecordHeader(
  view: DataView,
  at: number,
  seed: number,
  kind: number,
  index: number,
  length: number,
  bodySum: number,
  chain: number,
): number {
  const low = index >>> 0;
  const high = ((index / 0x1_0000_0000) & 0x1fffff) | (kind << 24);
  const sum = headerSum(seed, length, bodySum, chain, low, high);
  view.setUint32(at, sum, true);
  view.setUint32(at + 4, length, true);
  view.setUint32(at + 8, bodySum, true);
  view.setUint32(at + 12, chain, true);
  view.setUint32(at + 16, low, true);
  view.setUint32(at + 20, high, true);
  return sum;
}

export interface RecordHeader {
  sum: number;
  length: number;
  bodySum: number;
  chain: number;
  index: number;
  kind: number;
}

/**
 * Decodes the record header at `at`, where 24 bytes must exist. Returns undefined if it is not a header of this
 * segment.
 */
export function getRecordHeader(view: DataView, at: number, seed: number): RecordHeader | undefined {
  const high = view.getUint32(at + 20, true);
  const kind = high >>> 24;
  if (!knownKinds.has(kind) || (high & 0xe00000) !== 0) return undefined;
  const sum = view.getUint32(at, true);
  const length = view.getUint32(at + 4, true);
  const bodySum = view.getUint32(at + 8, true);
  const chain = view.getUint32(at + 12, true);
  const low = view.getUint32(at + 16, true);
  if (headerSum(seed, length, bodySum, chain, low, high) !== sum) return undefined;
  return { sum, length, bodySum, chain, kind, index: (high & 0x1fffff) * 0x1_0000_0000 + low };
}

function headerSum(seed: number, length: number, bodySum: number, chain: number, low: number, high: number): number {
  let state = mixWord(seed, length);
  state = mixWord(state, bodySum);
  state = mixWord(state, chain);
  state = mixWord(state, low);
  state = mixWord(state, high);
  return finishMix(state);
}

/** Encodes a whole record into one buffer. It copies the body, so it is too slow for the hot path. */
export function encodeRecord(
  seed: number,
  kind: number,
  index: number,
  body: Uint8Array,
  chain: number,
): { bytes: Uint8Array; sum: number } {
  const bytes = new Uint8Array(recordHeaderBytes + body.length);
  bytes.set(body, recordHeaderBytes);
  return { bytes, sum: sealRecord(bytes, seed, kind, index, chain) };
}

/** Writes the header of a record whose body is already in place, and returns the header's checksum. */
export function sealRecord(record: Uint8Array, seed: number, kind: number, index: number, chain: number): number {
  const body = record.subarray(recordHeaderBytes);
  const view = new DataView(record.buffer, record.byteOffset);
  return putRecordHeader(view, 0, seed, kind, index, body.length, checksum(body, seed), chain);
}

export function putU64(view: DataView, at: number, value: number): void {
  view.setUint32(at, value >>> 0, true);
  view.setUint32(at + 4, Math.floor(value / 0x1_0000_0000), true);
}

export function getU64(view: DataView, at: number): number {
  return view.getUint32(at + 4, true) * 0x1_0000_0000 + view.getUint32(at, true);
}
