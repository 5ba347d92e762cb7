// Fills segment files with zeros in advance. That reserves their space, makes later syncs cheaper, and lets recovery
// recognize a sector that was never written.

import { type Disk, type DiskFile, isNoSpace } from "../disk/disk.js";
import { aligned, encodeSegmentHeader, type SegmentIdentity } from "./segment.js";
import { zeros } from "./segment-reader.js";

/** The number of zeros that are written between two syncs. */
const syncedStepBytes = 1 * 1024 * 1024;

/**
 * Creates a durable file of zeros at `path`, with a segment header if it is known. The zeros are really written: Node
 * has no fallocate, and a sparse file reserves no space.
 */
export async function preallocate(
  disk: Disk,
  path: string,
  bytes: number,
  header?: SegmentIdentity,
): Promise<DiskFile> {
  const temporary = `${path}.tmp`;
  if (await disk.exists(temporary)) await disk.remove(temporary);
  const file = await disk.open(temporary, "create");
  let named = temporary;
  try {
    for (let at = 0; at < bytes; at += syncedStepBytes) {
      await writeZeros(file, at, Math.min(bytes, at + syncedStepBytes));
      if (at + syncedStepBytes < bytes) await file.sync(); // A single large sync would delay the log's small syncs.
    }
    if (header !== undefined) await file.write([encodeSegmentHeader(header)], 0);
    await file.sync();
    await disk.rename(temporary, path);
    named = path;
    await disk.syncDirectory(path.slice(0, path.lastIndexOf("/")));
    return file;
  } catch (error) {
    await file.close();
    if (isNoSpace(error)) await disk.remove(named); // Free the space, since nothing uses this file yet.
    throw error;
  }
}

/**
 * Linux may cache a file in pieces as large as its writes, and each later write and sync visits all blocks of a piece.
 * Pieces of 1 MiB made a small record 2 % more expensive.
 */
const zeroWriteBytes = 128 * 1024;

/** Writes zeros from `from` to `to`, in the thread pool. */
export async function writeZeros(file: DiskFile, from: number, to: number): Promise<void> {
  for (let at = from; at < to; at += zeroWriteBytes)
    await file.write([zeros.subarray(0, Math.min(zeroWriteBytes, to - at))], at);
}

/** The usual size of a block of a file system, and of a page of its cache. */
const blockBytes = 4096;

/**
 * Pads a write from `from` to `to` with zeros up to the end of its last block, if it is the first write in that block.
 * The file must be zero from there to `size`. Without the padding, a kernel that has dropped the block from its cache
 * would first read it from the disk.
 */
export function toEndOfBlock(
  buffers: readonly Uint8Array[],
  from: number,
  to: number,
  size: number,
): readonly Uint8Array[] {
  const lastBlock = to - (to % blockBytes);
  const padding = Math.min(lastBlock + blockBytes, size) - to;
  return lastBlock < from || lastBlock === to || padding <= 0 ? buffers : [...buffers, zeros.subarray(0, padding)];
}

/**
 * Pads a write that ends at `to`, and makes its file longer, with at least `reservedBytes` zeros and up to the end of a
 * block. A later write of that many bytes then needs no further space.
 */
export function pastEndOfFile(buffers: readonly Uint8Array[], to: number, reservedBytes: number): Uint8Array[] {
  return [...buffers, zeros.subarray(0, aligned(to + reservedBytes, blockBytes) - to)];
}
