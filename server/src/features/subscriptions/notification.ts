// Builds the HTTP request that tells a subscriber that a queue has jobs, in Corvo's format or in codeQ's.

import { randomUUID } from "node:crypto";
import { wholeSeconds } from "../../util/times.js";
import { signatureHeaders } from "../webhooks/sign.js";
import { signedHeaders } from "../webhooks/sign-codeq.js";

export interface Notification {
  headers: Record<string, string>;
  body: Buffer;
}

/** Builds a notification in Corvo's format. `queue` is the queue's name without its namespace prefix. */
export function corvoNotification(
  { id, secret }: { id: string; secret: string },
  queue: string,
  pending: number,
  nowMs: number,
): Notification {
  const notification = { subscription_id: id, queue, pending, sent_at: new Date(nowMs).toISOString() };
  const body = Buffer.from(JSON.stringify(notification));
  const signature = signatureHeaders(secret, `ntf-${randomUUID()}`, body, nowMs);
  return { headers: { "Content-Type": "application/json", "User-Agent": "Corvo-Webhooks", ...signature }, body };
}

/** Builds a notification in codeQ's format. */
export function codeqNotification(secret: string, eventType: string, queueDepth: number, nowMs: number): Notification {
  const claimUrl = "/v1/codeq/tasks/claim";
  const sentAt = wholeSeconds(nowMs);
  const notification = {
    eventType,
    available: true,
    queueDepth,
    claimUrl,
    sentAt,
    notificationId: `ntf-${randomUUID()}`,
  };
  const body = Buffer.from(JSON.stringify(notification));
  return { headers: signedHeaders(secret, body, nowMs), body };
}
