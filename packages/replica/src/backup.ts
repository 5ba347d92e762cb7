// Creates backups of a running replica, and restores them into empty data directories.
//
// A backup is a snapshot of the engine, followed by the archive up to the same point. A restore reads the backup once
// to check it before it writes anything, and can divide the backup of a single shard among several shards.

import {
  Engine,
  type EngineOptions,
  type Holdings,
  InvariantBroken,
  SplitImpossible,
  type SplitPlan,
  snapshotArchiveEnd,
} from "@corvo/engine";
import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import type { Random } from "@corvo/protocol";
import { attributeVersion, OtherVersion } from "@corvo/protocol/formats";
import { confOf, encodeConf } from "@corvo/raft";
import {
  type ArchivedRecord,
  type ArchiveExport,
  type ArchiveItem,
  type ArchivePlace,
  archiveRecordOverheadBytes,
  archiveSegmentBytesMax,
  BackupDamaged,
  BackupEncoder,
  type BackupFile,
  type BackupMeta,
  type BackupStep,
  copyInto,
  type DamagedRange,
  openBackup,
  readBackup,
  SnapshotDamaged,
  type SnapshotStore,
  type Storage,
} from "@corvo/storage";
import type { Snapshotter } from "./snapshotter.js";

export interface BackupSource {
  engine: Engine;
  snapshotter: Snapshotter;
  snapshots: SnapshotStore;
  archive: ArchiveExport;
  clusterId: string;
  random: Random;
  /** Called for each damaged range, which the backup contains only as a marker. */
  onDamaged?: (range: DamagedRange) => void;
}

/** Thrown if a backup cannot be created because no current snapshot could be written, usually on a full disk. */
class BackupImpossible extends Error {
  override name = "BackupImpossible";
}

/** Thrown if a backup is intact, but cannot be split into the requested number of shards. */
export class RestoreImpossible extends Error {
  override name = "RestoreImpossible";
}

/**
 * Streams a backup of the current state while the node keeps working. It writes a snapshot, unless the newest one is
 * current, and then sends that snapshot and the archive up to the same point. A slow reader only delays reclaiming
 * disk space.
 */
export async function* writeBackup(
  source: BackupSource,
  made: { nowMs: number; serverVersion: string; place?: BackupMeta["place"] },
): AsyncGenerator<Uint8Array> {
  const { engine, snapshotter, snapshots, archive } = source;
  const release = archive.hold();
  try {
    const index = engine.appliedIndex;
    await snapshotter.settled();
    await snapshotter.cut();
    const snapshot = snapshotter.latest;
    if (snapshot === undefined || snapshot.index < index)
      throw new BackupImpossible(
        "Cannot create the backup because no snapshot could be written. Check whether the disk is full.",
      );
    const salt = new Uint8Array(8);
    source.random.fill(salt);
    let encoder: BackupEncoder | undefined;
    let archiveEnd = { segment: 0, offset: 0 };
    for await (const chunk of snapshots.read(snapshot)) {
      if (encoder === undefined) {
        archiveEnd = snapshotArchiveEnd(chunk);
        const meta: BackupMeta = {
          clusterId: source.clusterId,
          index: snapshot.index,
          term: snapshot.term,
          createdMs: made.nowMs,
          archiveEnd,
          serverVersion: made.serverVersion,
          place: made.place,
        };
        encoder = new BackupEncoder(meta, Buffer.from(salt).toString("hex"));
        yield* encoder.begin();
      }
      yield encoder.chunk(chunk);
    }
    if (encoder === undefined) throw new BackupImpossible("the snapshot is empty");
    for await (const record of archive.records(archiveEnd)) {
      if ("skipTo" in record && record.lost !== undefined) source.onDamaged?.(record.lost);
      const bytes = encoder.record(record);
      if (bytes !== undefined) yield bytes;
    }
    yield* encoder.end();
  } catch (cause) {
    // A damaged snapshot is forgotten, so that the next backup writes a new one.
    if (cause instanceof SnapshotDamaged) snapshotter.forgetLatest();
    throw cause;
  } finally {
    release();
  }
}

/** A backup's content, as a restore reads it. */
export interface BackupContent {
  meta(): Promise<BackupMeta>;
  /**
   * Yields the snapshot's chunks and then the archive's items, each after checking it. Every call starts from the
   * beginning.
   */
  steps(): AsyncIterable<BackupStep>;
  /** Whether the finished jobs are missing, so that the restored node starts without them. */
  withoutFinished?: boolean;
  /** Reports whether retention has dropped an archive segment since the state was saved. */
  isDropped?: (segment: number) => boolean;
  /** The number of this shard and the total number of shards. It is undefined if there is only one shard. */
  place?: { shard: number; shards: number };
  /**
   * Called with the first broken invariant if the state is readable but inconsistent. Without this callback, such a
   * backup is rejected.
   */
  onInconsistent?: (what: string) => void;
  /** Called with the backup's state after all checks. */
  onExamined?: (engine: Engine) => void;
  /**
   * Called with a warning when data is missing from the backup, or when splitting it into shards changes a behaviour.
   */
  onWarning?: (warning: string) => void;
  /**
   * The `Engine.holdings` of every shard, which shard 0 uses to reconcile shards that were saved at different times.
   */
  holdings?: readonly Holdings[];
  /**
   * Applies later log entries to the backup's state. Only `restoreBackup` calls it, and its result and the other
   * callbacks then describe the state after those entries. The function must await `flush` regularly, so that archive
   * records do not pile up in memory.
   */
  replay?: (engine: Engine, flush: () => Promise<void>) => Promise<void>;
}

export function backupFile(file: BackupFile, place?: BackupContent["place"]): BackupContent {
  return { meta: () => openBackup(file), steps: () => readBackup(file), place };
}

export interface RestoredBackup {
  meta: BackupMeta;
  /** A hash of the backup's state. It is the same on the original node and after every restore. */
  contentDigest: string;
  liveJobs: number;
  finishedJobs: number;
  /** The records that were already damaged on the server's disk, and that the backup therefore lacks. */
  damagedRecords: number;
  queues: number;
}

/**
 * Reads every byte of a backup and rebuilds its state in memory, without writing anything. Throws `BackupDamaged` if it
 * is incomplete, its state is invalid, or `cluster` is given and the backup comes from another cluster.
 */
export async function examineBackup(
  backup: BackupContent,
  cluster?: string,
  options?: Partial<EngineOptions>,
): Promise<RestoredBackup & { engine: Engine }> {
  const meta = await backup.meta();
  if (cluster !== undefined && cluster !== meta.clusterId)
    throw new BackupDamaged(0, `it belongs to cluster ${meta.clusterId}, not to ${cluster}`);
  const { place } = meta;
  // Each shard's part of the file ends like a complete backup. This check is therefore the only way to notice a file
  // that was truncated between two parts.
  const isMisplaced = place && (place.shard !== backup.place?.shard || place.shards !== backup.place?.shards);
  if (isMisplaced) throw new BackupDamaged(0, `the parts of its ${place.shards} shards are incomplete or out of order`);
  const engine = await Engine.restore({ ...engineOptions, ...options, ...backup.place }, chunksOf(backup)).catch(
    (cause) => {
      throw attributeVersion(asDamage(cause), "the backup", meta.serverVersion);
    },
  );
  asBackup(() => engine.examine(backup.onInconsistent ?? rejectInconsistent));
  const { segment, offset } = engine.archiveEnd;
  if (engine.appliedIndex !== meta.index || segment !== meta.archiveEnd.segment || offset !== meta.archiveEnd.offset) {
    throw new BackupDamaged(0, "the checksum of the saved state does not match");
  }
  return { ...(await summarize(backup, meta, engine, itemsOf(backup))), engine };
}

async function summarize(
  backup: BackupContent,
  meta: BackupMeta,
  engine: Engine,
  items: AsyncIterable<ArchiveItem>,
): Promise<RestoredBackup> {
  const counts = await examineArchive(backup, engine, items);
  backup.onExamined?.(engine);
  return {
    meta,
    contentDigest: engine.contentDigest(),
    liveJobs: engine.liveJobs,
    ...counts,
    queues: engine.queues().length,
  };
}

/** Checks the archive's records against the state, and counts them. */
async function examineArchive(backup: BackupContent, engine: Engine, items: AsyncIterable<ArchiveItem>) {
  let missingValues = 0;
  for (const _ of engine.liveValues()) missingValues++;
  let finishedJobs = 0;
  const reader = new ArchivedJobReader();
  let damagedRecords = 0;
  for await (const item of items) {
    if ("skipTo" in item) {
      if (item.lost !== undefined && !engine.wasDeleted(item.lost.seq)) damagedRecords++;
      continue;
    }
    const { seq, bytes, place, isValue } = item;
    if (isValue) {
      if (engine.isValueOfLiveJob(seq, place)) missingValues--;
      continue;
    }
    const job = asBackup(() => reader.read(bytes, 0, bytes.length));
    if (job.seq !== seq || seq < 1)
      throw new BackupDamaged(
        place.offset,
        `a finished job has the sequence number ${job.seq}, but ${seq} was expected`,
      );
    if (asBackup(() => engine.ownsArchived(bytes, place))) finishedJobs++;
  }
  if (damagedRecords > 0)
    backup.onWarning?.(
      `records of finished jobs or large payloads are missing (${damagedRecords} in all), because they were damaged on the server's disk; corvo doctor names their jobs`,
    );
  // A state that is older than its archive can refer to the erased values of jobs that have finished since.
  if (missingValues > 0)
    backup.onWarning?.(
      `large payloads or checkpoints of unfinished jobs are missing (${missingValues} in all), because they were damaged or had already been deleted; such a job is marked as dead when a worker fetches it`,
    );
  return { finishedJobs, damagedRecords };
}

const keyOf = ({ segment, offset }: ArchivePlace): number => segment * archiveSegmentBytesMax + offset;

/**
 * Restores a backup into an empty data directory, which becomes a new single-node cluster with its own ID. `open` is
 * called after the backup has been checked. Fencing tokens, log indexes and event numbers continue above `positionFloor`,
 * which must be higher than any that the old cluster has used.
 */
export async function restoreBackup(
  backup: BackupContent,
  open: () => Promise<Storage>,
  positionFloor: number,
  cluster?: string,
): Promise<RestoredBackup> {
  const sink = new ReplaySink();
  const base = backup.replay ? { ...backup, onWarning: undefined, onExamined: undefined } : backup;
  let { engine, ...found } = await examineBackup(base, cluster, { archive: sink });
  const storage = await open();
  try {
    if (!storage.found.fresh) throw new Error("the data directory is already in use");
    const { archive } = storage;
    await archive.rewindTo({ segment: 1, offset: 0 });
    await copyInto(archive, itemsOf(backup));
    // The log must be replayed before `writeRestored` makes the positions jump.
    if (backup.replay !== undefined) {
      archive.skipTo(engine.archiveEnd);
      sink.archive = archive;
      await backup.replay(engine, () => sink.flush(syncBytes));
      await sink.flush(0);
      engine.examine(backup.onInconsistent ?? rejectInconsistent);
      const { appliedIndex: index, appliedTerm: term, archiveEnd } = engine;
      found = await summarize(backup, { ...found.meta, index, term, archiveEnd }, engine, archive.records(archiveEnd));
    }
    if (backup.withoutFinished) engine.restoredWithoutArchive();
    if (backup.isDropped !== undefined) engine.restoredWithoutSegments(backup.isDropped);
    if (backup.holdings !== undefined) engine.reconcile(backup.holdings);
    archive.skipTo(engine.archiveEnd);
    await archive.sync();
    await writeRestored(engine, storage, positionFloor, found.meta.clusterId);
  } finally {
    await storage.close();
  }
  return found;
}

/** Forwards the engine's writes to the restored archive while a restore replays log entries. */
class ReplaySink {
  /** The archive is set just before the replay. Until then, the engine must not append anything. */
  archive: Storage["archive"] | undefined;
  private unsyncedBytes = 0;
  private readonly dropped: number[] = [];

  append(place: ArchivePlace, seq: number, bytes: Uint8Array, isValue?: boolean): void {
    (this.archive ?? unexpected()).append(place, seq, bytes, isValue);
    this.unsyncedBytes += bytes.length;
  }

  drop(segments: readonly number[]): void {
    this.dropped.push(...segments);
  }

  /** Deletes the dropped segments, and syncs the archive if at least `bytesMin` have been appended. */
  async flush(bytesMin: number): Promise<void> {
    if (this.dropped.length > 0) await this.archive?.dropSegments(this.dropped.splice(0));
    if (this.unsyncedBytes < bytesMin) return;
    this.unsyncedBytes = 0;
    await this.archive?.sync();
  }
}

/**
 * Restores the backup of a single shard into several shards, dividing it by namespace. All IDs stay the same. `open`
 * returns the empty directory of each shard. The state is in memory twice while this runs.
 */
export async function divideBackup(
  backup: BackupContent,
  shards: number,
  open: (shard: number) => Promise<Storage>,
  positionFloor: number,
  cluster?: string,
): Promise<RestoredBackup> {
  const { engine, ...found } = await examineBackup(backup, cluster);
  const plan = planDivision(backup, engine, shards);
  for (let shard = 0; shard < shards; shard++) {
    const storage = await open(shard);
    try {
      const { archive } = storage;
      await archive.rewindTo({ segment: 1, offset: 0 });
      // Dropping a segment needs no action here, because only the records that this shard needs are ever copied.
      const sink = { append: archive.append.bind(archive), drop() {} };
      const part = await Engine.restore({ ...engineOptions, archive: sink, shard, shards }, chunksOfCut(engine));
      const finished = part.keepOwnPart(plan);
      const ownJobs = () =>
        recordsOf(
          backup,
          ({ isValue, bytes, place }) => !isValue && engine.ownsArchived(bytes, place) && finished.isOwn(bytes),
        );
      const values = new Set<number>();
      for (const { reference } of part.liveValues()) values.add(keyOf(reference));
      for await (const { bytes } of ownJobs()) for (const value of part.valuesOfRecord(bytes)) values.add(keyOf(value));
      const isOwnValue = ({ isValue, place }: ArchivedRecord): boolean => isValue && values.has(keyOf(place));
      if (values.size > 0) await copyInto(archive, recordsOf(backup, isOwnValue));
      let unsynced = 0;
      for await (const { bytes, place } of ownJobs()) {
        finished.add(bytes, place);
        unsynced += bytes.length;
        if (unsynced < syncBytes) continue;
        unsynced = 0;
        await archive.sync();
      }
      finished.finish();
      archive.skipTo(part.archiveEnd);
      await archive.sync();
      // Check the shard now, because no later backup of an inconsistent shard could be restored.
      part.examine(backup.onInconsistent ?? rejectDivision);
      await writeRestored(part, storage, positionFloor, found.meta.clusterId);
    } finally {
      await storage.close();
    }
  }
  return found;
}

/**
 * Plans how to split the engine that `examineBackup` returned into several shards, and passes the plan's warnings to
 * `backup.onWarning`. Throws `RestoreImpossible` if the state cannot be split.
 */
export function planDivision(backup: BackupContent, engine: Engine, shards: number): SplitPlan {
  try {
    const plan = engine.planSplit(shards);
    for (const warning of plan.warnings) backup.onWarning?.(warning);
    return plan;
  } catch (cause) {
    if (!(cause instanceof SplitImpossible)) throw cause;
    throw new RestoreImpossible(
      `The backup cannot be split into ${shards} shards, because ${cause.message}. Restore it into a single shard, fix the cause, and take a new backup.`,
    );
  }
}

function rejectDivision(what: string): never {
  throw new RestoreImpossible(
    `The backup cannot be split into shards, because one shard would be inconsistent: ${what}`,
  );
}

/** Yields the chunks of a snapshot of the engine's current state. */
export async function* chunksOfCut(engine: Engine): AsyncIterable<Uint8Array> {
  const cut = engine.cut();
  try {
    for (let chunk = cut.next(); chunk; chunk = cut.next()) yield chunk.slice();
  } finally {
    cut.release();
  }
}

/** Writes the state from which the restored server starts. */
async function writeRestored(
  engine: Engine,
  storage: Storage,
  positionFloor: number,
  clusterId: string,
): Promise<void> {
  engine.restoredFromBackup(positionFloor, clusterId);
  await storage.noteEngineLevel(engine.level);
  const writer = await storage.snapshots.create({
    index: engine.appliedIndex,
    term: engine.appliedTerm,
    conf: encodeConf(confOf(1)),
  });
  for await (const chunk of chunksOfCut(engine)) await writer.write(chunk);
  await writer.finish();
}

const syncBytes = 16 * 1024 * 1024;

const engineOptions = {
  archive: { append: unexpected, drop() {} },
  archiveRecordOverheadBytes,
  archiveSegmentBytesMax,
};

function unexpected(): never {
  throw new InvariantBroken("internal error: the restore tried to modify the backup");
}

async function* chunksOf(backup: BackupContent): AsyncIterable<Uint8Array> {
  for await (const step of backup.steps()) {
    if (step.type === "chunk") yield step.bytes;
    else return;
  }
}

async function* itemsOf(backup: BackupContent): AsyncIterable<ArchiveItem> {
  for await (const step of backup.steps()) if (step.type === "record") yield step.record;
}

async function* recordsOf(
  backup: BackupContent,
  isWanted = (_record: ArchivedRecord) => true,
): AsyncIterable<ArchivedRecord> {
  for await (const step of backup.steps())
    if (step.type === "record" && "place" in step.record && isWanted(step.record)) yield step.record;
}

function rejectInconsistent(what: string): never {
  throw new BackupDamaged(
    0,
    `its content is inconsistent: ${what}. If you trust the file and have no other backup, run corvo restore FILE --data-dir DIR --accept-inconsistent`,
  );
}

/** Turns any error from reading an untrusted file into `BackupDamaged`. */
function asBackup<T>(run: () => T): T {
  try {
    return run();
  } catch (cause) {
    throw asDamage(cause);
  }
}

function asDamage(cause: unknown): Error {
  if (cause instanceof BackupDamaged || cause instanceof OtherVersion) return cause;
  return new BackupDamaged(0, `its content is inconsistent: ${(cause as Error).message}`);
}
