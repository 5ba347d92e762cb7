// Reads the whole archive after each start and once a day, so that damage is repaired while the other copies are still
// intact, and before a client needs the record.

import { type Clock, sleep, sleepOrAbort } from "@corvo/protocol";
import type { RepairableArchive } from "@corvo/storage";
import type { ArchiveRepair } from "./archive-repair.js";

/** The scrub reads no faster than this, so that it does not slow down requests. */
const bytesPerSecond = 32 * 1024 * 1024;
const pauseMs = 100;
const firstMs = 2000;
const periodMs = 24 * 60 * 60_000;
const retryMs = 60_000;

/** Verifies the checksums of all archive segments in the background, and hands damaged segments to the repair. */
export class ArchiveScrub {
  /** When the last complete pass ended, in Unix milliseconds, or 0 if none has. */
  checkedMs = 0;
  /** The most recent error that kept a segment from being checked. It is cleared when a pass completes. */
  problem: string | undefined;
  private readonly stopped = new AbortController();
  private unpacedBytes = 0;

  constructor(
    private readonly archive: Pick<RepairableArchive, "segments" | "check">,
    private readonly repair: Pick<ArchiveRepair, "attempt">,
    private readonly hasCaughtUp: () => boolean,
    private readonly clock: Clock,
  ) {}

  /**
   * Starts scrubbing. If a segment cannot be checked for a reason other than damage, `onError` is called and the
   * segment is checked again a minute later.
   */
  start(onError: (cause: Error) => void): void {
    void this.run(onError);
  }

  stop(): void {
    this.stopped.abort();
  }

  private async run(onError: (cause: Error) => void): Promise<void> {
    const { signal } = this.stopped;
    do await sleep(this.clock, firstMs, signal);
    while (!signal.aborted && !this.hasCaughtUp());
    const failed: number[] = [];
    while (!signal.aborted) {
      for (const segment of failed.length > 0 ? failed.splice(0) : this.archive.segments()) {
        try {
          const { ranges, hasDamagedMetadata } = await this.archive.check(segment, this.pace);
          if (ranges.length > 0 || hasDamagedMetadata) await this.repair.attempt(segment);
        } catch (cause) {
          if (signal.aborted) return;
          this.problem = (cause as Error).message;
          if (failed.push(segment) === 1) onError(cause as Error);
        }
      }
      if (failed.length === 0) [this.checkedMs, this.problem] = [this.clock.nowMs(), undefined];
      await sleep(this.clock, failed.length > 0 ? retryMs : periodMs, signal);
    }
  }

  private readonly pace = async (bytes: number): Promise<void> => {
    this.stopped.signal.throwIfAborted();
    this.unpacedBytes += bytes;
    if (this.unpacedBytes < (bytesPerSecond * pauseMs) / 1000) return;
    this.unpacedBytes = 0;
    await sleepOrAbort(this.clock, pauseMs, this.stopped.signal);
  };
}
