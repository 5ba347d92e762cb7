// The tables of webhooks and of their deliveries.

import { WebhookDeliveryTextReader } from "@corvo/gen/corvo/internal/v1/webhook_fast.js";
import { WebhookTextSchema } from "@corvo/gen/corvo/internal/v1/webhook_pb.js";
import { namespaceIn } from "@corvo/protocol";
import type { State } from "../../core/state.js";
import type { AnyRow } from "../../core/table.js";
import { defineTable, type RowIn } from "../../core/table.js";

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

export function readDeliveryText(delivery: AnyRow): WebhookDeliveryTextReader {
  return delivery.read(new WebhookDeliveryTextReader());
}

/** One event for one webhook, pending or dead. The key is the event's ID. `segment` and `offset` locate a callback's job. */
export const deliveryTable = defineTable({
  kind: 13,
  owner: "namespace",
  numbers: ["webhook", "jobSeq", "deadMs", "segment", "offset"],
  integers: ["attempts", "lastStatus"],
  flags: ["dead"],
  holdsWebhookEvents: true,
  // A delivery goes with its queue, so that the receiver gets it before the later events of the same job.
  shard(row, shardOfNamespace) {
    return shardOfNamespace(namespaceIn(readDeliveryText(row).queue)) ?? 0;
  },
});
export type DeliveryRow = RowIn<typeof deliveryTable>;

export function* deliveriesOf(s: State, webhook: number): Generator<DeliveryRow> {
  for (const delivery of deliveryTable.rows(s)) if (delivery.webhook === webhook) yield delivery;
}
