// Reads and verifies the records of a segment file (see `segment.ts`).

import type { DiskFile, ReadableFile } from "../disk/disk.js";
import { checksum } from "./checksum.js";
import { aligned, getRecordHeader, type RecordHeader, recordHeaderBytes } from "./segment.js";

/** The size of one read. */
const windowBytes = 1024 * 1024;

export interface SegmentRecord extends RecordHeader {
  /** The record's number in its segment, counted from 0. */
  number: number;
  /** The file position of the record's header. */
  offset: number;
  /** The file position of the next record. */
  end: number;
  /** The body stays valid, because the reader never reuses its buffers. */
  body: Uint8Array;
}

/** What the reader found at a position where a record could start. */
export type ReadStep =
  | { type: "record"; record: SegmentRecord }
  | { type: "end"; offset: number; number: number }
  | {
      type: "damaged";
      offset: number;
      number: number;
      what: string;
      /** The record's header, if that is intact. */
      header?: RecordHeader;
    };

/**
 * Reads the records of a segment in order and checks both checksums. The caller checks the hash chain, because it knows
 * the first link.
 */
export class SegmentReader {
  #window: Uint8Array = new Uint8Array(0);
  #view: DataView = new DataView(new ArrayBuffer(0));
  #windowStart = 0;
  #needed = 0;
  #number = 0;
  /** Records with longer bodies count as damaged. They are not read. */
  bodyBytesMax = Number.POSITIVE_INFINITY;

  constructor(
    private readonly file: Pick<DiskFile, "path" | "read">,
    readonly seed: number,
    readonly alignment: number,
    public offset: number,
    readonly sizeBytes: number,
  ) {}

  async next(): Promise<ReadStep> {
    for (;;) {
      const step = this.tryNext();
      if (step !== undefined) return step;
      await this.#fill();
    }
  }

  /** Returns the next step if its bytes are already in memory, which saves a promise per record. */
  tryNext(): ReadStep | undefined {
    const offset = this.offset;
    const number = this.#number;
    const left = this.sizeBytes - offset;
    if (left <= 0) return { type: "end", offset, number };
    const head = this.#bytes(offset, Math.min(left, recordHeaderBytes));
    if (head === undefined) return undefined;
    const header =
      head.length < recordHeaderBytes ? undefined : getRecordHeader(this.#view, offset - this.#windowStart, this.seed);
    if (header === undefined) {
      if (isZero(head)) return { type: "end", offset, number };
      const what =
        head.length < recordHeaderBytes
          ? "the file ends in the middle of a record's header"
          : "the checksum of the record's header is wrong";
      return { type: "damaged", offset, number, what };
    }
    if (offset + recordHeaderBytes + header.length > this.sizeBytes)
      return { type: "damaged", offset, number, what: "the file ends in the middle of a record", header };
    if (header.length > this.bodyBytesMax)
      return { type: "damaged", offset, number, what: `a record of ${header.length} bytes is too large`, header };
    const body = this.#bytes(offset + recordHeaderBytes, header.length);
    if (body === undefined) return undefined;
    if (checksum(body, this.seed) !== header.bodySum)
      return { type: "damaged", offset, number, what: "the checksum of the record's body is wrong", header };
    this.offset = aligned(offset + recordHeaderBytes + header.length, this.alignment);
    this.#number++;
    return { type: "record", record: { ...header, number, offset, end: this.offset, body } };
  }

  /** Returns bytes from memory. If some are missing, it returns undefined and sets `#needed` to what must be read. */
  #bytes(offset: number, length: number): Uint8Array | undefined {
    const start = offset - this.#windowStart;
    if (start < 0 || start + length > this.#window.length) {
      this.#needed = offset + length;
      return undefined;
    }
    return this.#window.subarray(start, start + length);
  }

  async #fill(): Promise<void> {
    const length = Math.min(Math.max(this.#needed - this.offset, windowBytes), this.sizeBytes - this.offset);
    this.#window = await this.file.read(this.offset, length);
    if (this.#window.length < length) throw new Error(`${this.file.path}: the file was truncated while it was read`);
    this.#view = viewOf(this.#window);
    this.#windowStart = this.offset;
  }
}

/** Reads and checks the record of this kind at `offset`, or returns a string that describes its damage. */
export async function readRecordAt(
  file: ReadableFile,
  offset: number,
  seed: number,
  lengthHint: number,
  kind: number,
): Promise<(RecordHeader & { body: Uint8Array }) | string> {
  const bytes = await file.read(offset, recordHeaderBytes + lengthHint);
  const header = bytes.length < recordHeaderBytes ? undefined : getRecordHeader(viewOf(bytes), 0, seed);
  if (header !== undefined && header.kind !== kind) return "the record contains something else than expected";
  if (header === undefined || recordHeaderBytes + header.length <= bytes.length) return recordIn(bytes, 0, seed);
  return recordIn(await file.read(offset, recordHeaderBytes + header.length), 0, seed);
}

/**
 * Checks the record at `at` in `bytes`, or returns a string that describes its damage. `view` must be a view of
 * `bytes`.
 */
export function recordIn(
  bytes: Uint8Array,
  at: number,
  seed: number,
  view = viewOf(bytes),
): (RecordHeader & { body: Uint8Array }) | string {
  if (bytes.length < at + recordHeaderBytes) return "the file ends before the record";
  const header = getRecordHeader(view, at, seed);
  if (header === undefined) return "the checksum of the record's header is wrong";
  const start = at + recordHeaderBytes;
  if (bytes.length < start + header.length) return "the file ends in the middle of a record";
  const body = bytes.subarray(start, start + header.length);
  if (checksum(body, seed) !== header.bodySum) return "the checksum of the record's body is wrong";
  return Object.assign(header, { body });
}

export interface Tail {
  /** The end of the last byte that is not zero, or `from` if all bytes are zero. */
  usedEnd: number;
  /** The position of an intact record at or after `behind`, if there is one. */
  intactAt?: number;
}

/**
 * Examines the bytes from `from` to `to`, where there should be no record. It finds the last byte that is not zero, and
 * looks for an intact record at or after `behind`. Damage can leave such a record, but a torn write cannot.
 */
export async function examineTail(
  file: DiskFile,
  from: number,
  behind: number,
  to: number,
  sizeBytes: number,
  seed: number,
  alignment: number,
): Promise<Tail> {
  let usedEnd = from;
  for (let start = from; start < to; start += windowBytes) {
    const window = await file.read(start, Math.min(windowBytes + recordHeaderBytes, sizeBytes - start));
    const own = window.subarray(0, Math.min(windowBytes, to - start));
    if (isZero(own)) continue;
    for (let at = own.length - 1; at >= 0; at--) {
      if (own[at] === 0) continue;
      usedEnd = start + at + 1;
      break;
    }
    const view = viewOf(window);
    const first = Math.max(aligned(start, alignment), aligned(behind, alignment));
    for (
      let offset = first;
      offset - start < own.length && offset - start + recordHeaderBytes <= window.length;
      offset += alignment
    ) {
      if (view.getUint8(offset - start + 23) === 0) continue;
      const header = getRecordHeader(view, offset - start, seed);
      if (header === undefined || offset + recordHeaderBytes + header.length > sizeBytes) continue;
      if (typeof (await readRecordAt(file, offset, seed, header.length, header.kind)) !== "string")
        return { usedEnd, intactAt: offset };
    }
  }
  return { usedEnd };
}

export const zeros = Buffer.alloc(windowBytes);

export function isZero(bytes: Uint8Array): boolean {
  return zeros.compare(bytes, 0, bytes.length, 0, bytes.length) === 0;
}

export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
