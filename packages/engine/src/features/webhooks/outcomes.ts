// Applies what has become of a delivery attempt, and keeps the dead letters: the deliveries whose attempts have all failed.

import { WebhookDeliveryTextTag, WebhookTextReader } from "@corvo/gen/corvo/internal/v1/webhook_fast.js";
import type { WebhookOutcome } from "@corvo/gen/corvo/internal/v1/webhook_pb.js";
import { perEngine } from "../../core/feature.js";
import type { State } from "../../core/state.js";
import { replaceField } from "../../core/tables/bytes.js";
import { noteAttempt } from "./failing.js";
import { endBackoff, noteDrop } from "./health.js";
import { closeGapIfRoom, dropEvents, outbox } from "./outbox.js";
import {
  type DeliveryRow,
  deliveriesOf,
  deliveryTable,
  readDeliveryText,
  type WebhookRow,
  webhookTable,
} from "./tables.js";

/** A webhook keeps this many dead letters. The oldest are removed, and a gap reports them. */
const deadLettersMax = 1000;

/** Caches the serials of each webhook's dead letters, oldest first, because any number of deliveries lie between them. */
export const deadSerials = perEngine(() => new Map<number, number[]>());

export function recordOutcome(s: State, outcome: WebhookOutcome): void {
  const delivery = deliveryTable.bySerial(s, Number(outcome.delivery));
  if (delivery === undefined || delivery.dead) return;
  const webhook = webhookTable.bySerial(s, delivery.webhook);
  if (webhook === undefined) return delivery.remove();
  const { error } = outcome;
  webhook.lastStatus = outcome.statusCode;
  webhook.lastMs = Number(outcome.atMs);
  const { lastError } = webhook.read(new WebhookTextReader());
  if (lastError !== error) webhook.save({ ...webhook.load(), lastError: error });
  noteAttempt(s, delivery, error === "" || outcome.dead);
  if (error === "") {
    delivery.remove();
    webhook.pending--;
    webhook.delivered++;
    if (s.level >= 2) closeGapIfRoom(s, webhook);
  } else {
    delivery.attempts = outcome.attempts;
    delivery.lastStatus = outcome.statusCode;
    delivery.bytes = replaceField(delivery.bytes, WebhookDeliveryTextTag.lastError, error);
    if (outcome.dead) addDeadLetter(s, webhook, delivery, Number(outcome.atMs));
  }
}

function addDeadLetter(s: State, webhook: WebhookRow, delivery: DeliveryRow, atMs: number): void {
  const serials = serialsOfDead(s, webhook);
  delivery.dead = true;
  delivery.deadMs = atMs;
  webhook.pending--;
  serials.splice(serials.findLastIndex((serial) => serial < delivery.serial) + 1, 0, delivery.serial);
  if (webhook.dead < deadLettersMax) return void webhook.dead++;
  const oldest = deliveryTable.bySerial(s, serials.shift()!)!;
  if (s.level >= 2) countAsDropped(webhook, oldest);
  oldest.remove();
  noteDrop(s, webhook);
}

/** Callbacks have no common receiver that a gap could go to. */
function countAsDropped(webhook: WebhookRow, delivery: DeliveryRow): void {
  const r = readDeliveryText(delivery);
  if (r.hasUrl) return void webhook.dropped++;
  const isGap = r.type === "gap";
  dropEvents(webhook, isGap ? JSON.parse(r.dataJson).from : r.seq, r.seq);
}

function serialsOfDead(s: State, webhook: WebhookRow): number[] {
  return deadSerials(s).getOrInsertComputed(webhook.serial, () => {
    const dead = deliveriesOf(s, webhook.serial).filter(({ dead }) => dead);
    return Array.from(dead.take(webhook.dead), ({ serial }) => serial);
  });
}

/** Returns a webhook's dead letters, oldest first. */
export function deadLettersOf(s: State, webhook: WebhookRow): DeliveryRow[] {
  return serialsOfDead(s, webhook).map((serial) => deliveryTable.bySerial(s, serial)!);
}

/** Makes dead letters pending again. Each keeps its event's ID. */
export function reviveDeadLetters(s: State, webhook: WebhookRow, dead: readonly DeliveryRow[]): void {
  for (const delivery of dead) {
    const { key, bytes, jobSeq, segment, offset } = delivery;
    delivery.remove(); // A new row puts it after the pending deliveries.
    Object.assign(deliveryTable.add(s, webhook.namespace, key, bytes), {
      webhook: webhook.serial,
      jobSeq,
      segment,
      offset,
    });
  }
  webhook.dead -= dead.length;
  webhook.pending += dead.length;
  if (dead.length === 0) return;
  deadSerials(s).delete(webhook.serial);
  endBackoff(s, webhook); // Whoever asks for this expects the receiver to work again.
  outbox(s).version++;
}
