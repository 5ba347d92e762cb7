// Compares this node's cluster with the clusters of the nodes in `--join` or `--discover`, at every start and then for
// as long as it runs. Any difference raises an alert. It also stops this node if all of the following are true:
//
// - This node is the only member of its cluster, so that one stray node cannot stop the nodes that have the data.
// - The other cluster accepts jobs, so that one old node that comes back cannot stop a restored cluster.
// - The other node has this node's `--cluster-key`, if there is one, so that a stranger at that address cannot stop it.
//
// A second leader of this node's own cluster stops it in the same way, because one of the two then runs on a copy.
import { sleepOrAbort } from "@corvo/protocol";
import { decodeIdentity, nodeDisk, readWholeFile } from "@corvo/storage";
import type { ServerOptions } from "../config/options.js";
import { directoryOfShard, shardsOf } from "../config/shard-directories.js";
import type { Closable } from "../util/closers.js";
import type { Log } from "../util/log.js";
import { detach } from "../util/uncaught.js";
import { readClusterFile } from "./cluster-file.js";
import { Conflict, jobsIn, moveAside, stopServing } from "./conflict.js";
import { askNeighbors, type Neighbor } from "./identity.js";
import type { Membership } from "./membership.js";

/** How long the only member of a cluster waits for responses before it opens its data. Later responses still count. */
const startMsMax = 250;
const aloneIntervalMs = 2000;
/** A member of a larger cluster asks less often, because the responses can only raise an alert. */
const intervalMs = 30_000;

const isOfAnother = (clusterId: string, node: Neighbor | undefined): node is Neighbor =>
  node !== undefined && node.clusterId !== "" && node.clusterId !== clusterId;

const canStop = ({ serves, isTrusted }: Neighbor): boolean => serves && isTrusted;

function conflictWith(other: Neighbor, clusterId: string, dataDir: string, jobs: number | undefined): Conflict {
  return new Conflict(
    `this node is the only member of cluster ${clusterId}, but the node at ${other.url}, which it was told to join, serves cluster ${other.clusterId}`,
    `if you are rehearsing a restore, replace the cluster flags with --inspect; or, to join cluster ${other.clusterId}, ${moveAside(dataDir, jobs)} while this node is stopped, and start it again with the same flags; or, to replace that cluster with this node's jobs, stop all of its nodes and restart this node`,
  );
}

/**
 * Throws a `Conflict` if the flags say that this node belongs to another cluster than its data directory does. It
 * writes nothing, and waits for no other node unless the directory belongs to a cluster of one.
 */
export async function assertOwnCluster(
  options: ServerOptions,
  port: number,
  countJobs: (dataDir: string) => Promise<number | undefined>,
  signal: AbortSignal,
): Promise<void> {
  const { dataDir, cluster, clock } = options;
  const own = cluster.bootstraps ? undefined : await clusterOf(dataDir);
  if (own === undefined || own.hasPeers) return;
  if (cluster.join.length === 0 && cluster.discover === undefined) {
    if (!own.isFounder) return;
    throw new Conflict(
      `--bootstrap=false tells this node to wait until a cluster adds it, but it has already created cluster ${own.clusterId}`,
      `to add this node to another cluster, ${moveAside(dataDir, await countJobs(dataDir))}, and start it again with the same flags; or, to keep its jobs, start it without --bootstrap=false`,
    );
  }
  const done = new AbortController();
  const asking = AbortSignal.any([signal, done.signal]);
  const found = askNeighbors(options, port, asking).then((responses) =>
    firstOf(responses, (node) => isOfAnother(own.clusterId, node) && canStop(node)),
  );
  const other = await Promise.race([found, sleepOrAbort(clock, startMsMax, asking)]).finally(() => done.abort());
  if (other) throw conflictWith(other, own.clusterId, dataDir, await countJobs(dataDir));
}

/** Resolves with the first value that matches, without waiting for the others, or with undefined if none matches. */
function firstOf<T>(values: readonly Promise<T>[], matches: (value: T) => boolean): Promise<T | undefined> {
  const matching = values.map(async (value) => (matches(await value) ? value : Promise.reject()));
  return Promise.any(matching).catch(() => undefined);
}

/** Describes the cluster of a data directory without opening it. Returns undefined if it names none. */
export async function clusterOf(dataDir: string) {
  const directory = (await shardsOf(dataDir)) === 1 ? dataDir : directoryOfShard(dataDir, 0);
  const file = await readClusterFile(directory);
  const hasPeers = Boolean(file?.others?.length);
  if (file !== undefined)
    return { clusterId: file.clusterId, isFounder: file.founders.includes(file.member), hasPeers };
  const bytes = await readWholeFile(nodeDisk(directory), "identity");
  const identity = bytes && decodeIdentity(bytes);
  // A damaged file is reported when the directory is opened.
  return typeof identity === "object" ? { clusterId: identity.clusterId, isFounder: true, hasPeers } : undefined;
}

function conflictWithCopy(other: Neighbor, dataDir: string, jobs: number): Conflict {
  return new Conflict(
    `this node is the only member of cluster ${other.clusterId}, but the node at ${other.url}, which it was told to join, leads that cluster too, so a data directory was rolled back or copied`,
    `to join that node, ${moveAside(dataDir, jobs)} while this node is stopped, and start it again with the same flags; or, to keep this node's jobs, stop the other node and restart this one`,
  );
}

interface WatchDeps {
  readonly options: ServerOptions;
  readonly log: Log;
  readonly shards: Parameters<typeof jobsIn>[0];
  readonly membership?: Membership;
}

/** Keeps asking the nodes in `--join` or `--discover`, and records those of other clusters in `otherClusters`. */
export function watchOtherClusters({ options, log, shards, membership }: WatchDeps, port: number): Closable {
  const stop = new AbortController();
  const watch = async (own: Membership): Promise<void> => {
    const { clusterId } = own.self;
    const bootId = Buffer.from(own.self.bootId).toString("hex");
    const isSecondLeader = (node: Neighbor | undefined): node is Neighbor =>
      node?.clusterId === clusterId && (node.leaderBootId ?? bootId) !== bootId && canStop(node);
    for (;;) {
      // A former leader may respond just before it is removed, which leaves this node alone.
      const hadPeers = own.hasPeers;
      const responses = await Promise.all(await askNeighbors(options, port, stop.signal));
      stop.signal.throwIfAborted();
      own.otherClusters = responses.filter((node) => isOfAnother(clusterId, node));
      const other = own.hasPeers ? undefined : own.otherClusters.find(canStop);
      if (other) stopServing(shards, conflictWith(other, clusterId, options.dataDir, jobsIn(shards)), log);
      const copy = hadPeers || own.hasPeers ? undefined : responses.find(isSecondLeader);
      if (copy) stopServing(shards, conflictWithCopy(copy, options.dataDir, jobsIn(shards)), log);
      await sleepOrAbort(options.clock, own.hasPeers ? intervalMs : aloneIntervalMs, stop.signal);
    }
  };
  if (membership !== undefined && (options.cluster.join.length > 0 || options.cluster.discover !== undefined))
    detach(
      "asking other nodes for their cluster",
      watch(membership).catch((cause) => {
        if (!stop.signal.aborted) throw cause;
      }),
    );
  return { close: () => stop.abort() };
}
