// Simulates the warehouse, the payment provider and the carrier, and keeps a ledger of what they did.
import { setTimeout as sleep } from "node:timers/promises";
import type { Order } from "./jobs.ts";

/** The actions that were performed, by their idempotency keys. */
const ledger = new Map<string, { order: string; action: string }>();

export async function perform(action: string, order: Order, idempotencyKey: string): Promise<[number, string]> {
  if (action === "ship" && order.address === "Atlantis") return [422, "The carrier does not deliver to this address."];
  ledger.set(idempotencyKey, { order: order.id, action });
  await sleep(100);
  return [200, "ok"];
}

export function actionsFor(orderId: string): string[] {
  return [...ledger.values()].filter(({ order }) => order === orderId).map(({ action }) => action);
}
