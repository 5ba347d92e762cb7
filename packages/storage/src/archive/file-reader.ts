// Reads single records straight from an archive's files, on the calling thread. The archive uses it for values, and the
// threads of the search index for values and finished jobs.

import { type Disk, errorCode, isReadError, type SyncFile } from "../disk/disk.js";
import { getRecordHeader, kinds, recordHeaderBytes, segmentHeaderBytes } from "../format/segment.js";
import { recordIn, viewOf } from "../format/segment-reader.js";
import { ArchiveDamaged, type ArchiveLocation, type ArchivePlace } from "./archive-store.js";
import { isDroppedSync } from "./dropped.js";
import { erasedUntil, readError } from "./entries.js";
import { decodeFooter, decodeGaps, footerEndBytes, gapsRange } from "./footer.js";
import type { Gaps } from "./gaps.js";
import { archiveSegmentName, archiveSegmentSeed } from "./scan.js";

/** The most files that one reader keeps open. */
const openFilesMax = 16;
/** The size of the first read of a finished job. Most records fit into it. */
const jobBytesHint = 2048;
/** Records up to this size are read into one reused buffer. */
const bufferBytes = 256 * 1024;

interface OpenSegment {
  file: SyncFile;
  seed: number;
  /** The gaps in the file's footer, once a read has needed them. */
  gaps?: Gaps | undefined;
}

/**
 * Reads records by their place. It sees what `ArchiveStore.written` has covered, and is safe while another thread
 * appends, compacts and drops. A result is valid until the next call.
 */
export class ArchiveFileReader {
  readonly #open = new Map<number, OpenSegment>();
  #buffer: Uint8Array | undefined;

  constructor(
    private readonly disk: Disk,
    private readonly location: ArchiveLocation,
  ) {}

  /** See `ArchiveStore.readValue`. */
  readValue(place: ArchivePlace, seq: number, length: number): Uint8Array | undefined {
    return this.#read(place, seq, length);
  }

  /** Like `readValue`, for the record of a finished job. */
  readJob(place: ArchivePlace, seq: number): Uint8Array | undefined {
    return this.#read(place, seq, undefined);
  }

  /** Closes the open files. Call it after each query, because an open file keeps its disk space. Reads still work. */
  close(): void {
    for (const number of [...this.#open.keys()]) this.closeSegment(number);
  }

  closeSegment(number: number): void {
    const open = this.#open.get(number);
    this.#open.delete(number);
    open?.file.closeSync();
  }

  #read({ segment, offset }: ArchivePlace, seq: number, valueBytes: number | undefined): Uint8Array | undefined {
    let problem: string;
    try {
      const open = this.#segment(segment);
      const found = this.#record(open, offset, seq, valueBytes);
      if (typeof found !== "string") return found;
      if (isInGap(open, offset)) return undefined;
      problem = found;
    } catch (cause) {
      const code = errorCode(cause);
      if (code !== "ENOENT" && !isReadError(cause)) throw cause;
      problem = code === "ENOENT" ? "the segment is missing" : readError;
    }
    this.closeSegment(segment); // An operator may replace the file with an intact copy.
    if (isDroppedSync(this.disk, this.location, segment)) return undefined;
    throw new ArchiveDamaged(segment, offset, problem);
  }

  /** Returns a record's body, or a string that describes what is wrong. */
  #record(
    { file, seed }: OpenSegment,
    offset: number,
    seq: number,
    valueBytes: number | undefined,
  ): Uint8Array | string {
    let bytes = this.#bytes(file, offset, valueBytes ?? jobBytesHint);
    if (valueBytes === undefined && bytes.length >= recordHeaderBytes) {
      const header = getRecordHeader(viewOf(bytes), 0, seed);
      if (header?.kind === kinds.archived && header.length > jobBytesHint)
        bytes = this.#bytes(file, offset, header.length);
    }
    const record = recordIn(bytes, 0, seed);
    if (typeof record === "string") return record;
    return mismatchOf(record, seq, valueBytes) ?? record.body;
  }

  #bytes(file: SyncFile, offset: number, bodyBytes: number): Uint8Array {
    const length = recordHeaderBytes + bodyBytes;
    const into = length <= bufferBytes ? (this.#buffer ??= Buffer.allocUnsafeSlow(bufferBytes)) : undefined;
    return file.readSync(segmentHeaderBytes + offset, length, into);
  }

  #segment(number: number): OpenSegment {
    let open = this.#open.get(number);
    if (open !== undefined) return open;
    const file = this.disk.openSync(`${this.location.directory}/${archiveSegmentName(number)}`);
    if (this.#open.size >= openFilesMax) this.closeSegment(this.#open.keys().next().value!);
    open = { file, seed: archiveSegmentSeed(this.location, number) };
    this.#open.set(number, open);
    return open;
  }
}

/** Describes how an intact record differs from the expected one, which is a finished job if `valueBytes` is undefined. */
export function mismatchOf(
  { kind, index, body }: { kind: number; index: number; body: Uint8Array },
  seq: number,
  valueBytes: number | undefined,
): string | undefined {
  const isRightKind =
    valueBytes === undefined ? kind === kinds.archived : kind === kinds.value && body.length === valueBytes;
  if (isRightKind && index === seq) return undefined;
  const expected = valueBytes === undefined ? "the record" : `a value of ${valueBytes} bytes`;
  return `${expected} of job number ${seq} was expected here, but the file contains another record`;
}

/** Asks the file itself, so that the answer fits the failed read even if a compaction has replaced the file since. */
function isInGap(open: OpenSegment, offset: number): boolean {
  const { file, seed } = open;
  if (open.gaps === undefined) {
    const size = file.sizeSync();
    const footer = decodeFooter(file.readSync(Math.max(0, size - footerEndBytes), footerEndBytes), size, seed);
    open.gaps = footer && decodeGaps(file.readSync(...gapsRange(footer)), footer, seed);
  }
  return open.gaps === undefined ? walksIntoGap(open, offset) : open.gaps.endOfGapAt(offset) !== undefined;
}

/** Follows the record headers of a file that has no intact footer. */
function walksIntoGap({ file, seed }: OpenSegment, wanted: number): boolean {
  let window: Uint8Array = new Uint8Array(0);
  let view = viewOf(window);
  for (let offset = 0, start = 0; offset <= wanted;) {
    if (offset + recordHeaderBytes > start + window.length) {
      start = offset;
      window = file.readSync(segmentHeaderBytes + offset, 16 * 1024);
      view = viewOf(window);
    }
    const header = window.length < recordHeaderBytes ? undefined : getRecordHeader(view, offset - start, seed);
    if (header === undefined) return false;
    offset += recordHeaderBytes + header.length;
    if (header.kind === kinds.gap && wanted < erasedUntil({ header, end: offset })) return true;
  }
  return false;
}
