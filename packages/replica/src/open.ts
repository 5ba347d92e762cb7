// Starts a replica: restores its snapshot, replays its log, and connects the engine to Raft, the snapshotter and the
// compactor.

import { Engine, type EngineOptions } from "@corvo/engine";
import { failpoint, type Random, type Refusal } from "@corvo/protocol";
import {
  assertRecoverable,
  coreTiming,
  decodeConf,
  type Network,
  RaftNode,
  type SnapshotWanted,
  type Timing,
} from "@corvo/raft";
import {
  type ArchivePlace,
  archiveRecordOverheadBytes,
  archiveSegmentBytesMax,
  type Disk,
  fillFromFormerArchive,
  type LogStore,
  type RepairableArchive,
  SnapshotDamaged,
  type SnapshotStore,
  type StoredSnapshot,
} from "@corvo/storage";
import { ArchiveRepair } from "./archive-repair.js";
import { ArchiveScrub } from "./archive-scrub.js";
import { watchCatchingUp } from "./caught-up.js";
import { Compactor } from "./compactor.js";
import { RepairingReader } from "./repairing-reader.js";
import { Replica } from "./replica.js";
import type { ReplicaOptions } from "./replica-options.js";
import { Snapshotter } from "./snapshotter.js";
import { type OfferedSnapshot, offerSnapshot, type SnapshotTransfer, takeSnapshot } from "./transfer.js";
import { unreadableRefusal } from "./unreadable-values.js";

export interface OpenReplicaOptions extends ReplicaOptions {
  log: LogStore;
  archive: RepairableArchive;
  snapshots: SnapshotStore;
  /** The compiled WebAssembly module of the Raft core. */
  core: WebAssembly.Module;
  random: Random;
  /** This node's Raft ID. */
  id: number;
  /** The IDs of the voters with which a new Raft group is bootstrapped. */
  nodes: readonly number[];
  eventsKept: number;
  /** Whether to collect changes for a search index. */
  viewFeed?: boolean;
  /** The fewest entries between two snapshots. */
  snapshotThresholdEntries: number;
  /** The fewest log bytes between two snapshots. */
  snapshotLogBytesMin: number;
  /**
   * The archive starts a new segment if a record would end after this offset. It never changes for a data directory.
   */
  archiveSegmentBytesMax?: number;
  /** The number of cohorts from which they start sharing ledgers, as in `EngineOptions.sharedLedgersFrom`. */
  sharedLedgersFrom?: number;
  /** A secret seed for hash tables, so that clients cannot choose colliding keys. */
  hashSeed: number;
  /**
   * This shard's number, and the number of shards. They never change for a data directory. The default is shard 0 of 1.
   */
  shard?: number;
  shards?: number;
  /** The network to the other nodes. Without it, this node has no peers. */
  network?: Network;
  /** The heartbeat and election timing. The Raft package has a default. */
  timing?: Timing;
  /** How many entries are kept for slow followers in addition to snapshots. The Raft package has a default. */
  coreEntriesKept?: number;
  /** Called when another node needs entries that this log no longer contains. Use `offerSnapshot` to serve it. */
  onSnapshotWanted?: (wanted: SnapshotWanted) => void;
  /**
   * Returns the data directories that this node set aside when it rejoined the cluster. Their records replace those
   * that are damaged in the leader's copy.
   */
  formerData?: () => Promise<readonly Disk[]>;
  /** Called when a damaged snapshot is skipped in favour of an older one. */
  onDamagedSnapshot: (cause: SnapshotDamaged) => void;
  /**
   * Called when the disk had no space for a snapshot. The next attempt follows after the usual number of log entries.
   */
  onNoRoomForSnapshot?: (cause: unknown) => void;
  /** Decides whether the disk has room for the next chunk of a snapshot, as in `SnapshotterOptions.hasRoom`. */
  hasRoomForSnapshot?: (bytes: number, total: number) => Promise<boolean>;
  /** Creates the exception that a query throws when it needs a value that cannot be read. */
  toError?: (refusal: Refusal) => Error;
  /** Called when the state has reached an engine level above 1, once for each start and each rise. */
  onLevel?: (level: number) => void;
  /** Receives the Raft library's log output. */
  onRaftLog?: (level: number, text: string) => void;
}

export interface OpenedReplica {
  replica: Replica;
  raft: RaftNode;
  snapshotter: Snapshotter;
  /** The compactor, the repair and the scrub do nothing until the caller starts them. */
  compactor: Compactor;
  repair: ArchiveRepair;
  scrub: ArchiveScrub;
  reader: RepairingReader;
  /** Reports whether this node has applied every entry that was committed before it started. */
  hasCaughtUp(): boolean;
  /** The snapshot that the state was restored from. */
  restoredFrom: StoredSnapshot | undefined;
  /**
   * Returns a copy of this node's data for another node: a snapshot that includes `wanted.index`, and the archive from
   * `archiveEnd` on, which is where the other node's archive ends. Resolves to undefined if the disk is full.
   */
  offerSnapshot(
    wanted: Pick<SnapshotWanted, "to" | "index">,
    archiveEnd: ArchivePlace,
  ): Promise<SnapshotTransfer | undefined>;
  /**
   * Installs a snapshot from another node, which `ask` requests. From this call on, the replica applies no entries, so
   * the `archiveEnd` that `ask` receives stays valid. Once the promise has settled, stop the replica and open it again.
   * Resolves to false, with the old state unchanged, if no snapshot was offered or it was outdated.
   */
  takeSnapshot(ask: (archiveEnd: ArchivePlace) => Promise<OfferedSnapshot | undefined>): Promise<boolean>;
  /** Responds to pending commands, then stops Raft. The caller closes the log. */
  stop(): Promise<void>;
}

/**
 * Restores the newest intact snapshot, starts Raft, and replays the log after the snapshot. Resolves when the replay
 * has finished.
 */
export async function openReplica(options: OpenReplicaOptions): Promise<OpenedReplica> {
  const { log, archive, snapshots, clock, onFatal } = options;
  failpoint("start-after-open");
  const appended = { valueBytes: 0 };
  const { engine, restoredFrom } = await restore(options, (place) => repair.isLost(place), appended);
  const othersIn = ({ voters, learners, votersOutgoing }: RaftNode["nodes"]): number[] =>
    [...new Set([...voters, ...learners, ...votersOutgoing])].filter((id) => id !== options.id);
  // Rewinding the archive deletes records, so first check that replaying the log can write them again.
  await assertRecoverable({ log, snapshot: restoredFrom });
  await archive.rewindTo(engine.archiveEnd, restoredFrom && othersIn(decodeConf(restoredFrom.conf)).length > 0);
  failpoint("start-after-restore");
  let stopped = false;
  const repair: ArchiveRepair = new ArchiveRepair({
    engine,
    archive,
    clock,
    peers: () => othersIn(raft.nodes),
    readIndex: (timeoutMs) => raft.readIndex(timeoutMs),
    hasCaughtUp: () => hasCaughtUp(),
    onRewritten: () => compactor?.eraseAgain(),
  });
  const reader = new RepairingReader(engine, archive, repair);
  const replica: Replica = new Replica(engine, reader, {
    ...options,
    onFatal: (cause) => {
      if (!stopped) onFatal(cause);
    },
  });
  let snapshotter: Snapshotter | undefined;
  let compactor: Compactor | undefined;
  let superseded = false;
  let reportedLevel = 1;
  const reportLevel = (): void => {
    if (engine.level <= reportedLevel) return;
    reportedLevel = engine.level;
    options.onLevel?.(reportedLevel);
  };
  reportLevel();
  const raft = await RaftNode.open({
    id: options.id,
    nodes: options.nodes,
    core: options.core,
    log,
    snapshot: restoredFrom,
    clock,
    random: options.random,
    network: options.network,
    ...(options.timing && coreTiming(options.timing)),
    coreEntriesKept: options.coreEntriesKept,
    onSnapshotWanted: options.onSnapshotWanted,
    backPressure: () => archive.backPressure(),
    onLog: options.onRaftLog,
    onFatal: (cause) => replica.stopNow(cause),
    onRole: (role) => replica.roleChanged(role === "leader"),
    onCommitted: (entries) => {
      // While a snapshot is being installed, entries stay in the log until the replica is opened again.
      if (superseded) return;
      replica.committed(entries);
      reportLevel();
      if (!snapshotter) return;
      let bytes = 0;
      for (const entry of entries) bytes += entry.data.length;
      snapshotter.entriesApplied(engine.appliedIndex, bytes);
      compactor?.entriesApplied(bytes);
    },
  });
  replica.attach(raft);
  snapshotter = new Snapshotter({
    engine,
    raft,
    log,
    archive,
    snapshots,
    clock,
    thresholdEntries: options.snapshotThresholdEntries,
    logBytesMin: options.snapshotLogBytesMin,
    valueBytes: () => appended.valueBytes,
    latest: restoredFrom,
    onFatal: (cause) => replica.stopNow(cause),
    onNoRoom: options.onNoRoomForSnapshot,
    hasRoom: options.hasRoomForSnapshot,
  });
  const nowMs = () => (options.logClock ?? clock).nowMs();
  const { diskPressure } = options;
  const hasCaughtUp = watchCatchingUp(raft, replica);
  const history = { replica, raft, log, snapshots, snapshotter, clock };
  compactor = new Compactor({ ...history, archive, repair, nowMs, diskPressure, hasCaughtUp });
  const scrub = new ArchiveScrub(archive, repair, hasCaughtUp, clock);
  failpoint("start-after-replay");
  const stop = async (): Promise<void> => {
    scrub.stop();
    await Promise.all([compactor.stop(), repair.stop(), replica.drain()]);
    stopped = true;
    await snapshotter?.stop();
    await raft.stop();
  };
  const source = { raft, snapshotter, snapshots, archive: reader };
  return {
    replica,
    raft,
    snapshotter,
    compactor,
    repair,
    scrub,
    reader,
    hasCaughtUp,
    restoredFrom,
    stop,
    offerSnapshot: (wanted, archiveEnd) => offerSnapshot(source, wanted, archiveEnd),
    takeSnapshot: async (ask) => {
      superseded = true;
      scrub.stop();
      await Promise.all([compactor.stop(), repair.stop()]);
      await source.snapshotter.stop();
      const offered = await ask(engine.archiveEnd);
      if (offered === undefined) return false;
      const { transfer } = offered;
      for (const former of (await options.formerData?.()) ?? [])
        transfer.records = fillFromFormerArchive(transfer.records, engine.archiveEnd, former, archive.location);
      return takeSnapshot({ raft, snapshots, archive }, offered);
    },
  };
}

/** Restores the engine from the newest intact snapshot, or creates an empty engine if there is none. */
async function restore(
  options: OpenReplicaOptions,
  isLost: ArchiveRepair["isLost"],
  appended: { valueBytes: number },
): Promise<{ engine: Engine; restoredFrom: StoredSnapshot | undefined }> {
  const engineOptions: EngineOptions = {
    archive: {
      append: (place, seq, bytes, isValue) => {
        if (isValue) appended.valueBytes += bytes.length;
        options.archive.append(place, seq, bytes, isValue);
      },
      drop: (segments) => {
        failpoint("archive-drop-before");
        options.archive.dropSegments(segments).then(
          () => failpoint("archive-drop-after"),
          (cause) => options.onFatal(cause),
        );
      },
    },
    values: {
      readValue: (place, seq, length) => options.archive.readValue(place, seq, length),
      errorFor(problem) {
        const error = options.toError?.(unreadableRefusal(problem, { isLost }));
        return error === undefined ? problem : Object.assign(error, { cause: problem });
      },
    },
    archiveRecordOverheadBytes,
    archiveSegmentBytesMax: options.archiveSegmentBytesMax ?? archiveSegmentBytesMax,
    sharedLedgersFrom: options.sharedLedgersFrom,
    eventsKept: options.eventsKept,
    hashSeed: options.hashSeed,
    levelMax: options.levels?.max,
    shard: options.shard,
    shards: options.shards,
    viewFeed: options.viewFeed,
  };
  for (const snapshot of await options.snapshots.list()) {
    try {
      return { engine: await Engine.restore(engineOptions, options.snapshots.read(snapshot)), restoredFrom: snapshot };
    } catch (cause) {
      if (!(cause instanceof SnapshotDamaged)) throw cause;
      options.onDamagedSnapshot(cause);
    }
  }
  return { engine: new Engine(engineOptions), restoredFrom: undefined };
}
