// Builds the body and the headers of a webhook delivery. Each delivery has two signatures: Corvo's own in
// `X-Corvo-Signature`, and a second in `webhook-signature` that follows the Standard Webhooks specification.

import { createHmac, randomBytes } from "node:crypto";
import type { WebhookDeliveryRecord, WebhookRecord } from "@corvo/engine";
import { standardHeaders } from "@corvo/protocol/webhook-signature";
import { revealsOthers } from "../events/budget-data.js";
import { oneLine } from "../events/encode.js";

/**
 * Returns the body of a delivery in Corvo's format. It contains the event as the event stream shows it, plus the
 * event's ID.
 */
export function bodyOf(hook: WebhookRecord, event: WebhookDeliveryRecord, nowMs: number): Buffer {
  const fields: [name: string, json: string][] = [["at_ns", event.atMs === 0 ? "0" : `${event.atMs}000000`]];
  const text = (name: string, value: string): void => {
    if (value !== "") fields.push([name, JSON.stringify(value)]);
  };
  text("job_id", event.jobId);
  text("queue", plainQueue(hook, event.queue));
  fields.push(["seq", String(event.seq)]);
  text("type", event.type);
  if (event.data.length > 0 && !(hook.namespace !== "" && revealsOthers(event.type, event.data)))
    fields.push(["data", Buffer.from(oneLine(event.data)).toString()]);
  fields.push(["index", String(event.index)]);
  if (event.attempt !== 0) fields.push(["attempt", String(event.attempt)]);
  text("worker_id", event.workerId);
  text("actor", event.actor);
  text("reason", event.reason);
  text("id", event.eventId);
  const json = fields.map(([name, value]) => `"${name}":${value}`).join(",");
  return Buffer.from(
    `{"event":{${json}},"sent_at":"${new Date(nowMs).toISOString()}","webhook_id":${JSON.stringify(hook.id)}}`,
  );
}

/** Returns a queue's name without the prefix of the webhook's namespace. */
export function plainQueue({ namespace }: Pick<WebhookRecord, "namespace">, queue: string): string {
  const prefix = `${namespace}::`;
  return namespace !== "" && queue.startsWith(prefix) ? queue.slice(prefix.length) : queue;
}

/** Returns the headers of a delivery in Corvo's format, except for those that `signatureHeaders` adds. */
export function headersOf(hook: WebhookRecord, event: WebhookDeliveryRecord): Record<string, string> {
  return {
    "Content-Type": "application/json",
    "User-Agent": "Corvo-Webhooks",
    "X-Corvo-Webhook-ID": headerText(hook.id),
    "X-Corvo-Webhook-Event": event.type,
    "X-Corvo-Event-ID": event.eventId,
  };
}

/** Returns the headers with a message's ID and time, and with its signatures if there is a secret. */
export function signatureHeaders(secret: string, id: string, body: Buffer, nowMs: number): Record<string, string> {
  const headers = standardHeaders(secret, id, body, nowMs);
  if (secret === "") return headers;
  headers["X-Corvo-Signature"] = `sha256=${createHmac("sha256", secret).update(body).digest("hex")}`;
  return headers;
}

export function newSecret(bytes: Buffer = randomBytes(24)): string {
  return `whsec_${bytes.toString("base64", 0, 24)}`;
}

/** Percent-encodes an ID, because IDs can contain characters that are not allowed in HTTP headers. */
function headerText(text: string): string {
  return encodeURIComponent(text);
}
