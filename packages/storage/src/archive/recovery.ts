// Brings the archive's files back to the state that a snapshot has recorded, at startup.

import { DataDirectoryError } from "../disk/disk.js";
import { checksum } from "../format/checksum.js";
import {
  encodeSegmentHeader,
  headerProblem,
  kinds,
  putRecordHeader,
  recordHeaderBytes,
  seedOf,
  segmentHeaderBytes,
} from "../format/segment.js";
import { viewOf } from "../format/segment-reader.js";
import type { ArchivePlace } from "./archive-store.js";
import type { ArchiveFiles } from "./files.js";
import { readFooter, replaceFooter } from "./footer.js";
import { Gaps } from "./gaps.js";
import { readSyncedMark } from "./marks.js";
import { ArchiveIndex } from "./memory-index.js";
import { SalvagedFile } from "./salvaged-file.js";
import { archiveSegmentIdentity, archiveSegmentSeed, scanArchiveSegment } from "./scan.js";
import { type Segment, type SegmentSet, segmentWithFooter } from "./segment-set.js";
import { ArchiveTail } from "./tail.js";

/** All missing files share this, because there can be very many if the list of dropped segments is damaged. */
const noContent = { end: 0, values: 0, index: new ArchiveIndex(), gaps: new Gaps(), isTruncated: true };

/** Deletes the segments that `isKept` does not want, newest first. */
export async function removeSegments(files: ArchiveFiles, isKept: (number: number) => boolean): Promise<void> {
  const numbers = (await files.disk.list(files.directory))
    .filter((name) => /^\d{10}\.seg$/.test(name))
    .map((name) => Number(name.slice(0, 10)))
    .reverse();
  const removed = numbers.filter((number) => !isKept(number));
  for (const number of removed) await files.remove(number);
  if (removed.length > 0) await files.syncDirectory();
}

/**
 * Loads a finished segment at startup. That reads only the end of its footer, unless the footer has to be rebuilt. A file
 * with damaged records is left as it is, and gets its index in memory.
 */
export async function openFinished(files: ArchiveFiles, segments: SegmentSet, number: number): Promise<Segment> {
  const seed = archiveSegmentSeed(files.location, number);
  const footer = await segments.useFile(number, (file) => readFooter(file, seed));
  if (footer !== undefined) return segmentWithFooter(number, seed, footer);
  if (!(await files.disk.exists(files.path(number)))) return { number, seed, ...noContent };
  // The segment that was open at the last sync may have no footer yet, and the sync mark says where it ends.
  const synced = await readSyncedMark(files.disk, files.location);
  const limit = typeof synced === "object" && synced.segment === number ? synced.offset : undefined;
  const { scan, hasReadError } = await segments.useFile(number, async (file) => {
    const whole = await scanArchiveSegment(file, seed, {});
    const isShort = limit !== undefined && whole.end < limit;
    return { scan: isShort ? await scanArchiveSegment(file, seed, { limit }) : whole, hasReadError: file.hasReadError };
  });
  const { end, values, index, gaps } = scan;
  const isTruncated = !scan.isComplete && limit === undefined;
  if (isTruncated || hasReadError || scan.damaged.length > 0)
    return { number, seed, end, values, index, gaps, isTruncated, hasReadError };
  const file = await files.disk.open(files.path(number), "write");
  try {
    const rebuilt = await files.withReserve(() => replaceFooter(file, scan, seed));
    await file.sync();
    return { number, seed, end, values, gaps, footer: rebuilt };
  } finally {
    await file.close();
  }
}

/** Opens the last segment, and truncates it to the end that the snapshot has recorded. Damage is left for a repair. */
export async function reopenTail(files: ArchiveFiles, end: ArchivePlace, hasPeers: boolean): Promise<ArchiveTail> {
  const { segment: number } = end;
  const path = files.path(number);
  const exists = await files.disk.exists(path);
  // This is more often an incomplete copy than a loss, and the file could not be put back once new records are in it.
  if (!exists && !hasPeers)
    throw new DataDirectoryError(
      path,
      "the segment is missing; put the file back, or create it as an empty file to continue without the jobs in it",
    );
  const file = await (exists ? files.disk.open(path, "write") : files.create(number));
  const salvaged = new SalvagedFile(file);
  const seed = archiveSegmentSeed(files.location, number);
  const identity = archiveSegmentIdentity(files.location, number);
  const first = await salvaged.read(0, segmentHeaderBytes);
  const problem = headerProblem(first, identity);
  if (first.length < segmentHeaderBytes) await files.write(file, [encodeSegmentHeader(identity)], 0);
  else if (problem !== undefined && seedOf(first) === checksum(first.subarray(0, -4))) {
    // The file is intact, and belongs to another cluster or version.
    await file.close();
    throw new DataDirectoryError(path, problem);
  }
  const scan = await scanArchiveSegment(salvaged, seed, { limit: end.offset });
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
