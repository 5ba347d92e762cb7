import type { DescMessage } from "@bufbuild/protobuf";
import type { Reader } from "@corvo/gen/corvo/fast/runtime.js";
import * as fastJob from "@corvo/gen/corvo/v1/job_fast.js";
import * as jobs from "@corvo/gen/corvo/v1/job_pb.js";
import * as fastQueue from "@corvo/gen/corvo/v1/queue_fast.js";
import * as queues from "@corvo/gen/corvo/v1/queue_pb.js";
import { isBlank } from "../json-members.js";
import { limits } from "../limits.js";
import type { Refusal } from "../refusal.js";
import { unlessBlank } from "./enqueue.js";
import { jsonViolation, mustBeUtf8, nameViolation, textViolation } from "./fields.js";
import {
  admit,
  defaultOptions,
  type ValidationOptions,
  type ValidRequest,
  type Violation,
  violation,
} from "./validate-request.js";

/** Validates the requests of JobService and QueueService that change something. */
export const validateRetryJob = ofJob(new fastJob.RetryJobRequestReader(), jobs.RetryJobRequestSchema);
export const validateCancelJob = ofJob(new fastJob.CancelJobRequestReader(), jobs.CancelJobRequestSchema, noteOf);
export const validateHoldJob = ofJob(new fastJob.HoldJobRequestReader(), jobs.HoldJobRequestSchema, noteOf);
export const validateApproveJob = ofJob(new fastJob.ApproveJobRequestReader(), jobs.ApproveJobRequestSchema, noteOf);
export const validateRejectJob: Check = (bytes, options = defaultOptions) =>
  admit(rejection, jobs.RejectJobRequestSchema, bytes, options, inspectRejection, normalizeRejection);
export const validateRequeueJob = ofJob(new fastJob.RequeueJobRequestReader(), jobs.RequeueJobRequestSchema);
export const validateChangeJobPriority = ofJob(
  new fastJob.ChangeJobPriorityRequestReader(),
  jobs.ChangeJobPriorityRequestSchema,
  (r) => (r.priorityEnd === r.priorityStart ? violation("REQUIRED", "priority", "priority is required") : undefined),
);
export const validateDeleteJob = ofJob(new fastJob.DeleteJobRequestReader(), jobs.DeleteJobRequestSchema);
export const validateMoveJob = ofJob(new fastJob.MoveJobRequestReader(), jobs.MoveJobRequestSchema, (r) =>
  nameViolation(r.buf, r.queueStart, r.queueEnd, "queue"),
);

export const validatePauseQueue = ofQueue(
  new fastQueue.PauseQueueRequestReader(),
  queues.PauseQueueRequestSchema,
  noteOf,
);
export const validateResumeQueue = ofQueue(new fastQueue.ResumeQueueRequestReader(), queues.ResumeQueueRequestSchema);
export const validateDrainQueue = ofQueue(new fastQueue.DrainQueueRequestReader(), queues.DrainQueueRequestSchema);
export const validateClearQueue = ofQueue(new fastQueue.ClearQueueRequestReader(), queues.ClearQueueRequestSchema);
export const validateDestroyQueue = ofQueue(
  new fastQueue.DestroyQueueRequestReader(),
  queues.DestroyQueueRequestSchema,
);
export const validateRemoveThrottle = ofQueue(
  new fastQueue.RemoveThrottleRequestReader(),
  queues.RemoveThrottleRequestSchema,
);
export const validateSetConcurrency = ofQueue(
  new fastQueue.SetConcurrencyRequestReader(),
  queues.SetConcurrencyRequestSchema,
  (r) =>
    r.max > limits.attemptsMax
      ? violation("TOO_LARGE", "max", `max too large: ${r.max} (max ${limits.attemptsMax})`)
      : undefined,
);
export const validateSetDepthLimit = ofQueue(
  new fastQueue.SetDepthLimitRequestReader(),
  queues.SetDepthLimitRequestSchema,
  (r) => (r.max > depthMax ? violation("TOO_LARGE", "max", `max too large: ${r.max} (max ${depthMax})`) : undefined),
);
export const validateSetThrottle = ofQueue(
  new fastQueue.SetThrottleRequestReader(),
  queues.SetThrottleRequestSchema,
  (r) => {
    if (r.rate <= 0 || r.windowMs <= 0)
      return violation("INVALID_VALUE", r.rate <= 0 ? "rate" : "window_ms", "rate and window_ms must be positive");
    if (r.rate > throttleRateMax)
      return violation("TOO_LARGE", "rate", `rate too large: ${r.rate} (max ${throttleRateMax})`);
    return r.windowMs > throttleWindowMsMax
      ? violation("TOO_LARGE", "window_ms", `window_ms too large: ${r.windowMs} (max ${throttleWindowMsMax})`)
      : undefined;
  },
);

const rejection = new fastJob.RejectJobRequestReader();

function inspectRejection(r: fastJob.RejectJobRequestReader, options: ValidationOptions): Violation | undefined {
  const { buf } = r;
  if (r.jobIdEnd === r.jobIdStart) return violation("REQUIRED", "job_id", "job_id is required");
  mustBeUtf8(buf, r.jobIdStart, r.jobIdEnd, "job_id");
  const blank = (start: number, end: number): boolean => end > start && isBlank(buf, start, end);
  if (blank(r.payloadJsonStart, r.payloadJsonEnd) || blank(r.checkpointJsonStart, r.checkpointJsonEnd))
    r.hasUnknown = true;
  const content =
    r.payloadJsonEnd > r.payloadJsonStart
      ? "payload_json"
      : r.checkpointJsonEnd > r.checkpointJsonStart
        ? "checkpoint_json"
        : "";
  if (content !== "" && !r.revise)
    return violation("INVALID_VALUE", content, `${content} requires revise, because a job rejected without it is dead`);
  const payloadBytes = r.payloadJsonEnd - r.payloadJsonStart;
  if (options.payloadBytesMax > 0 && payloadBytes > options.payloadBytesMax) {
    return violation(
      "PAYLOAD_TOO_LARGE",
      "payload_json",
      `payload too large: ${payloadBytes} bytes (max ${options.payloadBytesMax})`,
    );
  }
  return (
    jsonViolation(buf, r.payloadJsonStart, r.payloadJsonEnd, 0, "payload_json") ??
    jsonViolation(buf, r.checkpointJsonStart, r.checkpointJsonEnd, limits.checkpointBytesMax, "checkpoint_json") ??
    noteOf(r) ??
    textViolation(buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id")
  );
}

function noteOf({ buf, noteStart, noteEnd }: Reader & { noteStart: number; noteEnd: number }): Violation | undefined {
  return textViolation(buf, noteStart, noteEnd, noteBytesMax, "note");
}

function normalizeRejection(message: jobs.RejectJobRequest): void {
  message.payloadJson = unlessBlank(message.payloadJson);
  message.checkpointJson = unlessBlank(message.checkpointJson);
}

const noteBytesMax = 4096;
const depthMax = 1_000_000_000;
const throttleRateMax = 1_000_000;
const throttleWindowMsMax = 86_400_000;

type Check = (bytes: Uint8Array, options?: ValidationOptions) => ValidRequest | Refusal;
type Readable<R> = Reader & {
  read(buf: Uint8Array, start?: number, end?: number): R;
  requestIdStart: number;
  requestIdEnd: number;
};
type More<R> = (reader: R) => Violation | undefined;

function ofJob<R extends Readable<R> & { jobIdStart: number; jobIdEnd: number }>(
  reader: R,
  schema: DescMessage,
  more?: More<R>,
): Check {
  return checked(reader, schema, (r) => {
    if (r.jobIdEnd === r.jobIdStart) return violation("REQUIRED", "job_id", "job_id is required");
    mustBeUtf8(r.buf, r.jobIdStart, r.jobIdEnd, "job_id");
    return more?.(r);
  });
}

/** Validates a request whose only field is `name`. */
export function ofNamed<R extends Readable<R> & { nameStart: number; nameEnd: number }>(
  reader: R,
  schema: DescMessage,
): Check {
  return ofQueue(reader, schema);
}

function ofQueue<R extends Readable<R> & { nameStart: number; nameEnd: number }>(
  reader: R,
  schema: DescMessage,
  more?: More<R>,
): Check {
  return checked(reader, schema, (r) => nameViolation(r.buf, r.nameStart, r.nameEnd, "name") ?? more?.(r));
}

function checked<R extends Readable<R>>(reader: R, schema: DescMessage, inspect: More<R>): Check {
  const all = (r: R) =>
    inspect(r) ?? textViolation(r.buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id");
  return (bytes) => admit(reader, schema, bytes, defaultOptions, all);
}
