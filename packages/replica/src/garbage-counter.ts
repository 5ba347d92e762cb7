// Finds out how much garbage each archive segment has. The engine normally knows that exactly. When it has only an
// estimate, this node reads the segment and counts, so that it rewrites only files that really have garbage.

import type { Engine, SegmentUsage } from "@corvo/engine";
import { archiveRecordOverheadBytes, type RepairableArchive, restOfSegment } from "@corvo/storage";
import { findInUse } from "./records-in-use.js";

/** Combines the engine's estimate of each segment's bytes in use with this node's own counts. */
export class GarbageCounter {
  /** The result of the last count of each segment, together with the engine's estimate at the start of that count. */
  private readonly counts = new Map<number, { liveBytes: number; usage: SegmentUsage }>();

  constructor(
    private readonly engine: Engine,
    private readonly archive: RepairableArchive,
  ) {}

  /**
   * Returns a segment's bytes in use, or undefined if it was dropped. The number is an estimate unless `isExact` is
   * true.
   */
  liveBytes(segment: number): number | undefined {
    const usage = this.engine.usageOfSegment(segment);
    const count = this.counts.get(segment);
    if (usage === undefined || count === undefined) return usage?.bytesLikely;
    const releasedSince = this.isExact(segment) ? 0 : Math.max(0, count.usage.bytesLikely - usage.bytesLikely);
    return Math.min(usage.bytesMax, Math.max(usage.bytesMin, count.liveBytes - releasedSince));
  }

  isExact(segment: number): boolean {
    const usage = this.engine.usageOfSegment(segment);
    if (usage === undefined || usage.bytesMin === usage.bytesMax) return true;
    const counted = this.counts.get(segment)?.usage;
    return counted?.revision === usage.revision && counted.bytesMax === usage.bytesMax;
  }

  /**
   * Reads a sealed segment to make `liveBytes` exact, unless the segment is damaged. `check` can throw to abort the
   * count.
   */
  async count(segment: number, check: () => void): Promise<void> {
    const { engine, archive } = this;
    const usage = engine.usageOfSegment(segment);
    if (usage === undefined || this.isExact(segment)) return;
    let liveBytes = 0;
    for await (const items of archive.readRange({ segment, offset: 0, end: restOfSegment })) {
      check();
      const records = items.filter((item) => "place" in item);
      const inUse = await findInUse(engine, archive, records);
      if (inUse.includes(undefined) || items.some((item) => "skipTo" in item && item.lost !== undefined)) return;
      for (const [i, { bytes }] of records.entries())
        if (inUse[i]) liveBytes += bytes.length + archiveRecordOverheadBytes;
    }
    this.counts.set(segment, { liveBytes, usage });
  }

  /**
   * Derives exact counts from the sizes of the files, without reading them. This works if all the garbage that the
   * engine cannot attribute to a segment has already been erased, which is usual after a restart. It also discards the
   * counts that are no longer needed.
   */
  countBySize(): void {
    const { engine, archive, counts } = this;
    const estimated = new Map<number, SegmentUsage>();
    let erasedBytes = 0;
    for (const segment of archive.segments()) {
      const usage = engine.usageOfSegment(segment);
      if (usage === undefined || usage.bytesMin === usage.bytesMax) continue;
      estimated.set(segment, usage);
      erasedBytes += usage.bytesMax - archive.storedBytes(segment);
    }
    for (const segment of counts.keys()) if (!estimated.has(segment)) counts.delete(segment);
    // File sizes prove nothing if a segment has lost its index, because it may have been truncated.
    if (erasedBytes !== engine.unplacedGarbageBytes || archive.unindexedSegments().length > 0) return;
    estimated.delete(engine.archiveEnd.segment);
    for (const [segment, usage] of estimated) counts.set(segment, { liveBytes: archive.storedBytes(segment), usage });
  }
}
