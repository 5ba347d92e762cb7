// Knows which pending deliveries have failed, so that a webhook is reported as failing long before its first dead letter.
// This is derived from the deliveries, and no command depends on it.

import { perEngine } from "../../core/feature.js";
import type { State } from "../../core/state.js";
import { type DeliveryRow, deliveryTable } from "./tables.js";

type Serials = Map<number, Set<number>>;

/** The serials of each webhook's failed deliveries. They are collected when they are first asked for. */
const cache = perEngine((): { serials?: Serials } => ({}));

const isRetrying = (delivery: DeliveryRow | undefined): delivery is DeliveryRow =>
  delivery !== undefined && !delivery.dead && delivery.attempts > 0;

function add(serials: Serials, { webhook, serial }: DeliveryRow): void {
  serials.getOrInsertComputed(webhook, () => new Set()).add(serial);
}

/** Call it after each attempt of a delivery, before a successful one is removed. */
export function noteAttempt(s: State, delivery: DeliveryRow, isOver: boolean): void {
  const { serials } = cache(s);
  if (serials === undefined) return;
  if (isOver) serials.get(delivery.webhook)?.delete(delivery.serial);
  else add(serials, delivery);
}

export function forgetFailures(s: State, webhook: number): void {
  cache(s).serials?.delete(webhook);
}

/** Returns a pending delivery of a webhook that has failed, usually the oldest one. */
export function failingDelivery(s: State, webhook: number): DeliveryRow | undefined {
  const serials = (cache(s).serials ??= collect(s)).get(webhook);
  for (const serial of serials ?? []) {
    const delivery = deliveryTable.bySerial(s, serial);
    if (isRetrying(delivery)) return delivery;
    serials!.delete(serial);
  }
  return undefined;
}

function collect(s: State): Serials {
  const serials: Serials = new Map();
  for (const delivery of deliveryTable.rows(s)) if (isRetrying(delivery)) add(serials, delivery);
  return serials;
}
