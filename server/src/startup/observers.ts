import { Verb } from "@corvo/protocol";
import { taskCallback } from "../codeq/callbacks.js";
import { eventMetrics } from "../events/metrics.js";
import type { Group, Groups } from "../group.js";
import type { BackgroundWork } from "../idle.js";
import { clusterMetrics, shardMetrics } from "../metrics/cluster-metrics.js";
import { Metrics } from "../metrics/metrics.js";
import { moneyMetrics } from "../metrics/usage-metrics.js";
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

export async function observe(groups: Groups): Promise<Observers> {
  const [first] = groups;
  const { options, log, clock, shards, membership, reports, commitTimes } = first;
  const metrics = new Metrics(first, groups);
  const client = new WebhookSender(clock, {
    allowPrivate: options.webhookAllowPrivate,
    timeoutMs: options.webhookTimeoutMs,
  });
  const webhooks = groups.map((group) => deliverWebhooks(group, client));
  const notifiers = groups.map((group) => {
    const notifier = new ReadyNotifier(group, client);
    group.events.onEntry(() => notifier.refilled(group.replica.engine.takeRefilled()));
    return notifier;
  });
  eventMetrics(
    metrics.registry,
    groups.map(({ events }) => events.counters),
    webhooks.map(({ counters }) => counters),
  );
  moneyMetrics(
    metrics.registry,
    groups.map(({ replica }) => replica.engine),
    clock,
  );
  if (membership) clusterMetrics(metrics.registry, membership, first);
  if (shards.length > 1) shardMetrics(metrics.registry, first);
  const { tracesUrl: url } = options;
  const defaults = options.codeq.tracingVariables;
  const traces = url === undefined ? undefined : await Tracing.start({ url, defaults, clock }, log);
  for (const group of groups)
    group.shard.observe({
      synced: (ms) => reports.syncTimes.add(ms, clock.monotonicMs()),
      applied(index, commands, waitedMs, applyMs) {
        metrics.entryApplied(waitedMs, applyMs);
        if (commands > 0) commitTimes.add(waitedMs, clock.monotonicMs());
        group.applied();
        if (commands > 0) traces?.applied(index, commands, waitedMs);
      },
    });
  // Entries may have been applied while nothing observed them.
  for (const group of groups) group.applied();
  return {
    metrics,
    traces,
    background: [...groups.map(({ events }) => events), ...notifiers, ...webhooks],
    async close() {
      for (const one of [...webhooks, ...notifiers]) one.stop();
      client.close();
      metrics.close();
      await traces?.close();
    },
  };
}

function deliverWebhooks(group: Group, client: WebhookSender): WebhookDeliverer {
  const { replica, events, log, clock, nowMs } = group;
  const webhooks = new WebhookDeliverer({
    engine: replica.engine,
    serving: () => replica.serving,
    propose: (body) => replica.submitInternal(Verb.WEBHOOK_DELIVERED, body),
    post: (url, headers, body) => client.post(url, headers, body),
    callback: (event) => taskCallback(group, event),
    clock,
    nowMs,
    random: Math.random,
    log,
  });
  events.onEntry(() => webhooks.wake());
  void replica.whenServing().then(() => webhooks.wake());
  return webhooks;
}
