import type { Clock } from "@corvo/protocol";
import type { ClientNames } from "@corvo/transport";
import { AdminShared } from "./admin/shared.js";
import { limitNames } from "./auth/principal.js";
import { ProtectedMode } from "./auth/protected-mode.js";
import { signingKeysOf } from "./auth/signing-keys.js";
import { flagsSinceMs } from "./auth/sso/flags-since.js";
import type { Cluster } from "./cluster/cluster.js";
import { clusterKeys } from "./cluster/cluster-file.js";
import type { Membership } from "./cluster/membership.js";
import { NodeReports } from "./cluster/node-reports.js";
import { CodeqAccess } from "./codeq/access.js";
import { ArtifactSpace } from "./codeq/artifact-space.js";
import { CodeqMemory } from "./codeq/memory.js";
import { CodeqMetrics } from "./codeq/metrics.js";
import { EventHub } from "./events/event-hub.js";
import { IndexWaits } from "./index-waits.js";
import { Guard, type GuardOptions } from "./interceptors/authorize.js";
import type { Log } from "./log.js";
import { RecentTimes } from "./metrics/recent-times.js";
import type { StreamCounters } from "./native/lifecycle.js";
import { type OpenLimits, openLimits } from "./open-limits.js";
import { ReadTurns } from "./read-turns.js";
import { type AsOne, asOne } from "./shards/as-one.js";
import type { ArchiveAccess, ReplicaAccess, ViewAccess } from "./shards/interfaces.js";
import type { Shards } from "./shards/open.js";
import type { ServerOptions } from "./startup/options.js";
import { WorkerOrders } from "./workers/worker-orders.js";
import { WorkerRegistry } from "./workers/worker-registry.js";

/** The data of this server, with everything that its services share. */
export interface Group {
  readonly options: ServerOptions;
  readonly log: Log;
  /** The source of all timers and durations. For the time that jobs see, use `nowMs`. */
  readonly clock: Clock;
  readonly shards: Shards;
  /** Those of the only shard, or of all as one. */
  readonly archive: ArchiveAccess;
  readonly replica: ReplicaAccess;
  readonly view: ViewAccess | undefined;
  /** Call it after each entry that a shard has applied, before its events are read. */
  applied(shard: number): void;
  /** Stops the delivery of notes between shards until the result is called. */
  holdNotes(): Promise<() => void>;
  /** Events per second of each shard, over about the last 10 s. Empty: there is only one. */
  shardLoads(): readonly number[];
  /** Sends events to their subscribers. */
  readonly events: EventHub;
  /** Decides which member serves a request. Undefined: this node cannot have any others. */
  readonly cluster?: Cluster;
  /** Its first shard, for what concerns the members themselves. */
  readonly membership?: Membership;
  /** What each node has reported about itself. */
  readonly reports: NodeReports;
  /** How long log entries took until they were applied, in milliseconds. */
  readonly commitTimes: RecentTimes;
  /** Authenticates clients of codeQ. */
  readonly codeq: CodeqAccess;
  readonly codeqMetrics: CodeqMetrics;
  readonly codeqMemory: CodeqMemory;
  readonly artifactSpace: ArtifactSpace;
  /** Identities and permissions. */
  readonly guard: Guard;
  /** Names under which shared limits count a caller. */
  readonly clientNames: ClientNames;
  /** How much callers may have open. */
  readonly open: OpenLimits;
  readonly admin: AdminShared;
  readonly readTurns: ReadTurns;
  readonly indexWaits: IndexWaits;
  /** Connected workers, with their reported data. */
  readonly workers: WorkerRegistry;
  /** Orders of operators to workers. */
  readonly workerOrders: WorkerOrders;
  /** Counters of all lifecycle streams. */
  readonly streams: StreamCounters;
  /** Time in Unix milliseconds, as keys, budgets and schedules see it. Only tests have another than the real one. */
  nowMs(): number;
  /**
   * Restored data are ready: new connections wait for the server that starts with them. Send the response when this
   * resolves.
   */
  restored(): Promise<void>;
  close(): void;
}

export interface GroupOptions {
  shards: Shards;
  options: ServerOptions;
  log: Log;
  restored: () => Promise<void>;
}

export async function openGroup({ shards, options, log, restored }: GroupOptions): Promise<Group> {
  const [{ membership }] = shards;
  const { clock } = options;
  const all = await asOne(shards, options, log);
  try {
    const { replica, archive, view, cluster, applied, holdNotes, shardLoads, stop } = all;
    const clientNames = limitNames(options.trustedProxies);
    const workers = new WorkerRegistry(() => clock.nowMs());
    const reports = membership?.reports ?? new NodeReports(options.dataDir, clock);
    reports.snapshotMs = () => Math.max(...shards.map(({ snapshotter }) => snapshotter.latestMs));
    const ssoSinceMs = await flagsSinceMs(options.dataDir, options.sso, nowOf(options)(), log);
    const signingKeys = await signingKeysOf(clusterKeys(options.cluster.keys, membership?.file), options.dataDir, log);
    const guard = createGuard(all, options, log, { ssoSinceMs, signingKeys });
    const indexWaits = new IndexWaits(replica.engine, clock);
    const codeqMetrics = new CodeqMetrics(replica);
    return {
      options,
      log,
      clock,
      shards,
      archive,
      replica,
      view,
      applied(shard) {
        applied(shard);
        indexWaits.applied();
      },
      holdNotes,
      shardLoads,
      events: new EventHub(replica.engine.events, clock),
      cluster,
      membership,
      reports,
      commitTimes: new RecentTimes(),
      codeq: new CodeqAccess(options.codeq, nowOf(options), guard, codeqMetrics),
      codeqMetrics,
      codeqMemory: new CodeqMemory(clientNames),
      artifactSpace: new ArtifactSpace(
        options.codeq.localArtifactsDir || `${options.dataDir}/artifacts`,
        shards[0].stores.identity.clusterId,
        () => shards[0].raft.term,
      ),
      guard,
      clientNames,
      open: openLimits(options, clientNames),
      admin: new AdminShared(clientNames),
      readTurns: new ReadTurns(clientNames, clock),
      indexWaits,
      workers,
      workerOrders: new WorkerOrders(replica, workers),
      streams: { open: 0, opened: 0, framesInFlight: 0, frames: 0, idleFetches: 0, overloaded: 0 },
      nowMs: nowOf(options),
      restored,
      close: stop,
    };
  } catch (cause) {
    all.stop();
    throw cause;
  }
}

function nowOf({ virtualClock, clock }: ServerOptions): () => number {
  return () => (virtualClock ?? clock).nowMs();
}

function createGuard(
  { replica, atLeader, cluster }: AsOne,
  options: ServerOptions,
  log: Log,
  sessions: Pick<GuardOptions, "ssoSinceMs" | "signingKeys">,
): Guard {
  return new Guard({
    replica,
    auditTo: {
      submit: (...given) => atLeader.submit(...given),
      hasLeader: () => !cluster?.hasPeers || cluster.leader !== undefined,
    },
    clock: options.clock,
    adminPassword: options.adminPassword,
    sso: options.sso,
    ...sessions,
    limits: options.rateLimits,
    trustedProxies: options.trustedProxies,
    protectedMode: options.insecureOpen ? undefined : new ProtectedMode(options.trustedProxies, options.corsOrigins),
    onBlocked: (client, blockMs) =>
      log.warn("address blocked after wrong credentials", { client, seconds: blockMs / 1000 }),
    nowMs: nowOf(options),
    onError: (cause, where) => log.error("internal error", { where, error: cause as Error }),
    onDenied: (who, what, why) =>
      log.info("permission denied", { principal: who.name, namespace: who.namespace, what, why: why.slice(0, 200) }),
  });
}
