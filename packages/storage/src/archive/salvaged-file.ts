// Reads what is left of a file with bad sectors. An unreadable block reads as zeros, so the checksums of its records
// fail, and a read error is handled like any other damage.

import { type Disk, isReadError, type ReadableFile, readWholeFile } from "../disk/disk.js";

const blockBytes = 4096;

/** Stands for a file that is missing or cannot be opened. */
export const emptyFile: ReadableFile = { read: async () => new Uint8Array(0), size: async () => 0 };

export class SalvagedFile implements ReadableFile {
  /** Whether a block was unreadable. */
  hasReadError = false;

  constructor(private readonly file: ReadableFile) {}

  size(): Promise<number> {
    return this.file.size();
  }

  read(position: number, length: number, into?: Uint8Array): Promise<Uint8Array> {
    return this.file.read(position, length, into).catch((cause) => {
      if (!isReadError(cause)) throw cause;
      return this.readBlocks(position, length, into);
    });
  }

  private async readBlocks(position: number, length: number, into: Uint8Array = new Uint8Array(length)) {
    const end = Math.max(position, Math.min(position + length, await this.size()));
    const bytes = into.subarray(0, end - position).fill(0);
    for (let at = position; at < end;) {
      const next = Math.min(end, at - (at % blockBytes) + blockBytes);
      try {
        bytes.set(await this.file.read(at, next - at), at - position);
      } catch (cause) {
        if (!isReadError(cause)) throw cause;
        this.hasReadError = true;
      }
      at = next;
    }
    return bytes;
  }
}

/** Like `readWholeFile`. A file that cannot be read is empty, so that its checksum fails. */
export function salvageWholeFile(disk: Disk, path: string): Promise<Uint8Array | undefined> {
  return readWholeFile(disk, path).catch((cause) => (isReadError(cause) ? new Uint8Array(0) : Promise.reject(cause)));
}
