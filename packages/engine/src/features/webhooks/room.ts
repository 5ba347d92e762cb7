// Decides whether a webhook may have another pending delivery. A waiting event is kept like a job, so only a full memory
// drops it, and it may use the reserve, because it finishes accepted work. At engine level 1, each webhook also
// had a fixed limit.

import { type Refusal, refuse } from "@corvo/protocol";
import { hasRoomForData } from "../../core/memory.js";
import { marks, roomBelow } from "../../core/reserve.js";
import type { State } from "../../core/state.js";
import { type WebhookRow, webhookTable } from "./tables.js";

const abandonedAfterMs = 3_600_000;

/** `pendingMax` applies only at engine level 1. */
export function hasRoomForEvent(s: State, webhook: WebhookRow, pendingMax = 0): boolean {
  if (s.level < 2) return webhook.pending < pendingMax && hasRoomForData(s, webhook.namespace);
  if (webhook.pending === 0 || s.freeBytes === Infinity) return true;
  const { namespace } = webhook;
  if (roomBelow(s, marks.newJob, { namespace, queueBytes: Infinity }) > 0) return true;
  return hasRoomForData(s, namespace) && !isAbandoned(s, webhook);
}

/** The events of such a webhook would never give the reserve back, so they stop where a large queue's new jobs stop. */
function isAbandoned(s: State, webhook: WebhookRow): boolean {
  const { gone = false, backoffSinceMs = 0n } = webhook.load().health ?? {};
  return gone || (backoffSinceMs > 0n && s.logTimeMs - Number(backoffSinceMs) >= abandonedAfterMs);
}

/** A callback is never dropped, because it takes about the memory that its job has just freed. */
export function hasRoomForCallback(s: State, webhook: WebhookRow): boolean {
  return s.level >= 2 || hasRoomForEvent(s, webhook, namespacePendingMaxAtLevel1);
}

export function testEventRefusal(s: State, webhook: WebhookRow): Refusal | undefined {
  if (s.level < 2) return testEventRefusalAtLevel1(webhook);
  if (webhook.pending === 0 || hasRoomForData(s, webhook.namespace)) return undefined;
  const message = "The memory is full, so no test event can be stored. Retry after some jobs have finished.";
  return refuse("MEMORY_FULL", message, { retryAfterMs: 1000 });
}

// The limits of engine level 1, which stay only so that its logs replay.

const webhookPendingMaxAtLevel1 = 10_000;
const namespacePendingMaxAtLevel1 = 50_000;

export function pendingMaxAtLevel1(s: State, webhook: WebhookRow): number {
  const share = Math.floor(namespacePendingMaxAtLevel1 / webhookTable.share(s, webhook.namespace).own);
  return Math.min(webhookPendingMaxAtLevel1, share);
}

function testEventRefusalAtLevel1({ pending }: WebhookRow): Refusal | undefined {
  if (pending < webhookPendingMaxAtLevel1) return undefined;
  const message = `This webhook already has ${webhookPendingMaxAtLevel1} undelivered events, which is the limit. Check its endpoint, and retry when some have been delivered.`;
  return refuse("OVERLOADED", message);
}
