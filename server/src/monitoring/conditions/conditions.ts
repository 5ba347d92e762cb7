// Evaluates the table of conditions, which is the one place that decides what is wrong. See row.ts for its rows.
import type { QueueActivity, Reads } from "@corvo/engine";
import type { Condition } from "@corvo/gen/corvo/v1/condition_pb.js";
import { namespaceIn, repeat } from "@corvo/protocol";
import { knownQueues, ownName } from "../../auth/names.js";
import type { Principal } from "../../auth/principal.js";
import { watchLeaders } from "../../cluster/election-log.js";
import { groupFacts, isReachable } from "../../cluster/group-facts.js";
import { settingDifferences } from "../../cluster/settings.js";
import type { WorkerRegistry } from "../../features/workers/worker-registry.js";
import { callerFrom } from "../../rpc/context.js";
import type { NodeDeps } from "../../shards/deps.js";
import { nodeRows } from "../../shards/node-status.js";
import type { Shard } from "../../shards/shard.js";
import type { Closable } from "../../util/closers.js";
import { timestamp } from "../../util/messages.js";
import { clusterRows, servingRows } from "./cluster.js";
import { erasureRow } from "./erasure.js";
import { isTemporary, namespaceRows, queueRows } from "./jobs.js";
import { Load, loadRows } from "./load.js";
import { bySeverity, evaluate, type Holding, type Jobs, type JobsRow, type Node, type ServerRow } from "./row.js";
import { setupRows } from "./setup.js";
import { storageRows } from "./storage.js";
import { Tracker } from "./tracker.js";

export const serverRows = [...servingRows, ...storageRows, erasureRow, ...clusterRows, ...loadRows, ...setupRows];

const checkIntervalMs = 1000;
/** A server can have 100,000 queues, so each check examines this many, and the next one continues from there. */
const queuesPerCheck = 500;
/** The time between the end of one pass over a shard's queues and the start of the next. */
const passIntervalMs = 5000;
const errorGroupsSearched = 1000;

/** One shard, with the workers that its leader knows. */
interface ShardDeps {
  readonly shard: Shard;
  readonly workers: WorkerRegistry;
}

export class Conditions {
  /** The conditions of the jobs in the shards that this node leads, as of the last pass over their queues. */
  private readonly ofShards: Holding[][] = [];
  private readonly tracker: Tracker;
  private readonly load: Load;

  constructor(
    private readonly node: NodeDeps,
    private readonly keys: Node["keys"],
  ) {
    this.tracker = new Tracker(node.log, node.clock);
    this.load = new Load(node.shards);
    node.reports.conditions = () => this.ofNode(({ about }) => about === "node").map(({ condition }) => condition);
  }

  /** Evaluates the wanted rows about the server, as this node sees it now, in the order of the table. */
  ofNode(isWanted: (row: ServerRow) => unknown = () => true): Holding<ServerRow>[] {
    const { node, load, keys } = this;
    const name = node.options.nodeId;
    const source: Node = {
      ...node,
      name,
      load,
      keys,
      groups: node.membership?.inAllShards.map(groupFacts) ?? [],
      nodes: () => nodeRows(node, ""),
      differences: () => settingDifferences(node),
    };
    const found = serverRows.filter(isWanted).flatMap((row) => evaluate(row, source, row.about === "node" ? name : ""));
    for (const { condition } of found)
      condition.since ??= timestamp(Math.round(node.clock.nowMs() - this.tracker.ageOf(condition)));
    return found;
  }

  /** Returns what is wrong with the cluster and with each node that responds, as far as a caller may see it. */
  ofCluster(who: Principal | undefined): Condition[] {
    const { membership, reports } = this.node;
    const others = membership?.nodes.all().filter(({ id }) => id !== membership.self.id && isReachable(membership, id));
    const all = [
      ...this.ofNode().map(({ condition }) => condition),
      ...(others ?? []).flatMap(({ id }) => reports.conditionsOf(id)),
    ];
    // A node with a newer version can report a kind that this node does not know, and which may be private.
    const isPublic = ({ kind }: Condition) => serverRows.some((row) => row.kind === kind && !row.isPrivate);
    return (who === undefined || who.overAll ? all : all.filter(isPublic)).sort(bySeverity);
  }

  /** Returns the conditions that this node itself has found, including those of the jobs in the shards that it leads. */
  own(): Holding[] {
    return [...this.ofNode(), ...this.ofShards.flat()];
  }

  /**
   * Evaluates the wanted rows for the jobs that a caller sees in one shard. It yields once for each queue, so that the
   * caller can pause.
   */
  *ofJobs(
    shard: Shard,
    who: Principal | undefined,
    queues: Iterable<QueueActivity>,
    isWanted: (row: Pick<JobsRow, "needs">) => boolean = () => true,
  ): Generator<Holding[]> {
    const { shards, namespaces, clock, options } = this.node;
    // No worker can fetch from a server that only shows an earlier moment.
    if (options.inspect) return;
    const { engine } = shard.replica;
    const nowMs = (options.virtualClock ?? clock).nowMs();
    const groups = engine
      .errorGroups(errorGroupsSearched, knownQueues(who))
      .filter(({ lastMs, state }) => lastMs >= nowMs - 3_600_000 && state !== "resolved" && state !== "muted");
    const errors = new Map<string, ReturnType<Reads["errorGroups"]>>();
    for (const group of groups) {
      const queue = ownName(who, group.queue);
      errors.set(queue, [...(errors.get(queue) ?? []), group]);
    }
    const seen = who === undefined || who.seesAll ? namespaces.byShard()[shard.number] : [who.namespace];
    const jobs: Jobs = { shard, shards, nowMs, errors, namespaces: seen, reads: engine.reads(callerFrom(who)) };
    yield namespaceRows.filter(isWanted).flatMap((row) => evaluate(row, jobs));
    const rows = queueRows.filter(isWanted);
    for (const queue of queues) {
      const source = { ...jobs, queue };
      // Nobody can work in a deleted namespace, so only an admin who has selected it hears of its queues.
      const isIgnored = isTemporary(queue.name) || engine.isNamespaceStopped(namespaceIn(queue.name));
      yield isIgnored ? [] : rows.flatMap((row) => evaluate(row, source, queue.name));
    }
  }

  /** Checks for conditions now and then once a second, and logs them. */
  watch(shards: readonly ShardDeps[]): Closable {
    const { clock, log, membership } = this.node;
    const logLeaderChanges = watchLeaders(() => membership?.inAllShards.map(groupFacts) ?? [], log);
    const passes = shards.map((shard) => this.passes(shard));
    const check = (): void => {
      logLeaderChanges();
      this.load.sample(clock.monotonicMs());
      for (const pass of passes) pass.next();
      this.tracker.update(this.own());
    };
    check();
    return { close: repeat(clock, checkIntervalMs, check) };
  }

  /** Goes over a shard's queues again and again, in steps. Only the leader does so, because only it sees the fetches. */
  private *passes({ shard, workers }: ShardDeps): Generator<void> {
    const { clock } = this.node;
    const { replica } = shard;
    for (;;) {
      const found: Holding[] = [];
      const queues = replica.engine.queueActivity(clock.nowMs(), (name) => replica.waiters.has(name), workers.slotsOf);
      let seen = 0;
      for (const more of replica.serving ? this.ofJobs(shard, undefined, queues) : []) {
        found.push(...more);
        if (++seen % queuesPerCheck === 0) yield;
      }
      this.ofShards[shard.number] = replica.serving ? found : [];
      const nextMs = clock.monotonicMs() + passIntervalMs;
      while (clock.monotonicMs() < nextMs) yield;
    }
  }
}
