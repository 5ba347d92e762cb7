import {
  AckBatchItemReader,
  AckBatchRequestReader,
  AckRequestReader,
  EnqueueRequestReader,
  FailRequestReader,
  ReleaseRequestReader,
  StepRequestReader,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import {
  type AckBatchItem,
  AckBatchRequestSchema,
  AckRequestSchema,
  FailRequestSchema,
  ReleaseRequestSchema,
  StepRequestSchema,
} from "@corvo/gen/corvo/v1/worker_pb.js";
import { asciiWord } from "../ascii.js";
import { isBlank } from "../json-members.js";
import { limits } from "../limits.js";
import type { Refusal } from "../refusal.js";
import { quoted } from "../refusal.js";
import { textOf } from "../utf8.js";
import { artifactsViolation } from "./artifacts.js";
import { inspectJob, nestedDryRun, normalizeJob, unlessBlank } from "./enqueue.js";
import {
  cut,
  delayViolation,
  jsonViolation,
  mustBeUtf8,
  normalizeUsage,
  textViolation,
  usageViolation,
} from "./fields.js";
import {
  admit,
  defaultOptions,
  type Findings,
  type ValidationOptions,
  type ValidRequest,
  type Violation,
  violation,
} from "./validate-request.js";

/** `corvo.v1.AckRequest`. */
export function validateAck(bytes: Uint8Array, options: ValidationOptions = defaultOptions): ValidRequest | Refusal {
  return admit(ack, AckRequestSchema, bytes, options, inspectAck, (message) => {
    normalizeUsage(message.usage);
    message.resultJson = unlessBlank(message.resultJson);
    message.checkpointJson = unlessBlank(message.checkpointJson);
  });
}

/** `corvo.v1.AckBatchRequest`. */
export function validateAckBatch(
  bytes: Uint8Array,
  options: ValidationOptions = defaultOptions,
): ValidRequest | Refusal {
  return admit(batch, AckBatchRequestSchema, bytes, options, inspectBatch, (message) =>
    message.items.forEach(normalizeItem),
  );
}

/** `corvo.v1.FailRequest`. Texts over 64 KiB are truncated at the end of a character, also in the logged bytes. */
export function validateFail(bytes: Uint8Array, options: ValidationOptions = defaultOptions): ValidRequest | Refusal {
  return admit(fail, FailRequestSchema, bytes, options, inspectFail, (message) => {
    message.error = cut(message.error, limits.errorBytesMax);
    message.backtrace = cut(message.backtrace, limits.errorBytesMax);
  });
}

/** `corvo.v1.StepRequest`. */
export function validateStep(bytes: Uint8Array, options: ValidationOptions = defaultOptions): ValidRequest | Refusal {
  return admit(step, StepRequestSchema, bytes, options, inspectStep, (message) => {
    normalizeUsage(message.usage);
    message.resultJson = unlessBlank(message.resultJson);
    message.checkpointJson = unlessBlank(message.checkpointJson);
    message.jobs.forEach(normalizeJob);
  });
}

/** `corvo.v1.ReleaseRequest`. */
export function validateRelease(
  bytes: Uint8Array,
  options: ValidationOptions = defaultOptions,
): ValidRequest | Refusal {
  return admit(release, ReleaseRequestSchema, bytes, options, inspectRelease, (message) => {
    message.checkpointJson = unlessBlank(message.checkpointJson);
  });
}

const step = new StepRequestReader();
const child = new EnqueueRequestReader();
const release = new ReleaseRequestReader();
const ack = new AckRequestReader();
const batch = new AckBatchRequestReader();
const item = new AckBatchItemReader();
const fail = new FailRequestReader();

function inspectAck(r: AckRequestReader, { checkedJson }: ValidationOptions): Violation | undefined {
  const { buf } = r;
  if (r.jobIdEnd === r.jobIdStart) return violation("REQUIRED", "job_id", "job_id is required");
  mustBeUtf8(buf, r.jobIdStart, r.jobIdEnd, "job_id");
  mustBeUtf8(buf, r.holdReasonStart, r.holdReasonEnd, "hold_reason");
  mustBeUtf8(buf, r.traceJsonStart, r.traceJsonEnd, "trace_json");
  const usage = r.hasUsage ? usageViolation(r, r.usageStart, r.usageEnd) : undefined;
  if (blank(buf, r.resultJsonStart, r.resultJsonEnd) || blank(buf, r.checkpointJsonStart, r.checkpointJsonEnd))
    r.hasUnknown = true;
  return (
    named(
      buf,
      r.jobIdStart,
      r.jobIdEnd,
      jsonViolation(buf, r.resultJsonStart, r.resultJsonEnd, limits.resultBytesMax, "result_json", checkedJson),
    ) ??
    named(
      buf,
      r.jobIdStart,
      r.jobIdEnd,
      jsonViolation(
        buf,
        r.checkpointJsonStart,
        r.checkpointJsonEnd,
        limits.checkpointBytesMax,
        "checkpoint_json",
        checkedJson,
      ),
    ) ??
    agentStatusViolation(buf, r.agentStatusStart, r.agentStatusEnd, "agent_status") ??
    agentStatusViolation(buf, r.ackStatusStart, r.ackStatusEnd, "ack_status") ??
    (r.artifactsCount > 0 ? artifactsViolation(r) : undefined) ??
    usage ??
    holderViolation(r) ??
    textViolation(buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id")
  );
}

/** Checks the name of the worker that holds the lease. */
export function holderViolation(r: {
  buf: Uint8Array;
  workerIdStart: number;
  workerIdEnd: number;
}): Violation | undefined {
  return textViolation(r.buf, r.workerIdStart, r.workerIdEnd, limits.workerIdBytesMax, "worker_id");
}

function agentStatusViolation(buf: Uint8Array, start: number, end: number, field: string): Violation | undefined {
  if (end === start) return undefined;
  mustBeUtf8(buf, start, end, field);
  const given = textOf(buf, start, end);
  const status = asciiWord(given);
  if (status === "" || status === "done" || status === "continue" || status === "hold") return undefined;
  return violation("INVALID_VALUE", field, `invalid ${field} ${quoted(given)}`);
}

function inspectStep(r: StepRequestReader, options: ValidationOptions, findings: Findings): Violation | undefined {
  const { buf } = r;
  findings.addsJobs = r.jobsCount > 0;
  if (r.jobIdEnd === r.jobIdStart) return violation("REQUIRED", "job_id", "job_id is required");
  mustBeUtf8(buf, r.jobIdStart, r.jobIdEnd, "job_id");
  mustBeUtf8(buf, r.holdReasonStart, r.holdReasonEnd, "hold_reason");
  mustBeUtf8(buf, r.stepStatusStart, r.stepStatusEnd, "step_status");
  const usage = r.hasUsage ? usageViolation(r, r.usageStart, r.usageEnd) : undefined;
  if (blank(buf, r.resultJsonStart, r.resultJsonEnd) || blank(buf, r.checkpointJsonStart, r.checkpointJsonEnd))
    r.hasUnknown = true;
  if (r.jobsCount > limits.itemsMax)
    return violation("TOO_LARGE", "jobs", `too many jobs: ${r.jobsCount} (max ${limits.itemsMax})`);
  const fault =
    named(
      buf,
      r.jobIdStart,
      r.jobIdEnd,
      jsonViolation(buf, r.resultJsonStart, r.resultJsonEnd, limits.resultBytesMax, "result_json"),
    ) ??
    named(
      buf,
      r.jobIdStart,
      r.jobIdEnd,
      jsonViolation(buf, r.checkpointJsonStart, r.checkpointJsonEnd, limits.checkpointBytesMax, "checkpoint_json"),
    ) ??
    agentStatusViolation(buf, r.agentStatusStart, r.agentStatusEnd, "agent_status") ??
    usage ??
    holderViolation(r) ??
    textViolation(buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id");
  if (fault !== undefined) return fault;
  for (let i = 0; i < r.jobsCount; i++) {
    const wrong = inspectJob(child.read(buf, r.jobsStart[i], r.jobsEnd[i]), options) ?? nestedDryRun(child) ?? alien();
    if (child.hasUnknown) {
      r.hasUnknown = true; // the request is encoded and checked again
      return undefined;
    }
    if (wrong !== undefined) return { ...wrong, field: `jobs[${i}].${wrong.field}`, text: `job ${i}: ${wrong.text}` };
  }
  return undefined;
}

function alien(): Violation | undefined {
  return child.dependsOnCount > 0
    ? violation("UNSUPPORTED", "depends_on", "depends_on is not allowed in a step")
    : undefined;
}

function inspectRelease(r: ReleaseRequestReader): Violation | undefined {
  const { buf } = r;
  if (r.jobIdEnd === r.jobIdStart) return violation("REQUIRED", "job_id", "job_id is required");
  mustBeUtf8(buf, r.jobIdStart, r.jobIdEnd, "job_id");
  mustBeUtf8(buf, r.reasonStart, r.reasonEnd, "reason");
  if (blank(buf, r.checkpointJsonStart, r.checkpointJsonEnd)) r.hasUnknown = true;
  return (
    named(
      buf,
      r.jobIdStart,
      r.jobIdEnd,
      jsonViolation(buf, r.checkpointJsonStart, r.checkpointJsonEnd, limits.checkpointBytesMax, "checkpoint_json"),
    ) ??
    holderViolation(r) ??
    textViolation(buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id") ??
    delayViolation(r.delayMs, "delay_ms") ??
    (r.cancel && r.delayMs > 0 ? exclusive("delay_ms", "cancel") : undefined)
  );
}

/** Checks one ack of many, also in frames. `required`: error message for an empty `job_id`. */
export function inspectItem(
  r: AckBatchItemReader,
  required: string,
  { checkedJson }: ValidationOptions,
): Violation | undefined {
  const { buf } = r;
  if (r.jobIdEnd === r.jobIdStart) return violation("REQUIRED", "job_id", required);
  mustBeUtf8(buf, r.jobIdStart, r.jobIdEnd, "job_id");
  const usage = r.hasUsage ? usageViolation(r, r.usageStart, r.usageEnd) : undefined;
  mustBeUtf8(buf, r.holdReasonStart, r.holdReasonEnd, "hold_reason");
  const fault =
    jsonViolation(buf, r.resultJsonStart, r.resultJsonEnd, limits.resultBytesMax, "result_json", checkedJson) ??
    jsonViolation(
      buf,
      r.checkpointJsonStart,
      r.checkpointJsonEnd,
      limits.checkpointBytesMax,
      "checkpoint_json",
      checkedJson,
    );
  if (fault === undefined)
    return (
      agentStatusViolation(buf, r.agentStatusStart, r.agentStatusEnd, "agent_status") ??
      (r.artifactsCount > 0 ? artifactsViolation(r) : undefined) ??
      holderViolation(r) ??
      usage
    );
  if (blank(buf, r.resultJsonStart, r.resultJsonEnd) || blank(buf, r.checkpointJsonStart, r.checkpointJsonEnd))
    r.hasUnknown = true;
  return named(buf, r.jobIdStart, r.jobIdEnd, fault);
}

export function normalizeItem(message: AckBatchItem): void {
  normalizeUsage(message.usage);
  message.resultJson = unlessBlank(message.resultJson);
  message.checkpointJson = unlessBlank(message.checkpointJson);
}

function inspectBatch(r: AckBatchRequestReader, options: ValidationOptions): Violation | undefined {
  const { rest } = options;
  const field = rest ? "acks" : "items";
  if (r.itemsCount === 0) return violation("REQUIRED", field, rest ? "acks array is required" : "items is required");
  if (rest && r.itemsCount > limits.restItemsMax)
    return violation("TOO_LARGE", field, `ack batch exceeds maximum of ${limits.restItemsMax} items`);
  if (r.itemsCount > limits.itemsMax)
    return violation("TOO_LARGE", field, `too many items: ${r.itemsCount} (max ${limits.itemsMax})`);
  for (let i = 0; i < r.itemsCount; i++) {
    const fault = inspectItem(
      item.read(r.buf, r.itemsStart[i], r.itemsEnd[i]),
      rest ? "job_id is required for each ack" : "job_id is required",
      options,
    );
    if (item.hasUnknown) {
      r.hasUnknown = true;
      return undefined;
    }
    if (fault !== undefined) return { ...fault, field: `${field}[${i}].${fault.field}` };
  }
  return textViolation(r.buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id");
}

function inspectFail(r: FailRequestReader): Violation | undefined {
  const { buf } = r;
  if (r.jobIdEnd === r.jobIdStart) return violation("REQUIRED", "job_id", "job_id is required");
  mustBeUtf8(buf, r.jobIdStart, r.jobIdEnd, "job_id");
  mustBeUtf8(buf, r.errorStart, r.errorEnd, "error");
  mustBeUtf8(buf, r.backtraceStart, r.backtraceEnd, "backtrace");
  if (r.errorEnd - r.errorStart > limits.errorBytesMax || r.backtraceEnd - r.backtraceStart > limits.errorBytesMax)
    r.hasUnknown = true;
  return (
    holderViolation(r) ??
    textViolation(buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id") ??
    delayViolation(r.retryAfterMs, "retry_after_ms") ??
    (r.final && r.hasRetryAfterMs ? exclusive("retry_after_ms", "final") : undefined)
  );
}

function exclusive(field: string, other: string): Violation {
  return violation("INVALID_VALUE", field, `${field} is not allowed together with ${other}`);
}

/** Adds the job ID to an error about JSON: `invalid result_json for job_…: …`. */
export function named(
  buf: Uint8Array,
  start: number,
  end: number,
  fault: Violation | undefined,
): Violation | undefined {
  if (fault === undefined) return undefined;
  const id = textOf(buf, start, Math.min(end, start + 64));
  return { ...fault, text: fault.text.replace(fault.field, () => `${fault.field} for ${id}`) };
}

function blank(buf: Uint8Array, start: number, end: number): boolean {
  return end > start && isBlank(buf, start, end);
}
