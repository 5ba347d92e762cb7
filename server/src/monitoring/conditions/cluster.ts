// Detects cluster problems, as this node sees them, so that they can be logged. Every shard has its own Raft group, but
// a fault nearly always affects all shards. Each problem is therefore reported once, instead of once per shard. The log
// line lists the affected shards only if some shards are unaffected.
import type { GroupFacts, NodeInGroup } from "../../cluster/group-facts.js";
import type { Neighbor } from "../../cluster/identity.js";
import type { SettingDifference } from "../../cluster/settings.js";
import type { Log } from "../../util/log.js";
import type { Condition } from "./condition-log.js";

/** Returns the current status of each shard's Raft group, such as its leader and which nodes are reachable. */
type Groups = () => readonly GroupFacts[];

/** Outages shorter than this are not logged, because an ordinary election or reconnection can take that long. */
const briefOutageMs = 3000;
/**
 * When a cluster starts or a node joins, other nodes have this long to start before they are reported as unreachable.
 */
const startMs = 30_000;
/** A node that was shut down cleanly has this long to restart before it is reported as unreachable. */
const restartMs = 60_000;
const catchUpMs = 15_000;
/**
 * A warning is logged if this node's clock differs from the other nodes' clocks by more than this. Synchronized clocks
 * differ by much less.
 */
const clockOffsetMsMax = 1000;

const shardsWhere = (groups: readonly GroupFacts[], holds: (group: GroupFacts) => boolean): number[] =>
  groups.flatMap((group, shard) => (holds(group) ? shard : []));

const unlessAll = (shards: readonly number[], groups: readonly GroupFacts[]) =>
  shards.length < groups.length && { shards: shards.join(",") };

export function* noLeader(read: Groups): Generator<Condition> {
  const groups = read();
  const shards = shardsWhere(groups, (one) => one.hasPeers && one.leader === undefined && !one.receivesCopy);
  if (shards.length === 0) return;
  const voters = groups[shards[0]].nodes.filter(({ voter }) => voter);
  const silent = voters.filter(({ isReachable }) => !isReachable);
  const hasMajority = 2 * silent.length < voters.length;
  yield {
    starts: "this node cannot reach a leader, so it is rejecting writes",
    ends: "this node can reach a leader again",
    level: "error",
    facts: {
      ...unlessAll(shards, groups),
      reachable_voters: `${voters.length - silent.length}/${voters.length}`,
      ...(silent.length > 0 && { unreachable: silent.map(({ name }) => name).join(",") }),
      hint: hasMajority
        ? "a majority of the nodes is reachable but has not elected a leader; check the logs and disks of the other nodes"
        : "no majority of the nodes is reachable; start the unreachable nodes, or repair the network between the nodes",
      runbook: "docs/operations/troubleshooting.md#no-leader",
    },
    endFacts: () => ({ leader: read()[shards[0]].leader }),
    delayMs: silent.some(({ wasSeen }) => !wasSeen) ? startMs : briefOutageMs,
  };
}

/** Finds the nodes that are unreachable, lag, or are being repaired. `self` is the name of this node. */
export function* nodes(read: Groups, self: string): Generator<Condition> {
  const groups = read();
  for (const node of new Set(groups.flatMap(({ nodes }) => nodes.map(({ name }) => name)))) {
    const inGroup = ({ nodes }: GroupFacts) => nodes.filter(({ name }) => name === node);
    const where = (holds: (node: NodeInGroup, group: GroupFacts) => boolean) =>
      shardsWhere(groups, (group) => inGroup(group).some((node) => holds(node, group)));
    const whyResolved = () =>
      read().flatMap(inGroup).length > 0 ? undefined : "the node was removed from the cluster";
    const subject = { node };

    const unreachable = where(({ isReachable }) => !isReachable);
    if (unreachable.length > 0) {
      const [{ hasStopped, wasSeen, voter }] = inGroup(groups[unreachable[0]]);
      yield {
        starts: "a node is unreachable",
        ends: "a node is reachable again",
        ...{ level: "warn", subject, whyUnknown: whyResolved },
        facts: {
          ...unlessAll(unreachable, groups),
          hint: `start ${node}, or check its log and the network between the nodes`,
          runbook: "docs/operations/troubleshooting.md#a-node-is-down",
        },
        delayMs: hasStopped ? restartMs : wasSeen && voter ? briefOutageMs : startMs,
      };
    }

    const behind = where((one, { leader }) => one.voter && one.isReachable && one.isBehind && leader !== undefined);
    if (behind.length > 0)
      yield {
        starts: "a node is lagging behind the leader",
        ends: "a node has caught up with the leader",
        ...{ level: "warn", subject, delayMs: catchUpMs },
        facts: {
          ...unlessAll(behind, groups),
          hint: `check the disk, CPU and network of ${node}; corvo cluster status shows its lag`,
        },
        whyUnknown() {
          const now = read();
          if (now.flatMap(inGroup).some(({ isReachable }) => !isReachable)) return "the node is unreachable";
          return now.some(({ leader }) => leader === undefined) ? "there is no leader" : whyResolved();
        },
      };

    // Only other nodes are reported as being repaired. If this node is damaged, it restarts during its repair and logs
    // that repair elsewhere.
    const rejoining = node === self ? [] : where(({ rejoining }) => rejoining);
    if (rejoining.length > 0)
      yield {
        starts: "a node has damaged or lost data, and will not vote until it has copied the leader's data",
        ends: "a node has been repaired and is voting again",
        ...{ level: "warn", subject, whyUnknown: whyResolved },
        facts: { ...unlessAll(rejoining, groups), runbook: "docs/operations/troubleshooting.md#a-node-is-damaged" },
      };
  }
}

export function* otherClusters(nodes: readonly Neighbor[]): Generator<Condition> {
  for (const { url, clusterId } of nodes)
    yield {
      starts: "a node in --join or --discover belongs to another cluster",
      ends: "a node of another cluster no longer responds",
      level: "error",
      subject: { url },
      facts: { cluster_id: clusterId, runbook: "docs/operations/troubleshooting.md#a-node-belongs-to-another-cluster" },
    };
}

export function* differentSettings(differences: readonly SettingDifference[]): Generator<Condition> {
  for (const { flag, values, effective } of differences)
    yield {
      starts:
        new Set(Object.values(values)).size > 1
          ? "a flag differs between the nodes"
          : "a retention flag is missing, so its last value still applies",
      ends: "a flag is no longer missing or different on any node",
      level: "warn",
      subject: { flag },
      facts: {
        values: Object.entries(values)
          .map(([node, value]) => `${node}: ${value}`)
          .join(", "),
        ...(effective !== "" && { effective }),
        runbook: "docs/operations/troubleshooting.md#settings-differ-between-nodes",
      },
      delayMs: briefOutageMs,
    };
}

/**
 * Reports a problem if this node's clock differs from the other nodes' clocks. Raft log entries take their timestamps
 * from the majority's clocks, so one wrong clock affects only local times, such as those in this node's log messages.
 */
export function* wrongClock(offsetMs: number): Generator<Condition> {
  if (Math.abs(offsetMs) > clockOffsetMsMax)
    yield {
      starts: "this node's clock differs from the clocks of the other nodes",
      ends: "this node's clock agrees with the other nodes again",
      level: "warn",
      facts: { seconds: offsetMs / 1000, hint: "synchronize the clock with a time service such as chrony" },
      delayMs: briefOutageMs,
    };
}

/**
 * Returns a function that logs any leader changes since its previous call. Shards that have the same old and new leader
 * are reported in one line.
 */
export function watchLeaders(read: Groups, log: Log): () => void {
  const known = read().map(({ leader }) => leader);
  return () => {
    const groups = read();
    const moves = new Map<string, { leader: string; previous?: string; shards: number[] }>();
    for (const [shard, { leader }] of groups.entries()) {
      const previous = known[shard];
      if (leader === undefined || leader === previous) continue;
      const key = `${previous} ${leader}`;
      moves.set(key, { leader, ...(previous && { previous }), shards: [...(moves.get(key)?.shards ?? []), shard] });
      known[shard] = leader;
    }
    for (const { shards, ...names } of moves.values())
      log.info("a new leader was elected", { ...names, ...unlessAll(shards, groups) });
  };
}
