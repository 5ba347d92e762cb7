// Reads an archive segment from front to back, for the search index and for backups.

import type { DiskFile } from "../disk/disk.js";
import { alignmentOf, encodeSegmentHeader, kinds, seedOf, segmentHeaderBytes } from "../format/segment.js";
import { SegmentReader } from "../format/segment-reader.js";
import { ArchiveDamaged, type ArchivedRecord, type ArchivePlace } from "./archive-store.js";
import type { ArchiveFiles } from "./files.js";
import { archiveSegmentIdentity } from "./scan.js";

/** A record and the offset of the next one. */
interface ReadRecord {
  place: ArchivePlace;
  bytes: Uint8Array;
  seq: number;
  next: number;
}

/** Reads about a megabyte of consecutive records, at least one, between two offsets of a segment. */
export async function readRecords(
  file: DiskFile,
  segment: { number: number; seed: number },
  offset: number,
  end: number,
): Promise<ReadRecord[]> {
  const { number, seed } = segment;
  const limit = segmentHeaderBytes + end;
  const reader = new SegmentReader(file, seed, alignmentOf("archive"), segmentHeaderBytes + offset, limit);
  const found: ReadRecord[] = [];
  for (let step = await reader.next(); ; ) {
    if (step.type !== "record") {
      const what = step.type === "end" ? "the records end too early" : step.what;
      throw new ArchiveDamaged(number, step.offset - segmentHeaderBytes, what);
    }
    const { record } = step;
    found.push({
      place: { segment: number, offset: record.offset - segmentHeaderBytes },
      bytes: record.body,
      seq: record.index,
      next: record.end - segmentHeaderBytes,
    });
    const next = record.end >= limit ? undefined : reader.tryNext();
    if (next === undefined) return found;
    step = next;
  }
}

/** Yields all records of a segment before the offset `limit`, and checks their hash chain. */
export async function* checkedRecords(
  files: ArchiveFiles,
  number: number,
  limit: number,
): AsyncIterable<ArchivedRecord> {
  const file = await files.disk.open(files.path(number), "read");
  try {
    const seed = seedOf(encodeSegmentHeader(archiveSegmentIdentity(files.identity, number)));
    const reader = new SegmentReader(file, seed, 1, segmentHeaderBytes, segmentHeaderBytes + limit);
    let chain = seed;
    while (reader.offset < segmentHeaderBytes + limit) {
      const step = reader.tryNext() ?? (await reader.next());
      const offset = (step.type === "record" ? step.record.offset : step.offset) - segmentHeaderBytes;
      if (step.type !== "record")
        throw new ArchiveDamaged(number, offset, step.type === "damaged" ? step.what : "records are missing");
      if (step.record.chain !== chain || step.record.kind !== kinds.archived)
        throw new ArchiveDamaged(number, offset, "a record is corrupt or missing, because its checksum does not match");
      chain = step.record.sum;
      yield { place: { segment: number, offset }, seq: step.record.index, bytes: step.record.body, isValue: false };
    }
  } finally {
    await file.close();
  }
}
