// Turns the nodes' retention flags into the command with which a shard's leader deletes finished jobs. The engine
// applies the settings of each queue itself.

import type { Purge, Replica } from "@corvo/replica";
import { deletionSettings } from "../../cluster/settings.js";
import type { ServerOptions } from "../../config/options.js";
import type { Shard } from "../../shards/shard.js";

export interface RetentionDeps {
  readonly options: ServerOptions;
  readonly shards: readonly Pick<Shard, "replica" | "membership">[];
  nowMs(): number;
}

/** Returns the retention of the queues that have no settings of their own, and the size limit for all queues. */
export function defaultRetention(deps: Omit<RetentionDeps, "nowMs">) {
  const settings = deletionSettings(deps);
  return {
    generalMs: settings.retention,
    completedMs: settings["retention-completed"],
    deadMs: settings["retention-dead"],
    cancelledMs: settings["retention-cancelled"],
    maxBytes: settings["retention-max-bytes"],
  };
}

/** Returns the part of a purge that deletes a shard's jobs that are too old or take too much space. */
function expiredJobs({ options, shards }: RetentionDeps, replica: Replica): Purge {
  const retention = defaultRetention({ options, shards });
  const { maxBytes } = retention;
  // A shard may use what the others leave free, and always its equal share.
  let free = maxBytes;
  for (const other of shards) if (other.replica !== replica) free -= other.replica.engine.archiveUsage.finishedBytes;
  const shardMaxBytes = Math.max(free, Math.ceil(maxBytes / shards.length));
  return { retention: { ...retention, shardMaxBytes } };
}

/** Returns a purge that deletes the expired jobs, and also the expired batches and chains. */
export function everythingExpired(deps: RetentionDeps, replica: Replica): Purge {
  const forgetBeforeMs = Math.max(0, Math.floor(deps.nowMs() - deletionSettings(deps).retention));
  return { ...expiredJobs(deps, replica), forgetBeforeMs };
}

/** Runs the retention of one shard while this node leads it. */
export class Retention {
  /** Finding expired batches and chains means reading all of them, so it is done only from this monotonic time on. */
  private nextFullPurgeMs = 0;

  constructor(
    private readonly deps: RetentionDeps,
    private readonly replica: Replica,
  ) {}

  /**
   * Purges the shard's expired jobs, and should be called every second. It adds no log entry if there is nothing to
   * delete.
   */
  check(): void {
    const { deps, replica } = this;
    const { clock, retentionIntervalMs } = deps.options;
    if (!replica.serving || replica.engine.unused) return;
    if (clock.monotonicMs() < this.nextFullPurgeMs) return replica.purge(expiredJobs(deps, replica));
    this.nextFullPurgeMs = clock.monotonicMs() + Math.min(retentionIntervalMs, deletionSettings(deps).retention / 10);
    replica.purge(everythingExpired(deps, replica));
  }
}
