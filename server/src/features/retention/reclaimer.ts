// Frees disk space when it runs low, by deleting data that the server does not need. It deletes the search index first,
// and then the older snapshot and the log entries that the newest snapshot covers. It never deletes a job before its
// retention expires; only an operator can do that, with `corvo job purge`. Shards share the disk, so they free space
// one at a time. If they all wrote snapshots at once, there might never be room for any snapshot to finish.

import { repeat } from "@corvo/protocol";
import { indexDeletedMessage, spareBytes } from "../../shards/search-index.js";
import { eraseQuotes, type ShardDeps } from "./erase-quotes.js";
import { Retention } from "./retention.js";

const checkIntervalMs = 1000;
/** After the search index was deleted to free disk space, the server waits at least this long before rebuilding it. */
const rebuildPauseMs = 60_000;
/** A generous estimate of the space that a job with a few tags and an error takes in the search index. */
const indexBytesPerJob = 1024;

/**
 * Starts the checks that run every second to delete each shard's expired jobs and to free disk space when it is low.
 */
export function startReclaiming(shards: readonly ShardDeps[]): { reclaimer: Reclaimer; close(): Promise<void> } {
  const [{ clock }] = shards;
  for (const deps of shards) deps.shard.eraseQuotes = () => eraseQuotes(deps, shards);
  const retentions = shards.map(
    ({ replica, options }) => new Retention({ options, shards: shards.map(({ shard }) => shard) }, replica),
  );
  const reclaimer = new Reclaimer(shards.map((deps) => ({ deps, rebuildAfterMs: 0 })));
  const stop = repeat(clock, checkIntervalMs, () => {
    for (const retention of retentions) retention.check();
    reclaimer.check();
  });
  const close = async (): Promise<void> => {
    stop();
    await reclaimer.whenIdle();
  };
  return { reclaimer, close };
}

/** The state that the `Reclaimer` keeps for one shard. */
interface Part {
  readonly deps: ShardDeps;
  rebuildAfterMs: number;
}

/**
 * Checks the free disk space. When space is low, it deletes search indexes and compacts Raft logs, one shard at a time.
 */
class Reclaimer {
  private running: Promise<void> | undefined;

  constructor(private readonly parts: readonly Part[]) {}

  /** Starts a check unless one is still running. Call it every second. */
  check(): void {
    this.running ??= this.checkAll().finally(() => {
      this.running = undefined;
    });
  }

  get isIdle(): boolean {
    return this.running === undefined;
  }

  async whenIdle(): Promise<void> {
    await this.running;
  }

  private async checkAll(): Promise<void> {
    // Delete the search indexes of all shards first, so that the freed space is available for the snapshots below.
    const short: Part[] = [];
    for (const part of this.parts)
      await this.attempt(part, async () => (await giveUpDerivedData(part)) && short.push(part));
    for (const part of short) await this.attempt(part, () => this.shortenLog(part));
  }

  private async attempt({ deps }: Part, work: () => Promise<unknown>): Promise<void> {
    await work().catch((error: Error) => deps.shard.log.warn("could not free disk space", { error: error.message }));
  }

  private async shortenLog({ deps: { shard, options } }: Part): Promise<void> {
    // The Raft log is deleted in whole segment files, so taking a snapshot frees no space while the log fits in one
    // segment.
    if (!shard.isDiskFull && shard.stores.log.bytes <= options.logSegmentBytes) return;
    const shards = this.parts.map(({ deps }) => deps.shard);
    try {
      await shard.snapshotter.freeSpace(async () => {
        if (!shard.isDiskFull) return false;
        for (const one of shards) one.isRefillPaused = true;
        await Promise.all(shards.map(({ archive }) => archive.releaseReserve()));
        return true;
      });
    } finally {
      for (const one of shards) one.isRefillPaused = false;
    }
  }
}

/**
 * Deletes the shard's search index if disk space is low, and starts rebuilding it once there is enough space again.
 * Returns whether disk space is low.
 */
async function giveUpDerivedData(part: Part): Promise<boolean> {
  const { shard, options, clock } = part.deps;
  const { view, log, replica } = shard;
  const spare = await spareBytes(options);
  if (spare < 0 || shard.isDiskFull) {
    if (view === undefined || view.isSuspended) return true;
    await view.suspend();
    part.rebuildAfterMs = clock.monotonicMs() + rebuildPauseMs;
    log.warn(indexDeletedMessage);
    return true;
  }
  if (!view?.isSuspended || clock.monotonicMs() < part.rebuildAfterMs) return false;
  const { liveJobs, finishedJobs } = replica.engine;
  if (spare >= indexBytesPerJob * (liveJobs + finishedJobs)) {
    log.info("rebuilding the search index because there is enough disk space again");
    view.rebuild().catch(() => {}); // The index logs its own error and tries again.
  }
  return false;
}
