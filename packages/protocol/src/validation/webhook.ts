import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { EnqueueRequestSchema, EnqueueWebhookRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { checkJson } from "../json.js";
import { limits } from "../limits.js";
import { partsRefusal } from "../message-guard.js";
import type { Refusal } from "../refusal.js";
import { unlessBlank, validateEnqueue } from "./enqueue.js";
import {
  defaultOptions,
  malformed,
  refusalOf,
  type ValidationOptions,
  type ValidRequest,
  violation,
} from "./validate-request.js";

/** `corvo.v1.EnqueueWebhookRequest`. Returns the bytes of the corresponding EnqueueRequest, or a refusal. */
export function validateEnqueueWebhook(
  bytes: Uint8Array,
  options: ValidationOptions = defaultOptions,
): ValidRequest | Refusal {
  const refusal = partsRefusal(EnqueueWebhookRequestSchema, bytes);
  if (refusal !== undefined) return refusal;
  try {
    const webhook = fromBinary(EnqueueWebhookRequestSchema, bytes, { readUnknownFields: false });
    const max = options.payloadBytesMax;
    const given = Buffer.byteLength(webhook.payloadJson);
    if (max > 0 && given > max)
      return refusalOf(
        violation("PAYLOAD_TOO_LARGE", "payload_json", `payload too large: ${given} bytes (max ${max})`),
      );
    const { length } = webhook.tags; // its JSON is longer
    if (length > limits.tagsBytesMax)
      return refusalOf(
        violation("TOO_LARGE", "tags", `tags too large: ${length} characters (max ${limits.tagsBytesMax})`),
      );
    const { queue, priority, uniqueKey, maxRetries, scheduledAt, requestId, validateOnly } = webhook;
    const job = create(EnqueueRequestSchema, {
      queue,
      priority,
      uniqueKey,
      maxRetries,
      scheduledAt,
      requestId,
      validateOnly,
    });
    job.payloadJson = asJson(webhook.payloadJson);
    job.tagsJson = tagsJson(webhook.tags);
    return validateEnqueue(toBinary(EnqueueRequestSchema, job), options);
  } catch (error) {
    return malformed(EnqueueWebhookRequestSchema, error);
  }
}

/** JSON stays unchanged, other text becomes a JSON string, an empty body stays empty. */
function asJson(body: string): string {
  const text = unlessBlank(body);
  if (text === "") return "";
  const bytes = Buffer.from(text);
  const fault = checkJson(bytes, 0, bytes.length);
  // JSON that is nested too deeply is an error, not a string.
  return fault === undefined || fault.expected === `at most ${limits.jsonDepthMax} levels`
    ? text
    : JSON.stringify(text);
}

/** Converts `key:value,key2:value2` to a JSON object. Parts without a colon or without a key are ignored. */
function tagsJson(tags: string): string {
  const labels: Record<string, string> = Object.create(null);
  for (const part of tags.split(",")) {
    const colon = part.indexOf(":");
    const key = part.slice(0, Math.max(colon, 0)).trim();
    if (key !== "") labels[key] = part.slice(colon + 1).trim();
  }
  return Object.keys(labels).length === 0 ? "" : JSON.stringify(labels);
}
