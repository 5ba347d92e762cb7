// Reads single records straight from an archive's files, on the calling thread.

import type { Disk } from "../disk/disk.js";
import type { ArchiveLocation, ArchivePlace } from "./archive-store.js";

/** Reads records by their place. It sees what `ArchiveStore.written` has covered. */
export declare class ArchiveFileReader {
  constructor(disk: Disk, location: ArchiveLocation);
  /** See `ArchiveStore.readValue`. */
  readValue(place: ArchivePlace, seq: number, length: number): Uint8Array | undefined;
  /** Like `readValue`, for the record of a finished job. */
  readJob(place: ArchivePlace, seq: number): Uint8Array | undefined;
  /** Closes the open files. Call it after each query, because an open file keeps its disk space. Reads still work. */
  close(): void;
}
