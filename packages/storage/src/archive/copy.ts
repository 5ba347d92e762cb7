// Appends a copy of another archive, for restores and snapshot transfers.

import type { ArchiveItem, ArchiveStore } from "./archive-store.js";

/** Appends the items at their places, no faster than the disk writes them, and syncs them. */
export async function copyInto(archive: ArchiveStore, items: AsyncIterable<ArchiveItem>): Promise<void> {
  let unsyncedBytes = 0;
  for await (const item of items) {
    if ("skipTo" in item) archive.skipTo(item.skipTo, item.lost);
    else {
      archive.append(item.place, item.seq, item.bytes, item.isValue);
      unsyncedBytes += item.bytes.length;
    }
    if (unsyncedBytes < syncBytes) continue;
    unsyncedBytes = 0;
    await archive.sync();
  }
  await archive.sync();
}

/** Unlike `backPressure`, a sync fails on a full disk, where the copy would otherwise pile up in memory. */
const syncBytes = 16 * 1024 * 1024;
