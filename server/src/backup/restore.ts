// Restores a backup, either into a running server or into an empty directory. A running server builds the new data in a
// staging folder, and replaces the old data with it at the next start. The replacement is crash-safe.

import { createReadStream, existsSync } from "node:fs";
import { type FileHandle, mkdir, open, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { positionFloorAt } from "@corvo/engine";
import { AdminService } from "@corvo/gen/corvo/v1/admin_pb.js";
import { failpoint, refuse } from "@corvo/protocol";
import { OtherVersion } from "@corvo/protocol/formats";
import { type RestoredBackup, RestoreImpossible } from "@corvo/replica";
import {
  BackupDamaged,
  DataDirectoryError,
  type DiskFile,
  DiskFull,
  diskSpace,
  lockDirectory,
  lockFile,
  nodeDisk,
} from "@corvo/storage";
import { type RpcError, rejected } from "@corvo/transport";
import { Conflict, moveAside, shellWord } from "../cluster/conflict.js";
import { hasData, isDataFile } from "../cluster/data-files.js";
import { assertCaller, type Caller, callerFacts, hasChosenTenant } from "../rpc/admin-caller.js";
import { killAtFailpoint } from "../util/failpoints.js";
import { syncDirectory, withScratch } from "../util/files.js";
import type { Log } from "../util/log.js";
import { ArchiveInJson } from "./complete-backup.js";
import { countJobs } from "./count-jobs.js";
import type { BackupDeps } from "./deps.js";
import { examine, type RestoreRequest, restoreInto } from "./restore-parts.js";
import { RestoreWarnings } from "./restore-warnings.js";

/**
 * The folder inside the data directory in which a restore builds the new data. A file named `ready` marks that data as
 * complete, and `applyPendingRestore` then replaces the old data with it. A crash at any point leaves either the old or
 * the new data. The name is one that no user would choose, because the server deletes this folder with all its content.
 */
export const staging = "corvo-restore.tmp";
/** This folder keeps the data that the last restore replaced, until the next restore. */
export const previousData = "before-restore";
/** A directory that is the root of its own file system has this entry even when it is empty. */
export const lostAndFound = "lost+found";
/** The free disk space is checked again after this many bytes have been received. */
const roomCheckBytes = 16 * 1024 * 1024;

type Restored = RestoredBackup & { warnings: string[] };

/**
 * Saves an uploaded backup archive in the staging folder, and then restores it there. A server can have only one
 * `IncomingBackup` at a time.
 */
export class IncomingBackup {
  private at = 0;
  private checkedAt = 0;
  private constructor(
    private readonly context: BackupDeps,
    private readonly caller: Caller,
    private readonly dir: string,
    private readonly file: FileHandle,
    private readonly leave: () => void,
  ) {}

  /** Starts receiving a backup. `bytes` is the size of the archive, if it is known. */
  static async begin(context: BackupDeps, caller: Caller, bytes = 0): Promise<IncomingBackup> {
    if (hasChosenTenant(caller))
      throw rejected("INVALID_VALUE", "A full backup replaces all namespaces. Omit the X-Corvo-Namespace header.");
    const { frozen } = context.shards[0].replica;
    if (frozen !== undefined) throw rejected(frozen.reason, frozen.message);
    assertAlone(context);
    if (context.options.backup !== undefined)
      throw rejected(
        "WRONG_STATE",
        `You cannot restore a backup into a running server that has --backup-url. Stop it, run corvo restore FILE --data-dir DIR --take-over --backup-url ${context.options.backup.url} with a new directory, and start it there.`,
      );
    const leave = context.admin.restore.enter();
    const dir = join(resolve(context.options.dataDir), staging);
    try {
      await rm(dir, { recursive: true, force: true });
      await assertRoom(context, 2 * bytes);
      await mkdir(dir, { recursive: true });
      return new IncomingBackup(context, caller, dir, await open(join(dir, "archive"), "wx"), leave);
    } catch (cause) {
      leave();
      throw asRefusal(cause);
    }
  }

  async write(bytes: Uint8Array): Promise<void> {
    if (this.at - this.checkedAt >= roomCheckBytes) {
      await assertRoom(this.context, 0);
      this.checkedAt = this.at;
    }
    try {
      await this.file.writeFile(bytes); // Unlike `write`, this never writes only some of the bytes.
    } catch (cause) {
      throw asRefusal(cause);
    }
    this.at += bytes.length;
  }

  /**
   * Validates the uploaded backup and, unless this is a dry run, prepares it to replace the server's data at the next
   * start. Nothing is replaced if the caller has disconnected or lost its access in the meantime.
   */
  async finish(request: { cluster?: string; validateOnly: boolean }): Promise<Restored> {
    const { context, dir } = this;
    const { shards, log } = context;
    try {
      failpoint("restore-received");
      const file = await nodeDisk(dir).open("archive", "read");
      const positionFloor = positionFloorAt(context.clock.nowMs(), lastPositionOf(context));
      const asked = {
        cluster: request.cluster,
        shards: context.options.shards,
        warnings: new RestoreWarnings(false, context.clock),
      };
      const warned = (): string[] => asked.warnings.sentences(context.shards[0].replica.engine);
      let found: RestoredBackup;
      try {
        if (request.validateOnly) return { ...(await examine(file, asked)), warnings: warned() };
        await assertRoom(context, this.at);
        const { logBackend } = context.options;
        found = await restoreInto(join(dir, "data"), file, { ...asked, logBackend, positionFloor });
      } finally {
        await file.close();
      }
      failpoint("restore-made");
      assertCaller(context, this.caller, AdminService.method.restore);
      const restarting = refuse("SHUTTING_DOWN", "The server is restarting with restored data. Try again shortly.", {
        retryAfterMs: 1000,
      });
      await Promise.all(shards.map(({ replica }) => replica.close(restarting)));
      try {
        // The server kept handling requests during the upload. Now that it has stopped, check again that no other node
        // has joined it, and that it has not issued a position that the restored server would issue again.
        assertAlone(context);
        if (lastPositionOf(context) > positionFloor)
          throw rejected(
            "WRONG_STATE",
            "The restore was stopped, because workers fetched too many jobs while it was being prepared. Run the restore again.",
          );
        if (!shards.every(({ replica }) => replica.engine.unused)) await writeSynced(join(dir, "keep"));
        await writeSynced(join(dir, "ready"));
        failpoint("restore-ready");
      } catch (cause) {
        // If the `ready` marker stayed, the next start would apply this failed restore and discard all later writes.
        await rm(join(dir, "ready"), { force: true });
        await Promise.all(shards.map(({ replica }) => replica.close(undefined)));
        throw cause;
      }
      log.info("backup restored; restarting", {
        ...callerFacts(this.caller),
        cluster_id: found.meta.clusterId,
        log_index: found.meta.index,
        live_jobs: found.liveJobs,
        finished_jobs: found.finishedJobs,
        content_digest: found.contentDigest,
      });
      const warnings = warned();
      for (const warning of warnings) log.warn("the restore changes who has access", { warning });
      return { ...found, warnings };
    } catch (cause) {
      throw asRefusal(cause);
    } finally {
      await this.end();
    }
  }

  private ended = false;
  /**
   * Deletes the staging folder and allows the next restore, unless the restored data is marked as ready. In that case,
   * further restores stay blocked, because they would delete the staged data.
   */
  async end(): Promise<void> {
    if (this.ended) return;
    this.ended = true;
    // An error from closing the uploaded file is ignored, so that it cannot block later restores. Nothing is lost,
    // because the restored data has already been synced to disk.
    await this.file.close().catch(() => {});
    if (existsSync(join(this.dir, "ready"))) return;
    await rm(this.dir, { recursive: true, force: true }).finally(this.leave);
  }
}

function assertAlone({ shards }: BackupDeps): void {
  if (shards.some(({ membership }) => membership?.hasPeers))
    throw rejected(
      "WRONG_STATE",
      "You cannot restore a backup into a running cluster of several nodes. Stop all nodes, run corvo restore FILE --data-dir DIR on one of them, and let the others join it with empty data directories.",
    );
}

const lastPositionOf = ({ shards }: BackupDeps): number =>
  Math.max(...shards.map(({ replica }) => replica.engine.lastPosition));

const mebibytes = (bytes: number): string => `${Math.ceil(bytes / 1048576)} MiB`;

/** Throws if a restore would use the space that the running server needs for its log. */
async function assertRoom({ options, shards }: BackupDeps, bytes: number): Promise<void> {
  const { freeBytes } = await diskSpace(resolve(options.dataDir));
  // Besides its data, each restored shard needs disk space for its current and spare Raft log files, and a reserve for
  // storing finished jobs. All of this must fit next to the current data, which stays on disk during the restore.
  const needed = bytes + shards.length * (4 * options.logSegmentBytes + options.archiveReserveBytes);
  if (shards.some(({ isDiskFull }) => isDiskFull) || freeBytes < needed)
    throw noRoom(`: ${mebibytes(freeBytes)} are free, and ${mebibytes(needed)} are needed`);
}

const noRoom = (why = ""): RpcError =>
  rejected(
    "DISK_FULL",
    `There is not enough disk space for the backup and the restored data${why}. Free some space, or enlarge the disk.`,
  );

/** Converts a known backup or disk error to an RPC error, and returns any other error unchanged. */
export function asRefusal(cause: unknown): unknown {
  if (cause instanceof DiskFull || ["ENOSPC", "EDQUOT"].includes((cause as { code?: string }).code ?? ""))
    return noRoom();
  if (cause instanceof RestoreImpossible) return rejected("UNSUPPORTED", cause.message);
  if (cause instanceof OtherVersion) return rejected("UNSUPPORTED", cause.explanation);
  if (!(cause instanceof BackupDamaged)) return cause;
  return rejected("BACKUP_DAMAGED", cause.message);
}

/** Writes a data directory at `root`. It may use the path `scratch` for a temporary file. */
type Fill<T> = (root: string, scratch: string) => Promise<T>;

/**
 * Calls `fill` to write the content of a data directory that has no data, atomically. `command` repeats the restore if
 * it is killed. The directory itself is never replaced, because it may be a mount point, and must keep its owner.
 */
export async function fillDirectory<T>(dataDir: string, command: string | undefined, fill: Fill<T>): Promise<T> {
  killAtFailpoint(process.env.CORVO_FAILPOINT);
  const target = resolve(dataDir);
  const isNew = !existsSync(target);
  const unlock = await lockForRestore(target);
  try {
    // An earlier restore may have been killed while it moved its complete data into place.
    if (existsSync(join(target, staging, "ready"))) await applyPendingRestore(target);
    if (hasData(target))
      throw new RestoreRejected(
        `${target} already has data. Restore into another directory, or ${moveAside(target, await countJobs(target))}.`,
      );
    return await fillStaging(target, fill, { command });
  } finally {
    if (isNew && !hasData(target) && !existsSync(join(target, staging))) await rm(target, { recursive: true });
    unlock();
  }
}

/**
 * Calls `fill` to write new data for a directory that the caller has locked, and then writes the `markers`, which say
 * what `applyPendingRestore` does with that data.
 */
export async function fillStaging<T>(
  dataDir: string,
  fill: Fill<T>,
  { command, markers = ["ready"] }: { command?: string; markers?: ("keep" | "ready")[] } = {},
): Promise<T> {
  const dir = join(resolve(dataDir), staging);
  // The folder of a killed restore is emptied but never removed, because it keeps a server from starting without data.
  await mkdir(dir, { recursive: true });
  if (command !== undefined) await writeSynced(join(dir, "command"), command);
  for (const name of await readdir(dir)) if (name !== "command") await rm(join(dir, name), { recursive: true });
  try {
    const found = await fill(join(dir, "data"), join(dir, "archive"));
    failpoint("restore-made");
    for (const marker of markers) await writeSynced(join(dir, marker));
    failpoint("restore-ready");
    return found;
  } finally {
    // This moves the restored data into place if it was marked as ready, and otherwise deletes it.
    await applyPendingRestore(dataDir);
  }
}

/** Throws if the directory has no data because a restore into it was killed. */
export async function assertNoUnfinishedRestore(dataDir: string): Promise<void> {
  const dir = join(resolve(dataDir), staging);
  if (!existsSync(dir) || existsSync(join(dir, "ready")) || hasData(dataDir)) return;
  const command = await readFile(join(dir, "command"), "utf8").catch(() => "");
  throw new Conflict(
    `a restore into ${resolve(dataDir)} did not finish, so the directory has none of its data`,
    `repeat the restore${command && ` with \`${command}\``}; or, to start without that data, delete ${shellWord(dir)}`,
  );
}

export async function lockForRestore(directory: string): Promise<() => void> {
  try {
    return await lockDirectory(directory);
  } catch (cause) {
    throw cause instanceof DataDirectoryError ? new RestoreRejected(cause.message) : cause;
  }
}

/** Implements `corvo verify FILE`. Throws `BackupDamaged` if the backup is not intact. */
export function examineBackupFile(path: string, request?: RestoreRequest): Promise<RestoredBackup> {
  return withScratch("verify", (dir) => withArchive(path, join(dir, "archive"), (file) => examine(file, request)));
}

/** Thrown when the data directory cannot be used for a restore, or when the backup file cannot be read. */
export class RestoreRejected extends Error {
  override name = "RestoreRefused";
}

/**
 * Opens a backup file and passes it to `run`. If the file is a JSON document with a binary backup embedded in it, that
 * backup is first extracted to the temporary file `unpacked`.
 */
export async function withArchive<T>(
  path: string,
  unpacked: string,
  run: (archive: DiskFile) => Promise<T>,
): Promise<T> {
  let file: DiskFile | undefined;
  try {
    file = await openForReading(path);
    const begin = ArchiveInJson.begins(Buffer.from(await file.read(0, 4096)));
    if (begin !== undefined && begin !== "more") {
      const parts = createReadStream(path, { start: begin.offset, highWaterMark: 1024 * 1024 });
      const pieces = parts.flatMap((part) => begin.reader.read(part));
      await writeFile(unpacked, pieces, { mode: 0o600 });
      await file.close();
      file = await openForReading(unpacked);
    }
  } catch (cause) {
    await file?.close();
    if (cause instanceof BackupDamaged) throw cause;
    throw new RestoreRejected(`${path} cannot be read: ${(cause as Error).message}`);
  }
  try {
    return await run(file);
  } finally {
    await file.close();
    await rm(unpacked, { force: true });
  }
}

function openForReading(path: string): Promise<DiskFile> {
  const full = resolve(path);
  return nodeDisk(dirname(full)).open(basename(full), "read");
}

/**
 * Replaces the old data with a restored backup if the staging folder is marked as ready, and otherwise deletes the
 * staging folder. The old data is kept in `before-restore` unless it is empty. Every step can safely be repeated after
 * a crash. `stepDone` is called after each step, so that tests can simulate such a crash.
 */
export async function applyPendingRestore(
  dataDir: string,
  log?: Pick<Log, "info">,
  stepDone: () => void = () => {},
): Promise<void> {
  const root = resolve(dataDir);
  const dir = join(root, staging);
  if (!existsSync(dir)) return;
  if (!existsSync(join(dir, "ready"))) return rm(dir, { recursive: true, force: true });
  const before = join(dir, "before");
  if (!existsSync(join(dir, "moved"))) {
    await mkdir(before, { recursive: true });
    const restored = await readdir(join(dir, "data"));
    const replaced = (await readdir(root)).filter((name) => isDataFile(name) || restored.includes(name));
    await move(replaced, root, before, stepDone);
    await syncDirectory(root);
    await writeSynced(join(dir, "moved"));
    stepDone();
  }
  await move(await readdir(join(dir, "data")), join(dir, "data"), root, stepDone);
  const keep = existsSync(join(dir, "keep"));
  if (keep && existsSync(before)) {
    await rm(join(root, previousData), { recursive: true, force: true });
    await rename(before, join(root, previousData));
  }
  await syncDirectory(root);
  stepDone();
  // The data directory is now complete. The `ready` file is deleted first, so that a half-deleted staging folder is
  // never applied.
  await rm(join(dir, "ready"));
  await syncDirectory(dir);
  stepDone();
  await rm(dir, { recursive: true, force: true });
  log?.info("switched to the data from the restored backup", {
    data_dir: root,
    ...(keep ? { previous_data: join(root, previousData) } : {}),
  });
}

async function move(names: readonly string[], from: string, to: string, moved: () => void): Promise<void> {
  for (const name of names) {
    if (name === lockFile) continue;
    await rename(join(from, name), join(to, name));
    moved();
  }
}

/**
 * Creates a marker file in the staging folder, and syncs it to disk. It also syncs the staging folder and the
 * data directory, so that the marker survives a crash even if the staging folder is new.
 */
async function writeSynced(path: string, text = ""): Promise<void> {
  await writeFile(path, text);
  for (const one of [".", "..", "../.."]) await syncDirectory(resolve(path, one));
}
