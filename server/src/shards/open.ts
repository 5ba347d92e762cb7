// Opens and starts all shards of a node. The files of every shard are opened before any shard starts, so that a missing
// shard directory is detected before any shard writes to its log.

import { existsSync, readdirSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { DataDirectoryError, type Storage } from "@corvo/storage";
import type { View } from "@corvo/view";
import { openMembership } from "../cluster/bootstrap.js";
import type { ClusterFile } from "../cluster/cluster-file.js";
import type { Membership } from "../cluster/membership.js";
import type { ServerOptions } from "../config/options.js";
import { directoryOfShard, inShard, optionsOfShard, settleShards } from "../config/shard-directories.js";
import { Closers } from "../util/closers.js";
import { type Log, logTo } from "../util/log.js";
import { startReplica } from "./replica.js";
import { dropViewIfShort, openView } from "./search-index.js";
import { Shard, sumOver } from "./shard.js";
import { closeStores, openStoresOfShard } from "./stores.js";

export type Shards = readonly Shard[];

export interface ShardsToOpen {
  options: ServerOptions;
  log: Log;
  core: Promise<WebAssembly.Module>;
  onFatal: ShardOptions["onFatal"];
  prepareDirectory?: ShardOptions["prepareDirectory"];
  /** This node's HTTP port and the cluster file of each shard. It is undefined on a node that cannot have peers. */
  cluster?: { port: number; found: readonly (ClusterFile | undefined)[] };
}

/** Opens the data directory, which must be locked, and starts all shards at the same time. */
export async function openShards(given: ShardsToOpen): Promise<{ shards: Shards; close(): Promise<void> }> {
  const { options, log, core, onFatal, prepareDirectory, cluster } = given;
  await settleShards(options);
  const shardOptions = (shard: number): ShardOptions => ({
    shard,
    options: optionsOfShard(options, shard),
    log: options.shards === 1 ? log : logOfShard(log, shard),
    onFatal,
    prepareDirectory,
  });
  const clusterOptionsOf = (shard: number) => cluster && { port: cluster.port, known: cluster.found[shard] };
  const opened = Array.from({ length: options.shards }, (_, shard) => new ShardOpener(shardOptions(shard), core));
  const [first, ...others] = opened;
  const close = async (): Promise<void> => {
    await all(opened.map((one) => one.close()));
  };
  try {
    // Detect a lost shard directory. On the first start, shard 0 is created first, and no shard writes a log entry
    // until all shards exist. Data has therefore been lost if shard 0 is empty while another shard is not, or if shard
    // 0 has entries while another shard is empty.
    const isEmpty = opened.map((_, shard) => hasNothing(given, shard));
    if (isEmpty[0] && isEmpty.includes(false)) throw lost(0);
    await inShard(0, first.open({ cluster: clusterOptionsOf(0) }));
    if (first.hasEntries && isEmpty.includes(true)) throw lost(isEmpty.indexOf(true));
    await all(
      others.map((one, i) => inShard(i + 1, one.open({ ...first.clusterIdentity, cluster: clusterOptionsOf(i + 1) }))),
    );
    const stores = opened.map((one) => one.stores!);
    announceData(stores, options, log);
    const shards = await all(opened.map((one, shard) => inShard(shard, one.start())));
    announcePeerPorts(shards, log);
    const [{ replica }] = shards;
    for (const one of others) one.follow(() => replica.engine.level);
    const memberships = shards.flatMap((one) => one.membership ?? []);
    for (const one of memberships) one.inAllShards = memberships;
    shareMemory(shards);
    return { shards, close };
  } catch (cause) {
    // An error from closing is ignored, so that it does not hide the original error.
    await close().catch(() => {});
    throw cause;
  }
}

/** Lets each shard see the memory that the others use, because all shards of a node share `--max-memory`. */
function shareMemory(shards: Shards): void {
  for (const shard of shards) {
    const others = shards.filter((one) => one !== shard);
    shard.replica.otherShardsMemory = () => sumOver(others, ({ replica }) => replica.memoryBytes);
  }
}

function logOfShard(log: Log, shard: number): Log {
  return logTo((level, message, facts) => log[level](message, { ...facts, shard }));
}

/**
 * Reports whether a shard has neither local data nor a cluster to copy its data from, so that opening it would create
 * an empty shard.
 */
function hasNothing({ options, cluster }: ShardsToOpen, shard: number): boolean {
  const { dataDir } = optionsOfShard(options, shard);
  if (cluster?.found[shard] !== undefined || existsSync(join(dataDir, "identity"))) return false;
  // Empty directories do not count as data, because the first start may have been interrupted after creating them.
  const hasFiles = (path: string): boolean =>
    statSync(path, { throwIfNoEntry: false })?.isDirectory() === true &&
    readdirSync(path, { withFileTypes: true }).some((entry) => entry.isFile());
  return !["log", "log-level", "snapshots"].some((name) => hasFiles(join(dataDir, name)));
}

const lost = (shard: number): Error =>
  new DataDirectoryError(
    directoryOfShard("", shard),
    "the directory is missing or empty, but other shards have data; put it back, or restore a backup",
  );

/**
 * Like `Promise.all`, but waits until all promises have settled. If any has failed, it then rejects with the error of
 * the first failed promise in the list.
 */
async function all<T>(work: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(work);
  return Promise.all(work);
}

/** Logs what was found in the data directory at startup. `stores` has the files of each shard. */
function announceData(stores: readonly Storage[], { dataDir }: ServerOptions, log: Log): void {
  const fresh = stores.every(({ found }) => found.fresh);
  const logs = stores.map(({ found }) => found.log);
  log.info(fresh ? "starting with an empty data directory" : "data directory opened", {
    data_dir: resolve(dataDir),
    cluster_id: stores[0].identity.clusterId,
    ...(!fresh && {
      first_index: logs.map(({ firstIndex }) => firstIndex).join(","),
      last_index: logs.map(({ lastIndex }) => lastIndex).join(","),
      clean_stop: logs.every(({ sealed }) => sealed),
    }),
  });
}

function announcePeerPorts(shards: Shards, log: Log): void {
  const bind = peerPorts(shards);
  if (bind !== "") log.info("listening for other nodes", { bind, advertise: shards[0].membership?.self.peerAddress });
}

export const peerPorts = (shards: Shards): string =>
  shards.flatMap(({ membership }) => membership?.listensOn ?? []).join(",");

/** What a shard needs from the server. */
export interface ShardOptions {
  shard: number;
  /** The server's options with this shard's directory and peer port. */
  options: ServerOptions;
  log: Log;
  /** Logs a fatal error and exits the process. */
  onFatal: (cause: unknown, message?: string) => void;
  /**
   * Called before opening a shard that has no `cluster.json`. The callback can build the shard's data directory from
   * snapshots that an operator has copied there.
   */
  prepareDirectory?: (options: ServerOptions, log: Log) => Promise<void>;
}

/** The cluster to which a shard belongs. */
export interface ClusterIdentity {
  /** This node's HTTP port and the shard's cluster file. It is undefined on a node that cannot have peers. */
  cluster?: { port: number; known: ClusterFile | undefined };
  /** The cluster ID and key of shard 0, which new shards adopt. */
  clusterId?: string;
  key?: string;
}

/** Opens, starts and closes one shard. */
class ShardOpener {
  private readonly closers = new Closers();
  /** The shard's files. They are undefined until `open` has been called. */
  stores: Storage | undefined;
  private membership: Membership | undefined;
  private isSpaceShort = false;
  private firstLevel = (): number => 1;

  constructor(
    private readonly shardOptions: ShardOptions,
    private readonly core: Promise<WebAssembly.Module>,
  ) {}

  get clusterIdentity(): ClusterIdentity {
    return { clusterId: this.stores?.identity.clusterId, key: this.membership?.file.key };
  }

  /** Whether the shard's log has ever had an entry. It may be read only after `open`. */
  get hasEntries(): boolean {
    return this.stores!.log.lastIndex > 0;
  }

  /** Opens the shard's files. No shard starts before the files of all shards are open. */
  async open({ cluster, clusterId, key }: ClusterIdentity): Promise<void> {
    const { shard, options, log, onFatal } = this.shardOptions;
    this.isSpaceShort = await dropViewIfShort(options, shard === 0 ? log : undefined);
    if (cluster?.known === undefined) await this.shardOptions.prepareDirectory?.(options, log);
    const stores = await openStoresOfShard(options, { shard, clusterId }, log, onFatal, cluster?.known);
    this.stores = stores;
    this.closers.add({ close: () => closeStores(stores) });
    if (cluster === undefined) return;
    this.membership = this.closers.add(
      await openMembership(cluster.known, stores, options, cluster.port, log, onFatal, key),
    );
    if (shard > 0) this.membership.followsLevel = () => this.firstLevel();
  }

  /** Replays the log. Resolves when the shard accepts commands or, in a cluster, when it can connect to its peers. */
  async start(): Promise<Shard> {
    const { closers, membership } = this;
    const { options, log, onFatal } = this.shardOptions;
    const stores = this.stores!;
    const stopped = (cause: unknown): void => {
      if (!membership?.recovery.recover(cause)) onFatal(cause);
    };
    const opened = await startReplica(stores, await this.core, options, log, stopped, membership);
    let view: View | undefined;
    closers.add({ close: () => opened.stop().then(() => view?.stop()) });
    view = await openView(options, log, stores, opened, this.isSpaceShort);
    return closers.add(new Shard(stores, opened, view, membership, { options, log }));
  }

  /**
   * Makes this shard use the same engine level (the version of the state machine's behavior) as shard 0. The function
   * `level` returns the current level of shard 0.
   */
  follow(level: () => number): void {
    this.firstLevel = level;
  }

  /** Responds to pending commands, marks the log as cleanly closed, and closes everything that was opened. */
  close(): Promise<void> {
    return this.closers.close().catch((cause) => {
      if (!this.membership?.recovery.hasStopped) throw cause;
    });
  }
}
