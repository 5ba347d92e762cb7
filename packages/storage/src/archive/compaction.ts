// Copies the records of an archive segment that are still in use into a sparse file, at their old offsets. The bytes of
// all other records are never written to the copy. A full disk has no room for a second file, so there the end of a
// segment is copied into memory instead.

import type { DiskFile, ReadableFile } from "../disk/disk.js";
import { encodeSegmentHeader, segmentHeaderBytes } from "../format/segment.js";
import { ArchiveDamaged, type ArchivedRecord, type ArchiveLocation, type KeepRecords } from "./archive-store.js";
import { bodyDamaged, chainBroken, type Entry, erasedUntil, hasIntactBody, readEntries } from "./entries.js";
import { syncStepBytes } from "./files.js";
import { writeFooter } from "./footer.js";
import { archiveSegmentIdentity, scanArchiveSegment } from "./scan.js";
import type { Segment } from "./segment-set.js";
import { ArchiveTail, type WriteBuffers } from "./tail.js";

/**
 * Writes and syncs the compacted copy of a finished segment, and returns its description. Damage stays damage: a value
 * keeps its old checksum, and an unreadable stretch is left as zeros without a gap.
 */
export async function writeCompacted(
  location: ArchiveLocation,
  segment: Segment,
  { source, target }: { source: DiskFile; target: DiskFile },
  keep: KeepRecords,
): Promise<Segment> {
  const { number, seed } = segment;
  const copy = new ArchiveTail(number, seed);
  let unsyncedBytes = 0;
  const write = async (buffers: Uint8Array[], offset: number): Promise<void> => {
    await target.write(buffers, segmentHeaderBytes + offset);
    for (const { length } of buffers) unsyncedBytes += length;
    if (unsyncedBytes < syncStepBytes) return;
    unsyncedBytes = 0;
    await target.sync();
  };
  await target.write([encodeSegmentHeader(archiveSegmentIdentity(location, number))], 0);
  await copyKept(segment, source, copy, keep, write);
  await copy.flush(true, write);
  const footer = await writeFooter(target, copy, seed);
  await target.sync();
  return { number, seed, end: copy.end, values: copy.values, footer };
}

/**
 * Compacts a segment from the offset `start` on into memory. The result describes the whole segment, and has the new
 * records in its buffers.
 */
export async function compactEnd(
  segment: Segment,
  source: ReadableFile,
  start: number,
  keep: KeepRecords,
): Promise<ArchiveTail> {
  const { number, seed } = segment;
  const scan = await scanArchiveSegment(source, seed, { limit: start });
  if (scan.damage !== undefined) throw new ArchiveDamaged(number, scan.damage.offset, scan.damage.what);
  const copy = new ArchiveTail(number, seed, scan);
  await copyKept(segment, source, copy, keep);
  return copy;
}

/** Appends the rest of a segment to `copy`, with gaps for the records that are not kept. Without `write`, it stays in memory. */
async function copyKept(
  segment: Segment,
  source: ReadableFile,
  copy: ArchiveTail,
  keep: KeepRecords,
  write?: WriteBuffers,
): Promise<void> {
  const { number, seed, end } = segment;
  let chain: number | undefined = copy.chain;
  let erasedTo = 0;
  let jobs = copy.index.count;
  let damage: ArchiveDamaged | undefined;
  for (let offset = copy.end; offset < end; ) {
    const entries = await readEntries(source, seed, offset, end, true);
    const records: ArchivedRecord[] = [];
    for (const entry of entries) {
      check(entry, segment, chain);
      chain = entry.type === "unreadable" ? undefined : entry.header.sum;
      if (entry.type !== "job" && entry.type !== "value") continue;
      const place = { segment: number, offset: entry.offset };
      records.push({ place, seq: entry.header.index, bytes: entry.body, isValue: entry.type === "value" });
      if (entry.type === "job") jobs++;
    }
    const kept = records.length > 0 ? await keep(records) : [];
    if (kept.length !== records.length)
      throw new Error(`internal error: a compaction got ${kept.length} decisions for ${records.length} records`);
    let next = 0;
    for (const entry of entries) {
      offset = entry.end;
      if (entry.type === "gap") erasedTo = erasedUntil(entry);
      else if (entry.type !== "unreadable" && !kept[next++]) erasedTo = entry.end;
      else {
        if (copy.end < entry.offset) copy.skipTo(entry.offset);
        if (entry.type !== "unreadable")
          copy.put(entry.header.index, entry.body, entry.type === "value", entry.header.bodySum);
        else {
          damage ??= new ArchiveDamaged(number, entry.offset, entry.what);
          copy.leaveUnwritten(entry.end);
          copy.values++;
        }
      }
    }
    if (write !== undefined) await copy.flush(false, write);
  }
  // Without their entries in the footer, damaged jobs would look as if they had never existed.
  if (damage !== undefined && jobs < (segment.footer?.records ?? segment.index!.count)) throw damage;
  if (copy.end < erasedTo) copy.skipTo(erasedTo);
}

function check(entry: Entry, { number, seed }: Segment, chain: number | undefined): void {
  if (entry.type === "unreadable") return;
  if (entry.type === "footer" || entry.header.chain !== (chain ?? entry.header.chain))
    throw new ArchiveDamaged(number, entry.offset, chainBroken);
  if (entry.type === "job" && !hasIntactBody(entry, seed)) throw new ArchiveDamaged(number, entry.offset, bodyDamaged);
}
