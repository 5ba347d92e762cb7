// Finds out how much garbage each archive segment has. The engine normally knows that exactly. When it has only an
// estimate, this node reads the segment and counts, so that it rewrites only files that really have garbage.

import type { Engine, SegmentUsage } from "@corvo/engine";
import { archiveRecordOverheadBytes, type RepairableArchive, restOfSegment } from "@corvo/storage";
import { findInUse } from "./records-in-use.js";

export class GarbageCounter {
  /** The bytes in use that each segment's last count has found, and what the engine said before that count. */
  private readonly counts = new Map<number, { liveBytes: number; usage: SegmentUsage }>();

  constructor(
    private readonly engine: Engine,
    private readonly archive: RepairableArchive,
  ) {}

  /** Returns the bytes in use, or undefined if the segment was dropped. It is an estimate unless `isExact` agrees. */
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

  /** Reads a sealed segment to make `liveBytes` exact. Damage can prevent that. `check` may throw to stop it. */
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
   * Makes all counts exact without reading, if the files already lack all the garbage that the engine cannot place. That
   * is usual after a restart. It also forgets the counts that are no longer needed.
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
    // A truncated file is smaller although nothing was erased.
    if (erasedBytes !== engine.unplacedGarbageBytes || archive.unindexedSegments().length > 0) return;
    estimated.delete(engine.archiveEnd.segment);
    for (const [segment, usage] of estimated) counts.set(segment, { liveBytes: archive.storedBytes(segment), usage });
  }
}
