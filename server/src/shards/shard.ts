import { type Clock, repeat } from "@corvo/protocol";
import type { RaftNode } from "@corvo/raft";
import { type Command, type OpenedReplica, writeBackup } from "@corvo/replica";
import type { LogCounters, Storage } from "@corvo/storage";
import type { View } from "@corvo/view";
import { BulkRunner } from "../bulk/runner.js";
import { type InGroup, inGroupOf } from "../cluster/in-group.js";
import type { Membership } from "../cluster/membership.js";
import type { Log } from "../log.js";
import { diskCheck } from "../startup/disk-check.js";
import { nodeRandom } from "../startup/node-platform.js";
import type { ServerOptions } from "../startup/options.js";
import { answerQuery, type Query, type QueryResult } from "./query.js";
import { ToLeader } from "./to-leader.js";

const diskCheckMs = 1000;

export type BulkCheck = (command: Command) => Command | Promise<Command>;

export interface Backup {
  /** Undefined: the end. */
  next(): Promise<Uint8Array | undefined>;
  close(): Promise<void>;
}

export interface ShardObserver {
  /** See `Replica.onApplied`. */
  applied(index: number, commands: number, waitedMs: number, applyMs: number): void;
  /** A sync of the log has taken so long. */
  synced(ms: number): void;
}

/** For status and metrics. */
export interface ShardFacts {
  role: RaftNode["role"];
  term: number;
  commitIndex: number;
  /** Of the latest snapshot. 0: none. */
  snapshotIndex: number;
  logBytes: number;
  log: Pick<LogCounters, "syncMsCounts" | "syncMsSum" | "entries" | "bytes">;
}

/** One Raft log with its engine, archive and search index. */
export class Shard {
  readonly replica: OpenedReplica["replica"];
  readonly raft: OpenedReplica["raft"];
  readonly snapshotter: OpenedReplica["snapshotter"];
  readonly archive: Storage["archive"];
  readonly inGroup: InGroup | undefined;
  /** Executes commands also when another node leads. */
  readonly toLeader: ToLeader | undefined;
  private readonly log: Log;
  private readonly clock: Clock;
  /** It is created when the first bulk task may have to run. */
  bulk: BulkRunner | undefined;
  private readonly stopDiskCheck: () => void;

  constructor(
    readonly stores: Storage,
    { replica, raft, snapshotter }: OpenedReplica,
    readonly view: View | undefined,
    readonly membership: Membership | undefined,
    { options, log }: { options: ServerOptions; log: Log },
  ) {
    this.replica = replica;
    this.raft = raft;
    this.snapshotter = snapshotter;
    this.archive = stores.archive;
    this.inGroup = membership && inGroupOf(membership, raft);
    this.toLeader = membership && new ToLeader(membership, replica, options.pendingMax, () => raft.announceCommit());
    if (options.shards > 1) replica.router = this.toLeader;
    this.log = log;
    this.clock = options.clock;
    this.stopDiskCheck = repeat(options.clock, diskCheckMs, diskCheck(stores, log));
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

  async query(asked: Query): Promise<QueryResult> {
    return answerQuery(this.replica, asked);
  }

  observe(observer: ShardObserver): void {
    this.stores.log.counters.onSynced = observer.synced;
    this.replica.onApplied = (index, commands, waitedMs, applyMs) => {
      observer.applied(index, commands, waitedMs, applyMs);
      this.view?.changed();
    };
  }

  /** Looks for bulk tasks that this node must run. `checked` gets each of their commands, and returns the one to execute. */
  wakeBulk(checked: BulkCheck): void {
    const { replica } = this;
    const call = async (command: Command) => replica.call(await checked(command));
    this.bulk ??= new BulkRunner({ engine: replica.engine, call }, this.archive, this.clock, this.log);
    this.bulk.wake();
  }

  /** Starts this shard's part of a backup. Unless a snapshot is being written, the backup has the state of this moment. */
  beginBackup(made: Parameters<typeof writeBackup>[1]): Backup {
    const { snapshots, archive, identity } = this.stores;
    const { replica, snapshotter } = this;
    const source = { engine: replica.engine, snapshotter, snapshots, archive, clusterId: identity.clusterId };
    const pieces = writeBackup({ ...source, random: nodeRandom }, made);
    let first: ReturnType<typeof pieces.next> | undefined = pieces.next();
    first.catch(() => {}); // `next` reports it
    return {
      async next() {
        const piece = first ?? pieces.next();
        first = undefined;
        return (await piece).value;
      },
      close: async () => void (await pieces.return(undefined)),
    };
  }

  close(): void {
    this.bulk?.stop();
    this.stopDiskCheck();
  }
}
