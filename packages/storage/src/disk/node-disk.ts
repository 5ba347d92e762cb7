// Implements `Disk` with Node's file system.

import * as fs from "node:fs";
import * as path from "node:path";
import { type Disk, type DiskFile, errorCode, type SyncFile } from "./disk.js";

/**
 * Returns the real disk below a root directory. In this package, only this file and `directory-lock.ts` use `node:fs`.
 */
export function nodeDisk(root: string): Disk {
  return new NodeDisk(path.resolve(root));
}

export interface DiskSpace {
  totalBytes: number;
  /** The bytes that an ordinary user can still write. */
  freeBytes: number;
  /** The further bytes that only root can write. */
  reservedBytes: number;
  /** The operating system's number for the kind of file system. */
  type: number;
}

/** Measures the file system that holds a path. */
export async function diskSpace(fullPath: string): Promise<DiskSpace> {
  const { blocks, bavail, bfree, frsize: unit, type } = await fs.promises.statfs(fullPath);
  // Blocks are counted in `frsize`. In a folder that a Mac shares with a container, `bsize` is 256 times as large.
  return { totalBytes: blocks * unit, freeBytes: bavail * unit, reservedBytes: (bfree - bavail) * unit, type };
}

/**
 * Creates a directory and its missing parents, and returns the first one created. Node's own `recursive` loops forever
 * below /proc.
 */
async function makeWithParents(fullPath: string): Promise<string | undefined> {
  const make = (): Promise<void> => call<void>((done) => fs.mkdir(fullPath, { mode: 0o750 }, done));
  let first = fullPath;
  try {
    await make();
  } catch (error) {
    if (errorCode(error) === "EEXIST" && (await call<fs.Stats>((done) => fs.stat(fullPath, done))).isDirectory())
      return undefined;
    if (errorCode(error) !== "ENOENT" || path.dirname(fullPath) === fullPath) throw error;
    first = (await makeWithParents(path.dirname(fullPath))) ?? fullPath;
    await make();
  }
  return first;
}

class NodeDisk implements Disk {
  constructor(readonly root: string) {}

  async open(name: string, mode: "read" | "write" | "create"): Promise<DiskFile> {
    const flags = mode === "read" ? "r" : mode === "write" ? "r+" : "wx+";
    const fd = await call<number>((done) => fs.open(this.#resolve(name), flags, 0o640, done));
    return new NodeFile(name, fd);
  }

  openSync(name: string): SyncFile {
    return new NodeFile(name, fs.openSync(this.#resolve(name), "r"));
  }

  async makeDirectory(name: string): Promise<void> {
    const fullPath = this.#resolve(name);
    const first = await makeWithParents(fullPath);
    // `syncDirectory` cannot reach the parents of the root. A new root must be durable, together with everything in it.
    for (let made = fullPath; first !== undefined && made.length >= first.length; made = path.dirname(made))
      await syncDirectory(path.dirname(made));
  }

  async list(name: string): Promise<string[]> {
    try {
      return (await call<string[]>((done) => fs.readdir(this.#resolve(name), done))).sort();
    } catch (error) {
      if (errorCode(error) === "ENOENT") return [];
      throw error;
    }
  }

  async exists(name: string): Promise<boolean> {
    try {
      await call<fs.Stats>((done) => fs.stat(this.#resolve(name), done));
      return true;
    } catch (error) {
      if (errorCode(error) === "ENOENT") return false;
      throw error;
    }
  }

  async rename(from: string, to: string): Promise<void> {
    await call<void>((done) => fs.rename(this.#resolve(from), this.#resolve(to), done));
  }

  async remove(name: string): Promise<void> {
    await call<void>((done) => fs.unlink(this.#resolve(name), done));
  }

  async syncDirectory(name: string): Promise<void> {
    await syncDirectory(this.#resolve(name));
  }

  async freeBytes(): Promise<number> {
    return (await diskSpace(this.root)).freeBytes;
  }

  #resolve(name: string): string {
    if (name.startsWith("/") || name.split("/").includes(".."))
      throw new Error(`the path is outside the data directory: ${name}`);
    return path.join(this.root, name);
  }
}

async function syncDirectory(fullPath: string): Promise<void> {
  const fd = await call<number>((done) => fs.open(fullPath, "r", done));
  try {
    await call<void>((done) => fs.fsync(fd, done));
  } finally {
    await call<void>((done) => fs.close(fd, done));
  }
}

class NodeFile implements DiskFile, SyncFile {
  readonly #fd: number;

  constructor(
    readonly path: string,
    fd: number,
  ) {
    this.#fd = fd;
  }

  async size(): Promise<number> {
    return (await call<fs.Stats>((done) => fs.fstat(this.#fd, done))).size;
  }

  sizeSync(): number {
    return fs.fstatSync(this.#fd).size;
  }

  closeSync(): void {
    fs.closeSync(this.#fd);
  }

  writeSync(buffers: readonly Uint8Array[], position: number): void {
    if (buffers.length === 1) {
      const written = fs.writeSync(this.#fd, buffers[0], 0, buffers[0].length, position);
      if (written === buffers[0].length) return;
      writeRestSync((rest, at) => fs.writevSync(this.#fd, rest, at), buffers, position, written);
      return;
    }
    writeRestSync((rest, at) => fs.writevSync(this.#fd, rest, at), buffers, position, 0);
  }

  async write(buffers: readonly Uint8Array[], position: number): Promise<void> {
    let rest = buffers.filter((buffer) => buffer.length > 0);
    let at = position;
    while (rest.length > 0) {
      const written = await call<number>((done) => fs.writev(this.#fd, rest, at, done));
      rest = skipBytes(rest, written);
      at += written;
    }
  }

  sync(): Promise<void> {
    return new Promise((resolve, reject) => {
      fs.fdatasync(this.#fd, (error) => (error === null ? resolve() : reject(error)));
    });
  }

  syncNow(): void {
    fs.fdatasyncSync(this.#fd);
  }

  async read(position: number, length: number, into?: Uint8Array): Promise<Uint8Array> {
    const buffer = into ?? Buffer.allocUnsafe(length);
    let filled = 0;
    while (filled < length) {
      const from = filled;
      const got = await call<number>((done) => fs.read(this.#fd, buffer, from, length - from, position + from, done));
      if (got === 0) break;
      filled += got;
    }
    return buffer.subarray(0, filled);
  }

  readSync(position: number, length: number, into?: Uint8Array): Uint8Array {
    const buffer = into ?? Buffer.allocUnsafe(length);
    let filled = 0;
    while (filled < length) {
      const got = fs.readSync(this.#fd, buffer, filled, length - filled, position + filled);
      if (got === 0) break;
      filled += got;
    }
    return buffer.subarray(0, filled);
  }

  async truncate(size: number): Promise<void> {
    await call<void>((done) => fs.ftruncate(this.#fd, size, done));
  }

  async close(): Promise<void> {
    await call<void>((done) => fs.close(this.#fd, done));
  }
}

/**
 * Writes the remaining bytes after a short write, until all are written or a call fails. `written` bytes are written
 * already. Exported for its test.
 */
export function writeRestSync(
  writev: (buffers: readonly Uint8Array[], position: number) => number,
  buffers: readonly Uint8Array[],
  position: number,
  written: number,
): void {
  let rest = skipBytes(
    buffers.filter((buffer) => buffer.length > 0),
    written,
    written === 0,
  );
  let at = position + written;
  while (rest.length > 0) {
    const more = writev(rest, at);
    rest = skipBytes(rest, more);
    at += more;
  }
}

/**
 * Returns the buffers without their first `written` bytes. Throws if a call wrote nothing, because retrying might never
 * finish.
 */
function skipBytes(buffers: readonly Uint8Array[], written: number, mayBeNone = false): Uint8Array[] {
  if (written === 0) {
    if (mayBeNone) return [...buffers];
    throw Object.assign(new Error("the disk did not accept any bytes of a write"), { code: "EIO" });
  }
  let skip = written;
  let first = 0;
  while (first < buffers.length && skip >= buffers[first].length) skip -= buffers[first++].length;
  const rest = buffers.slice(first);
  if (skip > 0) rest[0] = rest[0].subarray(skip);
  return rest;
}

function call<T>(run: (done: (error: NodeJS.ErrnoException | null, value?: T) => void) => void): Promise<T> {
  return new Promise<T>((resolve, reject) => {
    run((error, value) => (error === null || error === undefined ? resolve(value as T) : reject(error)));
  });
}
