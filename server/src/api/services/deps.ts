// Declares what the services need in addition to `RpcDeps`. A service that only submits commands and reads the engine takes
// `RpcDeps` itself.
import type { View } from "@corvo/view";
import type { BackupDeps } from "../../backup/deps.js";
import type { BulkRunner } from "../../features/bulk/runner.js";
import type { EventHub } from "../../features/events/event-hub.js";
import type { SearchDeps } from "../../features/search/queries.js";
import type { WorkerCommands } from "../../features/workers/worker-commands.js";
import type { WorkerRegistry } from "../../features/workers/worker-registry.js";
import type { RpcDeps } from "../../rpc/deps.js";
import type { NodeDeps } from "../../shards/deps.js";
import type { Shards } from "../../shards/open.js";
import type { ServerSettings } from "../../shards/server-settings.js";
import type { Shard } from "../../shards/shard.js";
import type { RecentTimes } from "../../util/recent-times.js";

/** What the methods need that list workers, send them commands or describe the server to them. */
export interface WorkerServiceDeps extends RpcDeps {
  readonly workers: WorkerRegistry;
  readonly workerCommands: WorkerCommands;
  readonly clusterId: string;
}

/** What the services need that work on the jobs, queues and webhooks of one shard. */
export interface ServiceDeps extends WorkerServiceDeps, SearchDeps {
  readonly events: EventHub;
  readonly bulkRunner: BulkRunner;
  /** Server-wide webhooks and policies act in all shards, so their services also see the other shards. */
  readonly shard: Shard;
  readonly shards: Shards;
  readonly serverSettings: ServerSettings;
}

/** What the services need that describe or change the cluster and its namespaces. */
export interface ClusterServiceDeps extends WorkerServiceDeps, NodeDeps {
  readonly view: View | undefined;
  /** Returns the events per second of each shard over about the last 10 s, or an empty list if there is only one shard. */
  shardLoads(): readonly number[];
  /** How long log entries took until they were applied, in milliseconds. */
  readonly commitTimes: RecentTimes;
}

export type AdminServiceDeps = BackupDeps & Pick<RpcDeps, "replica">;
