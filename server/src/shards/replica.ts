// Starts the replica of one shard, and adapts the server's options and logger to what `@corvo/replica` expects.
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { refuse } from "@corvo/protocol";
import { coreUrl } from "@corvo/raft";
import { type OpenedReplica, openReplica } from "@corvo/replica";
import { nodeDisk, type Storage } from "@corvo/storage";
import type { Membership } from "../cluster/membership.js";
import { formerDataIn } from "../cluster/rejoin.js";
import type { ServerOptions } from "../config/options.js";
import { calendar } from "../cron/calendar.js";
import { freeBytesOf, recentFreeSpace } from "../util/free-space.js";
import type { Log } from "../util/log.js";
import { toRpcError } from "../util/messages.js";
import { nodeRandom } from "../util/random.js";
import { archiveRunbook } from "./archive-health.js";

/** Smaller jumps of the clock are not logged, because a time service or a stalled node can cause them. */
const largeJumpMs = 5000;

let compiledCore: Promise<WebAssembly.Module> | undefined;

/**
 * Compiles the WebAssembly module with the Raft implementation, once per process. This takes about as long as opening
 * the data files, so the server does both concurrently.
 */
export function compileCore(): Promise<WebAssembly.Module> {
  compiledCore ??= readFile(coreUrl).then((bytes) => WebAssembly.compile(bytes));
  return compiledCore;
}

/**
 * Opens the replica and replays the log. Resolves when it accepts commands or, in a cluster, can connect to its peers.
 */
export async function startReplica(
  stores: Storage,
  core: WebAssembly.Module,
  options: ServerOptions,
  log: Log,
  onFatal: (cause: unknown) => void,
  membership?: Membership,
): Promise<OpenedReplica> {
  const { nodeId } = stores.identity;
  const opened = await openReplica({
    log: stores.log,
    archive: stores.archive,
    snapshots: stores.snapshots,
    core,
    clock: membership?.clock ?? options.clock,
    logClock: options.virtualClock ?? options.logClock,
    pauseMsMin: options.virtualClock ? Number.POSITIVE_INFINITY : options.pauseMsMin,
    random: nodeRandom,
    id: nodeId,
    nodes: membership?.file.founders ?? [nodeId],
    network: membership?.network,
    timing: options.cluster.timing,
    onSnapshotWanted: membership?.snapshotWanted,
    formerData: async () => (await formerDataIn(options.dataDir)).map(nodeDisk),
    eventsKept: options.eventsKept,
    viewFeed: options.readView,
    snapshotThresholdEntries: options.snapshotThresholdEntries,
    snapshotLogBytesMin: options.snapshotLogBytesMin,
    pendingMax: options.pendingMax,
    fetchesInFlightMax: options.fetchesInFlightMax,
    entryCommandsMax: options.entryCommandsMax,
    entriesInFlightMax: 2,
    memoryBytesMax: options.memoryBytesMax,
    stateHashEntries: 100,
    shard: stores.identity.shard,
    shards: options.shards,
    hashSeed: Number.parseInt(stores.identity.salt.slice(0, 7), 16),
    calendar,
    levels: options.levels,
    keepsLevel: options.inspect,
    diskPressure: () => stores.space.pressure !== "none",
    freeDisk: recentFreeSpace(options.dataDir, options.clock),
    logRoomBytes: () => stores.log.roomBytes,
    onFatal,
    toError: toRpcError,
    onUndelivered(problem) {
      log.error("a job was not sent to its worker, because its data cannot be read from the disk", {
        job_id: problem.jobId,
        error: problem.message,
        runbook: archiveRunbook,
      });
    },
    onClockStep(ms) {
      if (Math.abs(ms) < largeJumpMs) return;
      log.warn("the clock has jumped; scheduled jobs and schedules follow it, but retention does not", {
        seconds: Math.round(ms / 1000),
        hint: "check the time, and synchronize the clock with a time service such as chrony",
      });
    },
    onDamagedSnapshot: (cause) =>
      log.warn("a snapshot is damaged; recovering from an older snapshot and the log", { error: cause.message }),
    // Normally, a snapshot is written only if enough free space remains afterwards. If the disk is already full,
    // however, a snapshot may use all remaining space, because writing it lets the server delete old log entries.
    hasRoomForSnapshot: async (bytes, total) =>
      stores.space.pressure !== "none" ||
      (await freeBytesOf(join(options.dataDir, "snapshots"))) - bytes >= Math.min(total, options.archiveReserveBytes),
    onNoRoomForSnapshot: (cause) =>
      log.warn("no disk space for a snapshot; the log keeps growing until one can be written", {
        error: (cause as Error).message,
      }),
    onLevel(level) {
      stores
        .noteEngineLevel(level)
        .then((hasRisen) => {
          // A new directory has not been upgraded, and the other shards follow the first.
          if (hasRisen && stores.identity.shard === 0 && stores.found.log.lastIndex > 0)
            log.info("the engine level has risen; a version with a lower level can no longer use this data", {
              engine_level: level,
            });
        })
        .catch((error) => log.warn("cannot record the engine level in the file identity", { error }));
    },
    onRaftLog: (level, text) => (level >= 2 ? log.warn(text) : log.debug(text)),
  });
  // With continuous backup, log entries must not be deleted before they are uploaded. The backup does not know yet
  // which entries the bucket already has, so the whole log is kept for now.
  if (options.backup) opened.snapshotter.backedUpIndex = 0;
  // Job leases do not expire until the server accepts connections. Workers cannot renew their leases before then, and
  // the other shards and the search index may take a long time to open.
  opened.replica.pauses.isReachable = () => false;
  if (options.inspect) {
    const replayed = opened.replica.whenServing();
    opened.replica.freeze(refuse("READ_ONLY", "This server is read-only, because it was started with --inspect."));
    await replayed;
    return opened;
  }
  await membership?.begin(opened, stores.archive);
  if (!membership?.hasPeers) await opened.replica.whenServing();
  return opened;
}
