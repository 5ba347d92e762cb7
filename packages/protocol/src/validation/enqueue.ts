// Validates requests that add jobs. The generated checks cover the limits of single fields, and this file adds the
// rules that involve several fields.

import { create, toBinary } from "@bufbuild/protobuf";
import * as checks from "@corvo/gen/corvo/field-checks.js";
import { SqsMessageReader } from "@corvo/gen/corvo/internal/v1/sqs_fast.js";
import {
  BatchCallbackReader,
  EnqueueBatchRequestReader,
  EnqueueRequestReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  EnqueueBatchRequestSchema,
  EnqueueRequestSchema,
  EnqueueWebhookRequestSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { durationMs } from "../duration.js";
import { checkJson, isNestedTooDeeply } from "../json.js";
import { limits } from "../limits.js";
import { isRefusal, quoted } from "../refusal.js";
import { textOf } from "../utf8.js";
import { checker, payloadTooLarge } from "./fields.js";
import { batchMemberViolation, followUpFlowViolation, jobFlowViolation } from "./flow.js";
import { normalizeRelations, relationsFormViolation, relationsViolation } from "./relations.js";
import { unknownFieldRefusal } from "./unknown-fields.js";
import { urlViolation } from "./urls.js";
import {
  decodeRequest,
  defaultOptions,
  hotValidator,
  isBlankText,
  type ValidationOptions,
  type Validator,
} from "./validate-request.js";
import {
  aboutField,
  conflict,
  invalid,
  refusalOf,
  tooLarge,
  type Violation,
  violation,
  within,
  withMessage,
} from "./violation.js";

const job = new EnqueueRequestReader();
const callback = new BatchCallbackReader();

export const validateEnqueue = hotValidator(
  job,
  EnqueueRequestSchema,
  (r, options, findings) => {
    findings.addsJobs = true;
    findings.dependsOn = r.dependsOnCount > 0;
    const wrong = jobViolation(r, options);
    if (wrong === undefined) findings.warning = backoffWarning(r);
    return wrong;
  },
  normalizeRelations,
);

/** One invalid job makes the whole request invalid. */
export const validateEnqueueBatch = hotValidator(
  new EnqueueBatchRequestReader(),
  EnqueueBatchRequestSchema,
  (r, options, findings) => {
    if (r.jobsCount === 0) return violation("REQUIRED", "jobs", "jobs array is required");
    const found = checks.checkEnqueueBatchRequest(r, checker, options);
    if (found !== undefined) return found;
    let dependencies = 0;
    for (let i = 0; i < r.jobsCount; i++) {
      dependencies += job.read(r.buf, r.jobsStart[i], r.jobsEnd[i]).dependsOnCount;
      const wrong = listedJobViolation(job, dependencies, options) ?? (r.hasBatch ? newBatchViolation(job) : undefined);
      if (wrong !== undefined) return within(`jobs[${i}]`, withBatchMessage(wrong, i));
      findings.warning ??= backoffWarning(job);
    }
    findings.addsJobs = true;
    findings.dependsOn = dependencies > 0;
    if (!r.hasBatch || !callback.read(r.buf, r.batchStart, r.batchEnd).hasCallbackOptions) return undefined;
    if (callback.callbackQueueEnd === callback.callbackQueueStart) return within("batch", callbackWithoutQueue);
    const wrong = followUpFlowViolation(r.buf, callback.callbackOptionsStart, callback.callbackOptionsEnd, options);
    return wrong && within("batch.callback_options", wrong);
  },
  (message) => message.jobs.forEach(normalizeRelations),
);

/** As in Corvo 0.3, the default maximum shortens even the first delay. The SDKs and the CLI turn it off in that case. */
function backoffWarning(r: EnqueueRequestReader): string | undefined {
  const { retryBaseDelayMs: ms, retryBaseDelayStart: start, retryBaseDelayEnd: end } = r;
  if ((ms <= 0 && end === start) || r.retryMaxDelayMs > 0 || r.retryMaxDelayEnd > r.retryMaxDelayStart)
    return undefined;
  return (ms > 0 ? ms : durationMs(r.buf, start, end)) > limits.retryMaxDelayMsDefault
    ? '"retry_base_delay" is shortened to 10m, so also set "retry_max_delay"'
    : undefined;
}

/** Checks a job of a request that also creates a batch. */
function newBatchViolation(r: EnqueueRequestReader): Violation | undefined {
  return r.batchIdEnd > r.batchIdStart ? conflict("batch_id", "batch") : batchMemberViolation(r);
}

function withBatchMessage(found: Violation, i: number): Violation {
  if (found.reason === "PAYLOAD_TOO_LARGE") return withMessage(found, `job ${i} ${found.describe(found.field)}`);
  const lacksQueue = found.reason === "REQUIRED" && found.field === "queue";
  return lacksQueue ? withMessage(found, "queue is required for each job") : found;
}

export const callbackWithoutQueue = aboutField(
  "REQUIRED",
  "callback_queue",
  'is required when you set "callback_options".',
);

/** Returns the violation for a field that is set on one item of a list, but applies to the whole request. */
export function belongsToRequest(field: string): Violation {
  return aboutField("INVALID_VALUE", field, "applies to the whole request. Set it at the top level instead.");
}

/** Checks one job in a list. `dependencies` counts those of this job and of all earlier jobs in the list. */
export function listedJobViolation(
  r: EnqueueRequestReader,
  dependencies: number,
  options: ValidationOptions,
): Violation | undefined {
  const max = limits.dependsOnOfRequestMax;
  // Each dependency takes up to 17 µs to look up, during which no other request is served.
  if (r.dependsOnCount > 0 && dependencies > max) {
    const message = `The jobs in this request have more than ${max} dependencies in total. Split the jobs into several requests.`;
    return violation("TOO_LARGE", "depends_on", message);
  }
  return jobViolation(r, options) ?? (r.validateOnly ? belongsToRequest("validate_only") : undefined);
}

function jobViolation(r: EnqueueRequestReader, options: ValidationOptions): Violation | undefined {
  if (r.scheduleIdEnd > r.scheduleIdStart || r.scheduleSlotMs !== 0)
    return aboutField("INVALID_VALUE", "schedule_id", "can only be set by the server. Remove it from the request.");
  if (r.hasCallbackOf && !options.imported)
    return aboutField("INVALID_VALUE", "callback_of", "can only be set by the server. Remove it from the request.");
  if (r.stableKeyEnd > r.stableKeyStart && !options.imported)
    return aboutField("INVALID_VALUE", "stable_key", "can only be set by the server. Remove it from the request.");
  if (r.importedHoldEnd > r.importedHoldStart && !options.imported)
    return aboutField("INVALID_VALUE", "imported_hold", "can only be set by the server. Remove it from the request.");
  return (
    (r.sqsMessageEnd > r.sqsMessageStart ? sqsMessageViolation(r.sqsMessageBytes) : undefined) ??
    relationsFormViolation(r) ??
    checks.checkEnqueueRequest(r, checker, options) ??
    (r.creatorEnd > r.creatorStart ? creatorViolation(r, options) : undefined) ??
    (r.callbackUrlEnd > r.callbackUrlStart ? callbackUrlViolation(r, options) : undefined) ??
    (r.delayMs > 0 && r.hasScheduledAt ? conflict("delay_ms", "scheduled_at") : undefined) ??
    (r.uniquePeriod > 0 && r.uniqueKeyEnd === r.uniqueKeyStart && !options.imported ? periodWithoutKey : undefined) ??
    relationsViolation(r, options) ??
    (r.hasFlow ? jobFlowViolation(r, options) : undefined)
  );
}

/** Any client can set this field, so it gets the limits of the SQS endpoint. IDs and the encoding add a few kilobytes. */
function sqsMessageViolation(bytes: Uint8Array): Violation | undefined {
  const bytesMax = limits.sqsMessageBytesMax + 4096;
  if (bytes.length > bytesMax) return tooLarge("sqs_message", bytes.length, "bytes", bytesMax);
  const message = new SqsMessageReader().read(bytes);
  if (message.attributesCount > limits.sqsAttributesMax)
    return tooLarge("sqs_message", message.attributesCount, "entries", limits.sqsAttributesMax);
  // This throws for malformed bytes, which would otherwise fail each receive that gets the job.
  void message.attributes;
  return undefined;
}

const periodWithoutKey = aboutField(
  "INVALID_VALUE",
  "unique_period",
  'has no effect without "unique_key". Set the key, or remove the period.',
);

function creatorViolation(r: EnqueueRequestReader, { sender }: ValidationOptions): Violation | undefined {
  if (textOf(r.buf, r.creatorStart, r.creatorEnd) === sender?.callerId) return undefined;
  const rule = 'must be your own ID. Send the "caller_id" that WhoAmI returns, or remove the field.';
  return aboutField("INVALID_VALUE", "creator", rule);
}

function callbackUrlViolation(r: EnqueueRequestReader, { checkHost }: ValidationOptions): Violation | undefined {
  const url = textOf(r.buf, r.callbackUrlStart, r.callbackUrlEnd);
  return urlViolation(url, "callback_url", "INVALID_VALUE", checkHost);
}

/** Converts a request whose payload is a raw HTTP body to an ordinary enqueue, and validates the result. */
export const validateEnqueueWebhook: Validator = (bytes, options = defaultOptions) => {
  const request =
    unknownFieldRefusal(EnqueueWebhookRequestSchema, bytes) ?? decodeRequest(EnqueueWebhookRequestSchema, bytes);
  if (isRefusal(request)) return request;
  const { $typeName, payloadJson: body, tags, ...common } = request;
  // Both sizes are checked before the conversion, which takes time and only makes the texts longer.
  const max = options.payloadBytesMax;
  const bodyBytes = Buffer.byteLength(body);
  if (max > 0 && bodyBytes > max) return refusalOf(payloadTooLarge("payload_json", bodyBytes, max));
  if (tags.length > limits.tagsBytesMax)
    return refusalOf(tooLarge("tags", tags.length, "characters", limits.tagsBytesMax));
  const pairs = tags.split(",").filter((pair) => pair.trim() !== "");
  const keyless = pairs.find((pair) => !/^\s*[^\s:][^:]*:/.test(pair));
  if (keyless !== undefined) return refusalOf(invalid("tags", quoted(keyless), "write each tag as key:value."));
  const job = create(EnqueueRequestSchema, { ...common, payloadJson: asJson(body), tagsJson: tagsJson(pairs) });
  return validateEnqueue(toBinary(EnqueueRequestSchema, job), options);
};

/** Returns the payload for a raw body. JSON and empty bodies stay unchanged, and other text becomes a JSON string. */
function asJson(text: string): string {
  if (isBlankText(text)) return "";
  const bytes = Buffer.from(text);
  const fault = checkJson(bytes, 0, bytes.length);
  // JSON that is nested too deeply is an error, not a string.
  return fault === undefined || isNestedTooDeeply() ? text : JSON.stringify(text);
}

/** Converts texts of the form `key:value` to a JSON object. */
function tagsJson(pairs: readonly string[]): string {
  const labels: Record<string, string> = Object.create(null);
  for (const pair of pairs) {
    const colon = pair.indexOf(":");
    labels[pair.slice(0, colon).trim()] = pair.slice(colon + 1).trim();
  }
  return pairs.length === 0 ? "" : JSON.stringify(labels);
}
