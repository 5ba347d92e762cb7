// Validates the commands that are not hot. A request is decoded and checked against the options of its fields, which
// is all that most commands need. Rules that the options cannot express, usually because they involve several fields,
// are listed here.

import { type DescMessage, fromBinary, type Message, type MessageShape, toBinary } from "@bufbuild/protobuf";
import { eventTypes } from "@corvo/gen/corvo/event-types.js";
import { SetApprovalPolicyRequestSchema } from "@corvo/gen/corvo/v1/agent_pb.js";
import { CreateBatchRequestSchema } from "@corvo/gen/corvo/v1/batch_pb.js";
import { SetBudgetRequestSchema } from "@corvo/gen/corvo/v1/budget_pb.js";
import {
  CancelJobRequestSchema,
  type ChangeJobRequest,
  ChangeJobRequestSchema,
  RejectJobRequestSchema,
  RetryJobRequestSchema,
} from "@corvo/gen/corvo/v1/job_pb.js";
import { PutLimitRequestSchema, SetLimitKeyRequestSchema } from "@corvo/gen/corvo/v1/limit_pb.js";
import { AppendOutputRequestSchema } from "@corvo/gen/corvo/v1/output_pb.js";
import {
  DeclareSchedulesRequestSchema,
  type PutScheduleRequest,
  PutScheduleRequestSchema,
} from "@corvo/gen/corvo/v1/schedule_pb.js";
import { SetRetentionRequestSchema } from "@corvo/gen/corvo/v1/storage_pb.js";
import { SetWebhookRequestSchema } from "@corvo/gen/corvo/v1/webhook_pb.js";
import { EnqueueRequestSchema, JobOptionsSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { asciiWord } from "../ascii.js";
import { everyMs } from "../duration.js";
import { limits } from "../limits.js";
import type { Reason } from "../reasons.js";
import { isRefusal, quoted } from "../refusal.js";
import { requestHash } from "../request-id.js";
import { toBytes } from "../to-bytes.js";
import { belongsToRequest, callbackWithoutQueue, validateEnqueue } from "./enqueue.js";
import { FieldLimits } from "./field-limits.js";
import { followUpFlowViolation } from "./flow.js";
import { unknownFieldRefusal } from "./unknown-fields.js";
import { urlViolation } from "./urls.js";
import { decodeRequest, defaultOptions, type ValidationOptions, type Validator } from "./validate-request.js";
import { aboutField, conflict, invalid, refusalOf, tooLarge, type Violation, violation, within } from "./violation.js";

const fieldLimits = new FieldLimits();

/** Returns the validator for a command's request. */
export function messageValidator(schema: DescMessage): Validator {
  return (bytes, options = defaultOptions) => {
    const message = unknownFieldRefusal(schema, bytes) ?? decodeRequest(schema, bytes);
    if (isRefusal(message)) return message;
    const found = fieldLimits.fault(schema, message, options) ?? messageRules.get(schema)?.(message, options);
    if (found !== undefined) return refusalOf(found);
    const canonical = toBytes(schema, message);
    const body = Buffer.compare(canonical, bytes) === 0 ? bytes : canonical;
    const { requestId, validateOnly = false } = message as { requestId?: string; validateOnly?: boolean };
    const hash = requestId ? requestHash(schema, body) : undefined;
    return { body, requestHash: hash, dryRun: validateOnly, addsJobs: false, dependsOn: false };
  };
}

type Rule<M> = (message: M, options: ValidationOptions) => Violation | undefined;

function rule<Desc extends DescMessage>(schema: Desc, check: Rule<MessageShape<Desc>>): [DescMessage, Rule<Message>] {
  return [schema, check as Rule<Message>];
}

/** Checks the options that `RetryJob` and `PreviewRetry` share. */
export function retryViolation(options: { asNew: boolean; fromStep: string; skipUndo?: boolean }) {
  if (options.asNew) return options.skipUndo ? conflict("skip_undo", "as_new") : undefined;
  if (options.fromStep === "") return undefined;
  const rule = 'needs "as_new", because a step never runs twice in the same job. Set "as_new", or remove the field.';
  return aboutField("INVALID_VALUE", "from_step", rule);
}

const messageRules = new Map([
  rule(RetryJobRequestSchema, retryViolation),
  rule(CancelJobRequestSchema, ({ force, undoAnyway }) =>
    force && undoAnyway ? conflict("undo_anyway", "force") : undefined,
  ),
  rule(ChangeJobRequestSchema, (request) => changedJobViolation(request) ?? changeViolation(request)),
  rule(RejectJobRequestSchema, ({ revise, payloadJson, checkpointJson }) => {
    const changes = { payload_json: payloadJson, checkpoint_json: checkpointJson };
    const field = Object.entries(changes).find(([, value]) => value)?.[0];
    if (revise || field === undefined) return undefined;
    const remedy = 'Set "revise" to run the job again with this change, or remove the field.';
    return aboutField("INVALID_VALUE", field, `has no effect, because a rejected job does not run again. ${remedy}`);
  }),

  rule(CreateBatchRequestSchema, ({ callbackOptions, callbackQueue }, options) => {
    if (callbackOptions === undefined) return undefined;
    if (callbackQueue === "") return callbackWithoutQueue;
    const bytes = toBinary(JobOptionsSchema, callbackOptions);
    const found = followUpFlowViolation(bytes, 0, bytes.length, options);
    return found && within("callback_options", found);
  }),

  rule(AppendOutputRequestSchema, ({ chunks }) => {
    const count = chunks.reduce((sum, { entries }) => sum + entries.length, 0);
    return count > limits.itemsMax ? tooLarge("chunks", count, "entries", limits.itemsMax) : undefined;
  }),

  rule(PutLimitRequestSchema, rateViolation),
  // A key without a rate of its own inherits the limit's rate, so its period or burst can still have an effect.
  rule(SetLimitKeyRequestSchema, rateViolation),

  rule(SetBudgetRequestSchema, ({ scope, target, dailyUsd, perJobUsd, removeDailyUsd, removePerJobUsd }) => {
    if (target === "" && scope !== "global")
      return violation("INVALID_BUDGET", "target", `target is required for scope ${quoted(scope)}`);
    if (removeDailyUsd && dailyUsd !== undefined) return conflict("remove_daily_usd", "daily_usd");
    return removePerJobUsd && perJobUsd !== undefined ? conflict("remove_per_job_usd", "per_job_usd") : undefined;
  }),

  rule(SetApprovalPolicyRequestSchema, ({ tagsJson }) => {
    const tags = Object.entries(JSON.parse(tagsJson || "{}") as object);
    if (tags.length > limits.policyTagsMax)
      return { ...tooLarge("tags_json", tags.length, "entries", limits.policyTagsMax), reason: "INVALID_POLICY" };
    const wrong = tags.find(([, value]) => typeof value !== "string");
    return (
      wrong &&
      invalid("tags_json", "", `the tag ${quoted(wrong[0])} must have a string as its value.`, "INVALID_POLICY")
    );
  }),

  rule(SetWebhookRequestSchema, ({ url, enabled, events, secret, removeSecret, queues, allQueues }, { checkHost }) => {
    if (removeSecret && secret) return conflict("remove_secret", "secret");
    if (allQueues && queues.length > 0) return conflict("all_queues", "queues");
    // A webhook whose host is no longer allowed can still be disabled.
    return (
      urlViolation(url, "url", "INVALID_WEBHOOK", enabled === false ? undefined : checkHost) ?? unknownEventType(events)
    );
  }),

  rule(SetRetentionRequestSchema, ({ completedMs, deadMs, cancelledMs, maxBytes }) =>
    (completedMs ?? deadMs ?? cancelledMs ?? maxBytes) === undefined
      ? violation("REQUIRED", "completed_ms", "Set at least one of completed_ms, dead_ms, cancelled_ms and max_bytes.")
      : undefined,
  ),

  rule(PutScheduleRequestSchema, scheduleViolation),

  rule(DeclareSchedulesRequestSchema, ({ schedules, allowEmpty }, options) => {
    if (schedules.length === 0 && !allowEmpty)
      return aboutField("REQUIRED", "schedules", 'is empty. To delete all schedules of the set, set "allow_empty".');
    for (const [i, schedule] of schedules.entries()) {
      const found =
        scheduleViolation(schedule, options) ??
        (schedule.validateOnly ? belongsToRequest("validate_only") : undefined) ??
        (schedule.requestId !== "" ? belongsToRequest("request_id") : undefined);
      if (found !== undefined) return within(`schedules[${i}]`, found);
    }
    return undefined;
  }),
]);

/** A change names its job in exactly one way. */
function changedJobViolation({ jobId, idempotencyKey, queue, uniqueKey }: ChangeJobRequest): Violation | undefined {
  const names = { job_id: jobId, idempotency_key: idempotencyKey, unique_key: uniqueKey };
  const [first, second] = Object.entries(names).flatMap(([field, value]) => (value === "" ? [] : field));
  if (first === undefined)
    return violation("REQUIRED", "job_id", 'Set "job_id", or "idempotency_key", or both "queue" and "unique_key".');
  if (second !== undefined) return conflict(second, first);
  if (uniqueKey && !queue) return aboutField("REQUIRED", "queue", 'is required when you set "unique_key".');
  const rule = 'only says where to look for "unique_key". To give a job another queue, move it.';
  return queue && !uniqueKey ? aboutField("INVALID_VALUE", "queue", rule) : undefined;
}

function changeViolation({ scheduledAt, delayMs, priority, payloadJson }: ChangeJobRequest): Violation | undefined {
  if (scheduledAt !== undefined && delayMs !== undefined) return conflict("delay_ms", "scheduled_at");
  if ((scheduledAt ?? delayMs) !== undefined || priority || payloadJson) return undefined;
  return violation("REQUIRED", "scheduled_at", "Nothing would change. Set a new time, delay, priority or payload.");
}

function rateViolation({ rate, periodMs, burst }: { rate?: number; periodMs: bigint; burst: number }) {
  if (rate !== 0 || (periodMs === 0n && burst === 0)) return undefined;
  const field = periodMs !== 0n ? "period_ms" : "burst";
  return aboutField("INVALID_VALUE", field, 'has no effect without a rate limit. Set "rate", or remove this field.');
}

/** Checks a schedule, and replaces its job with the canonical form. The server checks cron expressions and time zones. */
function scheduleViolation(schedule: PutScheduleRequest, options: ValidationOptions): Violation | undefined {
  const cron = Buffer.from(schedule.cron);
  if (everyMs(cron, 0, cron.length) < 0)
    return invalid(
      "cron",
      quoted(schedule.cron),
      'follow "@every" with a duration from 1s to one year, as in "@every 5m".',
    );
  const valid = validateEnqueue(toBinary(EnqueueRequestSchema, schedule.job!), options);
  if (isRefusal(valid)) {
    const { reason, message, field = "" } = valid;
    return within("job", violation(reason, field, message));
  }
  const job = (schedule.job = fromBinary(EnqueueRequestSchema, valid.body));
  if (job.validateOnly) return belongsToRequest("job.validate_only");
  const notAllowed = (field: string, reason: Reason = "INVALID_VALUE") =>
    aboutField(reason, `job.${field}`, "is not allowed in the job of a schedule. Remove it.");
  if (job.scheduledAt !== undefined) return notAllowed("scheduled_at");
  if (job.delayMs > 0) return notAllowed("delay_ms");
  if (job.dependsOn.length > 0) return notAllowed("depends_on", "UNSUPPORTED");
  return job.requestId !== "" ? notAllowed("request_id") : undefined;
}

/** A webhook with a misspelled event type would silently miss those events. */
function unknownEventType(events: readonly string[]): Violation | undefined {
  const known: readonly string[] = ["*", ...eventTypes, "gap"];
  const at = events.findIndex((type) => !known.includes(asciiWord(type)));
  return at < 0 ? undefined : invalid(`events[${at}]`, quoted(events[at]), `Use one of: ${known.join(", ")}.`);
}
