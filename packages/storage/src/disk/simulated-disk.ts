// Implements `Disk` in memory, with power cuts, I/O errors and limited space, for tests and the simulator.

import { type Disk, type DiskFile, directoryOf, nameOf, type SyncFile } from "./disk.js";

/** One operation on the disk, as faults and delays receive it. */
export interface DiskOperation {
  kind: "open" | "read" | "write" | "sync" | "truncate" | "rename" | "remove" | "syncDirectory" | "makeDirectory";
  path: string;
  position: number;
  bytes: number;
  /**
   * Counts the operations that change something, starting at 1. That is all of them except reading and opening for
   * reading.
   */
  change: number;
}

/** The fault that one operation suffers. */
export interface DiskFault {
  /** After POWER, all operations fail until `crash` is called. */
  error: "EIO" | "ENOSPC" | "POWER";
  /** The number of bytes of a write that reach the page cache before the error. */
  afterBytes?: number;
  /** A failed sync that marks the pages as clean, as Linux does: a later sync succeeds without saving them. */
  marksClean?: boolean;
}

export interface SimulatedDiskOptions {
  /** Returns uniform unsigned 32-bit numbers from a seeded generator. It is the disk's only source of randomness. */
  random: () => number;
  /** The most bytes that all files together may take, without their holes. By default there is no limit. */
  capacityBytes?: number;
}

type Entry = SimulatedContent | "directory";

/**
 * A disk in memory that tracks what is durable. Bytes are durable after `sync` of their file, names after
 * `syncDirectory` of their directory. `crash` keeps all durable data and a random part of the rest: any subset of the
 * unsynced 512-byte sectors, possibly torn, and for each directory a prefix of its unsynced name changes. Deterministic
 * for a seeded `random`.
 */
export class SimulatedDisk implements Disk {
  /** Called before every operation. */
  fault: ((operation: DiskOperation) => DiskFault | undefined) | undefined;
  /** Awaited before every asynchronous operation, to simulate latency and stalls. */
  delay: ((operation: DiskOperation) => Promise<void> | undefined) | undefined;
  capacityBytes: number;
  /** The number of operations that have changed something. */
  changes = 0;
  readonly random: () => number;
  #entries = new Map<string, Entry>([["", "directory"]]);
  #durable = new Map<string, Entry>([["", "directory"]]);
  /** Unsynced name changes per directory, in order. */
  #pending = new Map<string, ((entries: Map<string, Entry>) => void)[]>();
  /** The open files. */
  readonly #handles = new Set<{ path: string; content: SimulatedContent }>();
  #epoch = 0;
  #off = false;

  constructor(options: SimulatedDiskOptions) {
    this.random = options.random;
    this.capacityBytes = options.capacityBytes ?? Number.POSITIVE_INFINITY;
  }

  /** Simulates a power cut and a restart. All open files become unusable. */
  crash(options: { keep: "random" | "none" | "all" } = { keep: "random" }): void {
    const chance = options.keep === "random" ? this.random : undefined;
    this.#epoch++;
    this.#handles.clear();
    this.#off = false;
    for (const changes of [...this.#pending].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, list]) => list)) {
      const kept = chance !== undefined ? chance() % (changes.length + 1) : options.keep === "all" ? changes.length : 0;
      for (const change of changes.slice(0, kept)) change(this.#durable);
    }
    for (const [path] of [...this.#durable].sort(([a], [b]) => (a < b ? -1 : 1))) {
      // An entry is lost if its directory never became durable.
      if (path !== "" && this.#durable.get(directoryOf(path)) !== "directory") this.#durable.delete(path);
    }
    this.#pending.clear();
    this.#entries = new Map(this.#durable);
    for (const [, entry] of [...this.#entries].sort(([a], [b]) => (a < b ? -1 : 1))) {
      if (entry !== "directory") entry.crash(options.keep, this.random);
    }
  }

  /**
   * Makes every read of the 4 KiB around an offset fail with EIO, until the file is replaced or truncated before them.
   * Returns a function that makes the file readable again.
   */
  breakSector(path: string, offset: number): () => void {
    const file = this.#file(path);
    file.badSectors.push(offset - (offset % 4096));
    return () => void (file.badSectors = []);
  }

  /** Flips one bit of the stored content. */
  flipBit(path: string, offset: number, bit: number): void {
    this.#file(path).flip(offset, bit);
  }

  /** Overwrites bytes of a file directly. They are durable at once. */
  overwrite(path: string, offset: number, bytes: Uint8Array): void {
    const file = this.#file(path);
    file.write(bytes, offset);
    file.sync();
  }

  /** Returns the current content of a file, as a reader sees it. */
  contentOf(path: string): Uint8Array {
    const file = this.#file(path);
    return file.read(0, file.size);
  }

  /** Returns the sorted paths of all files. */
  files(): string[] {
    return [...this.#entries].flatMap(([path, entry]) => (entry === "directory" ? [] : [path])).sort();
  }

  /** Returns the paths of open files that were removed or replaced. A real disk cannot reuse their space yet. */
  removedButOpen(): string[] {
    const named = new Set(this.#entries.values());
    return [...this.#handles].filter(({ content }) => !named.has(content)).map(({ path }) => path);
  }

  /** Returns a copy of the disk on which everything is durable. */
  clone(): SimulatedDisk {
    const other = new SimulatedDisk({ random: this.random, capacityBytes: this.capacityBytes });
    for (const [path, entry] of this.#entries) other.#entries.set(path, entry === "directory" ? entry : entry.clone());
    other.#durable = new Map(other.#entries);
    return other;
  }

  async open(path: string, mode: "read" | "write" | "create"): Promise<DiskFile> {
    await this.#before(mode === "create" ? "open" : "read", path, 0, 0);
    const found = this.#entries.get(path);
    if (mode === "create") {
      if (found !== undefined) throw failure("EEXIST", path);
      if (this.#entries.get(directoryOf(path)) !== "directory") throw failure("ENOENT", path);
      const made = new SimulatedContent();
      this.#change(path, (entries) => entries.set(path, made));
      return this.#handle(path, made, true);
    }
    if (found === undefined) throw failure("ENOENT", path);
    if (found === "directory") throw failure("EISDIR", path);
    return this.#handle(path, found, mode === "write");
  }

  openSync(path: string): SyncFile {
    const fault = this.#injectFault(this.#operation("read", path, 0, 0));
    if (fault !== undefined) throw failure(fault.error, path);
    return this.#handle(path, this.#file(path), false);
  }

  async makeDirectory(path: string): Promise<void> {
    await this.#before("makeDirectory", path, 0, 0);
    const parts = path.split("/");
    for (let count = 1; count <= parts.length; count++) {
      const part = parts.slice(0, count).join("/");
      const found = this.#entries.get(part);
      if (found === undefined) this.#change(part, (entries) => entries.set(part, "directory"));
      else if (found !== "directory") throw failure("EEXIST", part);
    }
  }

  async list(path: string): Promise<string[]> {
    await this.#before("read", path, 0, 0);
    return [...this.#entries.keys()]
      .filter((name) => name !== "" && directoryOf(name) === path)
      .map(nameOf)
      .sort();
  }

  async exists(path: string): Promise<boolean> {
    await this.#before("read", path, 0, 0);
    return this.#entries.has(path);
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#before("rename", from, 0, 0);
    const found = this.#entries.get(from);
    if (found === undefined) throw failure("ENOENT", from);
    if (directoryOf(from) !== directoryOf(to)) throw failure("EXDEV", to);
    this.#change(from, (entries) => {
      entries.delete(from);
      entries.set(to, found);
    });
  }

  async remove(path: string): Promise<void> {
    await this.#before("remove", path, 0, 0);
    const found = this.#entries.get(path);
    if (found === undefined) throw failure("ENOENT", path);
    if (found === "directory") throw failure("EISDIR", path);
    this.#change(path, (entries) => entries.delete(path));
  }

  async syncDirectory(path: string): Promise<void> {
    await this.#before("syncDirectory", path, 0, 0);
    if (this.#entries.get(path) !== "directory") throw failure("ENOENT", path);
    for (const change of this.#pending.get(path) ?? []) change(this.#durable);
    this.#pending.delete(path);
  }

  async freeBytes(): Promise<number> {
    return Math.max(0, this.capacityBytes - this.usedBytes);
  }

  get usedBytes(): number {
    let sum = 0;
    for (const entry of this.#entries.values()) if (entry !== "directory") sum += entry.allocatedBytes;
    return sum;
  }

  #file(path: string): SimulatedContent {
    const found = this.#entries.get(path);
    if (found === undefined || found === "directory") throw failure("ENOENT", path);
    return found;
  }

  #change(path: string, change: (entries: Map<string, Entry>) => void): void {
    change(this.#entries);
    const directory = directoryOf(path);
    const list = this.#pending.get(directory);
    if (list === undefined) this.#pending.set(directory, [change]);
    else list.push(change);
  }

  #operation(kind: DiskOperation["kind"], path: string, position: number, bytes: number): DiskOperation {
    if (this.#off) throw failure("POWER", path);
    if (kind !== "read") this.changes++;
    return { kind, path, position, bytes, change: this.changes };
  }

  /** Returns the fault that this operation suffers, if any, and turns the disk off for a power cut. */
  #injectFault(operation: DiskOperation): DiskFault | undefined {
    const fault = this.fault?.(operation);
    if (fault?.error === "POWER") this.#off = true;
    return fault;
  }

  async #before(kind: DiskOperation["kind"], path: string, position: number, bytes: number): Promise<void> {
    const operation = this.#operation(kind, path, position, bytes);
    const epoch = this.#epoch;
    await this.delay?.(operation);
    if (epoch !== this.#epoch) throw failure("POWER", path);
    const fault = this.#injectFault(operation);
    if (fault !== undefined) throw failure(fault.error, path);
  }

  #handle(path: string, content: SimulatedContent, writable: boolean): DiskFile & SyncFile {
    const handle = { path, content };
    this.#handles.add(handle);
    const epoch = this.#epoch;
    let closed = false;
    const alive = (): void => {
      if (epoch !== this.#epoch || this.#off) throw failure("POWER", path);
      if (closed) throw failure("EBADF", path);
    };
    const writeNow = (operation: DiskOperation, buffers: readonly Uint8Array[], position: number): void => {
      if (!writable) throw failure("EBADF", path);
      const fault = this.#injectFault(operation);
      const room = content.writableBytes(position, operation.bytes, this.capacityBytes - this.usedBytes);
      const allowed = Math.min(fault?.afterBytes ?? (fault === undefined ? operation.bytes : 0), room);
      let at = position;
      for (const buffer of buffers) {
        const part = buffer.subarray(0, Math.max(0, allowed - (at - position)));
        content.write(part, at);
        at += part.length;
      }
      if (fault !== undefined) throw failure(fault.error, path);
      if (operation.bytes > room) throw failure("ENOSPC", path);
    };
    const syncNow = (operation: DiskOperation, captured: ReturnType<SimulatedContent["capture"]> | undefined): void => {
      const fault = this.#injectFault(operation);
      if (fault?.marksClean === true) content.markClean();
      if (fault !== undefined) throw failure(fault.error, path);
      content.sync(captured);
    };
    const total = (buffers: readonly Uint8Array[]): number => buffers.reduce((sum, buffer) => sum + buffer.length, 0);
    const read = (position: number, length: number, into?: Uint8Array): Uint8Array => {
      const bytes = content.read(position, length);
      if (content.badSectors.some((start) => start < position + bytes.length && position < start + 4096))
        throw failure("EIO", path);
      into?.set(bytes);
      return into?.subarray(0, bytes.length) ?? bytes;
    };
    const closeSync = (): void => {
      closed = true;
      this.#handles.delete(handle);
    };
    return {
      path,
      closeSync,
      sizeSync: () => {
        alive();
        return content.size;
      },
      size: async () => {
        alive();
        return content.size;
      },
      writeSync: (buffers, position) => {
        alive();
        writeNow(this.#operation("write", path, position, total(buffers)), buffers, position);
      },
      write: async (buffers, position) => {
        alive();
        const operation = this.#operation("write", path, position, total(buffers));
        await this.delay?.(operation);
        alive();
        writeNow(operation, buffers, position);
      },
      sync: async () => {
        alive();
        const operation = this.#operation("sync", path, 0, 0);
        const captured = this.delay === undefined ? undefined : content.capture();
        await this.delay?.(operation);
        alive();
        syncNow(operation, captured);
      },
      syncNow: () => {
        alive();
        syncNow(this.#operation("sync", path, 0, 0), undefined);
      },
      read: async (position, length, into) => {
        alive();
        await this.#before("read", path, position, length);
        alive();
        return read(position, length, into);
      },
      readSync: (position, length, into) => {
        alive();
        const fault = this.#injectFault(this.#operation("read", path, position, length));
        if (fault !== undefined) throw failure(fault.error, path);
        return read(position, length, into);
      },
      truncate: async (size) => {
        alive();
        await this.#before("truncate", path, size, 0);
        alive();
        content.truncate(size);
        content.badSectors = content.badSectors.filter((start) => start < size);
      },
      close: async () => closeSync(),
    };
  }
}

function failure(code: string, path: string): Error {
  return Object.assign(new Error(`${code}: ${path}`), { code });
}

/** A power cut keeps or loses whole sectors, unless one is torn. */
const sectorBytes = 512;
/** A hole consists of whole blocks. */
const blockBytes = 4096;
/** All files share this sector, which is never written. */
const emptySector = new Uint8Array(sectorBytes);

const blocksBetween = (first: number, end: number): number[] =>
  Array.from({ length: Math.max(0, end - first) }, (_, i) => first + i);
const wholeBlocks = (from: number, to: number): number[] =>
  blocksBetween(Math.ceil(from / blockBytes), Math.floor(to / blockBytes));
const blocksTouched = (from: number, to: number): number[] =>
  blocksBetween(Math.floor(from / blockBytes), Math.ceil(to / blockBytes));

/** The bytes of one simulated file: the current content, and the durable content of each sector. */
export class SimulatedContent {
  /** The positions of the blocks of 4 KiB that cannot be read. */
  badSectors: number[] = [];
  size = 0;
  #bytes = new Uint8Array(sectorBytes);
  #durableSize = 0;
  /** Unsynced sectors with their durable content. */
  #unsynced = new Map<number, Uint8Array>();
  /**
   * Sectors that a failed sync marked as clean, with their durable content. A sync saves them only after they are
   * written again.
   */
  #lost = new Map<number, Uint8Array>();

  /** The numbers of the blocks that were never written. */
  #holes = new Set<number>();

  get allocatedBytes(): number {
    return this.size - this.#holes.size * blockBytes;
  }

  /** Returns how many bytes of a write fit if the disk has this much free space. A write into holes fits wholly or not. */
  writableBytes(position: number, length: number, freeBytes: number): number {
    const filled = blocksTouched(position, position + length).filter((block) => this.#holes.has(block));
    const left = freeBytes + (wholeBlocks(this.size, position).length - filled.length) * blockBytes;
    return filled.length > 0 && left < 0 ? 0 : Math.max(0, this.size + left - position);
  }

  read(position: number, length: number): Uint8Array {
    return this.#bytes.slice(Math.min(position, this.size), Math.min(position + length, this.size));
  }

  write(bytes: Uint8Array, position: number): void {
    if (bytes.length === 0) return;
    const end = position + bytes.length;
    this.#ensureCapacity(end);
    this.#remember(Math.min(position, this.size), end);
    this.#bytes.set(bytes, position);
    for (const block of wholeBlocks(this.size, position)) this.#holes.add(block);
    if (this.#holes.size > 0) for (const block of blocksTouched(position, end)) this.#holes.delete(block);
    this.size = Math.max(this.size, end);
  }

  truncate(size: number): void {
    this.#ensureCapacity(size);
    if (size < this.size) {
      this.#remember(size, this.size);
      this.#bytes.fill(0, size, this.size);
    }
    this.#setSize(size);
  }

  /** Returns what a sync that starts now will make durable. */
  capture(): { sectors: Map<number, Uint8Array>; size: number } {
    return {
      sectors: new Map([...this.#unsynced.keys()].map((sector) => [sector, this.#sector(sector)])),
      size: this.size,
    };
  }

  sync(captured?: { sectors: Map<number, Uint8Array>; size: number }): void {
    if (captured === undefined) {
      this.#unsynced.clear();
      this.#durableSize = this.size;
      return;
    }
    for (const [sector, content] of captured.sectors) {
      if (Buffer.compare(content, this.#at(sector)) === 0) this.#unsynced.delete(sector);
      else this.#unsynced.set(sector, content); // It was written again in the meantime.
    }
    this.#durableSize = captured.size;
  }

  markClean(): void {
    for (const [sector, content] of this.#unsynced) this.#lost.set(sector, content);
    this.#unsynced.clear();
  }

  flip(offset: number, bit: number): void {
    if (offset >= this.size) throw new RangeError(`no byte at ${offset}`);
    this.#bytes[offset] ^= 1 << bit;
  }

  crash(keep: "random" | "none" | "all", random: () => number): void {
    const old = [...this.#lost, ...this.#unsynced].sort(([a], [b]) => a - b);
    for (const [sector, before] of old) {
      const choice = keep === "all" ? 0 : keep === "none" ? 1 : random() % 4;
      const at = sector * sectorBytes;
      if (choice === 1 || choice === 2) this.#bytes.set(before, at);
      if (choice === 3) {
        // The words before the tear are new, and those after it are old.
        const torn = (random() % (sectorBytes / 8)) * 8;
        this.#bytes.set(before.subarray(torn), at + torn);
      }
    }
    if (keep === "none") this.#resize(this.#durableSize);
    if (keep === "random" && this.size !== this.#durableSize) {
      const [low, high] = [Math.min(this.size, this.#durableSize), Math.max(this.size, this.#durableSize)];
      const choice = random() % 3;
      this.#resize(choice === 0 ? low : choice === 1 ? high : low + (random() % (high - low + 1)));
    }
    this.#unsynced.clear();
    this.#lost.clear();
    this.#durableSize = this.size;
  }

  clone(): SimulatedContent {
    const other = new SimulatedContent();
    other.#bytes = this.#bytes.slice();
    other.size = this.size;
    other.#holes = new Set(this.#holes);
    other.#durableSize = this.size;
    return other;
  }

  #resize(size: number): void {
    this.#ensureCapacity(size);
    const before = this.size;
    this.#setSize(size);
    // A power cut that undoes a truncation brings the old blocks back.
    for (const block of wholeBlocks(before, size)) this.#holes.delete(block);
    this.#bytes.fill(0, size);
  }

  #setSize(size: number): void {
    for (const block of wholeBlocks(this.size, size)) this.#holes.add(block);
    for (const block of this.#holes) if ((block + 1) * blockBytes > size) this.#holes.delete(block);
    this.size = size;
  }

  #sector(sector: number): Uint8Array {
    return sector * sectorBytes >= this.size ? emptySector : this.#at(sector).slice();
  }

  #at(sector: number): Uint8Array {
    return this.#bytes.subarray(sector * sectorBytes, (sector + 1) * sectorBytes);
  }

  #remember(from: number, to: number): void {
    for (let sector = Math.floor(from / sectorBytes); sector * sectorBytes < to; sector++) {
      if (this.#unsynced.has(sector)) continue;
      this.#unsynced.set(sector, this.#lost.get(sector) ?? this.#sector(sector));
      this.#lost.delete(sector);
    }
  }

  /** Extends the buffer to this many bytes, in whole sectors. Bytes after the size are zero. */
  #ensureCapacity(end: number): void {
    if (end <= this.#bytes.length) return;
    const room = Math.max(this.#bytes.length * 2, Math.ceil(end / sectorBytes) * sectorBytes);
    const bytes = new Uint8Array(room);
    bytes.set(this.#bytes.subarray(0, this.size));
    this.#bytes = bytes;
  }
}
