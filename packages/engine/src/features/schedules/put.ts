// Creates, replaces and removes schedules. Applications put their schedules at every start, so the same content changes
// nothing, and only a change of timing makes the slots start again.

import { type PutScheduleRequest, PutScheduleRequestSchema } from "@corvo/gen/corvo/v1/schedule_pb.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { isRefusal, limits, quoted, type Refusal, refuse } from "@corvo/protocol";
import { memoryRefusal } from "../../core/memory.js";
import { foreignNameRefusal } from "../../core/placement.js";
import { shareExceeded } from "../../core/quotas.js";
import { addNamed, canAccessRow, findNamedUnchecked, nameRefusal, tenantOfQueue } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import type { AnyTable } from "../../core/table.js";
import { encode, encodeUtf8 } from "../../core/tables/bytes.js";
import { jobRefusal } from "../../lifecycle/enqueue.js";
import { notePause } from "../../lifecycle/pauses.js";
import { chainRefusal } from "../chains/admission.js";
import {
  dropSlots,
  outcomeTable,
  parseContent,
  pausableSchedule,
  planNextRun,
  type ScheduleContent,
  type ScheduleRow,
  scheduleId,
  scheduleTable,
  startTiming,
} from "./schedule.js";
import { scopeRefusal } from "./scope.js";

declare module "../../core/state.js" {
  interface EngineOptions {
    /** For tests. The default is `limits.schedulesMax`. */
    schedulesMax?: number;
  }
}

export function putSchedule(s: State, request: PutScheduleRequest) {
  const known = scheduleToReplace(s, request);
  if (isRefusal(known)) return known;
  const name = encodeUtf8(request.name);
  const { namespace } = tenantOfQueue(s, name);
  const grows = encode(PutScheduleRequestSchema, request).length > (known?.byteLength ?? 0);
  const refusal =
    (known ? declaredRefusal(known) : scheduleQuotaRefusal(s, scheduleTable, namespace)) ??
    (grows ? memoryRefusal(s, namespace) : undefined);
  if (refusal !== undefined) return refusal;
  if (known !== undefined) replaceSchedule(s, known, request);
  return {
    id: scheduleId(known ?? addSchedule(s, request)),
    name: request.name,
    replaced: known !== undefined,
    logIndex: BigInt(s.appliedIndex),
  };
}

/** Checks a schedule, and returns the existing one with the same name. */
export function scheduleToReplace(s: State, request: PutScheduleRequest): ScheduleRow | Refusal | undefined {
  const refusal =
    foreignNameRefusal(s, "schedule", request.name, "name") ??
    nameRefusal(s, request.name, "name") ??
    contentRefusal(s, request);
  if (refusal !== undefined) return refusal;
  const known = findNamedUnchecked(s, scheduleTable, request.name);
  if (known === undefined || canAccessRow(s, scheduleTable, known)) return known;
  return refuse(
    "FORBIDDEN",
    "A schedule with this name already exists, and its queue is outside the key's queue scope. Choose another name.",
    { field: "name" },
  );
}

function contentRefusal(s: State, request: PutScheduleRequest): Refusal | undefined {
  if (request.cron === "") return refuse("REQUIRED", "cron is required", { field: "cron" });
  const content = parseContent(encode(PutScheduleRequestSchema, request));
  if (content.intervalMs < 0)
    return refuse(
      "INVALID_VALUE",
      `Invalid interval in cron: use "@every" and a duration from 1 second to 366 days, such as "@every 5m".`,
      { field: "cron" },
    );
  if (request.job === undefined) return refuse("REQUIRED", "job is required", { field: "job" });
  const { tenant } = s;
  const name = encodeUtf8(request.name);
  if (tenant.allNamespaces) s.tenant = tenantOfQueue(s, name); // Jobs belong to the schedule's namespace.
  const job = new EnqueueRequestReader().read(content.job);
  const refusal =
    jobRefusal(s, job) ?? scopeRefusal(s, tenant, job) ?? (job.hasChain ? chainRefusal(s, job) : undefined);
  s.tenant = tenant;
  if (refusal !== undefined) return { ...refusal, field: `job.${refusal.field}` };
  if (!job.hasScheduledAt && job.delayMs <= 0) return undefined;
  const field = job.hasScheduledAt ? "scheduled_at" : "delay_ms";
  return refuse(
    "INVALID_VALUE",
    `A schedule's job cannot have the field "${field}", because the schedule decides when the job runs. Remove the field.`,
    { field: `job.${field}` },
  );
}

export function scheduleQuotaRefusal(s: State, table: AnyTable, namespace: number, more = 1): Refusal | undefined {
  const what = table.kind === scheduleTable.kind ? "schedules" : "schedule sets";
  return shareExceeded(
    {
      what,
      field: "name",
      max: s.options.schedulesMax ?? limits.schedulesMax,
      namespace,
      ...table.share(s, namespace),
    },
    more,
  );
}

export function addSchedule(s: State, request: PutScheduleRequest): ScheduleRow {
  const schedule = addNamed(s, scheduleTable, request.name, encode(PutScheduleRequestSchema, request));
  schedule.createdMs = s.logTimeMs;
  schedule.paused = request.paused ?? false;
  if (schedule.paused) notePause(s, pausableSchedule(schedule));
  startTiming(s, schedule, parseContent(schedule.bytes));
  return schedule;
}

const comparedFields = ["cron", "timezone", "jitter", "description", "principal", "set", "overlap", "catchUp"] as const;

/** Returns false if the schedule already had this content. */
export function replaceSchedule(s: State, schedule: ScheduleRow, request: PutScheduleRequest): boolean {
  const bytes = encode(PutScheduleRequestSchema, request);
  const [old, content] = [schedule.bytes, bytes].map(parseContent);
  const paused = request.paused ?? schedule.paused;
  const isSame =
    comparedFields.every((field) => old[field] === content[field]) && Buffer.compare(old.job, content.job) === 0;
  if (request.paused) notePause(s, pausableSchedule(schedule));
  if (isSame && paused === schedule.paused) return false;
  const timing = ({ intervalMs, cron, timezone }: ScheduleContent) => intervalMs || `${timezone || "UTC"} ${cron}`;
  schedule.bytes = bytes;
  if (!paused && !schedule.paused && timing(old) === timing(content)) {
    schedule.updatedMs = s.logTimeMs;
    planNextRun(s, schedule, content);
  } else {
    dropSlots(s, schedule);
    schedule.paused = paused;
    startTiming(s, schedule, content);
  }
  return true;
}

export function removeSchedule(s: State, schedule: ScheduleRow): void {
  outcomeTable.find(s, schedule.namespace, schedule.key)?.remove();
  dropSlots(s, schedule);
  schedule.remove();
}

/** Rejects a direct change of a schedule that belongs to a set, because the set would then differ from its code. */
export function declaredRefusal(schedule: ScheduleRow): Refusal | undefined {
  const { set } = parseContent(schedule.bytes);
  const message = `This schedule is declared in code, in the schedule set ${quoted(set)}. Change it in the code, or pause it.`;
  return set === "" ? undefined : refuse("WRONG_STATE", message, { field: "name" });
}
