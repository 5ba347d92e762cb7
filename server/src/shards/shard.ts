// Represents one running shard, which is a Raft log with its engine, archive and search index. A shard stores all data
// of the namespaces that are assigned to it.

import { repeat } from "@corvo/protocol";
import type { RaftNode } from "@corvo/raft";
import { type OpenedReplica, writeBackup } from "@corvo/replica";
import type { LogCounters, Storage } from "@corvo/storage";
import type { View } from "@corvo/view";
import type { Membership } from "../cluster/membership.js";
import { CommandRelay } from "../cluster/relay.js";
import { deletionSettings } from "../cluster/settings.js";
import type { ServerOptions } from "../config/options.js";
import type { Log } from "../util/log.js";
import { nodeRandom } from "../util/random.js";
import { ArchiveHealth } from "./archive-health.js";

const refillMs = 1000;

/** Adds up a number over the shards, or over any list with one element for each shard. */
export function sumOver<T>(parts: readonly T[], read: (part: T) => number): number {
  return parts.reduce((sum, part) => sum + read(part), 0);
}

export interface Backup {
  /** Returns the next piece of the backup, or undefined at its end. */
  next(): Promise<Uint8Array | undefined>;
  /** Reports whether the backup has so far skipped any damaged records that may still be repaired. */
  omitsRepairable(): boolean;
  close(): Promise<void>;
}

export interface ShardObserver {
  /** Called after the shard has applied an entry, with the arguments of `Replica.onApplied`. */
  applied(index: number, commands: number, waitedMs: number, applyMs: number): void;
  /** Called after each sync of the Raft log to disk, with the sync's duration in milliseconds. */
  synced(ms: number): void;
}

/** The state of a shard's Raft log, for the status API and the metrics. */
export interface ShardFacts {
  role: RaftNode["role"];
  term: number;
  commitIndex: number;
  /** The index of the latest snapshot, or 0 if there is none. */
  snapshotIndex: number;
  logBytes: number;
  log: Pick<LogCounters, "syncMsCounts" | "syncMsSum" | "entries" | "bytes">;
}

/**
 * Holds the components of a running shard, and starts its background tasks: compacting and repairing the archive, and
 * keeping some disk space reserved for when the disk is full.
 */
export class Shard {
  readonly replica: OpenedReplica["replica"];
  readonly raft: OpenedReplica["raft"];
  readonly snapshotter: OpenedReplica["snapshotter"];
  readonly compactor: OpenedReplica["compactor"];
  readonly archive: Storage["archive"];
  readonly reader: OpenedReplica["reader"];
  readonly repair: OpenedReplica["repair"];
  readonly archiveHealth: ArchiveHealth;
  /** Executes commands on this shard's leader, even if that is another node. */
  readonly relay: CommandRelay;
  /** The shard's logger, which adds the shard's number to each line if there are several shards. */
  readonly log: Log;
  /**
   * When the disk is full, the shard releases its reserved disk space so that a snapshot or a compaction can use it.
   * While this flag is true, the shard does not reserve that space again.
   */
  isRefillPaused = false;
  /**
   * Removes text that was copied from deleted jobs into events, webhook deliveries and audit records. This callback is
   * set once all shards are open. Until then, the leader postpones erasing deleted jobs from the disk.
   */
  eraseQuotes: (() => Promise<void>) | undefined;
  private readonly stopRefilling: () => void;

  constructor(
    readonly stores: Storage,
    { replica, raft, snapshotter, compactor, repair, scrub, reader }: OpenedReplica,
    readonly view: View | undefined,
    readonly membership: Membership | undefined,
    { options, log }: { options: ServerOptions; log: Log },
  ) {
    this.replica = replica;
    this.raft = raft;
    this.snapshotter = snapshotter;
    this.compactor = compactor;
    this.archive = stores.archive;
    this.reader = reader;
    this.repair = repair;
    this.archiveHealth = new ArchiveHealth({ replica, repair, scrub }, view, membership, log);
    this.relay = new CommandRelay(replica, membership);
    this.log = log;
    compactor.start({
      get eraseWithinMs() {
        return deletionSettings({ options, shards: [{ membership, replica }] })["erase-within"];
      },
      eraseQuotes: () => this.eraseQuotes?.(),
      eraseDerived: view && (() => view.erase()),
      withReserve: async (retry) => {
        this.isRefillPaused = true;
        await stores.archive.releaseReserve();
        await retry().finally(() => {
          this.isRefillPaused = false;
        });
      },
      onError: (cause) =>
        log.warn("could not erase deleted jobs from the disk; trying again later", { error: (cause as Error).message }),
    });
    this.stopRefilling = repeat(options.clock, refillMs, () => {
      if (this.isRefillPaused) return;
      stores.space
        .refill()
        .catch((cause: Error) =>
          log.warn("cannot reserve disk space for use when the disk is full", { error: cause.message }),
        );
    });
  }

  get number(): number {
    return this.stores.identity.shard;
  }

  get isDiskFull(): boolean {
    return this.stores.space.pressure !== "none";
  }

  facts(): ShardFacts {
    const { role, term, commitIndex } = this.raft;
    const { log } = this.stores;
    const { syncMsCounts, syncMsSum, entries, bytes } = log.counters;
    return {
      ...{ role, term, commitIndex },
      snapshotIndex: this.snapshotter.latest?.index ?? 0,
      logBytes: log.bytes,
      log: { syncMsCounts, syncMsSum, entries, bytes },
    };
  }

  observe(observer: ShardObserver): void {
    this.stores.log.counters.onSynced = observer.synced;
    this.replica.onApplied = (index, commands, waitedMs, applyMs) => {
      observer.applied(index, commands, waitedMs, applyMs);
      this.view?.changed();
    };
  }

  /**
   * Starts backing up this shard. The backup captures the state at the time of this call, unless a snapshot is being
   * written at that time. It skips damaged parts of the files that store finished jobs, and calls `onOmitted` for each
   * such part.
   */
  beginBackup(made: Parameters<typeof writeBackup>[1], onOmitted?: () => void): Backup {
    const { snapshots, identity } = this.stores;
    const { replica, snapshotter, reader: archive } = this;
    const source = { engine: replica.engine, snapshotter, snapshots, archive, clusterId: identity.clusterId };
    const logOmission = this.archiveHealth.omissionLogger();
    let omitsRepairable = false;
    const onDamaged: typeof logOmission = (range) => {
      omitsRepairable ||= !archive.isLost(range);
      logOmission(range);
      onOmitted?.();
    };
    const pieces = writeBackup({ ...source, random: nodeRandom, onDamaged }, made);
    let first: ReturnType<typeof pieces.next> | undefined = pieces.next();
    // If reading the first piece fails, the caller gets the error from its first call to `next`. This empty handler
    // prevents an unhandled rejection until then.
    first.catch(() => {});
    return {
      omitsRepairable: () => omitsRepairable,
      next: async () => {
        const piece = first ?? pieces.next();
        first = undefined;
        const { value } = await piece;
        if (value === undefined) await this.archiveHealth.whenNamed();
        return value;
      },
      close: async () => {
        await pieces.return(undefined);
      },
    };
  }

  close(): void {
    this.stopRefilling();
    this.archiveHealth.close();
  }
}
