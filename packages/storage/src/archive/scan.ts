// Names archive segments, and checks one record by record to rebuild its index or find its damage.

import type { ReadableFile } from "../disk/disk.js";
import { encodeSegmentHeader, kinds, type SegmentIdentity, seedOf, segmentHeaderBytes } from "../format/segment.js";
import type { ArchiveLocation } from "./archive-store.js";
import { chainAfter, type DamagedEntry, erasedUntil, type RecordEntry, readEntries, unknownChain } from "./entries.js";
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

export interface ArchiveScan extends SegmentContent {
  /** The damaged entries, each with the number of records before it. `index` and `values` include them. */
  damaged: (DamagedEntry & { record: number })[];
  /** Whether the scan has reached its limit or the footer. Otherwise the file may have lost records after `end`. */
  isComplete: boolean;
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
    damaged: [],
    isComplete: limit !== undefined,
  };
  const stop = limit ?? (await file.size()) - segmentHeaderBytes;
  let chain: number | undefined = seed;
  while (scan.end < stop)
    for (const entry of await readEntries(file, seed, { from: scan.end, limit: stop, chain, values: checksValues })) {
      const { offset, header } = entry;
      if (limit === undefined && header?.kind === kinds.footer) return { ...scan, isComplete: true };
      // A power cut can leave any part of an unsynced footer, but no intact record after it.
      if (limit === undefined && header === undefined && entry.end === stop) return scan;
      scan.end = entry.end;
      scan.chain = header?.sum ?? unknownChain;
      chain = chainAfter(entry);
      if (entry.type === "damaged") {
        scan.damaged.push({ ...entry, record: scan.index.count + scan.values });
        if (entry.isValue) scan.values++;
        else scan.index.add(entry.seq, offset);
      } else if (entry.type === "job") scan.index.add(entry.header.index, offset);
      else if (entry.type === "value") scan.values++;
      else if (limit !== undefined && erasedUntil(entry) > limit && entry.end !== limit) {
        scan.cutGap = entry;
        scan.gaps.add(offset, limit);
        scan.end = limit;
      } else scan.gaps.add(offset, erasedUntil(entry));
    }
  return scan;
}
