// Decides whether this node is healthy and ready for clients, for `/healthz`, `/readyz` and the node's status.

import type { Replica } from "@corvo/replica";
import { groupFacts } from "../cluster/group-facts.js";
import type { NodeDeps } from "../shards/deps.js";
import { freeBytesOf } from "../util/free-space.js";

/** The parts of a node that its health depends on. */
export interface HealthDeps extends Pick<NodeDeps, "membership" | "options"> {
  readonly replica: Replica;
}

/**
 * The overall state of a node. A `read_only` node rejects new jobs but serves everything else, and a `frozen` one
 * rejects all writes. A `copying` node is receiving the leader's data. A `degraded` node works, but another node is
 * unreachable or a shard has no leader.
 */
export type NodeStatus = "starting" | "no_leader" | "copying" | "frozen" | "read_only" | "degraded" | "healthy";

export function nodeStatus({ replica, membership }: Pick<HealthDeps, "replica" | "membership">): NodeStatus {
  const groups = membership?.inAllShards.map(groupFacts) ?? [];
  if (groups.some(({ receivesCopy }) => receivesCopy)) return "copying";
  if (replica.frozen) return "frozen";
  if (!replica.serving && !membership?.hasPeers) return "starting";
  if (!replica.serving && membership?.leader === undefined) return "no_leader";
  if (replica.rejectsNewWork()) return "read_only";
  const isWhole = groups.every(
    (one) => !(one.hasPeers && one.leader === undefined) && one.nodes.every(({ isReachable }) => isReachable),
  );
  return isWhole ? "healthy" : "degraded";
}

const addingSamples = "the server is adding sample data";

/** Returns why clients should not use this node, or undefined if it is ready. */
export function whyNotReady(deps: HealthDeps): string | undefined {
  if (deps.replica.frozen && !deps.options.inspect) return deps.replica.frozen.message;
  if (deps.options.logClock?.isInPast) return addingSamples;
  switch (nodeStatus(deps)) {
    case "starting":
      return "the server is starting or stopping";
    case "no_leader":
      return "the cluster has no leader";
    case "copying":
      return noRoom(deps) ?? "the node is copying its data from the leader";
  }
  if (deps.membership?.isForming) return "the cluster is waiting for the number of nodes set by --expect";
  if (deps.membership?.inAllShards.some((one) => one.isBehind)) return "the node is behind the leader";
  return undefined;
}

/** Returns the reason if this node lacks the disk space for a copy of the leader's data. */
const noRoom = ({ membership }: Pick<HealthDeps, "membership">): string | undefined =>
  membership?.inAllShards.map((one) => one.copies?.noRoom).find((why) => why !== undefined);

/**
 * Returns the body of `/healthz`, whose HTTP status is always 200. `status` is `ok` only while storage accepts writes.
 * `disk_full` is an early warning: the current log segment has room, but there is no space for the next one.
 */
export async function health(deps: HealthDeps): Promise<Record<string, unknown>> {
  const { replica } = deps;
  const { dataDir, logSegmentBytes } = deps.options;
  const leader = replica.serving;
  const node = nodeStatus(deps);
  const report = (status: string, reason?: string): Record<string, unknown> => ({
    status,
    raft_state: leader ? "Leader" : "Follower",
    leader,
    reason,
    other_cluster_id: deps.membership?.otherClusters[0]?.clusterId,
  });
  if (deps.options.logClock?.isInPast) return report("starting", addingSamples);
  if (node !== "healthy" && node !== "degraded") return report(node, noRoom(deps) ?? replica.rejectsNewWork()?.message);
  try {
    const freeBytes = await freeBytesOf(dataDir);
    if (freeBytes >= logSegmentBytes) return report("ok");
    return report(
      "disk_full",
      `only ${Math.floor(freeBytes / 1048576)} MiB are free in the data directory, which is less than one log segment`,
    );
  } catch (cause) {
    return report("disk_failed", (cause as Error).message);
  }
}
