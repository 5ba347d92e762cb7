// Brings the archive's files back to the state that a snapshot has recorded, at startup.

import { headerProblem, kinds, putRecordHeader, recordHeaderBytes, segmentHeaderBytes } from "../format/segment.js";
import { viewOf } from "../format/segment-reader.js";
import { ArchiveDamaged, type ArchivePlace } from "./archive-store.js";
import type { FileCache } from "./file-cache.js";
import type { ArchiveFiles } from "./files.js";
import { readFooter, writeFooter } from "./footer.js";
import { archiveSegmentIdentity, archiveSegmentSeed, scanArchiveSegment } from "./scan.js";
import { type Segment, segmentMissing } from "./segment-set.js";
import { ArchiveTail } from "./tail.js";

/** Deletes the segments that `isKept` does not want, newest first. Returns the numbers of the others. */
export async function removeSegments(files: ArchiveFiles, isKept: (number: number) => boolean): Promise<number[]> {
  const numbers = (await files.disk.list(files.directory))
    .filter((name) => /^\d{10}\.seg$/.test(name))
    .map((name) => Number(name.slice(0, 10)))
    .reverse();
  const removed = numbers.filter((number) => !isKept(number));
  for (const number of removed) await files.remove(number);
  if (removed.length > 0) await files.syncDirectory();
  return numbers.filter(isKept);
}

/** Loads a finished segment at startup. That reads only the end of its footer, unless the footer has to be rebuilt. */
export async function openFinished(files: ArchiveFiles, cache: FileCache, number: number): Promise<Segment> {
  const seed = archiveSegmentSeed(files.location, number);
  const footer = await cache.use(files.path(number), (file) => readFooter(file, seed));
  if (footer !== undefined)
    return { number, seed, end: footer.place - segmentHeaderBytes, values: footer.values, footer };
  const segment: Segment = { number, seed, end: 0, values: 0 };
  await rebuildFooter(files, cache, segment);
  return segment;
}

/** Rebuilds a footer from the records. Throws `ArchiveDamaged` if finished jobs are damaged. */
export async function rebuildFooter(files: ArchiveFiles, cache: FileCache, segment: Segment): Promise<void> {
  const { number, seed } = segment;
  cache.forget(files.path(number));
  const unsynced = files.unsynced(number);
  const file = unsynced ?? (await files.disk.open(files.path(number), "write"));
  try {
    const scan = await scanArchiveSegment(file, seed, { limit: segment.footer && segment.end });
    if (scan.damage !== undefined) throw new ArchiveDamaged(number, scan.damage.offset, scan.damage.what);
    await file.truncate(segmentHeaderBytes + scan.end);
    const footer = await files.withReserve(() => writeFooter(file, scan, seed));
    Object.assign(segment, { footer, end: scan.end, values: scan.values, gaps: scan.gaps, firstSeqs: undefined });
    await file.sync();
  } finally {
    if (unsynced === undefined) await file.close();
  }
}

/**
 * Opens the last segment, and truncates it to the end that the snapshot has recorded. Damage that concerns only
 * values is left for their readers and the scrub to find, because it must not keep the node from starting.
 */
export async function reopenTail(files: ArchiveFiles, end: ArchivePlace): Promise<ArchiveTail> {
  const { segment: number } = end;
  const path = files.path(number);
  if (!(await files.disk.exists(path))) throw segmentMissing(number);
  const file = await files.disk.open(path, "write");
  const seed = archiveSegmentSeed(files.location, number);
  const header = headerProblem(await file.read(0, segmentHeaderBytes), archiveSegmentIdentity(files.location, number));
  const scan = await scanArchiveSegment(file, seed, { limit: end.offset });
  const what = header ?? scan.damage?.what;
  if (what !== undefined) {
    await file.close();
    throw new ArchiveDamaged(number, scan.damage?.offset ?? 0, what);
  }
  if (scan.cutGap !== undefined) {
    // The gap now has to end where replay appends the next record.
    const { offset, header } = scan.cutGap;
    const bytes = new Uint8Array(recordHeaderBytes);
    const length = end.offset - offset - recordHeaderBytes;
    scan.chain = putRecordHeader(viewOf(bytes), 0, seed, kinds.gap, 0, length, 0, header.chain);
    await file.write([bytes], segmentHeaderBytes + offset);
  }
  await file.truncate(segmentHeaderBytes + end.offset);
  await file.sync();
  const tail = new ArchiveTail(number, seed, scan);
  tail.file = file;
  tail.hasHeader = true;
  return tail;
}
