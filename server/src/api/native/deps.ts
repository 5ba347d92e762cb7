// Declares the dependencies of the performance-critical RPC methods, such as `Enqueue`, `Fetch` and `Ack`, which are
// called for every job.

import type { EventHub } from "../../features/events/event-hub.js";
import type { LeaseWatches } from "../../features/workers/lease-watches.js";
import type { QueueSets } from "../../features/workers/queue-sets.js";
import type { StreamCounters } from "../../monitoring/metrics/metrics.js";
import type { WorkerServiceDeps } from "../services/deps.js";

export interface NativeDeps extends WorkerServiceDeps {
  readonly events: EventHub;
  readonly leaseWatches: LeaseWatches;
  readonly queueSets: QueueSets;
  /** Counters for the metrics of `StreamLifecycle` streams. All shards share the same counters. */
  readonly streams: StreamCounters;
}
