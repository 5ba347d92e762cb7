// The index at the end of a finished archive segment, which finds a job's record by its sequence and lists the gaps. It
// contains nothing that the records do not, so a missing or damaged footer is rebuilt from them.

import type { DiskFile, ReadableFile } from "../disk/disk.js";
import { checksum } from "../format/checksum.js";
import { getU64, kinds, putRecordHeader, putU64, recordHeaderBytes, segmentHeaderBytes } from "../format/segment.js";
import { readRecordAt, viewOf } from "../format/segment-reader.js";
import { Gaps } from "./gaps.js";
import { lastAtMost } from "./memory-index.js";
import type { SegmentContent } from "./scan.js";

/**
 * A footer is one record whose body has four parts:
 * - Blocks of 4096 bytes, sorted by sequence and offset, so that a search reads one block. Each has a u64 first
 *   sequence, a u16 count of records (at most 509), at byte 16 a u32 sequence minus first for each record, at byte 2052
 *   a u32 offset for each record, and at byte 4092 a u32 CRC.
 * - The first sequence of every block, as u64.
 * - If there are gaps: a u32 start and a u32 end for each, and a u32 CRC.
 * - The last 64 bytes of the file: "CORVOEND", u64 position of the footer's record, u32 blocks, u32 records, u64 lowest
 *   sequence, u64 highest sequence, u32 CRC of the first sequences, u32 values, u32 gaps, u32 erased bytes, u32 bytes
 *   in holes, and a u32 CRC of those 60 bytes.
 */
const blockBytes = 4096;
const blockRecords = 509;
const relativeAt = 16;
const offsetsAt = relativeAt + blockRecords * 4;
const sumAt = blockBytes - 4;
export const footerEndBytes = 64;
/** The number of blocks that are built and written in one step, which holds the event loop for half a millisecond. */
const stepBlocks = 16;

export interface ArchiveFooter {
  /** The file offset of the footer's record, which is also where the other records end. */
  place: number;
  blocks: number;
  /** The number of finished jobs. */
  records: number;
  minSeq: number;
  maxSeq: number;
  firstSeqsSum: number;
  values: number;
  gaps: number;
  /** See `Gaps`. */
  erasedBytes: number;
  holeBytes: number;
}

/** Writes the footer after the records, in the thread pool, step by step. */
export async function writeFooter(file: DiskFile, content: SegmentContent, seed: number): Promise<ArchiveFooter> {
  const { index, gaps, values, chain } = content;
  const place = segmentHeaderBytes + content.end;
  const cursor = index.merge();
  const firsts: number[] = [];
  let position = place + recordHeaderBytes;
  let sum = seed;
  let more = cursor.next();
  const write = async (bytes: Uint8Array): Promise<void> => {
    sum = checksum(bytes, sum);
    const at = position;
    position += bytes.length;
    await file.write([bytes], at);
  };
  while (more) {
    const step = new Uint8Array(stepBlocks * blockBytes);
    let made = 0;
    for (; made < stepBlocks && more; made++) {
      const block = step.subarray(made * blockBytes, (made + 1) * blockBytes);
      const view = new DataView(block.buffer, block.byteOffset, blockBytes);
      const first = cursor.seq;
      let count = 0;
      for (; more && count < blockRecords && cursor.seq - first <= 0xffffffff; count++) {
        view.setUint32(relativeAt + count * 4, cursor.seq - first, true);
        view.setUint32(offsetsAt + count * 4, cursor.offset, true);
        more = cursor.next();
      }
      putU64(view, 0, first);
      view.setUint16(8, count, true);
      view.setUint32(sumAt, checksum(block.subarray(0, sumAt), seed), true);
      firsts.push(first);
    }
    await write(step.subarray(0, made * blockBytes));
  }
  const tail = new Uint8Array(firsts.length * 8 + gapsBytes(gaps.starts.length) + footerEndBytes);
  const view = new DataView(tail.buffer);
  for (const [block, first] of firsts.entries()) putU64(view, block * 8, first);
  const footer: ArchiveFooter = {
    place,
    blocks: firsts.length,
    records: index.count,
    minSeq: index.count === 0 ? 0 : index.minSeq,
    maxSeq: index.count === 0 ? 0 : index.maxSeq,
    firstSeqsSum: checksum(tail.subarray(0, firsts.length * 8), seed),
    values,
    gaps: gaps.starts.length,
    erasedBytes: gaps.erasedBytes,
    holeBytes: gaps.holeBytes,
  };
  if (footer.gaps > 0) putGaps(tail.subarray(firsts.length * 8, -footerEndBytes), gaps, seed);
  putEnd(new DataView(tail.buffer, tail.length - footerEndBytes), footer, seed);
  await write(tail);
  const header = new Uint8Array(recordHeaderBytes);
  putRecordHeader(
    new DataView(header.buffer),
    0,
    seed,
    kinds.footer,
    index.count,
    position - place - recordHeaderBytes,
    sum,
    chain,
  );
  await file.write([header], place);
  return footer;
}

/**
 * Replaces whatever follows the records with a new footer. The old footer's header stays until the end, because it proves
 * after a crash that no record is missing.
 */
export async function replaceFooter(file: DiskFile, content: SegmentContent, seed: number): Promise<ArchiveFooter> {
  await file.truncate(Math.min(await file.size(), segmentHeaderBytes + content.end + recordHeaderBytes));
  return writeFooter(file, content, seed);
}

/** Reads the footer. Returns undefined if the file does not end with an intact one. */
export async function readFooter(file: ReadableFile, seed: number): Promise<ArchiveFooter | undefined> {
  const size = await file.size();
  return decodeFooter(await file.read(Math.max(0, size - footerEndBytes), footerEndBytes), size, seed);
}

/** Reads the whole footer, and reports whether the file still ends with it. */
export async function isFooterIntact(file: ReadableFile, { place }: ArchiveFooter, seed: number): Promise<boolean> {
  if ((await readFooter(file, seed))?.place !== place) return false;
  return typeof (await readRecordAt(file, place, seed, (await file.size()) - place, kinds.footer)) !== "string";
}

/** Decodes the last `footerEndBytes` of a file of this size. Returns undefined if they do not end an intact footer. */
export function decodeFooter(bytes: Uint8Array, size: number, seed: number): ArchiveFooter | undefined {
  const end = Buffer.from(bytes);
  if (
    end.length < footerEndBytes ||
    end.toString("latin1", 0, 8) !== "CORVOEND" ||
    end.readUInt32LE(60) !== checksum(end.subarray(0, 60), seed)
  )
    return undefined;
  const view = new DataView(end.buffer, end.byteOffset, footerEndBytes);
  const footer = {
    place: getU64(view, 8),
    blocks: view.getUint32(16, true),
    records: view.getUint32(20, true),
    minSeq: getU64(view, 24),
    maxSeq: getU64(view, 32),
    firstSeqsSum: view.getUint32(40, true),
    values: view.getUint32(44, true),
    gaps: view.getUint32(48, true),
    erasedBytes: view.getUint32(52, true),
    holeBytes: view.getUint32(56, true),
  };
  const [position, length] = gapsRange(footer);
  return position + length + footerEndBytes === size ? footer : undefined;
}

const gapsBytes = (count: number): number => (count === 0 ? 0 : count * 8 + 4);

/** Returns where the list of gaps is in the file. */
export function gapsRange({ place, blocks, gaps }: ArchiveFooter): [position: number, length: number] {
  return [place + recordHeaderBytes + blocks * (blockBytes + 8), gapsBytes(gaps)];
}

/** Decodes the bytes of `gapsRange`. Returns undefined if they are damaged. */
export function decodeGaps(bytes: Uint8Array, footer: ArchiveFooter, seed: number): Gaps | undefined {
  const gaps = new Gaps();
  if (footer.gaps === 0) return gaps;
  const view = viewOf(bytes);
  const sumAt = footer.gaps * 8;
  if (bytes.length !== sumAt + 4 || view.getUint32(sumAt, true) !== checksum(bytes.subarray(0, sumAt), seed))
    return undefined;
  for (let at = 0; at < sumAt; at += 8) gaps.add(view.getUint32(at, true), view.getUint32(at + 4, true));
  return gaps;
}

function putGaps(bytes: Uint8Array, { starts, ends }: Gaps, seed: number): void {
  const view = viewOf(bytes);
  for (const [i, start] of starts.entries()) {
    view.setUint32(i * 8, start, true);
    view.setUint32(i * 8 + 4, ends[i], true);
  }
  view.setUint32(bytes.length - 4, checksum(bytes.subarray(0, -4), seed), true);
}

/** Reads the first sequence of every block. Returns undefined if that list is damaged. */
export async function readFirstSeqs(
  file: ReadableFile,
  footer: ArchiveFooter,
  seed: number,
): Promise<Float64Array | undefined> {
  const bytes = await file.read(footer.place + recordHeaderBytes + footer.blocks * blockBytes, footer.blocks * 8);
  if (bytes.length !== footer.blocks * 8 || checksum(bytes, seed) !== footer.firstSeqsSum) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  return Float64Array.from({ length: footer.blocks }, (_, block) => getU64(view, block * 8));
}

/** One block of a footer, whose checksum has been verified. */
export interface FooterBlock {
  number: number;
  first: number;
  relative: Uint32Array;
  offsets: Uint32Array;
}

/** Returns the number of the block that would contain a sequence, or -1 if it is before the first block. */
export function blockOf(firstSeqs: Float64Array, seq: number): number {
  return lastAtMost(firstSeqs, firstSeqs.length, seq);
}

/** Reads one block. Returns undefined if it is damaged. */
export async function readBlock(
  file: ReadableFile,
  footer: ArchiveFooter,
  firstSeqs: Float64Array,
  number: number,
  seed: number,
): Promise<FooterBlock | undefined> {
  const bytes = await file.read(footer.place + recordHeaderBytes + number * blockBytes, blockBytes);
  if (bytes.length !== blockBytes) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, blockBytes);
  if (view.getUint32(sumAt, true) !== checksum(bytes.subarray(0, sumAt), seed)) return undefined;
  const count = view.getUint16(8, true);
  const first = getU64(view, 0);
  if (first !== firstSeqs[number] || count > blockRecords) return undefined;
  return {
    number,
    first,
    relative: Uint32Array.from({ length: count }, (_, at) => view.getUint32(relativeAt + at * 4, true)),
    offsets: Uint32Array.from({ length: count }, (_, at) => view.getUint32(offsetsAt + at * 4, true)),
  };
}

/** Returns the offset of the latest record of `seq`, or -1 if the block has none. */
export function findInBlock({ first, relative, offsets }: FooterBlock, seq: number): number {
  const at = lastAtMost(relative, relative.length, seq - first);
  return at >= 0 && relative[at] === seq - first ? offsets[at] : -1;
}

function putEnd(view: DataView, footer: ArchiveFooter, seed: number): void {
  const bytes = Buffer.from(view.buffer, view.byteOffset, footerEndBytes);
  bytes.write("CORVOEND", 0, "latin1");
  putU64(view, 8, footer.place);
  view.setUint32(16, footer.blocks, true);
  view.setUint32(20, footer.records, true);
  putU64(view, 24, footer.minSeq);
  putU64(view, 32, footer.maxSeq);
  view.setUint32(40, footer.firstSeqsSum, true);
  view.setUint32(44, footer.values, true);
  view.setUint32(48, footer.gaps, true);
  view.setUint32(52, footer.erasedBytes, true);
  view.setUint32(56, footer.holeBytes, true);
  view.setUint32(60, checksum(bytes.subarray(0, 60), seed), true);
}
