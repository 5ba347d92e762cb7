// Exposes the Prometheus metrics that codeQ's dashboards and alerts expect.

import type { Reads } from "@corvo/engine";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { errorCause, errorCauseOfLevel1, namespaceIn } from "@corvo/protocol";
import { Turn } from "@corvo/transport";
import { Counter, Gauge, Registry } from "prom-client";
import { subscriptionIn, subscriptionPrefix, tenantPrefix } from "../features/subscriptions/store.js";
import { Distribution, register } from "../monitoring/metrics/distribution.js";
import type { LimitedOperation } from "./buckets.js";
import { countsOf, type QueueCounts } from "./queue-counts.js";
import { queueOf } from "./task.js";

/** The task types ("commands") for which codeQ always reports metrics, even if they have no tasks. */
const builtIn = ["GENERATE_MASTER", "GENERATE_CREATIVE"];
/**
 * The maximum number of distinct `command` labels. Further task types share the label `other`, because each label adds
 * about a dozen time series.
 */
const commandsMax = 1000;
const otherCommands = "other";
const secondsBuckets = [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 120, 300, 600, 1800, 3600];

/**
 * Counts the tasks of one task type. It uses plain numbers, because updating a prom-client counter for each task would
 * cost more than processing the task.
 */
class Tally {
  created = 0;
  claimed = 0;
  /** How many seconds tasks took from creation to finish, tracked separately for completed and failed tasks. */
  readonly ended = { COMPLETED: new Distribution(secondsBuckets), FAILED: new Distribution(secondsBuckets) };
}

/** Collects metrics under codeQ's names and labels. The counters cover what this node has served since it started. */
export class CodeqMetrics {
  private readonly registry = new Registry();
  /**
   * Maps each queue name to the value of its `command` label, which is the task type. Task types are case-insensitive,
   * so the label uses the first spelling seen.
   */
  private readonly commands = new Map(builtIn.map((command) => [queueOf(command), command]));
  /** The task counts for each value of the `command` label. */
  private readonly tallies = new Map<string, Tally>();
  /** Caches the counters of the most recent task type, because consecutive tasks usually have the same type. */
  private last: { command: string; tally: Tally } | undefined;
  private readonly created = this.counter("codeq_task_created_total", "Tasks created.", ["command"]);
  private readonly claimed = this.counter("codeq_task_claimed_total", "Tasks claimed by workers.", ["command"]);
  private readonly ended = this.counter("codeq_task_completed_total", "Tasks finished, by status.", [
    "command",
    "status",
  ]);
  private readonly expired = this.counter("codeq_lease_expired_total", "Task leases that expired.", ["command"]);
  private readonly deliveries = this.counter(
    "codeq_webhook_deliveries_total",
    "Deliveries of worker notifications and result callbacks.",
    ["kind", "command", "outcome"],
  );
  private readonly limited = this.counter("codeq_rate_limit_hits_total", "Requests rejected by a rate limit.", [
    "scope",
    "operation",
  ]);
  private readonly depth = this.gauge("codeq_queue_depth", "Number of tasks, by command and queue.", [
    "command",
    "queue",
  ]);
  private readonly dead = this.gauge("codeq_dlq_depth", "Number of tasks in the dead-letter queue.", ["command"]);
  private readonly subscriptions = this.gauge("codeq_subscriptions_active", "Subscriptions", ["command"]);

  /** The metrics text that is currently being rendered. Concurrent Prometheus scrapes share this promise. */
  private page: Promise<string> | undefined;

  /** `engines` provides read access to the state of each shard. */
  constructor(private readonly engines: readonly Reads[]) {
    const help = "Time from the creation of a task until it finished, in seconds.";
    register(this.registry, "codeq_task_processing_latency_seconds", help, () =>
      this.endings().map(({ labels, seconds }) => ({ labels, ...seconds.read() })),
    );
  }

  taskCreated(command: string): void {
    this.tallyOf(command).created++;
  }
  taskClaimed(command: string): void {
    this.tallyOf(command).claimed++;
  }
  taskEnded(command: string, status: "COMPLETED" | "FAILED", ms: number): void {
    this.tallyOf(command).ended[status].add(ms / 1000);
  }

  /** Counts a worker notification that was sent, or a result callback that was delivered or has failed for good. */
  countNotification(kind: "queue_ready" | "task_result", command: string, delivered: boolean): void {
    this.deliveries.inc({ kind, command: this.labelOf(command), outcome: delivered ? "success" : "failure" });
  }
  rateLimited(scope: string, operation: LimitedOperation): void {
    this.limited.inc({ scope, operation });
  }

  /** Renders all metrics in Prometheus's text format. The numbers for each task type are summed over all tenants. */
  text(): Promise<string> {
    this.page ??= this.read().finally(() => {
      this.page = undefined;
    });
    return this.page;
  }

  /**
   * Reads the current metric values and renders them. There can be 100,000 queues, so this method lets other work run
   * between queues.
   */
  private async read(): Promise<string> {
    const turn = new Turn();
    for (const series of [this.depth, this.dead, this.expired, this.subscriptions]) series.reset();
    this.readTallies();
    for (const command of builtIn) {
      this.addDepth(command, { ready: 0, delayed: 0, inProgress: 0, dlq: 0 });
      this.subscriptions.set({ command }, 0);
    }
    for (const engine of this.engines) await this.readQueues(engine, turn);
    return this.registry.metrics();
  }

  private async readQueues(engine: Reads, turn: Turn): Promise<void> {
    const ofAll = this.readSubscriptions(engine);
    for (const queue of engine.eachQueue()) {
      const command = this.labelOfQueue(queue.name);
      this.subscriptions.inc({ command }, ofAll.get(tenantPrefix(queue.name)) ?? 0);
      this.addDepth(command, countsOf(queue));
      const owner = engine.reads({ flags: 0, namespace: namespaceIn(queue.name) });
      const kind = FailureKind.LEASE_EXPIRED;
      const group =
        owner.errorGroup(errorCause(queue.name, { kind, error: "", step: "", errorType: "" })) ??
        owner.errorGroup(errorCauseOfLevel1(queue.name, kind));
      const expired = group?.failures ?? 0;
      if (expired > 0) this.expired.inc({ command }, expired);
      await turn.end();
    }
  }

  private readTallies(): void {
    for (const series of [this.created, this.claimed, this.ended]) series.reset();
    for (const [command, { created, claimed }] of this.tallies) {
      if (created > 0) this.created.inc({ command }, created);
      if (claimed > 0) this.claimed.inc({ command }, claimed);
    }
    for (const { labels, seconds } of this.endings()) this.ended.inc(labels, seconds.count);
  }

  private endings(): { labels: { command: string; status: string }; seconds: Distribution }[] {
    return [...this.tallies]
      .flatMap(([command, { ended }]) =>
        Object.entries(ended).map(([status, seconds]) => ({ labels: { command, status }, seconds })),
      )
      .filter(({ seconds }) => seconds.count > 0);
  }

  private tallyOf(command: string): Tally {
    if (this.last?.command === command) return this.last.tally;
    const label = this.labelOf(command);
    let tally = this.tallies.get(label);
    if (tally === undefined) this.tallies.set(label, (tally = new Tally()));
    this.last = { command, tally };
    return tally;
  }

  /**
   * Adds each subscription that lists specific task types to the `codeq_subscriptions_active` gauge. The other
   * subscriptions cover all task types, and are returned as a count for each tenant.
   */
  private readSubscriptions(engine: Reads): Map<string, number> {
    const ofAll = new Map<string, number>();
    for (const { text, namespace } of engine.allDocuments(subscriptionPrefix)) {
      const { queues: commands } = subscriptionIn({ text });
      const prefix = namespace === 0 ? "" : `${engine.namespaceName(namespace)}::`;
      if (commands.length === 0) ofAll.set(prefix, (ofAll.get(prefix) ?? 0) + 1);
      for (const one of commands) this.subscriptions.inc({ command: this.labelOf(one) });
    }
    return ofAll;
  }

  /**
   * Returns the value of the `command` label for a queue. `name` is the queue's name including any namespace prefix.
   */
  private labelOfQueue(name: string): string {
    return this.labelOf(name.slice(name.indexOf("::") + 1).replace(/^:/, ""));
  }

  private addDepth(command: string, { ready, delayed, inProgress, dlq }: QueueCounts): void {
    for (const [place, count] of Object.entries({ ready, delayed, in_progress: inProgress, dlq }))
      this.depth.inc({ command, queue: place }, count);
    this.dead.inc({ command }, dlq);
  }

  private labelOf(command: string): string {
    const queue = queueOf(command);
    const known = this.commands.get(queue);
    if (known !== undefined) return known;
    if (this.commands.size >= commandsMax) return otherCommands;
    this.commands.set(queue, command);
    return command;
  }

  private counter<L extends string>(name: string, help: string, labelNames: L[]): Counter<L> {
    return new Counter({ name, help, labelNames, registers: [this.registry] });
  }
  private gauge<L extends string>(name: string, help: string, labelNames: L[]): Gauge<L> {
    return new Gauge({ name, help, labelNames, registers: [this.registry] });
  }
}
