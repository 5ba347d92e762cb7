// Frees disk space when it runs short, by giving up whatever the server can do without: first the search index, then expired and
// deleted jobs, then the older snapshot and the log that the newest snapshot contains. It never deletes a job whose retention has
// not expired; only an operator does that, with `corvo purge`. Each shard has its own reclaimer, and they all watch the same disk.
import { repeat } from "@corvo/protocol";
import type { Group, Groups } from "../group.js";
import { freeBytesOf } from "../startup/free-space.js";
import type { ServerOptions } from "../startup/options.js";
import { Retention } from "./retention.js";

const checkIntervalMs = 1000;
export const indexDeletedMessage =
  "deleted the search index to free disk space; searches fail until there is room again";
/** A search index that turns out not to fit is rebuilt no more often than this. */
const rebuildPauseMs = 60_000;
/** About how much larger a search index is than the jobs that it contains. */
const indexBytesPerByte = 2;

/** Returns the free bytes beyond those that the shards need to renew their reserves. Space is short if that is negative. */
export async function spareBytes(options: ServerOptions): Promise<number> {
  const { dataDir, shards, logSegmentBytes, archiveReserveBytes } = options;
  // A directory that does not exist yet has nothing to give up, and `/healthz` reports one that cannot be read.
  const freeBytes = await freeBytesOf(dataDir).catch(() => Number.POSITIVE_INFINITY);
  return freeBytes - 1.5 * shards * Math.max(logSegmentBytes, archiveReserveBytes);
}

/** Starts the retention and the reclaimer of each shard. */
export function startReclaiming(groups: Groups): { reclaimers: Reclaimer[]; close(): Promise<void> } {
  const stops: (() => void)[] = [];
  const reclaimers = groups.map((group) => {
    const retention = new Retention(group);
    const reclaimer = new Reclaimer(group, retention);
    stops.push(
      repeat(group.clock, retention.intervalMs, () => retention.purge()),
      repeat(group.clock, checkIntervalMs, () => {
        retention.catchUp();
        reclaimer.check();
      }),
    );
    return reclaimer;
  });
  const close = async (): Promise<void> => {
    for (const stop of stops) stop();
    await Promise.all(reclaimers.map((one) => one.whenIdle()));
  };
  return { reclaimers, close };
}

class Reclaimer {
  private running: Promise<void> | undefined;
  private rebuildAfterMs = 0;

  constructor(
    private readonly group: Pick<Group, "shard" | "shards" | "options" | "clock">,
    private readonly retention: Retention,
  ) {}

  /** Call it every second. */
  check(): void {
    this.running ??= this.checkOnce()
      .catch((error: Error) => this.group.shard.log.warn("could not free disk space", { error: error.message }))
      .finally(() => {
        this.running = undefined;
      });
  }

  get isIdle(): boolean {
    return this.running === undefined;
  }

  async whenIdle(): Promise<void> {
    await this.running;
  }

  private async checkOnce(): Promise<void> {
    const { shard, options } = this.group;
    const spare = await spareBytes(options);
    if (spare >= 0 && !shard.isDiskFull) return this.restoreIndex(spare);
    this.retention.freeSpace();
    await this.dropIndex();
    // The log is deleted by whole segments, so a snapshot gains nothing while the log has only one.
    if (!shard.isDiskFull && shard.stores.log.bytes <= options.logSegmentBytes) return;
    const hadRoom = await shard.snapshotter.freeSpace();
    if (!hadRoom && shard.isDiskFull) await shard.archive.releaseReserve();
  }

  private async dropIndex(): Promise<void> {
    const { view, log } = this.group.shard;
    if (view === undefined || view.isSuspended) return;
    const isFirst = !this.group.shards.some((one) => one.view?.isSuspended);
    await view.suspend();
    this.rebuildAfterMs = this.group.clock.monotonicMs() + rebuildPauseMs;
    if (isFirst) log.warn(indexDeletedMessage);
  }

  private restoreIndex(spare: number): void {
    const { view, log, archive, replica } = this.group.shard;
    if (!view?.isSuspended || this.group.clock.monotonicMs() < this.rebuildAfterMs) return;
    if (spare < indexBytesPerByte * (archive.bytes + replica.memoryBytes)) return;
    log.info("rebuilding the search index, because the disk has room again");
    view.rebuild().catch(() => {}); // the view logs its error and tries again
  }
}
