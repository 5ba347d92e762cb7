// Remembers which archive segments were dropped, so that a lost file is never mistaken for a dropped segment.
//
// The file `dropped` lists their numbers as ranges. Rewriting it needs disk space, and dropping segments is the way out
// of a full disk. So a segment is first renamed to a tombstone, `NUMBER.dropped`, which is removed once the list
// contains its number.

import { type Disk, errorCode, isReadError, writeWholeFile } from "../disk/disk.js";
import { checksum } from "../format/checksum.js";
import { viewOf } from "../format/segment-reader.js";
import type { ArchiveLocation } from "./archive-store.js";
import { markSeed } from "./marks.js";
import { salvageWholeFile } from "./salvaged-file.js";
import { archiveSegmentName } from "./scan.js";

/** A set of segment numbers. */
export class DroppedSegments {
  /** Whether the set differs from the file `dropped`. */
  isUnsaved = false;
  /** Ascending ranges that do not touch each other. Both bounds are inclusive. */
  #ranges: [first: number, last: number][] = [];

  has(number: number): boolean {
    return this.#ranges.some(([first, last]) => number >= first && number <= last);
  }

  add(first: number, last = first): void {
    if (first > last) return;
    const before = this.#ranges.filter((range) => range[1] < first - 1);
    const after = this.#ranges.filter((range) => range[0] > last + 1);
    const touching = this.#ranges.slice(before.length, this.#ranges.length - after.length);
    const merged: [number, number] = [
      Math.min(first, touching[0]?.[0] ?? first),
      Math.max(last, touching.at(-1)?.[1] ?? last),
    ];
    this.#ranges = [...before, merged, ...after];
    this.isUnsaved = true;
  }

  /** Forgets all numbers from this one on, because replay writes those segments again. */
  removeFrom(number: number): void {
    if ((this.#ranges.at(-1)?.[1] ?? -1) < number) return;
    this.#ranges = this.#ranges
      .filter(([first]) => first < number)
      .map(([first, last]) => [first, Math.min(last, number - 1)]);
    this.isUnsaved = true;
  }

  /** Returns the ascending numbers from `first` to `last` that are not in the set. */
  othersBetween(first: number, last: number): number[] {
    const others: number[] = [];
    let number = Math.max(1, first);
    for (const range of this.#ranges) {
      for (; number < range[0] && number <= last; number++) others.push(number);
      number = Math.max(number, range[1] + 1);
    }
    for (; number <= last; number++) others.push(number);
    return others;
  }

  /** The file has a u32 first and a u32 last number for each range, and then a u32 CRC. */
  encode(location: ArchiveLocation): Uint8Array {
    const bytes = new Uint8Array(this.#ranges.length * 8 + 4);
    const view = viewOf(bytes);
    for (const [at, bound] of this.#ranges.flat().entries()) view.setUint32(at * 4, bound, true);
    view.setUint32(bytes.length - 4, checksum(bytes.subarray(0, -4), markSeed(location)), true);
    return bytes;
  }

  /** Returns undefined if the bytes are damaged. */
  static decode(bytes: Uint8Array, location: ArchiveLocation): DroppedSegments | undefined {
    const view = viewOf(bytes);
    const sumAt = bytes.length - 4;
    if (
      bytes.length % 8 !== 4 ||
      view.getUint32(sumAt, true) !== checksum(bytes.subarray(0, sumAt), markSeed(location))
    )
      return undefined;
    const dropped = new DroppedSegments();
    for (let at = 0; at < sumAt; at += 8)
      dropped.#ranges.push([view.getUint32(at, true), view.getUint32(at + 4, true)]);
    return dropped;
  }
}

const listPath = ({ directory }: ArchiveLocation): string => `${directory}/dropped`;

export function tombstonePath({ directory }: ArchiveLocation, number: number): string {
  return `${directory}/${archiveSegmentName(number).replace(".seg", ".dropped")}`;
}

async function listTombstones(disk: Disk, { directory }: ArchiveLocation): Promise<number[]> {
  const names = (await disk.list(directory)).filter((name) => /^\d{10}\.dropped$/.test(name));
  return names.map((name) => Number(name.slice(0, 10)));
}

/** Reads the list and the tombstones. If the list is damaged, its segments count as lost. */
export async function readDropped(
  disk: Disk,
  location: ArchiveLocation,
): Promise<{ dropped: DroppedSegments; isDamaged: boolean }> {
  const bytes = await salvageWholeFile(disk, listPath(location));
  const decoded = bytes === undefined ? new DroppedSegments() : DroppedSegments.decode(bytes, location);
  const dropped = decoded ?? new DroppedSegments();
  dropped.isUnsaved = decoded === undefined;
  for (const number of await listTombstones(disk, location)) dropped.add(number);
  return { dropped, isDamaged: decoded === undefined };
}

/** Writes the list durably, and removes the tombstones. */
export async function saveDropped(disk: Disk, location: ArchiveLocation, dropped: DroppedSegments): Promise<void> {
  dropped.isUnsaved = false; // Numbers that are added during the write set it again.
  try {
    await writeWholeFile(disk, listPath(location), dropped.encode(location));
    const tombstones = await listTombstones(disk, location);
    for (const number of tombstones) await disk.remove(tombstonePath(location, number));
    if (tombstones.length > 0) await disk.syncDirectory(location.directory);
  } catch (error) {
    dropped.isUnsaved = true;
    throw error;
  }
}

/** Frees the space of the tombstones that have to stay for now. */
export async function emptyTombstones(disk: Disk, location: ArchiveLocation): Promise<void> {
  for (const number of await listTombstones(disk, location)) {
    const file = await disk.open(tombstonePath(location, number), "write");
    try {
      await file.truncate(0);
      await file.sync();
    } finally {
      await file.close();
    }
  }
}

/** Asks the files whether a segment was dropped. It is safe while another thread drops segments. */
export function isDroppedSync(disk: Disk, location: ArchiveLocation, number: number): boolean {
  // The tombstone comes first, because it is removed only after the list was written.
  if (readSmallFileSync(disk, tombstonePath(location, number), 0) !== undefined) return true;
  const bytes = readSmallFileSync(disk, listPath(location));
  return bytes !== undefined && DroppedSegments.decode(bytes, location)?.has(number) === true;
}

function readSmallFileSync(disk: Disk, path: string, length?: number): Uint8Array | undefined {
  try {
    const file = disk.openSync(path);
    try {
      return file.readSync(0, length ?? file.sizeSync());
    } finally {
      file.closeSync();
    }
  } catch (error) {
    if (errorCode(error) === "ENOENT" || isReadError(error)) return undefined;
    throw error;
  }
}
