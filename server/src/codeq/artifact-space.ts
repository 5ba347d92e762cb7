import { randomUUID } from "node:crypto";
import { mkdir, opendir, rm, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { type DiskSpace, diskSpace } from "@corvo/storage";
import { rejected } from "@corvo/transport";

/** Artifacts leave this much free, or a tenth of a smaller file system. */
const floorBytesMax = 1024 ** 3;

/** The space that the files of one result take. */
interface Receipt {
  taskId: string;
  namespace: string;
  bytes: number;
}

export function folderOf(directory: string, taskId: string): string {
  return resolve(directory, "results", taskId);
}

/** Deletes the stored files of a task. */
export function deleteArtifacts(directory: string, taskId: string): Promise<void> {
  return rm(folderOf(directory, taskId), { recursive: true, force: true });
}

/**
 * Counts the files of artifacts by namespace, and deletes those of tasks that are gone. Each result has a receipt: an empty
 * file whose name says it all. Receipts are kept by cluster, because codeQ and other servers may use the same directory.
 */
export class ArtifactSpace {
  private readonly receipts: string;
  private counted: { term: number; bytes: Promise<Map<string, number>> } | undefined;
  /** Of files that are being written. The file system may not count them yet. */
  private writingBytes = 0;
  /** Receipts whose tasks the last sweep did not find. */
  private missing = new Set<string>();

  /** `term`: changes when another node may have written. */
  constructor(
    readonly directory: string,
    clusterId: string,
    private readonly term: () => number,
    private readonly disk: (path: string) => Promise<Pick<DiskSpace, "freeBytes" | "totalBytes">> = diskSpace,
  ) {
    this.receipts = resolve(directory, "receipts", clusterId);
  }

  /**
   * Calls `write` if there is space, and returns a function that gives it back. As with memory, a namespace may hold at most as
   * much as stays free, so some is always left for others. `replaces`: it overwrites files, which cannot be undone, so the
   * space stays taken.
   */
  async take(receipt: Receipt, write: () => Promise<void>, replaces = false): Promise<() => Promise<void>> {
    const { taskId, namespace, bytes } = receipt;
    await mkdir(this.receipts, { recursive: true });
    const held = await this.held();
    const name = [taskId, namespace, bytes, randomUUID()].join(".");
    let isFinal = false;
    const release = async (): Promise<void> => {
      if (!isFinal) await this.remove(name, receipt, held);
    };
    // Before the next wait, so that results that come together see each other.
    const own = (held.get(namespace) ?? 0) + bytes;
    held.set(namespace, own);
    const writing = (this.writingBytes += bytes);
    try {
      const { freeBytes, totalBytes } = await this.disk(this.receipts);
      const left = freeBytes - writing - Math.min(floorBytesMax, totalBytes / 10);
      if (left < 0) throw rejected("DISK_FULL", "the disk for artifacts is full; free some space or enlarge the disk");
      if (own > left)
        throw rejected(
          "QUOTA_EXCEEDED",
          "this tenant's artifacts have used up its share of the disk; delete old tasks or enlarge the disk",
        );
      await writeFile(join(this.receipts, name), "");
      isFinal = replaces;
      await write();
      return release;
    } catch (cause) {
      await release();
      throw cause;
    } finally {
      this.writingBytes -= bytes;
    }
  }

  /**
   * Deletes the files of tasks that two sweeps in a row have not found. One is not enough, because a leader learns
   * late that it was replaced. Calls must not overlap.
   */
  async sweep(mayExist: (taskId: string, namespace: string) => Promise<boolean>, stop?: AbortSignal): Promise<void> {
    const before = this.missing;
    this.missing = new Set();
    for await (const [name, receipt] of this.all()) {
      if (stop?.aborted) return;
      if (await mayExist(receipt.taskId, receipt.namespace)) continue;
      if (before.has(name)) {
        await deleteArtifacts(this.directory, receipt.taskId);
        await this.remove(name, receipt, await this.held());
      } else this.missing.add(name);
    }
  }

  private async remove(name: string, { namespace, bytes }: Receipt, held: Map<string, number>): Promise<void> {
    held.set(namespace, Math.max(0, (held.get(namespace) ?? 0) - bytes));
    await rm(join(this.receipts, name), { force: true });
  }

  /** Bytes by namespace. */
  private held(): Promise<Map<string, number>> {
    const term = this.term();
    if (this.counted?.term !== term) {
      this.counted = { term, bytes: this.count() };
      this.counted.bytes.catch(() => (this.counted = undefined));
    }
    return this.counted.bytes;
  }

  private async count(): Promise<Map<string, number>> {
    const held = new Map<string, number>();
    for await (const [, { namespace, bytes }] of this.all()) held.set(namespace, (held.get(namespace) ?? 0) + bytes);
    return held;
  }

  private async *all(): AsyncGenerator<[name: string, Receipt]> {
    const entries = await opendir(this.receipts).catch((cause: NodeJS.ErrnoException) => {
      if (cause.code !== "ENOENT") throw cause;
      return [];
    });
    for await (const { name } of entries) {
      const parts = /^([0-9a-f-]+)\.([^.]+)\.(\d+)\./.exec(name);
      if (parts !== null) yield [name, { taskId: parts[1], namespace: parts[2], bytes: Number(parts[3]) }];
    }
  }
}
