// Registers the metrics of the cluster, its nodes and its shards.

import { Counter, Gauge, type Registry } from "prom-client";
import { followerLags, isReachable } from "../../cluster/group-facts.js";
import type { Membership } from "../../cluster/membership.js";
import { nodeRows } from "../../shards/node-status.js";
import { sumOver } from "../../shards/shard.js";
import type { MetricsDeps } from "./metrics.js";

const namespacesPerShardMax = 500;

/** Registers the metrics of the cluster as this node sees it. Their values are read when they are scraped. */
export function clusterMetrics(registry: Registry, membership: Membership, deps: Parameters<typeof nodeRows>[0]): void {
  const gauge = (name: string, help: string, read: () => number): void => {
    const collect = function (this: Gauge): void {
      this.set(read());
    };
    void new Gauge({ name, help, registers: [registry], collect });
  };
  const counter = (name: string, help: string, read: () => number): void => {
    const collect = function (this: Counter): void {
      this.reset();
      this.inc(read());
    };
    void new Counter({ name, help, registers: [registry], collect });
  };
  const { elections, peers, clock } = membership;
  const rows = () => nodeRows(deps, "");
  const sumOf = (read: (ofShard: Membership) => number) => sumOver(membership.inAllShards, read);
  gauge(
    "corvo_cluster_voters",
    "Number of voting nodes in the cluster.",
    () => rows().filter(({ voter }) => voter).length,
  );
  gauge(
    "corvo_cluster_reachable",
    "Number of nodes that this node has heard from in the last 2 seconds, including itself.",
    () => rows().filter(({ reachable }) => reachable).length,
  );
  counter("corvo_cluster_elections_total", "Leader changes that this node has seen.", () => elections.count);
  gauge(
    "corvo_cluster_failover_seconds",
    "How long the cluster was without a leader during the last leader change, in seconds.",
    () => elections.lastGapMs / 1000,
  );
  gauge(
    "corvo_cluster_clock_offset_seconds",
    "Difference between this node's clock and the cluster's time, in seconds.",
    () => clock.offsetMs / 1000,
  );
  counter(
    "corvo_cluster_copies_total",
    "Snapshots that this node has sent to other nodes so that they could catch up.",
    () => sumOf(({ copies }) => copies?.sent ?? 0),
  );
  counter("corvo_cluster_repairs_total", "Times that this node rejoined the cluster to replace its damaged data.", () =>
    sumOf(({ file }) => file.rejoinedMs?.length ?? 0),
  );
  counter("corvo_peer_sent_bytes_total", "Bytes of Raft messages sent to other nodes.", () => peers.counters.sentBytes);
  counter(
    "corvo_peer_dropped_total",
    "Raft messages that were dropped because the receiving node was unreachable or too slow.",
    () => peers.counters.droppedFrames,
  );
  counter(
    "corvo_peer_refused_frames_total",
    "Connections to other nodes that were closed because of an invalid message.",
    () => peers.counters.badFrames,
  );
  void new Gauge({
    name: "corvo_peer_reachable",
    help: "1 if this node has heard from the other node in the last 2 seconds in every shard, otherwise 0.",
    labelNames: ["node"],
    registers: [registry],
    collect() {
      this.reset();
      for (const { id = "", self, reachable } of rows()) if (!self) this.set({ node: id }, Number(reachable));
    },
  });
  void new Gauge({
    name: "corvo_peer_rtt_seconds",
    help: "Round-trip time to another node, in seconds. Not reported while that node is unreachable.",
    labelNames: ["node"],
    registers: [registry],
    async collect() {
      const others = membership.nodes
        .all()
        .filter(({ id }) => isReachable(membership, id) && id !== membership.self.id);
      const times = await Promise.all(
        others.map(({ peerAddress }) => membership.http.ping(peerAddress).catch(() => undefined)),
      );
      this.reset();
      for (const [i, ms] of times.entries()) if (ms !== undefined) this.set({ node: others[i].name }, ms / 1000);
    },
  });
  void new Gauge({
    name: "corvo_peer_lag_entries",
    help: "Number of log entries by which a follower is behind. Only the leader reports this.",
    labelNames: ["node"],
    registers: [registry],
    collect() {
      this.reset();
      if (deps.shards.every((shard) => shard.facts().role !== "leader")) return;
      const lags = membership.inAllShards.map((one, shard) => followerLags(one, deps.shards[shard].raft));
      for (const { id = "", self } of rows())
        if (!self)
          this.set(
            { node: id },
            sumOver(lags, (ofShard) => ofShard.get(id) ?? 0),
          );
    },
  });
}

/** Registers the metrics of a server with several shards, whether or not it is part of a cluster. */
export function shardMetrics(registry: Registry, { shards, shardLoads, namespaces }: MetricsDeps): void {
  const gauge = (name: string, help: string, read: () => readonly number[]): void => {
    const collect = function (this: Gauge): void {
      for (const [shard, value] of read().entries()) this.set({ shard: String(shard) }, value);
    };
    void new Gauge({ name, help, labelNames: ["shard"], registers: [registry], collect });
  };
  gauge("corvo_shard_is_leader", "1 if this node is the shard's leader, otherwise 0.", () =>
    shards.map((shard) => Number(shard.facts().role === "leader")),
  );
  gauge(
    "corvo_shard_events_per_second",
    "Load on the shard in events per second, averaged over about 10 seconds.",
    shardLoads,
  );
  void new Gauge({
    name: "corvo_namespace_shard",
    help: `Always 1. The labels show which shard stores each namespace, for up to ${namespacesPerShardMax} namespaces per shard.`,
    labelNames: ["namespace", "shard"],
    registers: [registry],
    collect() {
      this.reset();
      for (const [shard, names] of namespaces.byShard().entries())
        for (const namespace of names.slice(0, namespacesPerShardMax)) this.set({ namespace, shard: String(shard) }, 1);
    },
  });
}
