// The archive's file operations. It tracks which writes are not durable yet.

import { type Disk, type DiskFile, isNoSpace } from "../disk/disk.js";
import { DiskFull } from "../disk/space.js";
import type { ArchiveLocation, ArchivePlace } from "./archive-store.js";
import { overwriteMark, writeSyncedMark } from "./marks.js";
import { ArchiveReserve } from "./reserve.js";
import { archiveSegmentName } from "./scan.js";

/**
 * The archive is synced after this many written bytes. A single large sync for a snapshot would delay the small syncs
 * of the log.
 */
export const syncStepBytes = 1024 * 1024;

/** Creates, writes and syncs an archive's files, uses the reserve when the disk is full, and maintains `synced`. */
export class ArchiveFiles {
  readonly reserve: ArchiveReserve;
  /** The files that have been written since their last sync. */
  readonly #unsynced = new Map<string, DiskFile>();
  #namesUnsynced = false;
  /** The bytes written since the last sync in `write`. */
  #dirtyBytes = 0;
  readonly directory: string;

  constructor(
    readonly disk: Disk,
    readonly location: ArchiveLocation,
    reserveBytes: number,
  ) {
    this.directory = location.directory;
    this.reserve = new ArchiveReserve(disk, `${this.directory}/reserve`, reserveBytes);
  }

  path(number: number): string {
    return `${this.directory}/${archiveSegmentName(number)}`;
  }

  async create(number: number): Promise<DiskFile> {
    const file = await this.withReserve(() => this.disk.open(this.path(number), "create"));
    this.#namesUnsynced = true;
    return file;
  }

  async write(file: DiskFile, buffers: readonly Uint8Array[], position: number): Promise<void> {
    await this.withReserve(() => file.write(buffers, position));
    this.addUnsynced(file);
    for (const buffer of buffers) this.#dirtyBytes += buffer.length;
    if (this.#dirtyBytes < syncStepBytes) return;
    this.#dirtyBytes = 0;
    await file.sync();
  }

  addUnsynced(file: DiskFile): void {
    this.#unsynced.set(file.path, file);
  }

  unsynced(number: number): DiskFile | undefined {
    return this.#unsynced.get(this.path(number));
  }

  get allUnsynced(): Iterable<DiskFile> {
    return this.#unsynced.values();
  }

  /** Syncs all written files, and closes those that `isOpen` does not want to keep. */
  async sync(isOpen: (file: DiskFile) => boolean): Promise<void> {
    for (const [path, file] of this.#unsynced) {
      await file.sync();
      this.#unsynced.delete(path);
      if (!isOpen(file)) await file.close();
    }
    if (this.#namesUnsynced) await this.disk.syncDirectory(this.directory);
    this.#namesUnsynced = false;
  }

  /** Deletes a segment. The deletion is durable after `syncDirectory`. */
  remove(number: number): Promise<void> {
    return this.disk.remove(this.path(number));
  }

  /** Closes a written file without a sync, because it was dropped or replaced. */
  async abandon(number: number): Promise<void> {
    const unsynced = this.unsynced(number);
    this.#unsynced.delete(this.path(number));
    await unsynced?.close();
  }

  syncDirectory(): Promise<void> {
    return this.disk.syncDirectory(this.directory);
  }

  /** Runs a write. If the disk is full, frees the reserve and runs it again. */
  async withReserve<T>(run: () => Promise<T>): Promise<T> {
    try {
      return await run();
    } catch (error) {
      if (!isNoSpace(error)) throw error;
      if (!(await this.reserve.release())) throw new DiskFull();
    }
    try {
      return await run();
    } catch (error) {
      throw isNoSpace(error) ? new DiskFull() : error;
    }
  }

  markSynced(place: ArchivePlace): Promise<void> {
    return this.withReserve(() => writeSyncedMark(this.disk, this.location, place)).catch((error) => {
      if (!(error instanceof DiskFull)) throw error;
      return writeSyncedMark(this.disk, this.location, place, overwriteMark);
    });
  }
}
