// Turns events into deliveries for the webhooks that subscribe to them. A delivery is stored at the end of the command
// that caused its event, so it is as durable as the event. The server sends deliveries in the order of their rows.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeWebhookDeliveryText, type WebhookDeliveryTextInit } from "@corvo/gen/corvo/internal/v1/webhook_fast.js";
import { entityId, jobIdSequences } from "@corvo/protocol";
import { perEngine } from "../../core/feature.js";
import type { State } from "../../core/state.js";
import { textOf } from "../../core/tables/bytes.js";
import { EventType, eventTypes } from "../../core/tables/event-types.js";
import { ownerName, queuesOf } from "../../core/tenant.js";
import { isNamespaceStopped } from "../access/deleted-namespaces.js";
import { noteDrop } from "./health.js";
import { hasRoomForEvent, pendingMaxAtLevel1 } from "./room.js";
import { type DeliveryRow, deliveryTable, type WebhookRow, webhookTable } from "./tables.js";

type Delivery = WebhookDeliveryTextInit & { seq: number; type: string; atMs: number; jobSeq?: number };

interface Subscription {
  serial: number;
  /** Applies only at engine level 1. */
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
      pendingMax: pendingMaxAtLevel1(s, webhook),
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
      if (hasRoomForEvent(s, webhook, pendingMax)) {
        closeGap(s, webhook, delivery.atMs);
        addDelivery(s, webhook, delivery);
      } else dropEvents(webhook, delivery.seq, delivery.seq);
    }
}

/** Counts a dropped delivery, and widens the webhook's next gap to the events that it stood for. */
export function dropEvents(webhook: WebhookRow, from: number, to: number): void {
  webhook.dropped++;
  webhook.gapFrom = Math.min(webhook.gapFrom || from, from);
  webhook.gapTo = Math.max(webhook.gapTo, to);
}

/**
 * Call it after a successful delivery. A webhook has room when its last pending delivery is gone, so its receiver hears of
 * a gap even if no further event comes. After a failure, each gap could fail too, and displace another dead letter.
 */
export function closeGapIfRoom(s: State, webhook: WebhookRow): void {
  if (webhook.gapFrom !== 0 && hasRoomForEvent(s, webhook)) closeGap(s, webhook, s.logTimeMs);
}

/** Tells the receiver which events were dropped, if any. */
function closeGap(s: State, webhook: WebhookRow, atMs: number): void {
  if (webhook.gapFrom === 0) return;
  const dataJson = JSON.stringify({ from: webhook.gapFrom, to: webhook.gapTo });
  addDelivery(s, webhook, { seq: webhook.gapTo, type: "gap", atMs, dataJson });
  webhook.gapFrom = webhook.gapTo = 0;
  noteDrop(s, webhook);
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
