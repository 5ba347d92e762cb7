// Scrubs the archive after each start and once a day, so that a node in a cluster finds lost or
// corrupt records, and repairs itself, before a client asks for them.
import type { Reads } from "@corvo/engine";
import { type Clock, sleepOrAbort } from "@corvo/protocol";
import type { OpenedReplica } from "@corvo/replica";
import { ArchiveDamaged, DiskFull, type Storage } from "@corvo/storage";
import { detach } from "../util/uncaught.js";

/** A start checks only the end of the archive. The rest is read at this speed, so that requests do not notice it. */
const bytesPerSecond = 32 * 1024 * 1024;
const pauseMs = 100;
const firstMs = 2000;
const periodMs = 24 * 60 * 60_000;

type Archive = Pick<Storage["archive"], "records" | "recordsIn" | "segments" | "storedBytes" | "erasedBytes">;

/** Reads the whole archive in the background. The archive itself reports corrupt records to `onArchiveDamaged`. */
export class ArchiveCheck {
  private readonly ended = new AbortController();

  constructor(
    private readonly archive: Archive,
    private readonly opened: Pick<OpenedReplica, "replica" | "hasCaughtUp">,
    private readonly onDamage: (cause: Error) => void,
    private readonly clock: Clock,
  ) {
    detach("checking the archive", this.run());
  }

  stop(): void {
    this.ended.abort();
  }

  private async run(): Promise<void> {
    const { signal } = this.ended;
    try {
      for (let waitMs = firstMs; ; ) {
        // Until then, the state may list segments that have since been deleted.
        while (!this.opened.hasCaughtUp()) await sleepOrAbort(this.clock, pauseMs, signal);
        const lost = lostJobs(this.opened.replica.engine, this.archive); // at once: they would not be found
        if (lost !== undefined) this.onDamage(lost);
        await sleepOrAbort(this.clock, waitMs, signal);
        waitMs = periodMs;
        await this.readAll(signal).catch((cause) => {
          // On a full disk, some records are not in their files yet. The archive reports damage by itself.
          if (cause instanceof DiskFull) waitMs = firstMs;
          else if (!(cause instanceof ArchiveDamaged)) throw cause;
        });
      }
    } catch {
      // It was stopped, or the archive was closed.
    }
  }

  private async readAll(signal: AbortSignal): Promise<void> {
    let bytes = 0;
    // It does not hold the archive, because a pass over a large backlog would delay reclaiming for hours.
    for await (const item of this.archive.records(this.opened.replica.engine.archiveEnd)) {
      if ("bytes" in item) bytes += item.bytes.length;
      if (bytes < (bytesPerSecond * pauseMs) / 1000) continue;
      bytes = 0;
      await sleepOrAbort(this.clock, pauseMs, signal);
    }
  }
}

/**
 * Returns an error for the first segment that has less than the state expects, because its file was deleted or
 * truncated. Erased records are not lost: a restore from copied snapshots can leave a state that still counts them.
 */
export function lostJobs(
  { archiveSegments }: Pick<Reads, "archiveSegments">,
  archive: Omit<Archive, "records">,
): ArchiveDamaged | undefined {
  const undropped = new Set(archive.segments());
  for (const { number, jobs, liveBytes } of archiveSegments) {
    const records = archive.recordsIn(number);
    const erasedBytes = archive.erasedBytes(number);
    if (records < jobs && erasedBytes === 0)
      return new ArchiveDamaged(number, 0, `the segment has only ${records} records for ${jobs} finished jobs`);
    const bytes = archive.storedBytes(number) + erasedBytes;
    if (bytes < liveBytes && undropped.has(number))
      return new ArchiveDamaged(
        number,
        bytes,
        `the segment has only ${bytes} of the ${liveBytes} bytes that are in use`,
      );
  }
  return undefined;
}
