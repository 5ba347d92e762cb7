import { putInt32, putText } from "@corvo/gen/corvo/fast/runtime.js";
import { RedeliverWebhookRequestReader, RedeliverWebhookResponseTag } from "@corvo/gen/corvo/v1/webhook_fast.js";
import { type Refusal, refuse } from "@corvo/protocol";
import { type Command, textOf } from "../state/command.js";
import type { State } from "../state/state.js";
import { EntityKind } from "../tables/entities.js";
import { webhookRow } from "../webhook-namespace.js";
import { DeliveryNum, WebhookNum } from "./outbox.js";

const reader = new RedeliverWebhookRequestReader();

/** Delivers dead letters again, after the pending ones: the given ones, or all. Each keeps the ID of its event. */
export function redeliverWebhook(s: State, c: Command): Refusal | undefined {
  const r = reader.read(c.buf, c.start, c.end);
  if (r.idEnd === r.idStart) return refuse("REQUIRED", "id is required", { field: "id" });
  const { entities } = s;
  const row = webhookRow(s, r);
  if (row === -1) return WebhookNotFound(textOf(r.buf, r.idStart, r.idEnd));
  const serial = entities.serial(row);
  const dead: number[] = [];
  if (r.eventIdsCount > 0) {
    for (let i = 0; i < r.eventIdsCount; i++) {
      for (const delivery of entities.all(
        EntityKind.webhookDelivery,
        entities.namespace(row),
        r.buf,
        r.eventIdsStart[i],
        r.eventIdsEnd[i],
      )) {
        if (
          entities.num(delivery, DeliveryNum.webhook) === serial &&
          entities.flag(delivery) === 1 &&
          !dead.includes(delivery)
        )
          dead.push(delivery);
      }
    }
  } else {
    for (
      let delivery = entities.first(EntityKind.webhookDelivery);
      delivery !== -1;
      delivery = entities.following(delivery)
    ) {
      if (entities.num(delivery, DeliveryNum.webhook) === serial && entities.flag(delivery) === 1) dead.push(delivery);
    }
  }
  for (const delivery of dead) again(s, delivery);
  entities.setNum(row, WebhookNum.dead, entities.num(row, WebhookNum.dead) - dead.length);
  entities.setNum(row, WebhookNum.pending, entities.num(row, WebhookNum.pending) + dead.length);
  if (dead.length > 0) s.outbox.version++;
  if (!s.answering) return undefined;
  putText(s.out, RedeliverWebhookResponseTag.status, "ok");
  putInt32(s.out, RedeliverWebhookResponseTag.redelivered, dead.length);
  return undefined;
}

const keptNumbers = [DeliveryNum.webhook, DeliveryNum.jobSeq, DeliveryNum.segment, DeliveryNum.offset];

/** Creates a new entity, because the order of entities is the order of delivery. */
function again(s: State, delivery: number): void {
  const { entities } = s;
  const key = entities.keyOf(delivery);
  const text = entities.textOf(delivery);
  const values = keptNumbers.map((number) => entities.num(delivery, number));
  const namespace = entities.namespace(delivery);
  entities.remove(delivery);
  const made = entities.add(EntityKind.webhookDelivery, namespace, key, 0, key.length, text, 0, text.length);
  for (const [i, value] of values.entries()) if (value !== 0) entities.setNum(made, keptNumbers[i], value);
}

export function WebhookNotFound(id: string): Refusal {
  return refuse("NOT_FOUND", `webhook "${id}" not found`);
}
