// Registers the metrics for concurrency and rate limits, and for the in-memory tables of flow control. Limit keys and
// job groups are never used as labels, because there can be millions of them. Only the shard leader reports a shard's
// limits, so that summing over all nodes counts each limit once.

import type { LimitMetrics, Reads } from "@corvo/engine";
import { Counter, Gauge, type Registry } from "prom-client";
import { defaultNamespace } from "../../auth/principal.js";
import { sumOver } from "../../shards/shard.js";

interface MeasuredReplica {
  readonly serving: boolean;
  readonly engine: Pick<Reads, "limitMetrics" | "flowMetrics">;
}

const limitLabelsMax = 500;
/**
 * Only the first `limitLabelsMax` concurrency and rate limits get their own label value. The remaining limits are
 * summed under this value. No real limit can have this name, because names start with a letter or digit.
 */
const otherLimits = "_other";

/** Registers the metrics. Their values are read when they are scraped. */
export function flowMetrics(registry: Registry, replicas: readonly MeasuredReplica[]): void {
  const registers = [registry];

  /**
   * Returns a Prometheus `collect` callback that resets a metric and calls `add` for each concurrency or rate limit.
   * `add` must increment the metric instead of setting it, because many limits can share the label `_other`.
   */
  const byLimit = (add: (metric: Gauge | Counter, limit: string, values: LimitMetrics) => void) =>
    function (this: Gauge | Counter): void {
      this.reset();
      let left = limitLabelsMax;
      for (const { engine, serving } of replicas)
        for (const values of serving ? engine.limitMetrics() : []) {
          const prefix = values.namespace === defaultNamespace ? "" : `${values.namespace}::`;
          add(this, left-- > 0 ? prefix + values.name : otherLimits, values);
        }
    };

  new Gauge({
    name: "corvo_limit_pending_jobs",
    help: `Number of pending jobs that use each limit. The ${limitLabelsMax} oldest limits are reported by name, and the rest are summed as ${otherLimits}. Only the leader reports this.`,
    labelNames: ["limit"],
    registers,
    collect: byLimit((metric, limit, { pending }) => metric.inc({ limit }, pending)),
  });
  new Gauge({
    name: "corvo_limit_units_used",
    help: "Units of each limit that running jobs are using, summed over all keys. Only the leader reports this.",
    labelNames: ["limit"],
    registers,
    collect: byLimit((metric, limit, { unitsUsed }) => metric.inc({ limit }, unitsUsed)),
  });
  new Gauge({
    name: "corvo_limit_keys",
    help: "Number of each limit's keys that are in use, by state: open, full, rate_limited, paused or tripped. Only the leader reports this.",
    labelNames: ["limit", "state"],
    registers,
    collect: byLimit((metric, limit, { keys }) => {
      for (const [state, count] of Object.entries(keys)) metric.inc({ limit, state }, count);
    }),
  });
  new Counter({
    name: "corvo_limit_starts_total",
    help: "Job attempts that have started under each limit since it was created. Only the leader reports this.",
    labelNames: ["limit"],
    registers,
    collect: byLimit((metric, limit, { starts }) => metric.inc({ limit }, starts)),
  });
  new Gauge({
    name: "corvo_flow_rows",
    help: "Number of rows in this node's in-memory tables for limits and groups, by table.",
    labelNames: ["table"],
    registers,
    collect() {
      this.reset();
      for (const { engine } of replicas)
        for (const [table, rows] of Object.entries(engine.flowMetrics.rows)) this.inc({ table }, rows);
    },
  });
  new Counter({
    name: "corvo_flow_updates_total",
    help: "Updates of the index that finds the next job among those with limits or a group. Many updates per started job mean that the jobs' limit keys and groups occur in many combinations, as when every customer sends to every host. That costs CPU time.",
    registers,
    collect() {
      this.reset();
      this.inc(sumOver(replicas, ({ engine }) => engine.flowMetrics.updates));
    },
  });
}
