// The interface through which this package reaches the file system, so that tests can replace it with a disk that fails
// and loses power.

/**
 * A file system. `nodeDisk` is the real one and `SimulatedDisk` the simulated one, and `exerciseDisk` tests both. Paths
 * are relative to its root, which is "", and use `/`. Errors have a `code` as in Node, such as ENOENT, EEXIST, EIO or
 * ENOSPC.
 */
export interface Disk {
  /**
   * Opens a file. `write` opens an existing file for reading and writing. `create` does that for a new file, and fails
   * with EEXIST if it exists.
   */
  open(path: string, mode: "read" | "write" | "create"): Promise<DiskFile>;
  /** Opens a file for reading on the calling thread. */
  openSync(path: string): SyncFile;
  /** Creates a directory and its parents, if needed. Its name is durable after `syncDirectory` of its parent. */
  makeDirectory(path: string): Promise<void>;
  /** Returns the sorted names in a directory, or none if it does not exist. */
  list(path: string): Promise<string[]>;
  exists(path: string): Promise<boolean>;
  /** Renames a file within its directory, replacing `to` if it exists. */
  rename(from: string, to: string): Promise<void>;
  /** Removes a file. An open file stays usable until it is closed. */
  remove(path: string): Promise<void>;
  /** Makes the names in a directory durable. */
  syncDirectory(path: string): Promise<void>;
  /** Returns the free space that the file system reports. */
  freeBytes(): Promise<number>;
}

/** A file that is read on the calling thread. */
export interface SyncFile extends Pick<DiskFile, "readSync"> {
  sizeSync(): number;
  closeSync(): void;
}

/** An open file. A write beyond its end leaves a hole, which reads as zeros and whose whole blocks take no space. */
export interface DiskFile {
  readonly path: string;
  size(): Promise<number>;
  /**
   * Writes all buffers in order at this position, on the calling thread (2–5 µs into the page cache). Throws on
   * failure.
   */
  writeSync(buffers: readonly Uint8Array[], position: number): void;
  write(buffers: readonly Uint8Array[], position: number): Promise<void>;
  /**
   * Runs fdatasync in the thread pool, for which Node uses F_FULLFSYNC on macOS. After a failure, the file must never be
   * written or synced again.
   */
  sync(): Promise<void>;
  /** Runs fdatasync on the calling thread, which blocks the event loop. */
  syncNow(): void;
  /** Reads up to `length` bytes, fewer at the end of the file, into the start of `into` or into a new buffer. */
  read(position: number, length: number, into?: Uint8Array): Promise<Uint8Array>;
  readSync(position: number, length: number, into?: Uint8Array): Uint8Array;
  truncate(size: number): Promise<void>;
  close(): Promise<void>;
}

/** The part of a file that a reader in the thread pool needs. */
export type ReadableFile = Pick<DiskFile, "read" | "size">;

/**
 * Reports whether an error means that there is no space left on the disk, in the quota or within the maximum file size.
 */
export function isNoSpace(error: unknown): boolean {
  const code = errorCode(error);
  return code === "ENOSPC" || code === "EDQUOT" || code === "EFBIG";
}

/**
 * The errors with which Linux reports unreadable data: a failed device or medium, a wrong checksum, or a corrupt file
 * system. Node has no names for some of them, and reports only their numbers.
 */
const readErrors = { EIO: -5, ENODATA: -61, EBADMSG: -74, EILSEQ: -84, EUCLEAN: -117 };

/** Reports whether a read has failed because the stored data is damaged, rather than for a lack of resources or rights. */
export function isReadError(error: unknown): boolean {
  const { code = "", errno } = (error ?? {}) as NodeJS.ErrnoException;
  return code in readErrors || (/^unknown/i.test(code) && Object.values(readErrors).includes(errno ?? 0));
}

export function errorCode(error: unknown): string | undefined {
  return typeof error === "object" && error !== null ? (error as { code?: string }).code : undefined;
}

/** Reads all of a small file. Returns undefined if it does not exist. */
export async function readWholeFile(disk: Disk, path: string): Promise<Uint8Array | undefined> {
  let file: DiskFile;
  try {
    file = await disk.open(path, "read");
  } catch (error) {
    if (errorCode(error) === "ENOENT") return undefined;
    throw error;
  }
  try {
    return await file.read(0, await file.size());
  } finally {
    await file.close();
  }
}

/**
 * Replaces a small file atomically: temporary file, sync, rename, sync of the directory. After a power cut the file has
 * its old or its new content.
 */
export async function writeWholeFile(disk: Disk, path: string, bytes: Uint8Array): Promise<void> {
  const temporary = `${path}.tmp`;
  if (await disk.exists(temporary)) await disk.remove(temporary);
  const file = await disk.open(temporary, "create");
  try {
    await file.write([bytes], 0);
    await file.sync();
  } finally {
    await file.close();
  }
  await disk.rename(temporary, path);
  await disk.syncDirectory(directoryOf(path));
}

export function directoryOf(path: string): string {
  const slash = path.lastIndexOf("/");
  return slash < 0 ? "" : path.slice(0, slash);
}

export function nameOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

/** Thrown if a data directory cannot be used. Unless this is a `WrongDirectory`, a file is missing or damaged. */
export class DataDirectoryError extends Error {
  constructor(
    readonly path: string,
    what: string,
  ) {
    super(`${path}: ${what}`);
    this.name = "DataDirectoryError";
  }
}

/** Thrown if a data directory is intact, but is in use or does not fit the server's flags. */
export class WrongDirectory extends DataDirectoryError {
  constructor(
    path: string,
    what: string,
    /** The next step for the operator. */
    readonly hint = "use another directory with --data-dir",
  ) {
    super(path, what);
  }
}
