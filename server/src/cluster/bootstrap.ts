// Decides at startup how this node gets into a cluster. The node can continue in the cluster that it knows, rejoin it
// after corruption, join or discover a cluster, wait to be added, or bootstrap a new one.
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { resolve } from "node:path";
import { DataDirectoryError, type Storage } from "@corvo/storage";
import { isAnyHost, joinHostPort, parseBind } from "../config/cluster-options.js";
import type { ServerOptions } from "../config/options.js";
import { optionsOfShard } from "../config/shard-directories.js";
import type { Log } from "../util/log.js";
import { waitToBeAdded } from "./adopt.js";
import { type ClusterFile, isKeyReplaced, readClusterFile, writeClusterFile } from "./cluster-file.js";
import { damagedNode, damageIn, logDamage } from "./damage.js";
import { discover, findFormerCluster } from "./discover.js";
import { askNeighbors } from "./identity.js";
import { type CheckTarget, joinCluster } from "./join.js";
import { machineBootId } from "./log-end.js";
import { Membership } from "./membership.js";
import { defaultClientUrl, randomRaftId } from "./node-info.js";
import { rejoinCluster } from "./rejoin.js";
import type { StartState } from "./startup-responses.js";

const joining = "the node is joining its cluster";

/**
 * Reports whether this node is in a cluster or may become part of a cluster. A node for which this is false does not
 * listen for connections from other nodes.
 */
export async function mayHavePeers(options: ServerOptions): Promise<boolean> {
  if (options.cluster.peerPortGiven) return true;
  return (await clusterFiles(options)).length > 0;
}

/** Reports whether this node's data directory names other members of its cluster. */
async function knowsPeers(options: ServerOptions): Promise<boolean> {
  return (await clusterFiles(options)).some(({ others = [] }) => others.length > 0);
}

/**
 * Reports whether this node starts as a single node, which means that it knows no other nodes, will not join a cluster,
 * and will not wait for other nodes.
 */
export async function startsAlone(options: ServerOptions): Promise<boolean> {
  const { bootstraps, bootstrapsTogether, expect } = options.cluster;
  if (expect > 1 || (await knowsPeers(options))) return false;
  return bootstraps || bootstrapsTogether || (await clusterFiles(options)).length > 0;
}

async function clusterFiles(options: ServerOptions): Promise<ClusterFile[]> {
  const shards = Array.from({ length: options.shards }, (_, shard) => optionsOfShard(options, shard).dataDir);
  return (await Promise.all(shards.map(readClusterFile))).filter((file) => file !== undefined);
}

/**
 * Returns the content of this node's `cluster.json`, or undefined if the node runs alone or must bootstrap a new
 * cluster. A node with an empty data directory first joins the cluster given by `--join` or `--discover`. If the node
 * has lost its data and its former peers are still trying to connect to it, it joins their cluster. `damaged` is true
 * if the previous attempt to start found corrupt data.
 */
export async function findCluster(
  options: ServerOptions,
  port: number,
  log: Log,
  signal: AbortSignal,
  startup: StartState,
  damaged = false,
  checkTarget?: CheckTarget,
): Promise<ClusterFile | undefined> {
  const { dataDir, cluster } = options;
  const known = await readClusterFile(dataDir);
  if (mustRejoin(known, damaged)) {
    startup.fault = damagedNode;
    startup.reason = damagedNode.message(options.nodeId);
    return await rejoinCluster(
      { ...withCurrentPeerAddress(known, options), rejoin: known.rejoin },
      options,
      port,
      log,
      signal,
    );
  }
  if (known?.hasData && !existsSync(resolve(dataDir, "identity")))
    throw new DataDirectoryError(
      "identity",
      "the file is missing, although this node had data before; run corvo verify --repair to try to restore the file",
    );
  if (known !== undefined) return known;
  // A node that has data but no cluster file has been running alone until now, or has just been restored.
  if (existsSync(resolve(dataDir, "identity"))) return undefined;
  if (!startup.isAlone) startup.reason = joining;
  const found = await joinOrBootstrap(options, port, log, signal, startup, checkTarget);
  if (found === undefined) return undefined;
  const joined = { ...found, peerBind: joinHostPort(cluster.peerBind) };
  startup.reason = "the node is joining its cluster and copying the data from the leader";
  await setSnapshotsAside(dataDir, log);
  await writeClusterFile(dataDir, joined);
  log.info("joined the cluster", { cluster_id: joined.clusterId, addr: joined.peerAddress });
  return joined;
}

/**
 * Reports whether this node must replace its data with a copy from the leader. `damaged` is true if the previous
 * attempt to start found corrupt data.
 */
export const mustRejoin = (
  known: ClusterFile | undefined,
  damaged: boolean,
): known is ClusterFile & Required<Pick<ClusterFile, "rejoin">> =>
  known?.rejoin !== undefined && (known.rejoin.hidden || damaged);

/**
 * Call this when the node has failed to start. If `cause` is data corruption and the cluster has other nodes to copy
 * the data from, this records in the cluster file that the node must rejoin, and returns true. The caller must then
 * start the node again.
 */
export async function prepareRejoin(cause: unknown, { dataDir }: ServerOptions, log: Log): Promise<boolean> {
  const reason = damageIn(cause);
  if (reason === undefined) return false;
  const known = await readClusterFile(dataDir);
  if (known === undefined || (known.others ?? []).length === 0) return false;
  logDamage(reason, log);
  const rejoin = { member: randomRaftId(), hidden: false, ...known.rejoin, reason };
  await writeClusterFile(dataDir, { ...known, rejoin });
  return true;
}

/**
 * Moves any snapshots that an operator has copied into the data directory to `before-join`. A joining node gets its
 * data from the leader, and the copied snapshots would conflict with that data.
 */
async function setSnapshotsAside(dataDir: string, log: Log): Promise<void> {
  const [from, to] = [resolve(dataDir, "snapshots"), resolve(dataDir, "before-join")];
  if (!existsSync(from)) return;
  await rm(to, { recursive: true, force: true });
  await rename(from, to);
  log.info("ignoring the copied snapshots because this node gets its data from the leader", { moved_to: to });
}

/** Joins a cluster in the way that the flags ask for. Returns undefined if this node must bootstrap the cluster. */
async function joinOrBootstrap(
  options: ServerOptions,
  port: number,
  log: Log,
  signal: AbortSignal,
  startup: StartState,
  checkTarget?: CheckTarget,
): Promise<ClusterFile | undefined> {
  const joinAt = (nodes: readonly string[]): Promise<ClusterFile> => {
    startup.isAlone = false;
    startup.reason = joining;
    return joinCluster(options, nodes, port, log, signal, checkTarget);
  };
  const { bootstraps, join, bootstrapsTogether, expect } = options.cluster;
  if (bootstraps) {
    const formerNodeUrl = await findFormerCluster(options, signal);
    if (formerNodeUrl === undefined) return undefined;
    log.warn("this node has lost its data; rejoining its former cluster instead of bootstrapping a new one", {
      member: formerNodeUrl,
    });
    return await joinAt([formerNodeUrl]);
  }
  if (!bootstrapsTogether) return await (join.length > 0 ? joinAt(join) : waitToBeAdded(options, port, log, signal));
  const ask = async () => Promise.all(await askNeighbors(options, port, signal));
  startup.isWaiting = true;
  const nodes = await discover({ name: options.nodeId, expect, ask, clock: options.clock }, log, signal);
  startup.isWaiting = false;
  return nodes.length === 0 ? undefined : await joinAt(nodes);
}

/**
 * Creates the `Membership` for one shard. If the shard has no cluster file yet (`known` is undefined), this bootstraps
 * a new cluster with this node as its only node.
 */
export async function openMembership(
  known: ClusterFile | undefined,
  stores: Storage,
  options: ServerOptions,
  port: number,
  log: Log,
  onFatal: (cause: Error | string, message?: string) => void,
  /** The cluster key, if another shard of this node has already generated it. */
  key?: string,
): Promise<Membership> {
  const file =
    known === undefined ? bootstrapFile(stores.identity, options, key) : withCurrentPeerAddress(known, options);
  const opened = { ...file, hasData: true, unsynced: options.durable ? undefined : machineBootId() };
  if (!file.others?.length && isKeyReplaced(options.cluster.keys, file)) opened.key = "";
  if (!file.hasData || file.unsynced !== opened.unsynced || file.key !== opened.key)
    await writeClusterFile(options.dataDir, opened);
  if (known === undefined && stores.identity.shard === 0) {
    log.info("bootstrapping a new cluster", {
      cluster_id: file.clusterId,
      hint: "this is expected for the first node, and after a recovery or a restore. To join an existing cluster instead, move the data directory aside, and start with --bootstrap=false and --join URL",
    });
  }
  const { peerAddress, clientUrl } = options.cluster;
  return new Membership(
    opened,
    options,
    stores,
    log,
    onFatal,
    clientUrl || defaultClientUrl(options, peerAddress || file.peerAddress, port),
  );
}

/** Returns the cluster file with its peer address updated, if `--raft-bind` has changed since the last start. */
function withCurrentPeerAddress(file: ClusterFile, { cluster: { peerBind } }: ServerOptions): ClusterFile {
  if (file.peerBind === undefined || file.peerBind === joinHostPort(peerBind)) return file;
  const host = isAnyHost(peerBind.host) ? parseBind(file.peerAddress).host : peerBind.host;
  return { ...file, peerAddress: joinHostPort({ host, port: peerBind.port }), peerBind: joinHostPort(peerBind) };
}

function bootstrapFile(
  { clusterId, nodeId }: Storage["identity"],
  { cluster }: ServerOptions,
  key = randomBytes(32).toString("hex"),
): ClusterFile {
  const { host, port } = cluster.peerBind;
  return {
    peerBind: joinHostPort(cluster.peerBind),
    clusterId,
    member: nodeId,
    founders: [nodeId],
    key: cluster.keys.length > 0 ? "" : key,
    peerAddress: joinHostPort({ host: isAnyHost(host) ? "127.0.0.1" : host, port }),
  };
}
