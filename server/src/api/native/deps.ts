// Declares what the hot methods, which run once for every job, need in addition to `RpcDeps`.

import type { EventHub } from "../../features/events/event-hub.js";
import type { LeaseWatches } from "../../features/workers/lease-watches.js";
import type { QueueSets } from "../../features/workers/queue-sets.js";
import type { StreamCounters } from "../../monitoring/metrics/metrics.js";
import type { WorkerServiceDeps } from "../services/deps.js";

export interface NativeDeps extends WorkerServiceDeps {
  readonly events: EventHub;
  readonly leaseWatches: LeaseWatches;
  readonly queueSets: QueueSets;
  /** Counts the lifecycle streams of all shards. */
  readonly streams: StreamCounters;
}
