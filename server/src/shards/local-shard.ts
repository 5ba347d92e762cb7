import { type OpenedReplica, writeBackup } from "@corvo/replica";
import type { Storage } from "@corvo/storage";
import type { View } from "@corvo/view";
import { BulkRunner } from "../bulk/runner.js";
import type { ClusterFile } from "../cluster/cluster-file.js";
import { type InGroup, inGroupOf } from "../cluster/in-group.js";
import type { Membership } from "../cluster/membership.js";
import { openMembership } from "../cluster/place.js";
import type { Log } from "../log.js";
import { Closers } from "../startup/closers.js";
import { diskCheck } from "../startup/disk-check.js";
import { nodeRandom } from "../startup/node-platform.js";
import type { ServerOptions } from "../startup/options.js";
import { startReplica } from "../startup/replica.js";
import { closeStores, openStoresOfShard } from "../startup/stores.js";
import { openView } from "../startup/view.js";
import { type Glance, glanceAt, type Question } from "./glance.js";
import type { Backup, Shard, ShardFacts, ShardObserver } from "./shard.js";
import { ToLeader } from "./to-leader.js";

const diskCheckMs = 1000;

/** What a shard needs of its thread. */
export interface Surroundings {
  shard: number;
  /** Its own. */
  options: ServerOptions;
  log: Log;
  /** Ends the process. */
  onFatal: (cause: unknown, message?: string) => void;
}

/** Where a shard belongs. */
export interface Belonging {
  /** HTTP port of this node, and what the cluster has told it. Undefined: it cannot have other members. */
  member?: { port: number; known: ClusterFile | undefined };
  /** Those of the first shard, which the others take when they are new. */
  clusterId?: string;
  key?: string;
}

/** A shard whose files are open. No shard starts before those of all are. */
export interface ShardFiles<Started extends Shard> {
  /** Replays the log. Resolves when the shard serves or, with other members, when it is connected. */
  start(): Promise<Started>;
  /** Responds to pending commands, seals the log and closes all files. */
  close(): Promise<void>;
}

export interface LocalFiles extends ShardFiles<LocalShard> {
  readonly stores: Storage;
  readonly membership: Membership | undefined;
}

export async function openLocalShard(
  { shard, options, log, onFatal }: Surroundings,
  { member, clusterId, key }: Belonging,
  core: Promise<WebAssembly.Module>,
): Promise<LocalFiles> {
  const closers = new Closers();
  let membership: Membership | undefined;
  const damaged = (cause: Error): void => membership?.mender.archiveDamaged(cause);
  const stores = await openStoresOfShard(options, { shard, clusterId }, log, onFatal, member?.known, damaged);
  closers.add({ close: () => closeStores(stores) });
  try {
    membership =
      member && closers.add(await openMembership(member.known, stores, options, member.port, log, onFatal, key));
  } catch (cause) {
    await closers.close();
    throw cause;
  }
  const stopped = (cause: unknown): void => {
    if (!membership?.mender.mend(cause)) onFatal(cause);
  };
  const start = async (): Promise<LocalShard> => {
    const opened = await startReplica(stores, await core, options, log, stopped, membership);
    let view: View | undefined;
    closers.add({ close: () => opened.stop().then(() => view?.stop()) });
    view = await openView(options, log, stores, opened);
    return closers.add(new LocalShard(stores, opened, view, membership, { options, log }));
  };
  const close = (): Promise<void> =>
    closers.close().catch((cause) => {
      if (!membership?.mender.hasStopped) throw cause;
    });
  return { stores, membership, start, close };
}

/** A shard in the thread that uses it. */
export class LocalShard implements Shard {
  readonly replica: OpenedReplica["replica"];
  readonly raft: OpenedReplica["raft"];
  readonly snapshotter: OpenedReplica["snapshotter"];
  readonly archive: Storage["archive"];
  readonly inGroup: InGroup | undefined;
  /** Executes commands also when another node leads. */
  readonly toLeader: ToLeader | undefined;
  private readonly bulk: BulkRunner;
  private readonly timer: NodeJS.Timeout;

  constructor(
    readonly stores: Storage,
    { replica, raft, snapshotter }: OpenedReplica,
    readonly view: View | undefined,
    readonly membership: Membership | undefined,
    { options, log }: Pick<Surroundings, "options" | "log">,
  ) {
    this.replica = replica;
    this.raft = raft;
    this.snapshotter = snapshotter;
    this.archive = stores.archive;
    this.inGroup = membership && inGroupOf(membership, raft);
    this.toLeader = membership && new ToLeader(membership, replica, options.pendingMax, () => raft.announceCommit());
    if (options.shards > 1) replica.router = this.toLeader;
    this.bulk = new BulkRunner(replica, stores.archive, log);
    this.timer = setInterval(diskCheck(stores, log), diskCheckMs);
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

  async glance(question: Question): Promise<Glance> {
    return glanceAt(this.replica, question);
  }

  observe(observer: ShardObserver): void {
    this.stores.log.counters.onSynced = observer.synced;
    this.replica.onApplied = (index, commands, waitedMs, applyMs) => {
      observer.applied(index, commands, waitedMs, applyMs);
      this.view?.changed();
    };
  }

  /** Its commands ask their callers themselves. */
  accessChanged(): void {}

  wakeBulk(): void {
    this.bulk.wake();
  }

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
    this.bulk.stop();
    clearInterval(this.timer);
  }
}
