// Runs the steps of joining, starting and leaving a cluster for all shards of a node. Each shard has its own Raft
// group, but all groups have the same nodes under the same IDs.
import { existsSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { findCluster } from "../cluster/bootstrap.js";
import { type ClusterFile, readClusterFile, writeClusterFile } from "../cluster/cluster-file.js";
import { waitIfDiverged } from "../cluster/diverged.js";
import type { CheckTarget } from "../cluster/join.js";
import { type Membership, MustReopen } from "../cluster/membership.js";
import type { StartState } from "../cluster/startup-responses.js";
import type { ServerOptions } from "../config/options.js";
import { addressOfShard, inShard, optionsOfShard, settleShards } from "../config/shard-directories.js";
import type { Log } from "../util/log.js";
import { voteDuringRepair } from "./vote-during-repair.js";

type Found = readonly (ClusterFile | undefined)[];

/**
 * Returns the cluster file of each shard. If necessary, this node first joins or rejoins the cluster. A node sends its
 * join request only for shard 0, and the leader then adds it to all shards.
 */
export async function findClusters(
  options: ServerOptions,
  port: number,
  log: Log,
  signal: AbortSignal,
  startup: StartState,
  damaged: boolean,
  checkTarget?: CheckTarget,
): Promise<Found> {
  await settleShards(options);
  await waitIfDiverged(options, log, signal, startup);
  const found: (ClusterFile | undefined)[] = [];
  for (let shard = 0; shard < options.shards; shard++) {
    const own = optionsOfShard(options, shard);
    await mkdir(own.dataDir, { recursive: true });
    await deriveClusterFile(options, shard);
    const bootstraps = shard > 0 && found[0] === undefined;
    const finding = bootstraps
      ? readClusterFile(own.dataDir)
      : findCluster(own, port, log, signal, startup, damaged, checkTarget);
    found.push(await inShard(shard, voteDuringRepair(finding, { options, shard, port, log, damaged })));
  }
  return found;
}

/**
 * Creates a missing `cluster.json` for a shard that has no data, by copying another shard's file and adjusting the
 * ports. The file is missing after this node has joined a cluster, because joining writes it only for shard 0. It is
 * also missing if the shard has lost its data.
 */
async function deriveClusterFile(options: ServerOptions, shard: number): Promise<void> {
  const dirOf = (one: number): string => optionsOfShard(options, one).dataDir;
  if (existsSync(join(dirOf(shard), "identity")) || (await readClusterFile(dirOf(shard))) !== undefined) return;
  for (let other = 0; other < options.shards; other++) {
    const known = await readClusterFile(dirOf(other));
    if (known === undefined) continue;
    const { clusterId, member, founders, key, hasData } = known;
    const here = (address: string): string => addressOfShard(address, shard - other);
    const places = {
      peerAddress: here(known.peerAddress),
      peerBind: known.peerBind && here(known.peerBind),
      others: known.others?.map(here),
    };
    return await writeClusterFile(dirOf(shard), { clusterId, member, founders, key, hasData, ...places });
  }
}

/** Transfers the leadership of this node's shards to other nodes. Call it before this node stops. */
export async function leaveAll(memberships: readonly Membership[], log: Log): Promise<void> {
  const led = memberships.filter(({ hasPeers, leads }) => hasPeers && leads);
  if (led.length === 0) return;
  const leaders = await Promise.all(led.map((one) => one.leave()));
  if (leaders.includes(undefined))
    log.info(
      "stopping before another node has taken over as leader; the remaining nodes will elect a leader if they form a majority",
    );
  else log.info("transferred leadership to another node", { leader: [...new Set(leaders)].join(",") });
}

/** Resolves when all shards are ready for clients. Rejects with MustReopen if this node must start again first. */
export async function whenReady(memberships: readonly Membership[]): Promise<void> {
  const reopened = whenMustReopen(memberships).then(() => {
    throw new MustReopen();
  });
  await Promise.race([Promise.all(memberships.map((one) => one.whenReady())), reopened]);
}

/**
 * Resolves when this node must restart, because a shard has received a snapshot or has to rejoin the cluster. If other
 * shards are still receiving snapshots at that point, it waits for them to finish.
 */
export async function whenMustReopen(memberships: readonly Membership[]): Promise<void> {
  if (memberships.length === 0) return new Promise(() => {});
  const ended = new Set<Membership>();
  await Promise.race(memberships.map((one) => one.mustReopen.then(() => ended.add(one))));
  const busy = memberships.filter((one) => !ended.has(one) && one.copies?.receiving);
  await Promise.all(busy.map((one) => one.mustReopen));
}
