import { timestampDate } from "@bufbuild/protobuf/wkt";
import type { ClusterNode, GetClusterStatusResponse } from "@corvo/gen/corvo/v1/cluster_pb.js";

/** A cluster as the node that answers sees it. A single server is a cluster of one. */
export interface ClusterStatus {
  /**
   * `degraded`: everything works, but a node does not answer. `read_only`: new jobs are refused, because the disk or the memory for jobs is full.
   * `copying`: the node gets its data from the leader.
   */
  status: "healthy" | "degraded" | "read_only" | "no_leader" | "copying" | "starting";
  /** Name of the node that answers. */
  nodeId: string;
  /** Its role. */
  state: "Leader" | "Follower" | "Candidate" | "Shutdown";
  /** Name of the leader. Empty: none is known. */
  leaderId: string;
  /** Undefined: there is no leader. */
  leaderSince: Date | undefined;
  /** Rises with each election. */
  term: number;
  /** Last log index that is committed, and the last that this node has applied. With several shards: their sums. */
  commitIndex: number;
  appliedIndex: number;
  /** False with `--durable=false`: the server answers before data is on disk. */
  durable: boolean;
  /** 1 or more. */
  shards: number;
  /** Jobs in memory. */
  liveJobs: number;
  /** Memory of jobs and queues in bytes. */
  stateBytes: number;
  /** When the last complete backup was made. Undefined: none since the nodes started. */
  backupAt: Date | undefined;
  nodes: NodeInfo[];
}

/** A member of a cluster. */
export interface NodeInfo {
  id: string;
  /** `Rejoining`: its data were damaged or lost, and it gets them from the others. Empty: it does not answer. */
  role: "Leader" | "Follower" | "Candidate" | "Rejoining" | "";
  voter: boolean;
  /** The node that answers has heard it within the last 2 s. */
  reachable: boolean;
  /** Where clients reach it. Empty: not known yet. */
  url: string;
  /** Of its program. Empty: not known yet. */
  version: string;
  /** Log entries that it lacks. Only the leader knows; other nodes say 0. */
  lag: number;
  /** Free space of the disk with its data in bytes. 0: unknown. */
  diskFreeBytes: number;
}

export function clusterStatus(s: GetClusterStatusResponse): ClusterStatus {
  return {
    status: s.status as ClusterStatus["status"],
    nodeId: s.nodeId,
    state: s.state as ClusterStatus["state"],
    leaderId: s.leaderId,
    leaderSince: s.leaderSince && timestampDate(s.leaderSince),
    term: Number(s.term),
    commitIndex: Number(s.commitIndex),
    appliedIndex: Number(s.appliedIndex),
    durable: !s.raftNosync,
    shards: s.shards || 1,
    liveJobs: Number(s.liveJobs),
    stateBytes: Number(s.stateBytes),
    backupAt: s.backupAt && timestampDate(s.backupAt),
    nodes: s.nodes.map(nodeInfo),
  };
}

function nodeInfo({ id, role, voter, reachable, clientUrl, version, lag, diskFreeBytes }: ClusterNode): NodeInfo {
  return {
    ...{ id, voter, reachable, version },
    role: role as NodeInfo["role"],
    url: clientUrl,
    lag: Number(lag),
    diskFreeBytes: Number(diskFreeBytes),
  };
}
