// Manages schedules. This file validates cron expressions and computes upcoming run times. The engine cannot do that,
// because it must give the same result on every node, and time zone data differs between machines.

import { createHash } from "node:crypto";
import { fromBinary, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import type { Reads, ScheduleRecord } from "@corvo/engine";
import * as pb from "@corvo/gen/corvo/v1/schedule_pb.js";
import type { EnqueueRequest } from "@corvo/gen/corvo/v1/worker_pb.js";
import {
  commandRule,
  everyMs,
  isRefusal,
  limits,
  nodeRequestIdPrefix,
  type Refusal,
  refuse,
  sdkRequestIdPrefix,
  toMessage,
  type ValidationOptions,
  type ValidRequest,
  Verb,
} from "@corvo/protocol";
import { rejected, Turn } from "@corvo/transport";
import { calendar, calendarFault, neverRuns } from "../../cron/calendar.js";
import { splitTimezone } from "../../cron/syntax.js";
import { command } from "../../rpc/commands.js";
import { principalName, readsOf } from "../../rpc/context.js";
import type { RpcDeps } from "../../rpc/deps.js";
import type { Handlers } from "../../rpc/service.js";
import { callOf } from "../../util/call-context.js";
import { timestamp } from "../../util/messages.js";

export const scheduleService = (deps: RpcDeps): Handlers<typeof pb.ScheduleService> => {
  const put = command(deps, pb.ScheduleService.method.putSchedule, {
    ...commandRule(Verb.PUT_SCHEDULE),
    validate: validateSchedule,
  });
  const declare = command(deps, pb.ScheduleService.method.declareSchedules, {
    ...commandRule(Verb.DECLARE_SCHEDULES),
    validate: validateSet,
  });
  return {
    async putSchedule(request, context) {
      const call = callOf(context);
      // Store the caller's name in the schedule, so that the events of the schedule's jobs show who set it up.
      const response = await put({ ...request, set: "", principal: principalName(call) }, context);
      // A cron expression that never matches causes a warning instead of an error, because some people deliberately
      // disable a schedule with an impossible date such as 31 February.
      if (intervalMs(request.cron) === 0 && neverRuns(request.cron, request.timezone))
        call.addHeader(
          "corvo-warning",
          "no date matches the cron expression, so the schedule only runs when you trigger it",
        );
      return response;
    },
    async declareSchedules(request, context) {
      const call = callOf(context);
      const versioned = request.schedules.findIndex(({ expectedVersion }) => expectedVersion !== "");
      if (versioned !== -1)
        throw rejected("INVALID_VALUE", 'A set replaces its schedules as a whole. Remove "expected_version".', {
          field: `schedules[${versioned}].expected_version`,
        });
      const version = versionOf(request.schedules);
      const repeatAfterMs = limits.scheduleSetRepeatMs;
      // Every worker declares its schedules again at regular intervals. If the schedules are unchanged, we respond
      // without writing to the Raft log.
      const isPlain = !request.force && !request.validateOnly && !isChosenId(request.requestId);
      const mayBeValid = request.schedules.length > 0 || request.allowEmpty;
      if (isPlain && mayBeValid && readsOf(deps, call).isScheduleSetAt(request.name, version))
        return { inEffect: true, repeatAfterMs };
      const schedules = request.schedules.map((one) => ({ ...one, set: "", principal: principalName(call) }));
      const response = await declare({ ...request, schedules, version }, context);
      return request.validateOnly ? response : { ...response, repeatAfterMs };
    },
    listSchedules: (request, context) => listSchedules(readsOf(deps, callOf(context)), request),
    getSchedule({ name }, context) {
      const reads = readsOf(deps, callOf(context));
      return { schedule: scheduleMessage(reads, scheduleOf(reads, name)) };
    },
    async nextRuns(request, context) {
      const runs = await nextRuns(readsOf(deps, callOf(context)), request, deps.nowMs());
      return { runs: runs.map((at) => timestamp(at)!) };
    },
  };
};

/** Validates a schedule, including its cron expression and time zone. */
function validateSchedule(request: Uint8Array, options?: ValidationOptions): ValidRequest | Refusal {
  const valid = commandRule(Verb.PUT_SCHEDULE).validate(request, options);
  if (isRefusal(valid)) return valid;
  const fault = timingFault(fromBinary(pb.PutScheduleRequestSchema, valid.body));
  return fault ? refuse("INVALID_VALUE", fault.text, { field: fault.field }) : valid;
}

/** Validates a `DeclareSchedules` request, including the cron expression and time zone of each schedule in it. */
function validateSet(request: Uint8Array, options?: ValidationOptions): ValidRequest | Refusal {
  const valid = commandRule(Verb.DECLARE_SCHEDULES).validate(request, options);
  if (isRefusal(valid)) return valid;
  for (const [i, schedule] of fromBinary(pb.DeclareSchedulesRequestSchema, valid.body).schedules.entries()) {
    const fault = timingFault(schedule);
    if (fault)
      return refuse("INVALID_VALUE", `schedules[${i}]: ${fault.text}`, { field: `schedules[${i}].${fault.field}` });
  }
  return valid;
}

function timingFault({ cron, timezone }: pb.PutScheduleRequest) {
  return calendarFault(intervalMs(cron) > 0 ? "* * * * *" : cron, timezone);
}

/**
 * Reports whether the application chose this request ID itself. If a call has no request ID, the SDK or a node that
 * forwards the call generates one, and such generated IDs have a known prefix.
 */
function isChosenId(id: string): boolean {
  return id !== "" && !id.startsWith(sdkRequestIdPrefix) && !id.startsWith(nodeRequestIdPrefix);
}

/**
 * Returns a hash of a list of schedules. The hash is the same regardless of the order of the schedules and of who
 * declares them.
 */
export function versionOf(schedules: readonly pb.PutScheduleRequest[]): string {
  const digest = (data: Uint8Array | string) => createHash("sha256").update(data).digest("base64url");
  const each = schedules.map((one) =>
    digest(toBinary(pb.PutScheduleRequestSchema, { ...one, set: "", principal: "" })),
  );
  return digest(each.sort().join()).slice(0, 22);
}

function listSchedules(
  reads: Reads,
  { limit, pageToken }: pb.ListSchedulesRequest,
): MessageInitShape<typeof pb.ListSchedulesResponseSchema> {
  const count = Math.min(Math.max(limit || 100, 1), 1000);
  const { found, next } = reads.schedules(Number(pageToken), count);
  return {
    schedules: found.map((one) => scheduleMessage(reads, one)),
    nextPageToken: next === 0 ? "" : String(next),
  };
}

/** Returns the next runs of a schedule or a cron expression, in Unix milliseconds. */
async function nextRuns(reads: Reads, request: pb.NextRunsRequest, nowMs: number): Promise<number[]> {
  const count = Math.min(Math.max(request.count || 5, 1), 100);
  let { cron, timezone } = request;
  let fromMs = Math.max(nowMs, reads.logTimeMs);
  let anchorMs = fromMs;
  if (request.name !== "") {
    const record = scheduleOf(reads, request.name);
    ({ cron, timezone } = contentOf(record));
    fromMs = Math.max(fromMs, record.settledMs);
    anchorMs = record.settledMs;
  } else if (cron === "")
    throw rejected("REQUIRED", "Set either `name` to the name of a schedule, or `cron` to a cron expression.", {
      field: "cron",
    });
  const interval = intervalMs(cron);
  if (interval < 0)
    throw rejected(
      "INVALID_VALUE",
      "invalid cron: @every needs a duration between 1s and one year, such as @every 5m",
      {
        field: "cron",
      },
    );
  const fault = interval > 0 ? undefined : calendarFault(cron, timezone);
  if (fault) throw rejected("INVALID_VALUE", fault.text, { field: fault.field });
  const runs: number[] = [];
  // Finding the next run can be slow, because it may be decades away. We therefore yield to other requests between
  // runs.
  const turn = new Turn();
  for (let at = fromMs; runs.length < count;) {
    at =
      interval > 0
        ? anchorMs + (Math.floor((at - anchorMs) / interval) + 1) * interval
        : calendar.next(cron, timezone, at);
    if (at === 0) break;
    runs.push(at);
    await turn.end();
  }
  return runs;
}

function scheduleOf(reads: Reads, name: string): ScheduleRecord {
  if (name === "") throw rejected("REQUIRED", "name is required", { field: "name" });
  const found = reads.schedule(name);
  if (!found) throw rejected("NOT_FOUND", `schedule "${name}" not found`, { field: "name" });
  return found;
}

function contentOf(record: ScheduleRecord): pb.PutScheduleRequest {
  return fromBinary(pb.PutScheduleRequestSchema, record.content);
}

export function scheduleMessage(reads: Reads, r: ScheduleRecord): MessageInitShape<typeof pb.ScheduleSchema> {
  const put = contentOf(r);
  // Just after a schedule has run, the time of its next run has not been written to the Raft log yet. In that case, we
  // compute the time here.
  const nextMs =
    r.paused || r.nextMs > 0 || intervalMs(put.cron) > 0
      ? r.nextMs
      : calendar.next(put.cron, put.timezone, r.settledMs);
  return toMessage(pb.ScheduleSchema, {
    ...put,
    ...r,
    version: undefined,
    timezone: splitTimezone(put.cron).zone || put.timezone || "UTC",
    job: put.job && withOwnNames(put.job, (queue) => reads.writtenName(r.namespace, queue)),
    overlap: put.overlap || pb.OverlapPolicy.ALLOW,
    catchUp: put.catchUp || pb.CatchUpPolicy.LAST,
    nextRunMs: nextMs,
    bufferedSlotMs: r.bufferedMs,
    set: put.set && reads.writtenName(r.namespace, put.set),
  });
}

/**
 * Converts the queue names in a schedule's job from their stored form, which includes the namespace, to the names that
 * the caller uses.
 */
function withOwnNames(job: EnqueueRequest, nameOf: (queue: string) => string): EnqueueRequest {
  job.queue = nameOf(job.queue);
  const { steps = [], onFailure, onExit } = job.chain ?? {};
  for (const step of [...steps, onFailure, onExit]) if (step !== undefined) step.queue = nameOf(step.queue);
  return job;
}

/**
 * Returns the interval, in milliseconds, of an expression such as `@every 5m`. Returns 0 for a regular cron expression,
 * and -1 if the interval is invalid.
 */
function intervalMs(cron: string): number {
  const bytes = new TextEncoder().encode(cron);
  return everyMs(bytes, 0, bytes.length);
}
