// Buffers the newest records of an archive segment until they have been written.

import type { DiskFile, ReadableFile } from "../disk/disk.js";
import { checksum } from "../format/checksum.js";
import { getRecordHeader, kinds, putRecordHeader, recordHeaderBytes, segmentHeaderBytes } from "../format/segment.js";
import { viewOf } from "../format/segment-reader.js";
import { archiveSegmentBytesMax, type LostRecord, restOfSegment } from "./archive-store.js";
import { endlessGapIndex, Gaps, holeBytesOf, recordEndOfGap } from "./gaps.js";
import { ArchiveIndex } from "./memory-index.js";
import type { SegmentContent } from "./scan.js";

/** The approximate size of the buffers that go to the thread pool. A larger record gets a buffer of its own. */
const slabBytes = 256 * 1024;
/** The number of written buffers that are kept for reuse. */
const spareSlabsMax = 8;

interface Slab {
  /** The segment offset of the first byte. */
  offset: number;
  bytes: Uint8Array;
  view: DataView;
  used: number;
}

/** Writes consecutive buffers at an offset of the segment. */
export type WriteBuffers = (buffers: Uint8Array[], offset: number) => Promise<void>;

/** The end of an archive segment that is being written: its index, and the records that are not in the file yet. */
export class ArchiveTail implements SegmentContent {
  readonly index: ArchiveIndex;
  readonly gaps: Gaps;
  values: number;
  end: number;
  chain: number;
  file: DiskFile | undefined;
  hasHeader = false;
  /** The bytes in the buffers. */
  backlogBytes = 0;
  /** The buffers that have not been written yet, oldest first. */
  readonly #slabs: Slab[] = [];
  /** The last buffer, while it accepts more records. */
  #current: Slab | undefined;
  readonly #spare: Uint8Array[] = [];

  constructor(
    readonly number: number,
    readonly seed: number,
    found?: SegmentContent,
  ) {
    this.index = found?.index ?? new ArchiveIndex();
    this.gaps = found?.gaps ?? new Gaps();
    this.values = found?.values ?? 0;
    this.end = found?.end ?? 0;
    this.chain = found?.chain ?? seed;
  }

  /** Copies a record into the current buffer. Returns true if a buffer has become full and should be written. */
  put(seq: number, bytes: Uint8Array, isValue: boolean): boolean {
    const bodySum = checksum(bytes, this.seed);
    const length = recordHeaderBytes + bytes.length;
    if (this.end + length > archiveSegmentBytesMax)
      throw new Error(`internal error: a record of ${length} bytes does not fit into its file at offset ${this.end}`);
    const previous = this.#current;
    const slab = this.#putHeader(length, isValue ? kinds.value : kinds.archived, seq, bytes.length, bodySum);
    slab.bytes.set(bytes, slab.used - bytes.length);
    if (isValue) this.values++;
    else this.index.add(seq, this.end);
    this.end += length;
    if (length < slabBytes) return previous !== undefined && slab !== previous;
    this.#current = undefined;
    return true;
  }

  /** Adds a gap, or with `lost` a damaged range, from the current end up to an offset or `restOfSegment`. */
  skipTo(offset: number, lost?: LostRecord): void {
    const start = this.end;
    const end = recordEndOfGap(start, offset);
    const length = end - start - recordHeaderBytes;
    if (length < 0 || (offset !== restOfSegment && end > archiveSegmentBytesMax))
      throw new Error(`internal error: archive segment ${this.number} cannot have a gap from ${start} to ${offset}`);
    if (lost !== undefined) {
      this.#putHeader(recordHeaderBytes, lost.isValue ? kinds.lostValue : kinds.lostJob, lost.seq, 0, offset);
      if (lost.isValue) this.values++;
      else this.index.add(lost.seq, start);
      return this.leaveUnwritten(end);
    }
    // A gap that frees no block is written as zeros, so that it does not split one write into two.
    const zeros = holeBytesOf(start, offset) === 0 ? length : 0;
    const index = offset === restOfSegment ? endlessGapIndex : 0;
    const slab = this.#putHeader(recordHeaderBytes + zeros, kinds.gap, index, length, 0);
    slab.bytes.fill(0, slab.used - zeros, slab.used);
    this.gaps.add(start, offset);
    if (zeros < length) this.leaveUnwritten(end);
    else this.end = end;
  }

  /** Moves the end to this offset without writing the bytes before it. */
  private leaveUnwritten(offset: number): void {
    const slab = this.#current;
    if (slab !== undefined) {
      // Many short runs of records must not take a whole buffer each.
      const whole = slab.bytes;
      slab.bytes = whole.slice(0, slab.used);
      slab.view = viewOf(slab.bytes);
      this.#recycle(whole);
    }
    this.#current = undefined;
    this.end = offset;
  }

  /**
   * Writes the full buffers, and with `all` also the current one. If a write fails, its buffers stay. Calls must not
   * overlap.
   */
  async flush(all: boolean, write: WriteBuffers): Promise<void> {
    if (all) this.#current = undefined;
    const slabs = this.#slabs;
    for (let left = slabs.length - (this.#current === undefined ? 0 : 1); left > 0;) {
      let count = 1;
      while (count < left && slabs[count].offset === slabs[count - 1].offset + slabs[count - 1].used) count++;
      await write(
        slabs.slice(0, count).map(({ bytes, used }) => bytes.subarray(0, used)),
        slabs[0].offset,
      );
      for (const { bytes, used } of slabs.splice(0, count)) {
        this.backlogBytes -= used;
        this.#recycle(bytes);
      }
      left -= count;
    }
  }

  /** Reports whether a record at this offset has not been written yet. */
  isBuffered(offset: number): boolean {
    return this.#slabs.length > 0 && offset >= this.#slabs[0].offset;
  }

  /** Returns a record that is still in a buffer, or undefined. Its bytes are valid until the next `await`. */
  peek(offset: number): { kind: number; index: number; body: Uint8Array } | undefined {
    if (!this.isBuffered(offset)) return undefined;
    const slab = this.#slabs.findLast((one) => one.offset <= offset)!;
    const start = offset - slab.offset + recordHeaderBytes;
    const header = start > slab.used ? undefined : getRecordHeader(slab.view, offset - slab.offset, this.seed);
    if (header === undefined || start + header.length > slab.used) return undefined;
    return { kind: header.kind, index: header.index, body: slab.bytes.subarray(start, start + header.length) };
  }

  /** Returns the segment's records as they will be in its file once the buffers have been written. */
  asFile(written?: ReadableFile): ReadableFile {
    const read: ReadableFile["read"] = async (position, length, into) => {
      const file = (written ?? this.file)!;
      const start = position - segmentHeaderBytes;
      if (!this.isBuffered(start + length - 1)) return file.read(position, length, into);
      const bytes = new Uint8Array(Math.max(0, Math.min(length, this.end - start)));
      // The buffers are copied first, because they can be written and reused while the file is read.
      for (const slab of this.#slabs) {
        const from = Math.max(start, slab.offset);
        const to = Math.min(start + bytes.length, slab.offset + slab.used);
        if (from < to) bytes.set(slab.bytes.subarray(from - slab.offset, to - slab.offset), from - start);
      }
      if (!this.isBuffered(start)) await file.read(position, this.#slabs[0].offset - start, bytes);
      return bytes;
    };
    return { read, size: async () => segmentHeaderBytes + this.end };
  }

  /** Takes `size` bytes of a buffer, and writes a header at their start. */
  #putHeader(size: number, kind: number, index: number, length: number, bodySum: number): Slab {
    let slab = this.#current;
    if (slab === undefined || slab.used + size > slab.bytes.length) {
      const spare = size <= slabBytes ? this.#spare.pop() : undefined;
      // The memory is not cleared, because only the bytes that were filled are written.
      const bytes = spare ?? new Uint8Array(Buffer.allocUnsafeSlow(Math.max(size, slabBytes)).buffer);
      slab = this.#current = { offset: this.end, bytes, view: viewOf(bytes), used: 0 };
      this.#slabs.push(slab);
    }
    this.chain = putRecordHeader(slab.view, slab.used, this.seed, kind, index, length, bodySum, this.chain);
    slab.used += size;
    this.backlogBytes += size;
    return slab;
  }

  #recycle(bytes: Uint8Array): void {
    if (bytes.length === slabBytes && this.#spare.length < spareSlabsMax) this.#spare.push(bytes);
  }
}
