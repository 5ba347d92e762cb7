// Keeps two processes from using one data directory at the same time.

import * as fs from "node:fs";
import * as path from "node:path";
import { WrongDirectory } from "./disk.js";
import { nodeDisk } from "./node-disk.js";

/**
 * Never open this file in any other way: closing a file descriptor of it releases all locks that the process has on it.
 */
export const lockFile = "lock";

/**
 * Use `exclusive` to serve or change the directory, which is created if needed. Use `shared` to read it while no server
 * can start.
 */
export type LockMode = "exclusive" | "shared";

/**
 * Locks a data directory for this process. Returns a function that unlocks it. Throws `DirectoryInUse` if another
 * process has locked it.
 *
 * The kernel holds the lock for an SQLite transaction on an empty file. The lock ends with the process, even before its
 * parent has reaped it, and it works between containers that share a volume. The transaction writes nothing, so it also
 * works on a full disk.
 */
export async function lockDirectory(root: string, mode: LockMode = "exclusive"): Promise<() => void> {
  const file = path.resolve(root, lockFile);
  if (mode === "exclusive") {
    await nodeDisk(root).makeDirectory("");
    // SQLite opens a file without write permission for reading, and then cannot lock it exclusively.
    fs.accessSync(fs.existsSync(file) ? file : path.dirname(file), fs.constants.W_OK);
  } else if (!fs.existsSync(file)) return () => {}; // No server has used this directory yet.
  const { default: Database } = await import("better-sqlite3");
  const database = new Database(file, { readonly: mode === "shared", timeout: 0 });
  held.add(database);
  const unlock = (): void => {
    held.delete(database);
    database.close();
  };
  try {
    if (mode === "shared") database.exec("BEGIN; SELECT count(*) FROM sqlite_schema");
    else database.exec("PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE");
    return unlock;
  } catch (error) {
    unlock();
    if ((error as { code?: string }).code !== "SQLITE_BUSY") throw error;
    throw new DirectoryInUse(root, holderOf(file));
  }
}

class DirectoryInUse extends WrongDirectory {
  constructor(
    root: string,
    /** The process that holds the lock, for example `process 12`. */
    readonly holder: string,
  ) {
    super(
      root,
      `the data directory is in use by ${holder}; stop that process first, because only one process can use a data directory`,
      "stop that server, or use another directory with --data-dir",
    );
  }
}

/**
 * Names the process that has locked this data directory, such as `process 12`, or returns undefined if it is not
 * locked.
 */
export async function userOfDirectory(root: string): Promise<string | undefined> {
  try {
    (await lockDirectory(root, "shared"))();
    return undefined;
  } catch (error) {
    if (error instanceof DirectoryInUse) return error.holder;
    throw error;
  }
}

/** Keeps the databases referenced. Otherwise the garbage collector would close them and release their locks. */
const held = new Set<object>();

/**
 * Names the process that has locked this file, if the kernel reports it. The kernel does not list other containers'
 * processes.
 */
function holderOf(file: string): string {
  try {
    const { ino } = fs.statSync(file);
    const line = fs.readFileSync("/proc/locks", "latin1").split("\n");
    const pid = line
      .map((text) => / (\d+) [0-9a-f]+:[0-9a-f]+:(\d+) /.exec(text))
      .find((match) => match?.[2] === String(ino))?.[1];
    if (pid !== undefined && Number(pid) > 0) return `process ${pid}`;
  } catch {
    // This system has no /proc.
  }
  return "another process, possibly in another container";
}
