// The format of snapshots: a header, a stream of objects, the pages of all tables, and the texts of the arena.

import { snapshotMagic } from "@corvo/protocol/formats";
import { ensure } from "../tables/invariant.js";

export { snapshotMagic };

/**
 * The kinds of chunks, in the order in which they appear. A chunk starts with the magic number, its kind, and two
 * parameters.
 */
export const ChunkKind = {
  /**
   * The values of `headerFields` as doubles. The parameters are their count and the engine level, which determines the
   * format.
   */
  header: 1,
  /** A part of the stream of objects: lists of numbers, queues, workers and events. */
  objects: 2,
  /**
   * Pages of a table. The parameters are the table's number and the number of pages. A chunk with 0 pages stands for one
   * page without used rows, and has `unusedPageBytes` of padding.
   */
  pages: 3,
  /**
   * A part of an arena segment. The parameters are the segment's number and size. The body starts with the part's
   * offset and four bytes of padding.
   */
  texts: 4,
  /** The last chunk. Its first parameter is the number of chunks before it. */
  end: 5,
} as const;

export const chunkHeaderBytes = 16;
/** Chunks are small enough that writing one does not stall the event loop. */
export const chunkBytesMax = 512 * 1024;

/** This padding keeps a forged snapshot from claiming far more memory than its size. */
export const unusedPageBytes = 1024;

/** The types of objects. Each object in the stream consists of its length, its type and its content. */
export const ObjectType = { numbers: 1, queue: 2, worker: 3, done: 5, events: 6 } as const;

/** The fields of the header, in order. The row counts of the features' paged tables follow them. */
export const headerFields = [
  "appliedIndex",
  "appliedTerm",
  "logTimeMs",
  "pausedMs",
  "putBackMs",
  "lastSeq",
  "lastFence",
  "restoredPosition",
  "restoredSeq",
  "hashLow",
  "hashHigh",
  "queueSerial",
  "archiveSegment",
  "archiveOffset",
  "lastEvent",
  "jobRows",

  "rememberedRows",
  "rememberedOldest",
  "markRows",
  "deletedRows",
  "cohortRows",
  "garbageRows",
  "garbageUnhooked",
  "garbageSwept",
  "entityRows",
  "entitySerial",
  "counterRows",
  "counterMinute",
] as const;
export type Header = Record<(typeof headerFields)[number], number>;

/** Reads from a snapshot's first chunk where the archive ended when the snapshot was taken. */
export function snapshotArchiveEnd(chunk: Uint8Array): { segment: number; offset: number } {
  const view = new DataView(chunk.buffer, chunk.byteOffset, chunk.length);
  const field = (name: (typeof headerFields)[number]): number =>
    view.getFloat64(chunkHeaderBytes + headerFields.indexOf(name) * 8, true);
  ensure(
    view.getUint32(0, true) === snapshotMagic && view.getUint32(4, true) === ChunkKind.header,
    "the first chunk is not a header",
  );
  return { segment: field("archiveSegment"), offset: field("archiveOffset") };
}

export function writeChunk(
  kind: number,
  a: number,
  b: number,
  bytes: number,
): { chunk: Uint8Array<ArrayBuffer>; words: Uint32Array } {
  const chunk = new Uint8Array(chunkHeaderBytes + bytes);
  const words = new Uint32Array(chunk.buffer, 0, 4);
  words[0] = snapshotMagic;
  words[1] = kind;
  words[2] = a;
  words[3] = b;
  return { chunk, words };
}

/** Serializes objects into a growing buffer, with numbers in little-endian order. */
export class ObjectWriter {
  private bytes = new Uint8Array(1024);
  private view = new DataView(this.bytes.buffer);
  pos = 0;
  private startedAt = 0;

  begin(type: number): void {
    this.startedAt = this.pos;
    this.u32(0);
    this.u32(type);
  }
  end(): void {
    this.view.setUint32(this.startedAt, this.pos - this.startedAt - 8, true);
  }
  u32(value: number): void {
    this.ensure(4);
    this.view.setUint32(this.pos, value, true);
    this.pos += 4;
  }
  f64(value: number): void {
    this.ensure(8);
    this.view.setFloat64(this.pos, value, true);
    this.pos += 8;
  }
  doubles(values: readonly number[]): void {
    this.u32(values.length);
    for (const value of values) this.f64(value);
  }
  raw(bytes: Uint8Array): void {
    this.u32(bytes.length);
    if (bytes.length > 0) this.append(bytes);
  }
  /** Appends bytes without a length prefix. */
  append(bytes: Uint8Array): void {
    this.ensure(bytes.length);
    this.bytes.set(bytes, this.pos);
    this.pos += bytes.length;
  }
  copy(from = 0, to = this.pos): Uint8Array<ArrayBuffer> {
    return this.bytes.slice(from, to);
  }
  view8(from: number, to: number): Uint8Array {
    return this.bytes.subarray(from, to);
  }
  reset(): void {
    this.pos = 0;
  }
  private ensure(bytes: number): void {
    if (this.pos + bytes <= this.bytes.length) return;
    const bigger = new Uint8Array(Math.max(this.bytes.length * 2, this.pos + bytes));
    bigger.set(this.bytes.subarray(0, this.pos));
    this.bytes = bigger;
    this.view = new DataView(bigger.buffer);
  }
}

/** Reads what ObjectWriter wrote. */
export class ObjectReader {
  private readonly view: DataView;
  pos = 0;
  constructor(private readonly bytes: Uint8Array) {
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }
  u32(): number {
    ensure(this.pos + 4 <= this.bytes.length, "an object of the snapshot is truncated");
    this.pos += 4;
    return this.view.getUint32(this.pos - 4, true);
  }
  i32(): number {
    return this.u32() | 0;
  }
  f64(): number {
    ensure(this.pos + 8 <= this.bytes.length, "an object of the snapshot is truncated");
    this.pos += 8;
    return this.view.getFloat64(this.pos - 8, true);
  }
  doubles(): number[] {
    const values: number[] = [];
    for (let left = this.u32(); left > 0; left--) values.push(this.f64());
    return values;
  }
  raw(): Uint8Array<ArrayBuffer> {
    const length = this.u32();
    ensure(this.pos + length <= this.bytes.length, "an object of the snapshot is truncated");
    this.pos += length;
    return this.bytes.slice(this.pos - length, this.pos) as Uint8Array<ArrayBuffer>;
  }
  done(): void {
    ensure(this.pos === this.bytes.length, "an object of the snapshot is too long");
  }
}
