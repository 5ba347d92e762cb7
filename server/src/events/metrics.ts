import { Counter, Gauge, type Registry } from "prom-client";
import { sumOver } from "../shards/shard.js";
import type { DelivererCounters } from "../webhooks/deliverer.js";
import type { HubCounters } from "./event-hub.js";

/** Metrics of events and webhooks. Values are read when metrics are scraped. */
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
    help: "Subscribers of the event stream, over SSE and RPC",
    registers: [registry],
    collect() {
      this.set(ofHubs("subscribers"));
    },
  });
  counter("corvo_events_sent_bytes_total", "Bytes of events sent to subscribers", () => ofHubs("sentBytes"));
  counter("corvo_event_gaps_total", "Gaps in event streams", () => ofHubs("gaps"));
  counter("corvo_events_missed_total", "Events that subscribers missed", () => ofHubs("missed"));
  counter("corvo_event_readers_dropped_total", "Subscribers disconnected because they did not read", () =>
    ofHubs("dropped"),
  );
  counter("corvo_events_busy_seconds_total", "Event loop time used by event streams", () => ofHubs("busyMs") / 1000);
  counter("corvo_webhook_attempts_total", "Attempts to deliver a webhook", () => sum("attempts"));
  counter("corvo_webhook_delivered_total", "Successful webhook deliveries", () => sum("delivered"));
  counter("corvo_webhook_failed_total", "Failed attempts to deliver a webhook", () => sum("failed"));
  counter("corvo_webhook_dead_total", "Webhook deliveries that were given up", () => sum("dead"));
}
