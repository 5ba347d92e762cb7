import * as fast from "@corvo/gen/corvo/v1/schedule_fast.js";
import * as schedules from "@corvo/gen/corvo/v1/schedule_pb.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { durationMs } from "../duration.js";
import { everyMs } from "../every.js";
import { limits } from "../limits.js";
import type { Refusal } from "../refusal.js";
import { ofNamed } from "./administration.js";
import { inspectJob, nestedDryRun, normalizeJob } from "./enqueue.js";
import { durationViolation, nameViolation, textViolation } from "./fields.js";
import {
  admit,
  defaultOptions,
  type ValidationOptions,
  type ValidRequest,
  type Violation,
  violation,
} from "./validate-request.js";

/** `corvo.v1.PutScheduleRequest`. The server checks cron expression and time zone with its calendar library. */
export function validatePutSchedule(
  bytes: Uint8Array,
  options: ValidationOptions = defaultOptions,
): ValidRequest | Refusal {
  return admit(put, schedules.PutScheduleRequestSchema, bytes, options, look, (message) => {
    if (message.job) normalizeJob(message.job);
  });
}

/** `corvo.v1.DeclareSchedulesRequest`. */
export function validateDeclareSchedules(
  bytes: Uint8Array,
  options: ValidationOptions = defaultOptions,
): ValidRequest | Refusal {
  return admit(declaration, schedules.DeclareSchedulesRequestSchema, bytes, options, inspectSet, (message) => {
    for (const { job } of message.schedules) if (job) normalizeJob(job);
  });
}

export const validateDeleteScheduleSet = ofNamed(
  new fast.DeleteScheduleSetRequestReader(),
  schedules.DeleteScheduleSetRequestSchema,
);
export const validateDeleteSchedule = ofNamed(
  new fast.DeleteScheduleRequestReader(),
  schedules.DeleteScheduleRequestSchema,
);
export const validatePauseSchedule = ofNamed(
  new fast.PauseScheduleRequestReader(),
  schedules.PauseScheduleRequestSchema,
);
export const validateResumeSchedule = ofNamed(
  new fast.ResumeScheduleRequestReader(),
  schedules.ResumeScheduleRequestSchema,
);
export const validateRunSchedule = ofNamed(new fast.RunScheduleRequestReader(), schedules.RunScheduleRequestSchema);

const put = new fast.PutScheduleRequestReader();
const declaration = new fast.DeclareSchedulesRequestReader();
const job = new EnqueueRequestReader();

function inspectSet(r: fast.DeclareSchedulesRequestReader, options: ValidationOptions): Violation | undefined {
  const { buf, schedulesCount: count } = r;
  const name = nameViolation(buf, r.nameStart, r.nameEnd, "name");
  if (name !== undefined) return name;
  if (count > limits.schedulesInSetMax)
    return violation("TOO_LARGE", "schedules", `too many schedules: ${count} (max ${limits.schedulesInSetMax})`);
  for (let i = 0; i < count; i++) {
    const fault = look(put.read(buf, r.schedulesStart[i], r.schedulesEnd[i]), options) ?? ownRequestViolation(put);
    if (put.hasUnknown) {
      r.hasUnknown = true; // the request is encoded and checked again
      return undefined;
    }
    if (fault !== undefined)
      return { ...fault, field: `schedules[${i}].${fault.field}`, text: `schedules[${i}]: ${fault.text}` };
  }
  return textViolation(buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id");
}

/** A schedule in a set is not a request of its own. */
function ownRequestViolation(r: fast.PutScheduleRequestReader): Violation | undefined {
  const field = r.validateOnly ? "validate_only" : r.requestIdEnd > r.requestIdStart ? "request_id" : undefined;
  return field && violation("INVALID_VALUE", field, `${field} is only allowed for the whole request`);
}

function look(r: fast.PutScheduleRequestReader, options: ValidationOptions): Violation | undefined {
  const { buf } = r;
  return (
    nameViolation(buf, r.nameStart, r.nameEnd, "name") ??
    nameViolation(buf, r.cronStart, r.cronEnd, "cron", "cron is required", limits.cronBytesMax) ??
    intervalViolation(r) ??
    textViolation(buf, r.timezoneStart, r.timezoneEnd, limits.timezoneBytesMax, "timezone") ??
    jobViolation(r, options) ??
    known(r.overlap, 4, "overlap") ??
    known(r.catchUp, 3, "catch_up") ??
    durationViolation(buf, r.jitterStart, r.jitterEnd, "jitter") ??
    jitterViolation(r) ??
    textViolation(buf, r.descriptionStart, r.descriptionEnd, limits.descriptionBytesMax, "description") ??
    textViolation(buf, r.requestIdStart, r.requestIdEnd, limits.requestIdBytesMax, "request_id")
  );
}

function intervalViolation(r: fast.PutScheduleRequestReader): Violation | undefined {
  if (everyMs(r.buf, r.cronStart, r.cronEnd) >= 0) return undefined;
  return violation(
    "INVALID_VALUE",
    "cron",
    "invalid cron: @every needs a duration from 1s to a year, for example @every 5m",
  );
}

function jitterViolation(r: fast.PutScheduleRequestReader): Violation | undefined {
  if (r.jitterEnd === r.jitterStart || durationMs(r.buf, r.jitterStart, r.jitterEnd) <= limits.jitterMsMax)
    return undefined;
  return violation("TOO_LARGE", "jitter", "jitter too long (max 1h)");
}

function jobViolation(r: fast.PutScheduleRequestReader, options: ValidationOptions): Violation | undefined {
  if (!r.hasJob) return violation("REQUIRED", "job", "job is required");
  const fault = inspectJob(job.read(r.buf, r.jobStart, r.jobEnd), options) ?? nestedDryRun(job) ?? tooPrecise();
  if (job.hasUnknown) {
    r.hasUnknown = true; // the request is encoded and checked again
    return undefined;
  }
  return fault === undefined ? undefined : { ...fault, field: `job.${fault.field}` };
}

/** Rejects fields that are meaningful only for a single job. */
function tooPrecise(): Violation | undefined {
  if (job.hasScheduledAt)
    return violation("INVALID_VALUE", "scheduled_at", "the job of a schedule must not have scheduled_at");
  if (job.delayMs > 0) return violation("INVALID_VALUE", "delay_ms", "the job of a schedule must not have delay_ms");
  if (job.dependsOnCount > 0)
    return violation("UNSUPPORTED", "depends_on", "the job of a schedule must not have depends_on");
  return job.requestIdEnd > job.requestIdStart
    ? violation("INVALID_VALUE", "request_id", "the job of a schedule must not have request_id")
    : undefined;
}

function known(value: number, max: number, field: string): Violation | undefined {
  return value >= 0 && value <= max ? undefined : violation("INVALID_VALUE", field, `invalid ${field}: ${value}`);
}
