// Creates a server's long-lived objects, and gives each module the dependencies that it declares in its `deps.ts`. This
// is the only file that knows all of these objects, and nothing outside app/ imports it.

import { Scope } from "@corvo/transport";
import type { LiveDeps } from "../api/live/deps.js";
import type { NativeDeps } from "../api/native/deps.js";
import { clusterStatus } from "../api/services/cluster.js";
import type { ClusterServiceDeps, ServiceDeps } from "../api/services/deps.js";
import { searchService } from "../api/services/search.js";
import { Guard, type GuardOptions } from "../auth/guard.js";
import { passwordSinceMs } from "../auth/password-since.js";
import { limitNames } from "../auth/principal.js";
import { ProtectedMode } from "../auth/protected-mode.js";
import { signingKeysOf } from "../auth/signing-keys.js";
import { flagsSinceMs } from "../auth/sso-flags-since.js";
import type { BackupDeps } from "../backup/deps.js";
import { keepLastBackupTime } from "../backup/last-backup.js";
import { AdminShared } from "../backup/shared.js";
import type { Cluster } from "../cluster/cluster.js";
import { clusterKeys } from "../cluster/cluster-file.js";
import { NodeReports } from "../cluster/node-reports.js";
import { CodeqAccess } from "../codeq/access.js";
import { ArtifactSpace } from "../codeq/artifact-space.js";
import type { CodeqDeps } from "../codeq/deps.js";
import { CodeqMemory } from "../codeq/memory.js";
import { CodeqMetrics } from "../codeq/metrics.js";
import type { ServerOptions } from "../config/options.js";
import { BulkRunner } from "../features/bulk/runner.js";
import { EventHub } from "../features/events/event-hub.js";
import { OutputStreams } from "../features/output/sse.js";
import { hostCheck } from "../features/webhooks/addresses.js";
import { LeaseWatches } from "../features/workers/lease-watches.js";
import { QueueSets } from "../features/workers/queue-sets.js";
import { WorkerCommands } from "../features/workers/worker-commands.js";
import { WorkerRegistry } from "../features/workers/worker-registry.js";
import { Conditions } from "../monitoring/conditions/conditions.js";
import type { MetricsDeps } from "../monitoring/metrics/metrics.js";
import type { RpcDeps } from "../rpc/deps.js";
import { IndexWaits } from "../rpc/index-waits.js";
import { JobWaits } from "../rpc/job-waits.js";
import { openLimits } from "../rpc/open-limits.js";
import { ReadTurns } from "../rpc/read-turns.js";
import { archiveStatus } from "../shards/archive-health.js";
import type { NodeDeps } from "../shards/deps.js";
import { DiskUsageMeter } from "../shards/disk-usage.js";
import { DependentCluster, FirstShardCopy } from "../shards/first-shard.js";
import { ShardLoads } from "../shards/loads.js";
import { NamespaceShards } from "../shards/namespaces.js";
import { ServerSettings } from "../shards/server-settings.js";
import { type Shard, sumOver } from "../shards/shard.js";
import { spreadLeaders } from "../shards/spread.js";
import type { SqsDeps } from "../sqs/call.js";
import type { Log } from "../util/log.js";
import { RecentTimes } from "../util/recent-times.js";

/**
 * Holds the shared objects that the server's modules depend on. Objects that exist once per shard are in `ofShards`.
 */
export interface Wiring {
  readonly node: NodeDeps;
  readonly conditions: Conditions;
  readonly backup: BackupDeps;
  readonly metrics: MetricsDeps;
  readonly outputStreams: OutputStreams;
  /** The dependencies of each shard, indexed by the shard's number. */
  readonly ofShards: readonly ShardWiring[];
  close(): void;
}

/** Holds the dependencies of the modules that handle requests for one shard. */
export interface ShardWiring {
  readonly rpc: RpcDeps;
  readonly native: NativeDeps;
  readonly services: ServiceDeps;
  readonly clusterServices: ClusterServiceDeps;
  readonly live: LiveDeps;
  readonly codeq: CodeqDeps;
  readonly sqs: SqsDeps;
  /**
   * Notifies the components that wait for changes, such as event streams. Call this whenever the shard has applied a
   * Raft log entry.
   */
  applied(): void;
}

interface WiringOptions extends Pick<BackupDeps, "shards" | "options" | "log" | "restored"> {
  /**
   * Overrides the node's view of its cluster. Tests of request forwarding use it to choose which node is the leader.
   */
  cluster?: Cluster;
}

export async function wire(given: WiringOptions): Promise<Wiring> {
  const { shards, options, log, restored } = given;
  const [first] = shards;
  const { membership } = first;
  const { clock } = options;
  const ssoSinceMs = await flagsSinceMs(options.dataDir, options.sso, nowOf(options)(), log);
  const signingKeys = await signingKeysOf(clusterKeys(options.cluster.keys, membership?.file), options.dataDir, log);

  const isSharded = shards.length > 1;
  const engines = shards.map(({ replica }) => replica.engine);
  const firstCopy = isSharded && membership ? new FirstShardCopy(membership) : undefined;
  const spreading = firstCopy && spreadLeaders(membership!.inAllShards, log, clock);
  const loads = isSharded
    ? new ShardLoads(
        engines.map(({ events }) => events),
        clock,
      )
    : undefined;
  const dependent = shards.map((shard) =>
    firstCopy && shard !== first ? new DependentCluster(shard.membership!, firstCopy) : undefined,
  );
  const namespaces = new NamespaceShards(shards, firstCopy);
  const mayBeRevoked: GuardOptions["mayBeRevoked"] = (who, access) => {
    // The admin password cannot have been revoked without this node knowing, because it comes from a command-line flag
    // and not from replicated data.
    if (who.identity.credential === "password") return false;
    // A caller is rejected if a shard whose data it would see reports that this node's API keys may be out of date.
    // Backups, exports and metrics expose all shards. Other calls expose only the caller's shard.
    const shown = access?.scope === Scope.cluster ? dependent : [dependent[namespaces.shardOfCaller(who)]];
    return shown.some((cluster) => cluster?.hasOutdatedKeys);
  };

  const clientNames = limitNames(options.trustedProxies);
  const reports = membership?.reports ?? new NodeReports(options.dataDir, clock);
  reports.archive = () => archiveStatus(shards);
  reports.snapshotMs = () => Math.max(...shards.map(({ snapshotter }) => snapshotter.latestMs));
  await keepLastBackupTime(reports, options.dataDir, clock.nowMs(), log);
  const guard = createGuard(first, options, log, {
    ssoSinceMs,
    passwordSinceMs: await passwordSinceMs(options.dataDir, options.adminPassword, nowOf(options)(), log),
    signingKeys,
    mayBeRevoked: firstCopy && mayBeRevoked,
  });
  const codeqMetrics = new CodeqMetrics(engines);
  const nowMs = nowOf({ ...options, clock: membership?.clock ?? clock });
  const diskUsage = new DiskUsageMeter(shards, options);
  await diskUsage.measure();
  const node: NodeDeps = { options, log, clock, shards, namespaces, membership, reports, diskUsage };
  const conditions = new Conditions(node, guard.directory);
  const codeqParts = {
    codeq: new CodeqAccess(options.codeq, nowMs, guard, codeqMetrics),
    codeqMetrics,
    codeqMemory: new CodeqMemory(clientNames),
    artifactSpace: new ArtifactSpace(
      options.codeq.localArtifactsDir || `${options.dataDir}/artifacts`,
      first.stores.identity.clusterId,
      () => sumOver(shards, ({ raft }) => raft.term),
    ),
  };
  const serverSettings = new ServerSettings(shards, clock);
  const shardLoads = () => loads?.perSecond ?? [];
  const commitTimes = new RecentTimes();
  const open = openLimits(options, clientNames);
  const readTurns = new ReadTurns(clientNames, clock);
  const streams = { open: 0, opened: 0, framesInFlight: 0, frames: 0, callFrames: 0, idleFetches: 0, overloaded: 0 };

  const ofShards = shards.map((shard): ShardWiring => {
    const { replica, archive, view } = shard;
    const cluster = given.cluster ?? dependent[shard.number] ?? shard.membership;
    const indexWaits = new IndexWaits(replica.engine, clock);
    const rpc: RpcDeps = {
      ...{ options, log, clock, nowMs, replica, archive, cluster, guard, open, readTurns, indexWaits },
      checkHost: hostCheck(options),
    };
    const events = new EventHub(replica.engine.events, clock);
    const jobWaits = new JobWaits(rpc);
    replica.onLeadershipLost = () => jobWaits.endAll();
    const workers = new WorkerRegistry(() => clock.nowMs());
    const workerCommands = new WorkerCommands(replica, workers);
    const leaseWatches = new LeaseWatches(replica.engine, clock);
    const bulkRunner = new BulkRunner(replica, replica.archive, clock, shard.log);
    const ofWorkers = { ...rpc, workers, workerCommands, clusterId: first.stores.identity.clusterId };
    const services = { ...ofWorkers, view, clientNames, events, jobWaits, bulkRunner, shard, shards, serverSettings };
    const clusterServices = { ...ofWorkers, ...node, conditions, view, shardLoads, commitTimes };
    const native = { ...ofWorkers, events, streams, leaseWatches, queueSets: new QueueSets(replica) };
    return {
      rpc,
      native,
      services,
      clusterServices,
      live: { ...services, membership, conditions, clusterStatus: (call) => clusterStatus(clusterServices, call) },
      codeq: { ...rpc, ...node, ...codeqParts, events, jobWaits, workerCommands, search: searchService(services) },
      sqs: { ...services, ...native },
      applied() {
        if (shard === first) firstCopy?.applied();
        serverSettings.applied();
        indexWaits.applied();
        leaseWatches.applied();
        jobWaits.applied();
        events.notify();
        guard.directory.refresh();
      },
    };
  });
  return {
    node,
    conditions,
    backup: { ...node, guard, open, readTurns, nowMs, admin: new AdminShared(clientNames), restored },
    metrics: { ...node, conditions, open, streams, shardLoads },
    outputStreams: new OutputStreams(
      ofShards.map(({ rpc }) => rpc),
      namespaces,
    ),
    ofShards,
    close() {
      for (const { services } of ofShards) services.bulkRunner.stop();
      for (const part of [spreading, firstCopy, loads, diskUsage]) void part?.close();
    },
  };
}

function nowOf({ virtualClock, clock }: ServerOptions): () => number {
  return () => (virtualClock ?? clock).nowMs();
}

function createGuard(
  { replica, relay }: Shard,
  options: ServerOptions,
  log: Log,
  more: Pick<GuardOptions, "ssoSinceMs" | "passwordSinceMs" | "signingKeys" | "mayBeRevoked">,
): Guard {
  return new Guard({
    engine: replica.engine,
    auditTo: relay,
    clock: options.clock,
    adminPassword: options.adminPassword,
    sso: options.sso,
    ...more,
    limits: options.rateLimits,
    trustedProxies: options.trustedProxies,
    protectedMode: options.insecureOpen ? undefined : new ProtectedMode(options.corsOrigins),
    onBlocked: (client, blockMs) =>
      log.warn("blocked an address that sent too many invalid credentials", { client, seconds: blockMs / 1000 }),
    nowMs: nowOf(options),
    onError: (cause, where) => log.error("internal error", { where, error: cause as Error }),
    onDenied: (who, what, why) =>
      log.info("permission denied", { principal: who.name, namespace: who.namespace, what, why: why.slice(0, 200) }),
  });
}
