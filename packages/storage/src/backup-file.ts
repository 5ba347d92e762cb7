// Writes and reads backup files. A backup is one segment (see `format/segment.ts`) that is written as a stream: a meta
// record, the chunks of a snapshot, the archive's records and gaps, and totals. It contains no paths, links or compressed
// data, so a malicious file cannot name other files or grow while it is read.
//
// A backup of several shards is one such backup for each shard, followed by a line with their sizes.

import { assertFormat, formats } from "@corvo/protocol/formats";
import { type ArchiveItem, type ArchivePlace, archiveSegmentBytesMax, restOfSegment } from "./archive/archive-store.js";
import type { DiskFile } from "./disk/disk.js";
import {
  decodeSegmentHeader,
  encodeRecord,
  encodeSegmentHeader,
  formatOfSegment,
  getU64,
  hasSegmentMagic,
  kinds,
  putU64,
  recordHeaderBytes,
  sealRecord,
  seedOf,
  segmentHeaderBytes,
} from "./format/segment.js";
import { SegmentReader, viewOf } from "./format/segment-reader.js";

/** The first record of a backup, which is stored as JSON. */
export interface BackupMeta {
  /** The cluster that the backup was taken from, as 32 hexadecimal digits. */
  clusterId: string;
  /** The log index and term of the state. */
  index: number;
  term: number;
  createdMs: number;
  /** The end of the archive at `index`. */
  archiveEnd: ArchivePlace;
  /** The version of the server that wrote the backup, for people to read. */
  serverVersion: string;
  /** With several shards: which one this is, how many there are, and a random ID that all parts of the backup share. */
  place?: { shard: number; shards: number; backupId: string };
}

/** The first bytes of every backup file. */
export const backupMagic = "CORVOSEG";
/** The archive's items are combined into records of about this size. */
const recordsBytes = 256 * 1024;
/**
 * The largest record body that is read. Corvo never writes a larger one, because a job's documents fit into a log entry
 * of 32 MiB.
 */
const bodyBytesMax = 48 * 1024 * 1024;
/**
 * An item starts with a u64 sequence, a u32 offset and a u32 length, whose highest bit marks a value. A gap has the
 * sequence 0, the offset at which it ends, and no bytes. A damaged range is like a gap with the second highest bit set,
 * and has the fields of its `LostRecord`.
 */
const itemHeadBytes = 16;
const valueBit = 0x8000_0000;
const lostBit = 0x4000_0000;
/** The last record counts the chunks, items and bytes. Its link in the chain of checksums covers all earlier records. */
const totalsBytes = 24;

/** Thrown for a file that is not a complete, undamaged backup. None of its content may be used. */
export class BackupDamaged extends Error {
  constructor(
    readonly offset: number,
    what: string,
  ) {
    super(`The backup cannot be used: ${what} (at byte ${offset})`);
    this.name = "BackupDamaged";
  }
}

/** Encodes a backup, record by record, in this order: begin, chunks, records, end. */
export class BackupEncoder {
  readonly #header: Uint8Array;
  readonly #seed: number;
  #chain: number;
  #chunks = 0;
  #records = 0;
  #bytes = 0;
  #segment = -1;
  #gathered: ArchiveItem[] = [];
  #gatheredBytes = 0;

  constructor(
    readonly meta: BackupMeta,
    salt: string,
  ) {
    this.#header = encodeSegmentHeader({
      purpose: "backup",
      clusterId: meta.clusterId,
      nodeId: 0,
      shard: 0,
      number: meta.index,
      salt,
    });
    this.#seed = seedOf(this.#header);
    this.#chain = this.#seed;
  }

  begin(): Uint8Array[] {
    return [this.#header, this.#record(kinds.backupMeta, 0, Buffer.from(JSON.stringify(this.meta)))];
  }

  chunk(chunk: Uint8Array): Uint8Array {
    this.#bytes += chunk.length;
    return this.#record(kinds.backupChunk, this.#chunks++, chunk);
  }

  /**
   * Adds an item of the archive. Returns undefined while it is being collected with others; do not change its bytes
   * until the next result.
   */
  record(item: ArchiveItem): Uint8Array | undefined {
    const { segment } = "skipTo" in item ? item.skipTo : item.place;
    const size = itemHeadBytes + ("skipTo" in item ? 0 : item.bytes.length);
    const full = this.#gathered.length > 0 && (segment !== this.#segment || this.#gatheredBytes + size > recordsBytes);
    const out = full ? this.#flush() : undefined;
    this.#segment = segment;
    this.#gathered.push(item);
    this.#gatheredBytes += size;
    return out;
  }

  end(): Uint8Array[] {
    const out = this.#gathered.length > 0 ? [this.#flush()] : [];
    const body = new Uint8Array(totalsBytes);
    const view = new DataView(body.buffer);
    putU64(view, 0, this.#chunks);
    putU64(view, 8, this.#records);
    putU64(view, 16, this.#bytes);
    return [...out, this.#record(kinds.backupEnd, 0, body)];
  }

  #flush(): Uint8Array {
    const record = new Uint8Array(recordHeaderBytes + this.#gatheredBytes);
    const body = record.subarray(recordHeaderBytes);
    const view = viewOf(body);
    let at = 0;
    for (const item of this.#gathered) {
      if ("skipTo" in item) {
        view.setUint32(at + 8, item.skipTo.offset, true);
        if (item.lost !== undefined) {
          putU64(view, at, item.lost.seq);
          view.setUint32(at + 12, lostBit + (item.lost.isValue ? valueBit : 0), true);
        }
        at += itemHeadBytes;
        continue;
      }
      const { place, seq, bytes, isValue } = item;
      putU64(view, at, seq);
      view.setUint32(at + 8, place.offset, true);
      view.setUint32(at + 12, bytes.length + (isValue ? valueBit : 0), true);
      body.set(bytes, at + itemHeadBytes);
      at += itemHeadBytes + bytes.length;
    }
    this.#records += this.#gathered.length;
    this.#gathered = [];
    this.#gatheredBytes = 0;
    this.#bytes += body.length;
    this.#chain = sealRecord(record, this.#seed, kinds.backupRecords, this.#segment, this.#chain);
    return record;
  }

  #record(kind: number, index: number, body: Uint8Array): Uint8Array {
    const { bytes, sum } = encodeRecord(this.#seed, kind, index, body, this.#chain);
    this.#chain = sum;
    return bytes;
  }
}

/** What a backup is read from: a file, or a part of one. */
export type BackupFile = Pick<DiskFile, "path" | "size" | "read">;

/** One piece of a backup's content. */
export type BackupStep =
  | { type: "chunk"; bytes: Uint8Array }
  | { type: "record"; record: ArchiveItem }
  | { type: "end"; chunks: number; records: number };

/** Reads the meta record. Throws `BackupDamaged` or `OtherVersion`. */
export async function openBackup(file: BackupFile): Promise<BackupMeta> {
  return (await begin(file)).meta;
}

/**
 * Reads a backup and checks each part before it returns it. Throws `BackupDamaged`. The backup is complete only after
 * the step `end`.
 */
export async function* readBackup(file: BackupFile): AsyncIterable<BackupStep> {
  const { reader, meta, first } = await begin(file);
  let chain = first;
  let chunks = 0;
  let records = 0;
  let bytes = 0;
  let place: ArchivePlace = { segment: 0, offset: 0 };
  for (;;) {
    const { kind, index, body, offset, sum } = await nextRecord(reader, chain);
    chain = sum;
    if (kind === kinds.backupEnd) {
      const view = viewOf(body);
      const right =
        body.length >= totalsBytes &&
        getU64(view, 0) === chunks &&
        getU64(view, 8) === records &&
        getU64(view, 16) === bytes;
      if (!right)
        throw new BackupDamaged(offset, "the file does not contain the amount of data that its summary lists");
      if (reader.offset !== reader.sizeBytes)
        throw new BackupDamaged(reader.offset, "the file has extra bytes after the end of the backup");
      const { segment, offset: end } = meta.archiveEnd;
      if (records > 0 && end > 0 && (place.segment !== segment || place.offset !== end))
        throw new BackupDamaged(offset, "finished jobs are missing");
      yield { type: "end", chunks, records };
      return;
    }
    bytes += body.length;
    if (kind === kinds.backupChunk) {
      if (index !== chunks || records > 0) throw new BackupDamaged(offset, `part ${chunks} of the file is missing`);
      chunks++;
      yield { type: "chunk", bytes: body };
    } else if (kind === kinds.backupRecords) {
      for (const record of itemsOf(index, body, offset)) {
        const next = placeAfter(place, record);
        if (next === undefined || index > meta.archiveEnd.segment)
          throw new BackupDamaged(offset, "the finished jobs are not in order");
        place = next;
        records++;
        yield { type: "record", record };
      }
    } else throw new BackupDamaged(offset, `the file contains a record of the unknown type ${kind}`);
  }
}

/** Returns the end of an item, or undefined if it cannot follow the items that end at `end`. */
function placeAfter(end: ArchivePlace, item: ArchiveItem): ArchivePlace | undefined {
  const { segment, offset } = "skipTo" in item ? item.skipTo : item.place;
  if (segment < Math.max(1, end.segment)) return undefined;
  const start = segment === end.segment ? end.offset : 0;
  if (start === restOfSegment) return undefined;
  if ("skipTo" in item) {
    const isGap = offset >= start + recordHeaderBytes && (offset <= archiveSegmentBytesMax || offset === restOfSegment);
    return isGap || offset === start ? item.skipTo : undefined;
  }
  const next = offset + recordHeaderBytes + item.bytes.length;
  return offset === start && next <= archiveSegmentBytesMax ? { segment, offset: next } : undefined;
}

function* itemsOf(segment: number, body: Uint8Array, offset: number): Iterable<ArchiveItem> {
  const view = viewOf(body);
  for (let at = 0; at < body.length;) {
    const start = at + itemHeadBytes;
    const word = start <= body.length ? view.getUint32(at + 12, true) : Number.NaN;
    const isLost = word % valueBit === lostBit;
    const end = isLost ? start : start + (word % valueBit);
    if (!(end <= body.length)) throw new BackupDamaged(offset, "the finished jobs are truncated");
    const place = { segment, offset: view.getUint32(at + 8, true) };
    const seq = getU64(view, at);
    if (isLost) yield { skipTo: place, lost: { seq, isValue: word >= valueBit } };
    else if (seq === 0 && word === 0) yield { skipTo: place };
    else yield { place, seq, bytes: body.subarray(start, end), isValue: word >= valueBit };
    at = end;
  }
}

async function begin(file: BackupFile): Promise<{ reader: SegmentReader; meta: BackupMeta; first: number }> {
  const head = await file.read(0, segmentHeaderBytes);
  const format = formatOfSegment(head) ?? formats.storage;
  if (format !== formats.storage) assertFormat("storage", format, "the backup", await writerOf(file, head));
  const header = decodeSegmentHeader(head);
  if (typeof header === "string")
    throw new BackupDamaged(
      0,
      head.length < segmentHeaderBytes || hasSegmentMagic(head) ? header : "the file is not a Corvo backup",
    );
  if (header.purpose !== "backup")
    throw new BackupDamaged(0, `this is a ${header.purpose} file from a data directory, not a backup`);
  const seed = seedOf(encodeSegmentHeader(header));
  if (seed !== seedOf(head)) throw new BackupDamaged(0, "the file's header is corrupt");
  const reader = new SegmentReader(file, seed, 1, segmentHeaderBytes, await file.size());
  reader.bodyBytesMax = bodyBytesMax;
  const record = await nextRecord(reader, seed);
  const meta = record.kind === kinds.backupMeta ? metaOf(record.body) : undefined;
  if (meta === undefined) throw new BackupDamaged(record.offset, "the file's metadata is corrupt");
  if (meta.clusterId !== header.clusterId || meta.index !== header.number)
    throw new BackupDamaged(record.offset, "the file's header and its content come from different clusters");
  return { reader, meta, first: record.sum };
}

/** Returns the version of Corvo that wrote a backup of another format, if its first record can be read. */
async function writerOf(file: BackupFile, head: Uint8Array): Promise<string | undefined> {
  const reader = new SegmentReader(file, seedOf(head), 1, segmentHeaderBytes, await file.size());
  reader.bodyBytesMax = bodyBytesMax;
  const step = await reader.next();
  return "record" in step ? metaOf(step.record.body)?.serverVersion : undefined;
}

async function nextRecord(reader: SegmentReader, chain: number) {
  const step = await reader.next();
  if (step.type === "end") throw new BackupDamaged(step.offset, "the file is truncated");
  if (step.type === "damaged") throw new BackupDamaged(step.offset, step.what);
  if (step.record.chain !== chain)
    throw new BackupDamaged(step.record.offset, "a record is corrupt or missing, because its checksum does not match");
  return step.record;
}

function metaOf(body: Uint8Array): BackupMeta | undefined {
  let meta: Partial<BackupMeta>;
  try {
    meta = JSON.parse(Buffer.from(body).toString("utf8")) ?? {};
  } catch {
    return undefined; // The caller reports the damage.
  }
  const { clusterId, index, term, createdMs, archiveEnd, serverVersion } = meta;
  const whole = [index, term, createdMs, archiveEnd?.segment, archiveEnd?.offset].every(
    (n) => Number.isSafeInteger(n) && (n as number) >= 0,
  );
  if (!whole || typeof clusterId !== "string" || typeof serverVersion !== "string" || serverVersion.length > 64)
    return undefined;
  return meta as BackupMeta;
}

/** The length of the longest line that can end a backup of several shards. */
const lineBytesMax = 512;
const lastLine = /CORVOPARTS((?: \d{1,15}){2,16})\n$/;

export function endOfParts(sizes: readonly number[]): Uint8Array {
  return Buffer.from(`CORVOPARTS ${sizes.join(" ")}\n`);
}

/**
 * Splits a file into the backups of its shards. Throws `BackupDamaged` unless they were taken together. Each part's
 * content is checked when it is read.
 */
export async function partsOfBackup(file: BackupFile): Promise<BackupFile[]> {
  const size = await file.size();
  const end = await file.read(Math.max(0, size - lineBytesMax), Math.min(size, lineBytesMax));
  const found = lastLine.exec(Buffer.from(end).toString("latin1"));
  if (found === null) return [file];
  const parts: BackupFile[] = [];
  let start = 0;
  for (const bytes of found[1].trim().split(" ").map(Number)) {
    parts.push(part(file, start, bytes));
    start += bytes;
  }
  // If the sizes do not add up, reading the first part reports what is wrong.
  if (start + found[0].length !== size) return [file];
  await assertTakenTogether(parts);
  return parts;
}

/** Throws unless all parts have the same backup ID. Shards from different backups would not fit together. */
async function assertTakenTogether(parts: readonly BackupFile[]): Promise<void> {
  const ids = new Set<string | undefined>();
  for (const one of parts) ids.add((await openBackup(one)).place?.backupId);
  if (ids.size > 1 || ids.has(undefined)) throw new BackupDamaged(0, "its parts belong to different backups");
}

function part(file: BackupFile, start: number, bytes: number): BackupFile {
  return {
    path: file.path,
    size: () => Promise.resolve(bytes),
    read: (position, length) => file.read(start + position, Math.max(0, Math.min(length, bytes - position))),
  };
}
