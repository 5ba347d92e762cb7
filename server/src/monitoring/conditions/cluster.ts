// The conditions of a node's part in its cluster. Every shard has its own Raft group, but a fault nearly always affects
// all shards, so each problem is reported once.
import { ConditionKind as Kind } from "@corvo/gen/corvo/v1/condition_pb.js";
import { damagedNode, divergedNode } from "../../cluster/damage.js";
import type { GroupFacts, NodeInGroup } from "../../cluster/group-facts.js";
import { error, type Found, type Node, notice, type ServerRow, warning } from "./row.js";

/** An ordinary election or reconnection can take this long. */
const briefMs = 3000;
const catchUpMs = 15_000;
/** When a cluster starts or a node joins, the other nodes have this long to start. */
const startMs = 30_000;
/** A node that was shut down cleanly has this long to restart. */
const restartMs = 60_000;
/** Synchronized clocks differ by much less than this. */
const clockOffsetMsMax = 1000;

const isCopying = ({ groups }: Node): boolean => groups.some(({ receivesCopy }) => receivesCopy);

const whyNoRoom = ({ membership }: Node): string | undefined =>
  membership?.inAllShards.map(({ copies }) => copies?.noRoom).find((why) => why !== undefined);

const lacksLeader = ({ hasPeers, leader, receivesCopy }: GroupFacts): boolean =>
  hasPeers && leader === undefined && !receivesCopy;

/** Returns the nodes for which something is true in any shard. */
function nodesWhere({ groups }: Node, holds: (node: NodeInGroup) => boolean): NodeInGroup[] {
  return [...new Map(groups.flatMap(({ nodes }) => nodes.filter(holds)).map((node) => [node.name, node])).values()];
}

function withoutLeader(problem: string, { nodes }: GroupFacts): Found {
  const voters = nodes.filter(({ voter }) => voter);
  const silent = voters.filter(({ isReachable }) => !isReachable);
  return {
    message: `${problem}; it reaches ${voters.length - silent.length} of ${voters.length} voters`,
    remedy:
      silent.length > 0 && 2 * silent.length >= voters.length
        ? `there is no majority, so bring back ${silent.map(({ name }) => name).join(" or ")}, or repair the network between the nodes`
        : "an election takes a few seconds; if no leader appears, check the logs and disks of all nodes",
    logAfterMs: silent.some(({ wasSeen }) => !wasSeen) ? startMs : briefMs,
  };
}

/** The rows that keep a node from serving. If several of them hold, the first one gives the node's status. */
export const servingRows: readonly ServerRow[] = [
  {
    kind: Kind.NO_ROOM_FOR_COPY,
    severity: error,
    about: "node",
    area: "disk",
    status: "copying",
    isUnready: true,
    find(node) {
      const why = isCopying(node) && whyNoRoom(node);
      return why ? { message: `on node ${node.name}, ${why}` } : undefined;
    },
    remedy: "free some disk space, or enlarge the disk",
    runbook: "docs/operations/troubleshooting.md#a-node-is-damaged",
  },
  {
    kind: Kind.COPYING,
    severity: notice,
    about: "node",
    area: "node",
    status: "copying",
    isUnready: true,
    find: (node) =>
      isCopying(node) && !whyNoRoom(node) && { message: `node ${node.name} is copying the leader's data` },
    logAfterMs: catchUpMs,
  },
  {
    kind: Kind.INSPECTING,
    severity: notice,
    about: "node",
    area: "cluster",
    status: "frozen",
    find: ({ options }) =>
      options.inspect && { message: "this server is read-only, because it was started with --inspect" },
    remedy: "send writes to the live server",
  },
  {
    kind: Kind.STOPPED_SERVING,
    severity: error,
    about: "node",
    area: "cluster",
    status: "frozen",
    isUnready: true,
    find: ({ name, options, shards: [{ replica }] }) =>
      !options.inspect && replica.frozen && { message: `node ${name} rejects all writes: ${replica.frozen.message}` },
    remedy: "send writes to the live server, and run the command in this node's log",
  },
  {
    kind: Kind.STARTING,
    severity: notice,
    about: "node",
    area: "node",
    status: "starting",
    isUnready: true,
    find({ options, membership, shards: [{ replica }] }) {
      if (options.logClock?.isInPast) return { message: "the server is adding sample data" };
      const isStarting = !replica.serving && !replica.frozen && !membership?.hasPeers;
      return isStarting && { message: "the server is starting or stopping" };
    },
    logAfterMs: startMs,
  },
  {
    kind: Kind.NO_LEADER,
    severity: error,
    about: "cluster",
    area: "cluster",
    status: "no_leader",
    isUnready: true,
    find: ({ name, groups: [first], shards: [{ replica }] }) =>
      first &&
      lacksLeader(first) &&
      !replica.serving &&
      withoutLeader(`node ${name} cannot reach a leader, so it is rejecting writes`, first),
    runbook: "docs/operations/troubleshooting.md#no-leader",
  },
  {
    kind: Kind.FORMING,
    severity: warning,
    about: "cluster",
    area: "cluster",
    isUnready: true,
    find: ({ membership }) =>
      membership?.isForming && { message: "the cluster is waiting for the number of nodes set by --expect" },
    remedy: "start the other nodes with --join",
    logAfterMs: startMs,
  },
  {
    kind: Kind.NODE_LAGGING,
    severity: warning,
    about: "node",
    area: "node",
    isUnready: true,
    find: (node) =>
      node.membership?.leader !== undefined &&
      node.membership.inAllShards.some(({ isBehind }) => isBehind) &&
      !isCopying(node) && { message: `node ${node.name} is lagging behind the leader` },
    remedy: "check its disk, CPU and network; corvo cluster status shows its lag",
    logAfterMs: catchUpMs,
  },
];

export const clusterRows: readonly ServerRow[] = [
  {
    kind: Kind.SHARD_WITHOUT_LEADER,
    severity: error,
    about: "cluster",
    area: "cluster",
    status: "degraded",
    find({ name, groups }) {
      const shards = groups.flatMap((group, shard) => (lacksLeader(group) ? shard : []));
      if (shards.length === 0 || shards[0] === 0) return undefined;
      const problem = `node ${name} cannot reach a leader for shard ${shards.join(", ")}, so it is rejecting writes to the namespaces there`;
      return withoutLeader(problem, groups[shards[0]]);
    },
    runbook: "docs/operations/troubleshooting.md#no-leader",
  },
  {
    kind: Kind.NODE_UNREACHABLE,
    severity: error,
    about: "cluster",
    area: "node",
    status: "degraded",
    find: (node) =>
      nodesWhere(node, ({ isReachable }) => !isReachable).map(({ name, hasStopped, wasSeen, voter }) => ({
        subject: name,
        message: `node ${name} is unreachable`,
        remedy: `start ${name}, or check its log and the network between the nodes`,
        logAfterMs: hasStopped ? restartMs : wasSeen && voter ? briefMs : startMs,
      })),
    runbook: "docs/operations/troubleshooting.md#a-node-is-down",
  },
  {
    ...damagedNode,
    severity: error,
    about: "cluster",
    area: "node",
    find: (node) =>
      nodesWhere(node, ({ rejoining }) => rejoining).map(({ name }) => ({
        subject: name,
        message: damagedNode.message(name),
      })),
  },
  // A diverged node never opens its data, so only its startup reports this condition.
  { ...divergedNode, severity: error, about: "node", area: "node", find: () => undefined },
  {
    kind: Kind.NODE_DRAINED,
    severity: warning,
    about: "cluster",
    area: "node",
    find: (node) =>
      nodesWhere(node, ({ name }) => node.membership!.isDrained(name)).map(({ name }) => ({
        subject: name,
        message: `node ${name} is drained, so it leaves the leadership to others`,
        remedy: `when its maintenance is over, run corvo cluster undrain ${name}`,
      })),
  },
  {
    kind: Kind.OTHER_CLUSTER,
    severity: error,
    about: "node",
    area: "cluster",
    isPrivate: true,
    find({ name, membership }) {
      const others = membership?.otherClusters.map(({ url, clusterId }) => `${url} (cluster ${clusterId})`) ?? [];
      const message = `a node that ${name} has in --join or --discover belongs to another cluster: ${others.join(", ")}`;
      return others.length > 0 && { message };
    },
    remedy: "stop the nodes of the wrong cluster, and move their data directories aside",
    runbook: "docs/operations/troubleshooting.md#a-node-belongs-to-another-cluster",
  },
  {
    // Log entries take their timestamps from the majority's clocks, so one wrong clock affects only local times.
    kind: Kind.WRONG_CLOCK,
    severity: warning,
    about: "node",
    area: "node",
    find({ name, membership }) {
      const offsetMs = Math.abs(membership?.clock.offsetMs ?? 0);
      const message = `the clock of node ${name} differs from the other nodes' clocks by ${(offsetMs / 1000).toFixed(1)} seconds`;
      return offsetMs > clockOffsetMsMax && { message };
    },
    remedy: "synchronize the clock with a time service such as chrony",
    logAfterMs: briefMs,
  },
];
