// The entry point of this package. It opens a node's data directory, checks that it belongs to this node, and returns
// its three stores: the log, the archive and the snapshots.

import { ArchiveSegments } from "./archive/archive-segments.js";
import type { RepairableArchive } from "./archive/archive-store.js";
import { archiveDirectory } from "./archive/scan.js";
import { DataDirectoryError, type Disk, readWholeFile, WrongDirectory, writeWholeFile } from "./disk/disk.js";
import type { FailpointHook } from "./disk/failpoints.js";
import { type SpaceReserve, worsePressure } from "./disk/space.js";
import {
  checkIdentity,
  type DirectoryIdentity,
  decodeIdentity,
  encodeIdentity,
  type LogBackend,
} from "./format/identity.js";
import { segmentHeaderBytes } from "./format/segment.js";
import { createLevelLog, openLevelLog } from "./log/level-log.js";
import type { LogCounters, LogFound, LogStore } from "./log/log-store.js";
import { createSegmentLog, openSegmentLog } from "./log/segment-log-open.js";
import { SnapshotFiles } from "./snapshots/snapshot-files.js";
import type { SnapshotStore } from "./snapshots/snapshot-store.js";
import { noteEngineLevel } from "./verify/directory-version.js";

export interface StorageOptions {
  disk: Disk;
  /** Generates the salt of a new directory, and its cluster ID if none is given. */
  random: { fill(bytes: Uint8Array): void };
  /**
   * The node's identity, which must match an existing directory. A new directory defaults to node 1 of shard 0 of a new
   * cluster.
   */
  identity?: { clusterId?: string; nodeId?: number; shard?: number };
  /**
   * The log backend for a new directory; the default is `segments`. For an existing directory, a different value is an
   * error.
   */
  logBackend?: LogBackend;
  /** The absolute path of LevelDB's files, which the backend `level` needs because LevelDB does its own I/O. */
  levelPath?: string;
  /** Whether writes are synced to disk. The default is true. */
  durable?: boolean;
  /** The preallocated size of a log segment. The default is 24 MiB. */
  segmentBytes?: number;
  /** The disk space reserved for the archive on a full disk. The default is 64 MiB. */
  archiveReserveBytes?: number;
  failpoint?: FailpointHook;
  /** The clock that measures syncs. */
  monotonicMs?: () => number;
  /** The timer with which the log saves its sync mark. See HardStateOptions. */
  after?: (delayMs: number, run: () => void) => () => void;
  /** Whether to open a log that has lost its end (see SegmentLogOptions). The default is false. */
  acceptLostEnd?: boolean;
  /** Allows syncing on the calling thread if the disk is this fast (see SegmentLogOptions). The default is 0. */
  inlineSyncMsMax?: number;
  /** Called once per store when it stops permanently. The node must then exit. */
  onFailure?: (error: Error) => void;
}

export interface Storage {
  readonly log: LogStore & { readonly counters: LogCounters; readonly roomBytes: number };
  /** Call `rewindTo` before any other method. */
  readonly archive: RepairableArchive & Pick<ArchiveSegments, "releaseReserve">;
  readonly snapshots: SnapshotStore;
  readonly identity: DirectoryIdentity;
  /** What was found on disk. `fresh` means that the directory has just been created. */
  readonly found: { fresh: boolean; log: LogFound };
  /** The reserved disk space of the log and the archive together. */
  readonly space: SpaceReserve;
  /**
   * Records that the directory needs this engine level. If that fails, an older build still rejects the data, but only
   * when it reads the log. Resolves to false if the directory already needed this level.
   */
  noteEngineLevel(level: number): Promise<boolean>;
  /** Closes all stores, and seals the log. */
  close(): Promise<void>;
}

/**
 * Opens or creates a data directory: `identity`, `hard-state`, `log/` (or `log-level/`), `snapshots/`,
 * `snapshots/archive/`. The identity is written last: a directory without one contains no data. The caller must lock
 * the directory with `lockDirectory`.
 */
export async function openStorage(options: StorageOptions): Promise<Storage> {
  const { disk } = options;
  await disk.makeDirectory("");
  const found = await readIdentity(disk, options);
  const identity = found ?? (await createDirectory(options));
  return await openStores(options, identity, found === undefined);
}

async function openStores(options: StorageOptions, identity: DirectoryIdentity, fresh: boolean): Promise<Storage> {
  const { disk, failpoint, onFailure } = options;
  for (const directory of ["snapshots", archiveDirectory]) {
    if (!(await disk.exists(directory)))
      throw new DataDirectoryError(directory, "this directory is missing, so the data directory is incomplete");
  }
  // After a kill, file names may exist only in the page cache. They must be durable before anything depends on them.
  if (!fresh && options.durable !== false)
    for (const directory of ["", "snapshots", archiveDirectory]) await disk.syncDirectory(directory);
  for (const name of await disk.list("snapshots")) if (name.endsWith(".tmp")) await disk.remove(`snapshots/${name}`);
  const logOptions = { ...options, identity };
  const log = await (identity.log === "level" ? openLevelLog(logOptions) : openSegmentLog(logOptions));
  const archive = await ArchiveSegments.open({
    disk,
    identity,
    failpoint,
    onFailure,
    reserveBytes: options.archiveReserveBytes,
  });
  let noted: Promise<unknown> = Promise.resolve();
  return {
    log,
    archive,
    snapshots: new SnapshotFiles({ disk, identity, failpoint }),
    identity,
    found: { fresh, log: log.found },
    space: {
      get pressure() {
        return worsePressure(log.pressure, archive.pressure);
      },
      async refill() {
        await Promise.all([log.refill(), archive.refill()]);
      },
    },
    noteEngineLevel(level) {
      const writing = noted.then(() => noteEngineLevel(disk, level));
      noted = Promise.allSettled([writing]);
      return writing;
    },
    async close() {
      await noted;
      try {
        await archive.close();
      } finally {
        await log.close();
      }
    },
  };
}

/** Reads the identity of an existing directory. Returns undefined if the directory is new. */
async function readIdentity(disk: Disk, options: StorageOptions): Promise<DirectoryIdentity | undefined> {
  const bytes = await readWholeFile(disk, "identity");
  if (bytes === undefined) {
    const left = await dataWithoutIdentity(disk);
    if (left !== undefined)
      throw new DataDirectoryError(
        "identity",
        `the file is missing, but ${left} contains data; run corvo verify --repair to try to restore the file`,
      );
    return undefined;
  }
  const identity = decodeIdentity(bytes);
  if (typeof identity === "string") throw new DataDirectoryError("identity", identity);
  const given = options.identity ?? {};
  for (const key of ["clusterId", "nodeId", "shard"] as const) {
    if (given[key] !== undefined && given[key] !== identity[key]) {
      throw new WrongDirectory("identity", `the directory belongs to ${key} ${identity[key]}, not to ${given[key]}`);
    }
  }
  if (options.logBackend !== undefined && options.logBackend !== identity.log) {
    throw new WrongDirectory(
      "identity",
      `the log in this directory uses the backend ${identity.log}; start with --raft-store ${identity.log}, or use an empty data directory`,
    );
  }
  return identity;
}

/** Returns the path of a file which shows that the directory has been used, if there is one. */
async function dataWithoutIdentity(disk: Disk): Promise<string | undefined> {
  for (const directory of ["snapshots", archiveDirectory]) {
    const name = (await disk.list(directory)).find(
      (candidate) => candidate.endsWith(".snap") || candidate.endsWith(".seg"),
    );
    if (name !== undefined) return `${directory}/${name}`;
  }
  const segments = (await disk.list("log")).filter((name) => name.endsWith(".seg"));
  if (segments.length > 1) return `log/${segments[1]}`;
  for (const name of segments) {
    const file = await disk.open(`log/${name}`, "read");
    const start = await file.read(segmentHeaderBytes, 4096);
    await file.close();
    if (start.some((byte) => byte !== 0)) return `log/${name}`;
  }
  return undefined;
}

async function createDirectory(options: StorageOptions): Promise<DirectoryIdentity> {
  const { disk, random } = options;
  const identity: DirectoryIdentity = {
    clusterId: options.identity?.clusterId ?? randomHex(random, 16),
    nodeId: options.identity?.nodeId ?? 1,
    shard: options.identity?.shard ?? 0,
    salt: randomHex(random, 8),
    log: options.logBackend ?? "segments",
  };
  checkIdentity(identity);
  for (const directory of ["snapshots", archiveDirectory]) await disk.makeDirectory(directory);
  await (identity.log === "level"
    ? createLevelLog({ ...options, identity })
    : createSegmentLog({ ...options, identity }));
  for (const directory of ["snapshots", ""]) await disk.syncDirectory(directory);
  await writeWholeFile(disk, "identity", encodeIdentity(identity));
  return identity;
}

function randomHex(random: { fill(bytes: Uint8Array): void }, bytes: number): string {
  const filled = new Uint8Array(bytes);
  random.fill(filled);
  return Buffer.from(filled).toString("hex");
}
