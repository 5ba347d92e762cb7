// Tracks the disk space used by artifacts (files that codeQ workers attach to a task's result), and deletes the
// artifacts of deleted tasks.

import { randomUUID } from "node:crypto";
import { mkdir, opendir, rm, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { type DiskSpace, diskSpace } from "@corvo/storage";
import { rejected } from "@corvo/transport";

/** Artifact files must leave this many bytes free on the disk, or a tenth of the file system's size if that is less. */
const floorBytesMax = 1024 ** 3;

/** Records how many bytes the artifact files of one task result use, and which namespace they count against. */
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
 * Tracks how much disk space each namespace's artifact files use, and deletes the files of tasks that no longer exist.
 * Usage is recorded in one "receipt" per task result: an empty file whose name contains the task ID, the namespace and
 * the size. Each cluster has its own receipt folder, because codeQ and other servers may share the artifact directory.
 */
export class ArtifactSpace {
  private readonly receipts: string;
  private counted: { term: number; bytes: Promise<Map<string, number>> } | undefined;
  /** The size of the files that are being written, which the file system may not count yet. */
  private writingBytes = 0;
  /**
   * Tracks the tasks that the previous `sweep` could not find, by the names of the files that record their disk usage.
   * If such a task is still missing in the next sweep, its artifact files are deleted.
   */
  private missing = new Set<string>();

  /**
   * `term` tells this class when to recount the disk usage. Its result must change whenever another node may have
   * written artifact files, for example after a change of leader.
   */
  constructor(
    readonly directory: string,
    clusterId: string,
    private readonly term: () => number,
    private readonly disk: (path: string) => Promise<Pick<DiskSpace, "freeBytes" | "totalBytes">> = diskSpace,
  ) {
    this.receipts = resolve(directory, "receipts", clusterId);
  }

  /**
   * Charges artifact files to a namespace's disk usage, and calls `write` to write them. Throws if the namespace would
   * then use more space than remains free on the disk, so that other namespaces always have room.
   *
   * Returns a function that takes the charge back. Set `replaces` if `write` overwrites existing files. That function
   * then does nothing, because an overwrite cannot be undone.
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
    // The reservation is recorded before the next `await`, so that concurrent calls to `take` see it.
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
   * Deletes the artifact files of tasks that were missing in two consecutive sweeps. One sweep is not enough, because
   * this node may have lost leadership without noticing, and would then not know the newest tasks. Calls to this method
   * must not overlap.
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

  /** Returns how many bytes of artifact files each namespace has stored. */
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
