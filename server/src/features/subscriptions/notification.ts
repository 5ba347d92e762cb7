// Builds the HTTP request that tells a subscriber that a queue has jobs, in codeQ's format.

import { randomUUID } from "node:crypto";
import { wholeSeconds } from "../../util/times.js";
import { signedHeaders } from "../webhooks/sign-codeq.js";

interface Notification {
  headers: Record<string, string>;
  body: Buffer;
}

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
