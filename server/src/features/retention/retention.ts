// Builds the command that a shard leader uses to delete expired finished jobs, based on the retention flags of all
// nodes. A queue's own retention settings are applied by the engine.

import type { Purge, Replica } from "@corvo/replica";
import { deletionSettings } from "../../cluster/settings.js";
import type { ServerOptions } from "../../config/options.js";
import type { Shard } from "../../shards/shard.js";

export interface RetentionDeps {
  readonly options: ServerOptions;
  readonly shards: readonly Pick<Shard, "replica" | "membership">[];
}

/**
 * Returns the default retention periods, which apply to queues without their own settings, and the size limit for the
 * finished jobs of all queues together.
 */
export function defaultRetention(deps: RetentionDeps) {
  const settings = deletionSettings(deps);
  return {
    generalMs: settings.retention,
    completedMs: settings["retention-completed"],
    deadMs: settings["retention-dead"],
    cancelledMs: settings["retention-cancelled"],
    maxBytes: settings["retention-max-bytes"],
  };
}

/** Returns the purge settings that delete a shard's finished jobs if they are too old or exceed the size limit. */
function expiredJobs({ options, shards }: RetentionDeps, replica: Replica): Purge {
  const retention = defaultRetention({ options, shards });
  const { maxBytes } = retention;
  // The size limit is shared by all shards. This shard may use whatever the other shards leave free, and always at
  // least the limit divided by the number of shards.
  let free = maxBytes;
  for (const other of shards) if (other.replica !== replica) free -= other.replica.engine.archiveUsage.finishedBytes;
  const shardMaxBytes = Math.max(free, Math.ceil(maxBytes / shards.length));
  return { retention: { ...retention, shardMaxBytes } };
}

/** Builds the request to delete everything whose retention period has passed: jobs, job batches and job chains. */
export function everythingExpired(deps: RetentionDeps, replica: Replica): Purge {
  return { ...expiredJobs(deps, replica), forgetAfterMs: deletionSettings(deps).retention };
}

/** Deletes one shard's expired finished jobs while this node is the shard's leader. */
export class Retention {
  /**
   * When to next delete expired job batches and job chains, in monotonic time. This happens less often than deleting
   * expired jobs, because it requires reading all batches and chains.
   */
  private nextFullPurgeMs = 0;

  constructor(
    private readonly deps: RetentionDeps,
    private readonly replica: Replica,
  ) {}

  /** Keeps serving time up to date, and purges the shard's expired jobs. Call it every second. */
  check(): void {
    const { deps, replica } = this;
    const { clock, retentionIntervalMs } = deps.options;
    replica.recordTime();
    if (!replica.serving || replica.engine.unused) return;
    if (clock.monotonicMs() < this.nextFullPurgeMs) return replica.purge(expiredJobs(deps, replica));
    this.nextFullPurgeMs = clock.monotonicMs() + Math.min(retentionIntervalMs, deletionSettings(deps).retention / 10);
    replica.purge(everythingExpired(deps, replica));
  }
}
