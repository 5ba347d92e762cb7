// Names archive segments, and checks one record by record to rebuild its index or find its damage.

import type { ReadableFile } from "../disk/disk.js";
import { encodeSegmentHeader, kinds, type SegmentIdentity, seedOf, segmentHeaderBytes } from "../format/segment.js";
import type { ArchiveLocation } from "./archive-store.js";
import {
  bodyDamaged,
  chainBroken,
  erasedUntil,
  hasIntactBody,
  looksLikeValues,
  type RecordEntry,
  readEntries,
  type UnreadableEntry,
} from "./entries.js";
import { Gaps } from "./gaps.js";
import { ArchiveIndex } from "./memory-index.js";

/**
 * The archive is inside the snapshots' directory, so that a copy of that directory contains everything except the log.
 */
export const archiveDirectory = "snapshots/archive";

/** What a footer summarizes. */
export interface SegmentContent {
  /** The finished jobs. */
  index: ArchiveIndex;
  gaps: Gaps;
  /** The number of values. */
  values: number;
  /** The offset after the last record. */
  end: number;
  /** The checksum of the last record. */
  chain: number;
}

export interface ScanDamage {
  /** The number of intact records in the segment before the damaged record. */
  record: number;
  offset: number;
  what: string;
  /** The job that owns a damaged value, if the record's header is intact. */
  seq?: number;
}

export interface ArchiveScan extends SegmentContent {
  /** Why the finished jobs cannot all be read. The other fields are incomplete then. */
  damage?: ScanDamage;
  damagedValues: ScanDamage[];
  /** The gap in which the limit lies. `gaps` and `end` stop at the limit. */
  cutGap?: RecordEntry;
}

type Owner = Pick<ArchiveLocation, "clusterId" | "shard">;

export function archiveSegmentName(number: number): string {
  return `${String(number).padStart(10, "0")}.seg`;
}

/** Returns a segment's identity. It has no node ID or salt, so that a segment can be copied to any replica. */
export function archiveSegmentIdentity({ clusterId, shard }: Owner, number: number): SegmentIdentity {
  return { purpose: "archive", clusterId, nodeId: 0, shard, salt: "0000000000000000", number };
}

export function archiveSegmentSeed(owner: Owner, number: number): number {
  return seedOf(encodeSegmentHeader(archiveSegmentIdentity(owner, number)));
}

/**
 * Reads a segment's records up to the offset `limit`, or without one up to the footer or the end of the file. The bodies
 * of values are checked only with `checksValues`.
 */
export async function scanArchiveSegment(
  file: ReadableFile,
  seed: number,
  { limit, checksValues = false }: { limit?: number | undefined; checksValues?: boolean },
): Promise<ArchiveScan> {
  const scan: ArchiveScan = {
    index: new ArchiveIndex(),
    gaps: new Gaps(),
    values: 0,
    end: 0,
    chain: seed,
    damagedValues: [],
  };
  const stop = limit ?? (await file.size()) - segmentHeaderBytes;
  const damageAt = (offset: number, what: string): ScanDamage => ({
    record: scan.index.count + scan.values,
    offset,
    what,
  });
  const unreadable: [UnreadableEntry, ScanDamage][] = [];
  let isChained = true;
  reading: while (scan.end < stop)
    for (const entry of await readEntries(file, seed, scan.end, stop, checksValues)) {
      if (entry.type === "unreadable") {
        // A power cut can leave any part of an unsynced footer, but no intact record after it.
        if (limit === undefined && entry.end === stop) break reading;
        unreadable.push([entry, damageAt(entry.offset, entry.what)]);
        if (entry.kind === kinds.value) scan.values++;
        scan.end = entry.end;
        isChained = false;
        continue;
      }
      const { type, offset, header } = entry;
      if (isChained && header.chain !== scan.chain) scan.damage = damageAt(offset, chainBroken);
      else if (type === "job" && !hasIntactBody(entry, seed)) scan.damage = damageAt(offset, bodyDamaged);
      else if (type === "footer" && limit !== undefined) scan.damage = damageAt(offset, "records are missing");
      if (scan.damage !== undefined || type === "footer") break reading;
      scan.end = entry.end;
      scan.chain = header.sum;
      isChained = true;
      if (type === "job") scan.index.add(header.index, offset);
      else if (type === "value") {
        if (checksValues && !hasIntactBody(entry, seed))
          scan.damagedValues.push({ ...damageAt(offset, bodyDamaged), seq: header.index });
        scan.values++;
      } else if (limit !== undefined && erasedUntil(entry) > limit && entry.end !== limit) {
        scan.cutGap = entry;
        scan.gaps.add(offset, limit);
        scan.end = limit;
      } else scan.gaps.add(offset, erasedUntil(entry));
    }
  for (const [entry, damage] of unreadable) {
    if (!looksLikeValues(entry, scan.values > 0)) return { ...scan, damage };
    scan.damagedValues.push(damage);
  }
  return scan;
}
