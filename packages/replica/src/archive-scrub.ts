// Reads the whole archive after each start and once a day, so that damage is repaired while the other copies are still
// intact, and before a client needs the record.

import { type Clock, sleep, sleepOrAbort } from "@corvo/protocol";
import type { RepairableArchive } from "@corvo/storage";
import type { ArchiveRepair } from "./archive-repair.js";

/** The archive is read at this speed, so that requests do not notice it. */
const bytesPerSecond = 32 * 1024 * 1024;
const pauseMs = 100;
const firstMs = 2000;
const periodMs = 24 * 60 * 60_000;
const retryMs = 60_000;

export class ArchiveScrub {
  /** When the last complete pass ended, in Unix milliseconds, or 0 if none has. */
  checkedMs = 0;
  /** Why a segment of the current pass could not be checked. */
  problem: string | undefined;
  private readonly stopped = new AbortController();
  private unpacedBytes = 0;

  constructor(
    private readonly archive: Pick<RepairableArchive, "segments" | "check">,
    private readonly repair: Pick<ArchiveRepair, "attempt">,
    private readonly hasCaughtUp: () => boolean,
    private readonly clock: Clock,
  ) {}

  /** `onError` is called if a segment cannot be checked for another reason than damage. It is tried again later. */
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
