import { EnqueueBatchRequestReader, EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  EnqueueBatchRequestSchema,
  type EnqueueRequest,
  EnqueueRequestSchema,
  type LifecycleEnqueueItem,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { checkJson } from "../json.js";
import { isBlank } from "../json-members.js";
import { limits } from "../limits.js";
import type { Refusal } from "../refusal.js";
import { textOf } from "../utf8.js";
import { endingViolation } from "./ending.js";
import {
  agentViolation,
  behindNamespace,
  cut,
  delayViolation,
  durationViolation,
  jsonViolation,
  nameViolation,
  textViolation,
  timestampViolation,
  tooLarge,
} from "./fields.js";
import { callbackOptionsViolation, callbackViolation, normalizeRelations, relationsViolation } from "./relations.js";
import { urlViolation } from "./urls.js";
import {
  admit,
  defaultOptions,
  type Findings,
  type ValidationOptions,
  type ValidRequest,
  type Violation,
  violation,
} from "./validate-request.js";

/** `corvo.v1.EnqueueRequest`. Returns the bytes to log, or a refusal. */
export function validateEnqueue(
  bytes: Uint8Array,
  options: ValidationOptions = defaultOptions,
): ValidRequest | Refusal {
  return admit(job, EnqueueRequestSchema, bytes, options, inspectOne, normalizeJob);
}

/** `corvo.v1.EnqueueBatchRequest`. All jobs must be valid. */
export function validateEnqueueBatch(
  bytes: Uint8Array,
  options: ValidationOptions = defaultOptions,
): ValidRequest | Refusal {
  return admit(batch, EnqueueBatchRequestSchema, bytes, options, inspectBatch, (message) => {
    message.jobs.forEach(normalizeJob);
    if (message.batch) message.batch.callbackPayloadJson = unlessBlank(message.batch.callbackPayloadJson);
  });
}

/** A W3C trace context has 55 characters. */
const traceparentBytesMax = 64;

const job = new EnqueueRequestReader();
const batch = new EnqueueBatchRequestReader();

function inspectOne(r: EnqueueRequestReader, options: ValidationOptions, findings: Findings): Violation | undefined {
  findings.addsJobs = true;
  findings.dependsOn = r.dependsOnCount > 0;
  return inspectJob(r, options);
}

/** Checks one job to add. A LifecycleEnqueueItem has the same fields and the same reader. */
export function inspectJob(r: EnqueueRequestReader, options: ValidationOptions): Violation | undefined {
  const { buf } = r;
  const { checkedJson } = options;
  if (r.scheduleIdEnd > r.scheduleIdStart || r.scheduleSlotMs !== 0)
    return violation("INVALID_VALUE", "schedule_id", "schedule_id is set by the server and must be empty");
  let fault = nameViolation(buf, r.queueStart, r.queueEnd, "queue") ?? payloadViolation(r, options);
  if (fault !== undefined) return fault;
  fault =
    textViolation(buf, r.priorityStart, r.priorityEnd, limits.backoffNameBytesMax, "priority") ??
    textViolation(buf, r.uniqueKeyStart, r.uniqueKeyEnd, limits.uniqueKeyBytesMax, "unique_key") ??
    textViolation(buf, r.idempotencyKeyStart, r.idempotencyKeyEnd, limits.uniqueKeyBytesMax, "idempotency_key") ??
    callbackUrlViolation(r, options) ??
    tooLarge(r.uniquePeriod, limits.delayMsMax / 1000, "unique_period") ??
    tooLarge(r.maxRetries, limits.attemptsMax, "max_retries") ??
    textViolation(buf, r.retryBackoffStart, r.retryBackoffEnd, limits.backoffNameBytesMax, "retry_backoff") ??
    durationViolation(buf, r.retryBaseDelayStart, r.retryBaseDelayEnd, "retry_base_delay") ??
    durationViolation(buf, r.retryMaxDelayStart, r.retryMaxDelayEnd, "retry_max_delay") ??
    (r.hasScheduledAt ? timestampViolation(r, r.scheduledAtStart, r.scheduledAtEnd, "scheduled_at") : undefined) ??
    durationViolation(buf, r.expireAfterStart, r.expireAfterEnd, "expire_after") ??
    jsonViolation(buf, r.tagsJsonStart, r.tagsJsonEnd, limits.tagsBytesMax, "tags_json", checkedJson) ??
    textViolation(buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id") ??
    jsonViolation(
      buf,
      r.checkpointJsonStart,
      r.checkpointJsonEnd,
      limits.checkpointBytesMax,
      "checkpoint_json",
      checkedJson,
    ) ??
    textViolation(
      buf,
      behindNamespace(buf, r.parentIdStart, r.parentIdEnd),
      r.parentIdEnd,
      limits.parentIdBytesMax,
      "parent_id",
    ) ??
    textViolation(buf, r.traceparentStart, r.traceparentEnd, traceparentBytesMax, "traceparent") ??
    tooLarge(r.expireAfterMs, limits.delayMsMax, "expire_after_ms") ??
    tooLarge(r.retryBaseDelayMs, limits.delayMsMax, "retry_base_delay_ms") ??
    tooLarge(r.retryMaxDelayMs, limits.delayMsMax, "retry_max_delay_ms") ??
    delayViolation(r.delayMs, "delay_ms") ??
    (r.delayMs > 0 && r.hasScheduledAt ? bothTimes : undefined) ??
    (r.hasAgent ? agentViolation(r, r.agentStart, r.agentEnd) : undefined) ??
    relationsViolation(r, options) ??
    endingViolation(r, options);
  if (fault !== undefined && fault.reason === "INVALID_JSON" && hasBlankJson(r)) r.hasUnknown = true;
  return fault;
}

function callbackUrlViolation(r: EnqueueRequestReader, options: ValidationOptions): Violation | undefined {
  const { buf, callbackUrlStart: start, callbackUrlEnd: end } = r;
  if (end === start) return undefined;
  const checkHost = r.hasEnding ? undefined : options.checkHost; // a job that has already ended sends nothing
  return (
    textViolation(buf, start, end, limits.webhookUrlBytesMax, "callback_url") ??
    urlViolation(textOf(buf, start, end), "callback_url", "INVALID_VALUE", checkHost)
  );
}

const bothTimes = violation("INVALID_VALUE", "delay_ms", "only one of delay_ms and scheduled_at is allowed");

/** `total`: of this job and those before it in the same request. */
export function tooManyDependencies(r: EnqueueRequestReader, total: number): Violation | undefined {
  const max = limits.dependsOnOfRequestMax;
  if (r.dependsOnCount === 0 || total <= max) return undefined;
  return violation("TOO_LARGE", "depends_on", `the jobs of one request have more than ${max} dependencies together`);
}

/** A job in a list cannot be a dry run of its own. */
export function nestedDryRun(r: EnqueueRequestReader): Violation | undefined {
  return r.validateOnly
    ? violation("INVALID_VALUE", "validate_only", "validate_only is only allowed for the whole request")
    : undefined;
}

function payloadViolation(r: EnqueueRequestReader, options: ValidationOptions): Violation | undefined {
  const { buf, payloadJsonStart: start, payloadJsonEnd: end } = r;
  const max = options.payloadBytesMax;
  if (max > 0 && end - start > max)
    return violation("PAYLOAD_TOO_LARGE", "payload_json", `payload too large: ${end - start} bytes (max ${max})`);
  const fault = jsonViolation(buf, start, end, 0, "payload_json", options.checkedJson);
  if (fault === undefined) return undefined;
  if (isBlank(buf, start, end)) r.hasUnknown = true;
  const { payloadDepthMax } = options;
  return payloadDepthMax !== undefined && checkJson(buf, start, end, payloadDepthMax) === undefined ? undefined : fault;
}

function hasBlankJson(r: EnqueueRequestReader): boolean {
  const blank = (start: number, end: number) => end > start && isBlank(r.buf, start, end);
  return blank(r.tagsJsonStart, r.tagsJsonEnd) || blank(r.checkpointJsonStart, r.checkpointJsonEnd);
}

/** Removes JSON that consists only of white space, and truncates the error of a job that has ended. */
export function normalizeJob(message: EnqueueRequest | LifecycleEnqueueItem): void {
  message.payloadJson = unlessBlank(message.payloadJson);
  message.tagsJson = unlessBlank(message.tagsJson);
  message.checkpointJson = unlessBlank(message.checkpointJson);
  if (message.ending) message.ending.error = cut(message.ending.error, limits.errorBytesMax);
  normalizeRelations(message);
}

export function unlessBlank(text: string): string {
  return /^[ \t\r\n]*$/.test(text) ? "" : text;
}

function inspectBatch(
  r: EnqueueBatchRequestReader,
  options: ValidationOptions,
  findings: Findings,
): Violation | undefined {
  findings.addsJobs = true;
  if (r.jobsCount === 0) return violation("REQUIRED", "jobs", "jobs array is required");
  if (r.jobsCount > limits.itemsMax)
    return violation("TOO_LARGE", "jobs", `too many jobs: ${r.jobsCount} (max ${limits.itemsMax})`);
  let dependencies = 0;
  for (let i = 0; i < r.jobsCount; i++) {
    dependencies += job.read(r.buf, r.jobsStart[i], r.jobsEnd[i]).dependsOnCount;
    const fault = tooManyDependencies(job, dependencies) ?? inspectJob(job, options) ?? nestedDryRun(job);
    if (job.hasUnknown) {
      r.hasUnknown = true; // the request is encoded and checked again
      return undefined;
    }
    if (fault !== undefined) return { ...fault, field: `jobs[${i}].${fault.field}`, text: batchText(fault, i) };
    if (job.dependsOnCount > 0) findings.dependsOn = true;
    if (r.hasBatch && job.batchIdEnd > job.batchIdStart) {
      return violation("INVALID_VALUE", `jobs[${i}].batch_id`, `job ${i}: only one of batch_id and batch is allowed`);
    }
  }
  const fault = r.hasBatch
    ? (callbackViolation(r, r.batchStart, r.batchEnd, "batch.", options) ??
      callbackOptionsViolation(r, r.batchStart, r.batchEnd, "batch."))
    : undefined;
  if (fault !== undefined) return fault;
  return textViolation(r.buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id");
}

function batchText(fault: Violation, i: number): string {
  if (fault.reason === "REQUIRED")
    return fault.field === "queue" ? "queue is required for each job" : `job ${i}: ${fault.text}`;
  return fault.reason === "PAYLOAD_TOO_LARGE" ? `job ${i} ${fault.text}` : `job ${i}: ${fault.text}`;
}
