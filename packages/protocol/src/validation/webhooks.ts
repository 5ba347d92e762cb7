import * as fast from "@corvo/gen/corvo/v1/webhook_fast.js";
import * as webhooks from "@corvo/gen/corvo/v1/webhook_pb.js";
import { limits } from "../limits.js";
import type { Refusal } from "../refusal.js";
import { textOf } from "../utf8.js";
import { nameViolation, textViolation } from "./fields.js";
import { urlViolation } from "./urls.js";
import {
  admit,
  defaultOptions,
  type ValidationOptions,
  type ValidRequest,
  type Violation,
  violation,
} from "./validate-request.js";

const setReader = new fast.SetWebhookRequestReader();
const deleteReader = new fast.DeleteWebhookRequestReader();
const redeliverReader = new fast.RedeliverWebhookRequestReader();
const testReader = new fast.TestWebhookRequestReader();

/** Validates the requests of WebhookService that change something. */
export function validateSetWebhook(bytes: Uint8Array, options = defaultOptions): ValidRequest | Refusal {
  return admit(setReader, webhooks.SetWebhookRequestSchema, bytes, options, setViolation);
}
export function validateDeleteWebhook(bytes: Uint8Array): ValidRequest | Refusal {
  return admit(deleteReader, webhooks.DeleteWebhookRequestSchema, bytes, defaultOptions, namedViolation);
}
export function validateRedeliverWebhook(bytes: Uint8Array): ValidRequest | Refusal {
  return admit(
    redeliverReader,
    webhooks.RedeliverWebhookRequestSchema,
    bytes,
    defaultOptions,
    (r) => namedViolation(r) ?? eventIdsViolation(r),
  );
}
export function validateTestWebhook(bytes: Uint8Array): ValidRequest | Refusal {
  return admit(testReader, webhooks.TestWebhookRequestSchema, bytes, defaultOptions, namedViolation);
}

interface Named {
  buf: Uint8Array;
  idStart: number;
  idEnd: number;
  requestIdStart: number;
  requestIdEnd: number;
}

function namedViolation(r: Named): Violation | undefined {
  return (
    nameViolation(r.buf, r.idStart, r.idEnd, "id", "id is required", limits.webhookIdBytesMax) ??
    textViolation(r.buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id")
  );
}

function eventIdsViolation(r: fast.RedeliverWebhookRequestReader): Violation | undefined {
  if (r.eventIdsCount > limits.redeliverEventsMax)
    return violation("TOO_LARGE", "event_ids", `too many event_ids (max ${limits.redeliverEventsMax})`);
  for (let i = 0; i < r.eventIdsCount; i++) {
    const fault = textViolation(
      r.buf,
      r.eventIdsStart[i],
      r.eventIdsEnd[i],
      limits.webhookIdBytesMax,
      `event_ids[${i}]`,
    );
    if (fault !== undefined) return fault;
  }
  return undefined;
}

function setViolation(r: fast.SetWebhookRequestReader, options: ValidationOptions): Violation | undefined {
  // A webhook from a time when its address was allowed can still be disabled.
  const checkHost = r.hasEnabled && !r.enabled ? undefined : options.checkHost;
  const fault =
    textViolation(r.buf, r.idStart, r.idEnd, limits.webhookIdBytesMax, "id") ??
    (r.urlEnd === r.urlStart ? violation("INVALID_WEBHOOK", "url", "url is required") : undefined) ??
    textViolation(r.buf, r.urlStart, r.urlEnd, limits.webhookUrlBytesMax, "url") ??
    urlViolation(textOf(r.buf, r.urlStart, r.urlEnd), "url", "INVALID_WEBHOOK", checkHost) ??
    textViolation(r.buf, r.secretStart, r.secretEnd, limits.webhookSecretBytesMax, "secret") ??
    textViolation(r.buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id");
  if (fault !== undefined) return fault;
  if (r.retryLimit > limits.webhookAttemptsMax) {
    return violation(
      "TOO_LARGE",
      "retry_limit",
      `retry_limit too large: ${r.retryLimit} (max ${limits.webhookAttemptsMax})`,
    );
  }
  if (r.eventsCount > limits.webhookEventsMax)
    return violation("TOO_LARGE", "events", `too many events (max ${limits.webhookEventsMax})`);
  for (let i = 0; i < r.eventsCount; i++) {
    const long = textViolation(r.buf, r.eventsStart[i], r.eventsEnd[i], 64, `events[${i}]`);
    if (long !== undefined) return long;
  }
  if (r.queuesCount > limits.webhookQueuesMax)
    return violation("TOO_LARGE", "queues", `too many queues (max ${limits.webhookQueuesMax})`);
  for (let i = 0; i < r.queuesCount; i++) {
    const long = nameViolation(r.buf, r.queuesStart[i], r.queuesEnd[i], `queues[${i}]`);
    if (long !== undefined) return long;
  }
  return undefined;
}
