// Rewrites an archive segment, for a compaction or a repair. The records that stay are copied into a sparse file, at their
// old offsets. The bytes of all other records are never written to the copy. A full disk has no room for a second file, so
// there the end of a segment is copied into memory instead.

import type { DiskFile } from "../disk/disk.js";
import { encodeSegmentHeader, recordHeaderBytes, segmentHeaderBytes } from "../format/segment.js";
import type { ArchivedRecord, ArchiveItem, ArchiveLocation, KeepRecords } from "./archive-store.js";
import { syncStepBytes } from "./files.js";
import { writeFooter } from "./footer.js";
import { archiveSegmentIdentity, archiveSegmentSeed } from "./scan.js";
import type { Segment } from "./segment-set.js";
import { ArchiveTail, type WriteBuffers } from "./tail.js";

export type Batches = AsyncIterable<ArchiveItem[]>;

/** Writes the new file of a segment. */
export class SegmentCopy {
  readonly tail: ArchiveTail;
  #unsyncedBytes = 0;

  constructor(
    private readonly location: ArchiveLocation,
    number: number,
    readonly file: DiskFile,
  ) {
    this.tail = new ArchiveTail(number, archiveSegmentSeed(location, number));
  }

  async append(batches: Batches): Promise<void> {
    const { tail, file } = this;
    if (!tail.hasHeader) await file.write([encodeSegmentHeader(archiveSegmentIdentity(this.location, tail.number))], 0);
    tail.hasHeader = true;
    await appendItems(tail, batches, this.#write);
    await tail.flush(true, this.#write);
  }

  /** Writes the footer, syncs the file and returns its description. */
  async finish(): Promise<Segment> {
    const { number, seed, end, values } = this.tail;
    const footer = await writeFooter(this.file, this.tail, seed);
    await this.file.sync();
    return { number, seed, end, values, footer };
  }

  readonly #write: WriteBuffers = async (buffers, offset) => {
    await this.file.write(buffers, segmentHeaderBytes + offset);
    for (const { length } of buffers) this.#unsyncedBytes += length;
    if (this.#unsyncedBytes < syncStepBytes) return;
    this.#unsyncedBytes = 0;
    await this.file.sync();
  };
}

/** Appends items to `copy`, and merges neighbouring gaps. Without `write`, they stay in memory. */
export async function appendItems(copy: ArchiveTail, batches: Batches, write?: WriteBuffers): Promise<void> {
  let erasedTo = 0;
  for await (const items of batches) {
    for (const item of items) {
      if ("skipTo" in item && item.lost === undefined) {
        erasedTo = item.skipTo.offset;
        continue;
      }
      if (copy.end < erasedTo) copy.skipTo(erasedTo);
      if ("skipTo" in item) copy.skipTo(item.skipTo.offset, item.lost);
      else if (item.place.offset === copy.end) copy.put(item.seq, item.bytes, item.isValue);
      else throw new Error(`internal error: a record would move from offset ${item.place.offset} to ${copy.end}`);
    }
    if (write !== undefined) await copy.flush(false, write);
  }
  if (copy.end < erasedTo) copy.skipTo(erasedTo);
}

/** Turns the records that `keep` does not want into gaps or markers. */
export async function* onlyKept(batches: Batches, keep: KeepRecords): Batches {
  for await (const items of batches) {
    const records = items.filter((item): item is ArchivedRecord => "place" in item);
    const kept = records.length > 0 ? await keep(records) : [];
    if (kept.length !== records.length)
      throw new Error(`internal error: a compaction got ${kept.length} decisions for ${records.length} records`);
    let next = 0;
    yield items.map((item) => {
      if ("skipTo" in item) return item;
      const decision = kept[next++];
      if (decision === true) return item;
      const skipTo = { ...item.place, offset: item.place.offset + recordHeaderBytes + item.bytes.length };
      return decision === "lost" ? { skipTo, lost: { seq: item.seq, isValue: item.isValue } } : { skipTo };
    });
  }
}
