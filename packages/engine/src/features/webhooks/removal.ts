// Deletes a webhook. It can have millions of pending deliveries, so a timer removes those that one log entry cannot.

import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { noBytes } from "../../core/tables/bytes.js";
import { forgetFailures } from "./failing.js";
import { resumptions } from "./health.js";
import { refreshSubscriptions } from "./outbox.js";
import { deadSerials } from "./outcomes.js";
import { type DeliveryRow, deliveryTable, type WebhookRow } from "./tables.js";

/** A deleted webhook that still has deliveries. Both columns are serials, and `next` is the oldest of those deliveries. */
export const removedWebhooks = defineTable({
  kind: 80,
  owner: "namespace",
  numbers: ["webhook", "next"],
  relativeTimers: true,
});

const removalsMax = 10_000;

export function removeWebhook(s: State, webhook: WebhookRow): void {
  const { serial, namespace } = webhook;
  removeDeliveries(s, serial, namespace, undefined);
  webhook.remove();
  deadSerials(s).delete(serial);
  forgetFailures(s, serial);
  resumptions(s).delete(serial);
  refreshSubscriptions(s);
}

export function continueRemoval(s: State, removed: RowIn<typeof removedWebhooks>): void {
  const { webhook, namespace, next } = removed;
  removed.remove();
  removeDeliveries(s, webhook, namespace, deliveryTable.bySerial(s, next));
}

function removeDeliveries(s: State, webhook: number, namespace: number, from: DeliveryRow | undefined): void {
  let left = s.level < 2 ? Infinity : removalsMax;
  for (const delivery of deliveryTable.rows(s, from)) {
    if (delivery.webhook !== webhook) continue;
    if (left-- > 0) {
      delivery.remove();
      continue;
    }
    const rest = { webhook, next: delivery.serial, dueMs: s.logTimeMs + 1 };
    return void Object.assign(removedWebhooks.add(s, namespace, noBytes), rest);
  }
}
