// Registers the metrics of event streams and webhook deliveries. Their values are read when they are scraped.

import { Counter, Gauge, type Registry } from "prom-client";
import type { HubCounters } from "../../features/events/event-hub.js";
import type { DelivererCounters } from "../../features/webhooks/deliverer.js";
import { sumOver } from "../../shards/shard.js";

/** Sums the counters of all shards, each of which has one event hub and one webhook deliverer. */
export function eventMetrics(
  registry: Registry,
  hubs: readonly HubCounters[],
  webhooks: readonly DelivererCounters[],
): void {
  const counter = (name: string, help: string, read: () => number): void => {
    const made = new Counter({
      name,
      help,
      registers: [registry],
      collect() {
        this.reset();
        this.inc(read());
      },
    });
    void made;
  };
  const sum = (name: keyof DelivererCounters): number => sumOver(webhooks, (one) => one[name]);
  const ofHubs = (name: keyof HubCounters): number => sumOver(hubs, (one) => one[name]);
  new Gauge({
    name: "corvo_event_subscribers",
    help: "Number of clients subscribed to the event stream, over SSE or RPC.",
    registers: [registry],
    collect() {
      this.set(ofHubs("subscribers"));
    },
  });
  counter("corvo_events_sent_bytes_total", "Bytes of event data sent to subscribers.", () => ofHubs("sentBytes"));
  counter("corvo_event_gaps_total", "Times that a subscriber was told that it had missed events.", () =>
    ofHubs("gaps"),
  );
  counter("corvo_events_missed_total", "Events that subscribers missed because they fell too far behind.", () =>
    ofHubs("missed"),
  );
  counter(
    "corvo_event_readers_dropped_total",
    "Subscribers that were disconnected because they stopped reading events.",
    () => ofHubs("dropped"),
  );
  counter(
    "corvo_events_busy_seconds_total",
    "Time that the main thread has spent on event streams, in seconds.",
    () => ofHubs("busyMs") / 1000,
  );
  counter("corvo_webhook_attempts_total", "Webhook delivery attempts, including retries.", () => sum("attempts"));
  counter("corvo_webhook_delivered_total", "Webhooks that were delivered successfully.", () => sum("delivered"));
  counter("corvo_webhook_failed_total", "Webhook delivery attempts that failed.", () => sum("failed"));
  counter("corvo_webhook_dead_total", "Webhook deliveries that failed permanently and will not be retried.", () =>
    sum("dead"),
  );
}
