// Declares the dependencies that some services need in addition to `RpcDeps`. A service that only submits commands and
// reads the engine's state uses `RpcDeps` directly.
import type { View } from "@corvo/view";
import type { BackupDeps } from "../../backup/deps.js";
import type { BulkRunner } from "../../features/bulk/runner.js";
import type { EventHub } from "../../features/events/event-hub.js";
import type { SearchDeps } from "../../features/search/queries.js";
import type { WorkerCommands } from "../../features/workers/worker-commands.js";
import type { WorkerRegistry } from "../../features/workers/worker-registry.js";
import type { Conditions } from "../../monitoring/conditions/conditions.js";
import type { RpcDeps } from "../../rpc/deps.js";
import type { JobWaits } from "../../rpc/job-waits.js";
import type { NodeDeps } from "../../shards/deps.js";
import type { Shards } from "../../shards/open.js";
import type { ServerSettings } from "../../shards/server-settings.js";
import type { Shard } from "../../shards/shard.js";
import type { RecentTimes } from "../../util/recent-times.js";

/** Holds the dependencies of the methods that list workers, send commands to workers, or return server information. */
export interface WorkerServiceDeps extends RpcDeps {
  readonly workers: WorkerRegistry;
  readonly workerCommands: WorkerCommands;
  readonly clusterId: string;
}

/** Holds the dependencies of the services that handle the jobs, queues and webhooks of one shard. */
export interface ServiceDeps extends WorkerServiceDeps, SearchDeps {
  readonly events: EventHub;
  readonly jobWaits: JobWaits;
  readonly bulkRunner: BulkRunner;
  /**
   * The shard that these services belong to. The `shards` field below lists all shards, which the services need because
   * server-wide webhooks and policies apply to every shard.
   */
  readonly shard: Shard;
  readonly shards: Shards;
  readonly serverSettings: ServerSettings;
}

/** Holds the dependencies of the services that report on or change the cluster and its namespaces. */
export interface ClusterServiceDeps extends WorkerServiceDeps, NodeDeps {
  readonly conditions: Conditions;
  readonly view: View | undefined;
  /**
   * Returns each shard's rate of events per second, averaged over about the last 10 seconds. The list is empty if there
   * is only one shard.
   */
  shardLoads(): readonly number[];
  /** Recent commit latencies: how many milliseconds each Raft log entry waited before it was applied. */
  readonly commitTimes: RecentTimes;
}

export type AdminServiceDeps = BackupDeps & Pick<RpcDeps, "replica">;
