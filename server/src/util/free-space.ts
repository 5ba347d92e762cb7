// Measures the free space on the disk of a directory.

import type { Clock } from "@corvo/protocol";
import type { FreeDisk } from "@corvo/replica";
import { diskSpace } from "@corvo/storage";
import { sharedRun } from "./shared-run.js";

const readers = new Map<string, () => Promise<number>>();

/** Returns how many bytes this process can still write to a directory's disk. */
export function freeBytesOf(directory: string): Promise<number> {
  let reader = readers.get(directory);
  if (reader === undefined) readers.set(directory, (reader = sharedRun(() => readFreeBytes(directory))));
  return reader();
}

const measurementMs = 1000;

/**
 * Returns a function that gives the latest measurement of a disk's free space without waiting. If the last measurement
 * started at least a second ago, a call also starts a new one in the background. An idle server therefore measures
 * nothing.
 */
export function recentFreeSpace(directory: string, clock: Clock): () => FreeDisk | undefined {
  let latest: FreeDisk | undefined;
  let startedMs = Number.NEGATIVE_INFINITY;
  return () => {
    const nowMs = clock.monotonicMs();
    if (nowMs - startedMs >= measurementMs) {
      startedMs = nowMs;
      freeBytesOf(directory).then(
        (bytes) => (latest = { bytes }),
        () => (latest = undefined),
      );
    }
    return latest;
  };
}

async function readFreeBytes(directory: string): Promise<number> {
  const { freeBytes, reservedBytes } = await diskSpace(directory);
  return freeBytes + (process.getuid?.() === 0 ? reservedBytes : 0);
}
