// Turns events into deliveries for the webhooks that subscribe to them. A delivery is stored at the end of the command
// that caused its event, so it is as durable as the event. The server sends deliveries in the order of their rows.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  encodeWebhookDeliveryText,
  type WebhookDeliveryTextInit,
  WebhookDeliveryTextReader,
} from "@corvo/gen/corvo/internal/v1/webhook_fast.js";
import { WebhookTextSchema } from "@corvo/gen/corvo/internal/v1/webhook_pb.js";
import { entityId, jobIdSequences, namespaceIn } from "@corvo/protocol";
import { perEngine } from "../../core/feature.js";
import { hasRoomForData } from "../../core/memory.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { textOf } from "../../core/tables/bytes.js";
import { EventType, eventTypes } from "../../core/tables/event-types.js";
import { ownerName, queuesOf } from "../../core/tenant.js";
import { isNamespaceStopped } from "../access/deleted-namespaces.js";

/**
 * The key is the webhook's ID. `gapFrom` and `gapTo` are the first and last event that were dropped since the last stored
 * one. In a copy of a server-wide webhook, `originalSerial` is the serial that the webhook has in shard 0.
 */
export const webhookTable = defineTable({
  kind: 12,
  owner: "namespace",
  value: WebhookTextSchema,
  numbers: ["delivered", "pending", "dead", "dropped", "gapFrom", "gapTo", "lastMs", "originalSerial"],
  integers: ["lastStatus"],
  flags: ["enabled"],
});
export type WebhookRow = RowIn<typeof webhookTable>;

export const deliveryReader = new WebhookDeliveryTextReader();

/** One event for one webhook, pending or dead. The key is the event's ID. `segment` and `offset` locate a callback's job. */
export const deliveryTable = defineTable({
  kind: 13,
  owner: "namespace",
  numbers: ["webhook", "jobSeq", "deadMs", "segment", "offset"],
  integers: ["attempts", "lastStatus"],
  flags: ["dead"],
  // A delivery goes with its queue, so that the receiver gets it before the later events of the same job.
  shard(row, shardOfNamespace) {
    const { buf, queueStart, queueEnd } = row.read(deliveryReader);
    return shardOfNamespace(namespaceIn(textOf(buf, queueStart, queueEnd))) ?? 0;
  },
});
export type DeliveryRow = RowIn<typeof deliveryTable>;

/** Beyond this many pending deliveries, a webhook's events are dropped, and a `gap` event reports them. */
export const webhookPendingMax = 10_000;
/** All webhooks of a namespace share this limit equally, because each event is stored once for each of them. */
export const webhookPendingOfNamespaceMax = 50_000;

type Delivery = WebhookDeliveryTextInit & { seq: number; type: string; atMs: number; jobSeq?: number };

interface Subscription {
  serial: number;
  pendingMax: number;
  matches(type: string, queue: string): boolean;
}

export const outbox = perEngine(() => ({
  /** Rises when a request changes a webhook or its deliveries. */
  version: 0,
  /** The events of the current command that match a webhook. */
  events: [] as { delivery: Delivery; subscriptions: Subscription[] }[],
}));

/** Rebuilds the filters of the enabled webhooks. While there are none, events cost nothing here. */
export function refreshSubscriptions(s: State): void {
  const { events } = s;
  outbox(s).version++;
  const all: Subscription[] = [];
  for (const webhook of webhookTable.rows(s)) {
    const config = webhook.load();
    if (!webhook.enabled || config.events.length === 0) continue;
    const types = new Set(config.events);
    const queues = new Set(config.queues);
    const isOwnQueue = queuesOf(ownerName(s, webhook.namespace));
    // Events without a queue belong to `default`, as they do in event streams.
    const isOwn = (queue: string) => isOwnQueue?.(queue) !== false || (queue === "" && webhook.namespace === 0);
    all.push({
      serial: webhook.serial,
      pendingMax: Math.min(
        webhookPendingMax,
        Math.floor(webhookPendingOfNamespaceMax / webhookTable.share(s, webhook.namespace).own),
      ),
      matches: (type, queue) =>
        (types.has("*") || types.has(type)) && (queues.size === 0 || queues.has(queue)) && isOwn(queue),
    });
  }
  events.listener = events.details = undefined;
  if (all.length === 0) return;
  let newest: Delivery | undefined;
  events.listener = (number, jobSeq, jobCreatedMs, eventQueue, atMs) => {
    const type = eventTypes[number];
    const queue = eventQueue?.name ?? "";
    // A test event is delivered only to the webhook that it tests.
    const subscriptions = number === EventType.webhookTest ? [] : all.filter(({ matches }) => matches(type, queue));
    newest =
      subscriptions.length === 0
        ? undefined
        : { seq: events.lastSeq, type, jobSeq, jobCreatedMs, queue, atMs, actor: events.actor };
    if (newest !== undefined) outbox(s).events.push({ delivery: newest, subscriptions });
  };
  events.details = (extra, attempt, worker) => {
    if (newest === undefined) return;
    if (attempt !== 0) newest.attempt = attempt;
    if (worker !== undefined) newest.workerId = textOf(worker.name, 0, worker.idBytes);
    if (extra?.data.length) newest.dataJson = extra.data;
    if (extra?.reason.length) newest.reason = extra.reason;
  };
}

export function flushOutbox(s: State): void {
  const { events } = outbox(s);
  if (events.length === 0) return;
  for (const { delivery, subscriptions } of events.splice(0))
    for (const { serial, pendingMax } of subscriptions) {
      const webhook = webhookTable.bySerial(s, serial);
      if (webhook === undefined) continue; // The same command has deleted it.
      if (isNamespaceStopped(s, ownerName(s, webhook.namespace))) continue;
      if (!admitDelivery(s, webhook, pendingMax)) {
        webhook.gapFrom ||= delivery.seq;
        webhook.gapTo = delivery.seq;
        continue;
      }
      if (webhook.gapFrom !== 0) {
        const dataJson = JSON.stringify({ from: webhook.gapFrom, to: webhook.gapTo });
        addDelivery(s, webhook, { seq: webhook.gapTo, type: "gap", atMs: delivery.atMs, dataJson });
        webhook.gapFrom = webhook.gapTo = 0;
      }
      addDelivery(s, webhook, delivery);
    }
}

/** Reports whether the webhook may have another pending delivery, and otherwise counts the delivery as dropped. */
export function admitDelivery(s: State, webhook: WebhookRow, pendingMax: number): boolean {
  if (webhook.pending < pendingMax && hasRoomForData(s, webhook.namespace)) return true;
  webhook.dropped++;
  return false;
}

const w = new Writer(1024);

/** The key of the new row is the event's ID, which is the same for all attempts and all webhooks. */
export function addDelivery(s: State, webhook: WebhookRow, delivery: Delivery): DeliveryRow {
  delivery.index = s.events.index;
  encodeWebhookDeliveryText(w.reset(), delivery);
  // An ID has only the low bits of the number. After a restore, the whole product would not be a safe integer.
  const serial = (delivery.seq % jobIdSequences) * s.idStep + s.idOffset;
  const id = entityId(delivery.type === "gap" ? "gap_" : "evt_", delivery.atMs, serial);
  const row = deliveryTable.add(s, webhook.namespace, id, w.view());
  row.webhook = webhook.serial;
  row.jobSeq = delivery.jobSeq ?? 0;
  webhook.pending++;
  return row;
}

export function* deliveriesOf(s: State, webhook: number): Generator<DeliveryRow> {
  for (const delivery of deliveryTable.rows(s)) if (delivery.webhook === webhook) yield delivery;
}
