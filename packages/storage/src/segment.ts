import { checksum, finishMix, mixWord } from "./checksum.js";

/**
 * The file format of log, archive, snapshots and backups. All numbers are little-endian.
 *
 *   header, 4096 bytes, durable before the file gets its final name:
 *     0 magic "CORVOSEG" · 8 u16 version 1 · 10 u8 purpose · 12 u32 shard · 16 cluster id (16 bytes) · 32 u64 node id
 *     40 u64 segment number · 48 salt (8 bytes) · 56 u64 allocated size of a log segment, 0 in other files
 *     4092 u32 CRC of everything before it. The rest is zero.
 *     It fills a block, so that a torn write of a record cannot damage it. Archive segments have node 0 and salt 0: they
 *     depend only on the log and are identical on every replica.
 *   records, one after the other, each starting at a multiple of the purpose's alignment:
 *     0 u32 checksum of the five words below · 4 u32 body length · 8 u32 CRC of the body
 *     12 u32 checksum of the previous record (the hash chain)
 *     16 u32 index, low · 20 u21 index, high · u3 zero · u8 kind (never 0) · then the body
 *   zeros to the end of the file. 24 zero bytes where a record would start mark the end.
 *
 * Both checksums start from the CRC of the header. Bytes of another segment, cluster or node, or a record inside a
 * payload, are therefore never accepted as a record of this file. The first link of the chain is the last record of the
 * previous segment (log) or the CRC of the header (archive, snapshot). The term is in the body of a log record, per
 * entry.
 */
export const segmentHeaderBytes = 4096;
export const recordHeaderBytes = 24;
export const segmentVersion = 1;

export type SegmentPurpose = "log" | "archive" | "spill" | "snapshot" | "backup";
const purposes: readonly SegmentPurpose[] = ["log", "archive", "spill", "snapshot", "backup"];
/** Archive records are packed, because the engine counts their bytes. All other records start at multiples of eight. */
const alignments: Readonly<Record<SegmentPurpose, number>> = { log: 8, archive: 1, spill: 8, snapshot: 8, backup: 1 };

/** Kinds of records. The numbers are stored on disk and never change their meaning. */
export const kinds = {
  /**
   * Log: entries and hard state of one group commit. Index: that of the first entry; without entries, the last index so
   * far.
   */
  batch: 1,
  /** Log: discards everything before. The log continues after this index. */
  reset: 2,
  /** Log: the last record of a segment; the log continues in the next one. */
  continued: 3,
  /** Log: a clean stop. */
  seal: 4,
  /** Log: opened again after a seal. */
  opened: 5,
  /** Archive: one finished job. Index: its creation sequence. */
  archived: 16,
  /** Archive: the sorted ids of a finished segment. */
  footer: 17,
  /** Snapshot: its metadata. */
  snapshotMeta: 32,
  /** Snapshot: a chunk. Index: its number from 0. */
  snapshotChunk: 33,
  /** Snapshot: totals. */
  snapshotEnd: 34,
  /** Snapshot: its metadata, if another member has sent it. */
  snapshotReceived: 35,
  /** Backup: its metadata as JSON. */
  backupMeta: 48,
  /** Backup: a chunk of the snapshot. Index: its number from 0. */
  backupChunk: 49,
  /** Backup: consecutive finished jobs of one archive segment. Index: number of the segment. */
  backupRecords: 50,
  /** Backup: totals. */
  backupEnd: 51,
} as const;
const knownKinds = new Set<number>(Object.values(kinds));
export const kindNames = new Map<number, string>(Object.entries(kinds).map(([name, number]) => [number, name]));

export interface SegmentIdentity {
  purpose: SegmentPurpose;
  /** 32 hexadecimal digits. */
  clusterId: string;
  nodeId: number;
  shard: number;
  /** Number of the segment. For a snapshot: its index. */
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
  bytes.writeUInt16LE(segmentVersion, 8);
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

/** Initial value of both checksums of all records in a segment. */
export function seedOf(header: Uint8Array): number {
  return new DataView(header.buffer, header.byteOffset).getUint32(segmentHeaderBytes - 4, true);
}

/** The error in a header, or undefined. `expected` is the correct identity. */
export function headerProblem(bytes: Uint8Array, expected: SegmentIdentity): string | undefined {
  const good = Buffer.from(encodeSegmentHeader(expected));
  if (good.equals(bytes)) return undefined;
  if (bytes.length < segmentHeaderBytes) return `the header is truncated after ${bytes.length} bytes`;
  const found = decodeSegmentHeader(bytes);
  if (typeof found === "string") return found;
  const differs = (Object.keys(expected) as (keyof SegmentIdentity)[]).filter((key) => found[key] !== expected[key]);
  return `the header belongs to another file: ${differs.map((key) => `${key} is ${found[key]}, not ${expected[key]}`).join(", ")}`;
}

/** Decodes a header. A string: the error in it. */
export function decodeSegmentHeader(bytes: Uint8Array): SegmentIdentity | string {
  if (bytes.length < segmentHeaderBytes) return `the header is truncated after ${bytes.length} bytes`;
  const header = Buffer.from(bytes.buffer, bytes.byteOffset, segmentHeaderBytes);
  if (header.toString("latin1", 0, 8) !== "CORVOSEG") return "this is not a segment file: the magic number is missing";
  if (seedOf(header) !== checksum(header.subarray(0, segmentHeaderBytes - 4))) return "the header's checksum is wrong";
  if (header.readUInt16LE(8) !== segmentVersion)
    return `the version ${header.readUInt16LE(8)} of the header is unknown`;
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

/** Decodes the header at `at`, where 24 bytes must exist. Undefined: it is not a header of this segment. */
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

/** Encodes a whole record into one buffer. Not for the hot path. */
export function encodeRecord(
  seed: number,
  kind: number,
  index: number,
  body: Uint8Array,
  chain: number,
): { bytes: Uint8Array; sum: number } {
  const bytes = new Uint8Array(recordHeaderBytes + body.length);
  const sum = putRecordHeader(
    new DataView(bytes.buffer),
    0,
    seed,
    kind,
    index,
    body.length,
    checksum(body, seed),
    chain,
  );
  bytes.set(body, recordHeaderBytes);
  return { bytes, sum };
}
