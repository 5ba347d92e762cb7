// Stores a backup's objects as files in a folder. The folder must already exist. Creating it would make an unmounted
// volume look like an empty backup.
import { randomUUID } from "node:crypto";
import { link, mkdir, readdir, readFile, rename, rm, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { Clock } from "@corvo/protocol";
import { syncDirectory } from "../../util/files.js";
import type { ListedObject, ObjectStore } from "../../util/object-store.js";
import { withTimeLimit } from "./time-limit.js";

const operationMsMax = 120_000;
const hangs = "the folder has not responded for two minutes";

const hasCode = (cause: unknown, code: string): boolean => (cause as NodeJS.ErrnoException).code === code;

/**
 * Creates a hard link at `to`, and fails if that file already exists. On a file system without hard links, it
 * overwrites `to` instead, so conditional writes are not enforced there.
 */
const linkIfSupported = (from: string, to: string): Promise<void> =>
  link(from, to).catch((cause) => {
    if (!["EPERM", "ENOTSUP", "ENOSYS", "EMLINK"].some((code) => hasCode(cause, code))) throw cause;
    return rename(from, to);
  });

/** Stores objects as files. Each file is synced under a temporary name first, so a reader never sees half an object. */
export class FolderStore implements ObjectStore {
  private last: Promise<unknown> = Promise.resolve();
  private isBusy = false;

  constructor(
    private readonly root: string,
    private readonly clock: Clock,
  ) {}

  put(path: string, bytes: Uint8Array, ifAbsent = false): Promise<boolean> {
    return this.inTurn(async () => {
      const file = join(this.root, path);
      await stat(this.root);
      const created = await mkdir(dirname(file), { recursive: true });
      const temporary = `${file}.${randomUUID()}.tmp`;
      try {
        await writeFile(temporary, bytes, { flush: true });
        await (ifAbsent ? linkIfSupported : rename)(temporary, file);
      } catch (cause) {
        if (ifAbsent && hasCode(cause, "EEXIST")) return false;
        throw cause;
      } finally {
        await rm(temporary, { force: true });
      }
      for (let entry = file; entry.length >= (created ?? file).length; entry = dirname(entry))
        await syncDirectory(dirname(entry));
      return true;
    });
  }

  get(path: string): Promise<Uint8Array | undefined> {
    return this.ifPresent(() => readFile(join(this.root, path)));
  }

  async *list(folder: string, after = ""): AsyncIterable<ListedObject> {
    const names = (await this.ifPresent(() => readdir(join(this.root, folder)))) ?? [];
    for (const name of names.filter((one) => one > after).sort()) {
      const found = await this.ifPresent(() => stat(join(this.root, folder, name)));
      if (found !== undefined) yield { name, bytes: found.size };
    }
  }

  async delete(path: string): Promise<void> {
    await this.ifPresent(() => rm(join(this.root, path)));
  }

  private ifPresent<T>(run: () => Promise<T>): Promise<T | undefined> {
    return this.inTurn(() =>
      run().catch(async (cause) => {
        if (!hasCode(cause, "ENOENT")) throw cause;
        await stat(this.root);
        return undefined;
      }),
    );
  }

  /**
   * Runs file operations one at a time. Otherwise, operations on an unresponsive network volume could occupy the whole
   * thread pool, which is also needed to sync the Raft log to disk.
   */
  private inTurn<T>(run: () => Promise<T>): Promise<T> {
    const result = this.last.then(() => {
      // Fail at once if an earlier file operation has timed out but is still running. Starting another could block one
      // more thread of Node's thread pool.
      if (this.isBusy) throw new Error(hangs);
      this.isBusy = true;
      const running = run().finally(() => {
        this.isBusy = false;
      });
      return withTimeLimit(running, this.clock, operationMsMax, hangs);
    });
    this.last = result.catch(() => {});
    return result;
  }
}
