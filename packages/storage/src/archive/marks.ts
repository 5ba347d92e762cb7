// The file `synced` tells real damage in the archive from what a crash can leave behind. Everything before its place is
// durable, so damage there is an error. After it, a power cut may have left anything, and replay writes it again.

import { type Disk, writeWholeFile } from "../disk/disk.js";
import { DiskFull } from "../disk/space.js";
import { checksum } from "../format/checksum.js";
import { getU64, putU64 } from "../format/segment.js";
import type { ArchiveLocation, ArchivePlace } from "./archive-store.js";
import { salvageWholeFile } from "./salvaged-file.js";

/** A mark consists of a u64 segment, a u64 offset and a u32 CRC. */
const markBytes = 20;

export function writeSyncedMark(
  disk: Disk,
  location: ArchiveLocation,
  place: ArchivePlace,
  write = writeWholeFile,
): Promise<void> {
  const bytes = new Uint8Array(markBytes);
  const view = new DataView(bytes.buffer);
  putU64(view, 0, place.segment);
  putU64(view, 8, place.offset);
  view.setUint32(16, checksum(bytes.subarray(0, 16), markSeed(location)), true);
  return write(disk, `${location.directory}/synced`, bytes);
}

/** Reads the mark. Resolves to undefined if nothing was ever synced, or to a string that describes its damage. */
export async function readSyncedMark(
  disk: Disk,
  location: ArchiveLocation,
): Promise<ArchivePlace | string | undefined> {
  const bytes = await salvageWholeFile(disk, `${location.directory}/synced`);
  if (bytes === undefined) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (bytes.length !== markBytes || view.getUint32(16, true) !== checksum(bytes.subarray(0, 16), markSeed(location)))
    return "the checksum is wrong";
  return { segment: getU64(view, 0), offset: getU64(view, 8) };
}

/**
 * Overwrites a mark in place. This is the last resort on a full disk, because it needs no new block. A mark is much
 * smaller than a sector, which disks write atomically.
 */
export async function overwriteMark(disk: Disk, path: string, bytes: Uint8Array): Promise<void> {
  if (!(await disk.exists(path))) throw new DiskFull();
  const file = await disk.open(path, "write");
  try {
    await file.write([bytes], 0);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** Returns the initial value for the checksums of the files `synced` and `dropped`. */
export function markSeed({ clusterId, shard }: ArchiveLocation): number {
  return checksum(Buffer.from(`archive ${clusterId} ${shard}`, "latin1"));
}
