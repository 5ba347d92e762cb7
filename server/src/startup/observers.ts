import { Verb } from "@corvo/protocol";
import { taskCallback } from "../codeq/callbacks.js";
import { eventMetrics } from "../events/metrics.js";
import type { Group } from "../group.js";
import type { BackgroundWork } from "../idle.js";
import { clusterMetrics, shardMetrics } from "../metrics/cluster-metrics.js";
import { Metrics } from "../metrics/metrics.js";
import { moneyMetrics } from "../metrics/usage-metrics.js";
import type { Shard } from "../shards/shard.js";
import { ReadyNotifier } from "../subscriptions/notifier.js";
import { Tracing } from "../tracing/spans.js";
import { WebhookDeliverer } from "../webhooks/deliverer.js";
import { WebhookSender } from "../webhooks/sender.js";

/** Components that follow the applied log entries: metrics, events, webhooks, traces. */
export interface Observers {
  readonly metrics: Metrics;
  readonly traces: Tracing | undefined;
  readonly background: readonly BackgroundWork[];
  close(): Promise<void>;
}

export async function observe(group: Group): Promise<Observers> {
  const { replica, options, log, events, guard } = group;
  const metrics = new Metrics(group);
  const client = new WebhookSender(group.clock, {
    allowPrivate: options.webhookAllowPrivate,
    timeoutMs: options.webhookTimeoutMs,
  });
  const webhooks = group.shards.map((shard) => deliverWebhooks(group, shard, client));
  eventMetrics(
    metrics.registry,
    events.counters,
    webhooks.map(({ counters }) => counters),
  );
  const notifier = new ReadyNotifier(group, client);
  events.onEntry(() => {
    for (const shard of group.shards) notifier.refilled(shard.replica.engine.takeRefilled());
  });
  moneyMetrics(metrics.registry, replica, group.clock);
  if (group.membership) clusterMetrics(metrics.registry, group.membership, group);
  if (group.shards.length > 1) shardMetrics(metrics.registry, group);
  const { tracesUrl: url } = options;
  const defaults = options.codeq.tracingVariables;
  const traces = url === undefined ? undefined : await Tracing.start({ url, defaults, clock: group.clock }, log);
  for (const [number, shard] of group.shards.entries())
    shard.observe({
      synced: (ms) => group.reports.syncTimes.add(ms, group.clock.monotonicMs()),
      applied(index, commands, waitedMs, applyMs) {
        metrics.entryApplied(waitedMs, applyMs);
        if (commands > 0) group.commitTimes.add(waitedMs, group.clock.monotonicMs());
        group.applied(number);
        events.notify();
        guard.directory.refresh();
        if (commands > 0) traces?.applied(index, commands, waitedMs);
      },
    });
  return {
    metrics,
    traces,
    background: [events, notifier, ...webhooks],
    async close() {
      for (const one of webhooks) one.stop();
      notifier.stop();
      client.close();
      metrics.close();
      await traces?.close();
    },
  };
}

function deliverWebhooks(group: Group, shard: Shard, client: WebhookSender): WebhookDeliverer {
  const { replica } = shard;
  const { events, log, clock, nowMs } = group;
  const webhooks = new WebhookDeliverer({
    engine: replica.engine,
    serving: () => replica.serving,
    propose: (body) => replica.submitInternal(Verb.WEBHOOK_DELIVERED, body),
    post: (url, headers, body) => client.post(url, headers, body),
    callback: (event) => taskCallback(group, shard, event),
    clock,
    nowMs,
    random: Math.random,
    log,
  });
  events.onEntry(() => webhooks.wake());
  void replica.whenServing().then(() => webhooks.wake());
  return webhooks;
}
