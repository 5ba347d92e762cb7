// Schedules add jobs on a cron expression or at a fixed interval.

import { ScheduleSlotsCommandSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { PutScheduleRequestReader } from "@corvo/gen/corvo/v1/schedule_fast.js";
import { ScheduleService } from "@corvo/gen/corvo/v1/schedule_pb.js";
import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { formatJobId, isRefusal, type Refusal, refuse, Verb } from "@corvo/protocol";
import { command, defineFeature, internalCommand, jobFlag, onTimer } from "../../core/feature.js";
import { pageBytesMax, recordBytes } from "../../core/paging.js";
import { foreignNameRefusal } from "../../core/placement.js";
import { canAccessRow, findNamed, findVisible } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { ensure } from "../../core/tables/invariant.js";
import { jobStateNames } from "../../core/tables/job-table.js";
import { type Tenant, writtenNameFor } from "../../core/tenant.js";
import { EnqueueOutcome } from "../../lifecycle/enqueue.js";
import { notePause, noteResume, pauseFacts } from "../../lifecycle/pauses.js";
import { isNamespaceStopped } from "../access/deleted-namespaces.js";
import { declaredRefusal, putSchedule, removeSchedule } from "./put.js";
import {
  applySlots,
  awaitingJob,
  awaitingSlots,
  clockSetBack,
  dropSlots,
  outcomeTable,
  parseContent,
  pausableSchedule,
  recordOutcome,
  runSlot,
  type ScheduleRow,
  scheduleDue,
  scheduleId,
  scheduleTable,
  startTiming,
} from "./schedule.js";
import { declareSchedules, deleteScheduleSet, isScheduleSetAt, schedulesOfSet, setTable } from "./sets.js";

const { method } = ScheduleService;
const addedBySchedule = jobFlag(9);

/** A schedule that needs slots. */
export interface ScheduleAwaitingSlots {
  serial: number;
  revision: number;
  cron: string;
  /** The time zone of the expression. An empty string means UTC. */
  timezone: string;
  /** Slots after this time are needed. */
  afterMs: number;
  /** Whether slots were missed, so that the leader must also report those up to now. */
  late: boolean;
}

export interface ScheduleRecord {
  serial: number;
  /** The number of the schedule's namespace. */
  namespace: number;
  id: string;
  name: string;
  /** The PutScheduleRequest. */
  content: Uint8Array;
  paused: boolean;
  pauseId?: string;
  pausedBy?: string;
  pausedMs?: number;
  createdMs: number;
  updatedMs: number;
  /** The time of the next run including jitter, or 0 if there is none or it is not known yet. */
  nextMs: number;
  /** Slots after this time are still to come. */
  settledMs: number;
  lastSlotMs: number;
  /** The ID of the schedule's latest job, which is empty before the first run. */
  lastJobId: string;
  lastRunMs: number;
  /** The final states of the latest finished jobs, newest first. */
  recentOutcomes: string[];
  runs: number;
  skipped: number;
  missed: number;
  bufferedMs: number;
}

export interface SchedulePage {
  found: ScheduleRecord[];
  /** The serial after which the next page begins, or 0 on the last page. */
  next: number;
}

export const schedules = defineFeature({
  tables: [scheduleTable, setTable, outcomeTable],
  jobOptions: [EnqueueRequestSchema.field.scheduleId],
  jobFlags: [addedBySchedule],
  commands: [
    command(method.putSchedule, putSchedule),
    command(method.declareSchedules, declareSchedules),
    command(method.deleteScheduleSet, deleteScheduleSet),
    command(method.deleteSchedule, (s, { name }) => {
      const schedule = namedSchedule(s, name);
      if (isRefusal(schedule)) return schedule;
      const refusal = declaredRefusal(schedule);
      if (refusal === undefined) removeSchedule(s, schedule);
      return refusal ?? {};
    }),
    command(method.pauseSchedule, (s, { name }) => pause(s, name)),
    command(method.resumeSchedule, (s, { name, pauseId }) => resume(s, name, pauseId)),
    command(method.runSchedule, (s, { name }) => {
      const schedule = namedSchedule(s, name);
      const job = isRefusal(schedule)
        ? schedule
        : runSlot(s, schedule, parseContent(schedule.bytes), s.logTimeMs, true);
      if (isRefusal(job)) return job;
      return {
        jobId: formatJobId(job.createdMs, job.seq),
        duplicate: job.outcome === EnqueueOutcome.duplicate,
        merged: job.outcome === EnqueueOutcome.merged,
        logIndex: BigInt(s.appliedIndex),
      };
    }),
    internalCommand(Verb.SCHEDULE_SLOTS, ScheduleSlotsCommandSchema, (s, { slots }) => {
      for (const one of slots) {
        const schedule = scheduleTable.bySerial(s, Number(one.serial));
        if (schedule !== undefined && !stopIfDeleted(s, schedule)) applySlots(s, one);
      }
    }),
  ],
  timers: [
    onTimer(scheduleTable, (s, schedule) => {
      if (!stopIfDeleted(s, schedule)) scheduleDue(s, schedule);
    }),
  ],
  queries: {
    schedule(s, tenant, name: string): ScheduleRecord | undefined {
      const schedule = findVisible(s, scheduleTable, name, tenant);
      return schedule && readSchedule(s, tenant, schedule);
    },
    schedules: listSchedules,
    isScheduleSetAt,
    schedulesOfSet,
    /** Returns the schedules that need slots from the leader, the longest waiting first, except the serials in `without`. */
    schedulesAwaitingSlots(s, _tenant, max: number, without: ReadonlySet<number>): ScheduleAwaitingSlots[] {
      const found: ScheduleAwaitingSlots[] = [];
      for (const serial of awaitingSlots(s)) {
        if (found.length >= max) break;
        if (without.has(serial)) continue;
        const { bytes, revision, settledMs, isLate } = scheduleTable.bySerial(s, serial)!;
        const { cron, timezone } = parseContent(bytes);
        found.push({ serial, revision, cron, timezone, afterMs: settledMs, late: isLate });
      }
      return found;
    },
  },
  properties: { asksForSlots: (s): boolean => awaitingSlots(s).size > 0 },
  hooks: {
    created: markScheduled,
    revived: markScheduled,
    jobEnded: recordOutcome,
    jobRemoved: wakeBufferedSlot,
    moved(s, row, from) {
      if (from !== s.queueOfJob(row)) wakeBufferedSlot(s, row);
    },
    namespaceMarkChanged(s, name) {
      for (const schedule of scheduleTable.rows(s)) {
        if (s.namespaceNames[schedule.namespace] !== name || schedule.paused || stopIfDeleted(s, schedule)) continue;
        stopTiming(s, schedule);
        startTiming(s, schedule, parseContent(schedule.bytes));
      }
    },
    clockStepped(s, ms) {
      if (ms < 0) for (const schedule of scheduleTable.rows(s)) clockSetBack(s, schedule);
    },
    restored(s) {
      awaitingSlots(s).clear();
      awaitingJob(s).clear();
      for (const { serial, needsSlots, bufferedMs, lastSeq } of scheduleTable.rows(s)) {
        if (needsSlots) awaitingSlots(s).add(serial);
        if (bufferedMs !== 0) awaitingJob(s).set(lastSeq, serial);
      }
    },
    check(s) {
      const all = [...scheduleTable.rows(s)];
      const asking = all.filter(({ needsSlots }) => needsSlots);
      const buffered = all.filter(({ bufferedMs }) => bufferedMs !== 0);
      const isListed = asking.every(({ serial, paused }) => !paused && awaitingSlots(s).has(serial));
      ensure(isListed && asking.length === awaitingSlots(s).size, "the list of schedules that need slots is wrong");
      const isIndexed = buffered.every(({ serial, lastSeq }) => awaitingJob(s).get(lastSeq) === serial);
      ensure(
        isIndexed && buffered.length === awaitingJob(s).size,
        "the list of schedules that wait for a job is wrong",
      );
    },
  },
});

function markScheduled(s: State, row: number, r: EnqueueRequestReader): void {
  if (r.hasScheduleId) s.jobs.setFlag(row, addedBySchedule);
}

/** Lets the next tick, which follows at once, run the slot that was waiting for this job. */
function wakeBufferedSlot(s: State, row: number): void {
  const schedule = scheduleTable.bySerial(s, awaitingJob(s).get(s.jobs.seq(row)) ?? 0);
  if (schedule !== undefined) schedule.dueMs = Math.max(s.logTimeMs, 1);
}

function namedSchedule(s: State, name: string): ScheduleRow | Refusal {
  const schedule = findNamed(s, scheduleTable, name);
  if (schedule !== undefined) return schedule;
  if (name === "") return refuse("REQUIRED", "name is required", { field: "name" });
  return foreignNameRefusal(s, "schedule", name, "name") ?? refuse("NOT_FOUND", `schedule "${name}" not found`);
}

/** Pausing also skips a buffered slot. */
function pause(s: State, name: string) {
  const schedule = namedSchedule(s, name);
  if (isRefusal(schedule)) return schedule;
  const pauseId = notePause(s, pausableSchedule(schedule));
  if (schedule.paused) return {};
  schedule.paused = true;
  stopTiming(s, schedule);
  return { pauseId };
}

/** The next slot is the first one after now. */
function resume(s: State, name: string, pauseId: string) {
  const schedule = namedSchedule(s, name);
  if (isRefusal(schedule)) return schedule;
  if (!schedule.paused) return {};
  const refusal = noteResume(s, pausableSchedule(schedule), pauseId);
  if (refusal !== undefined) return refusal;
  schedule.paused = false;
  startTiming(s, schedule, parseContent(schedule.bytes));
  return {};
}

function stopTiming(s: State, schedule: ScheduleRow): void {
  dropSlots(s, schedule);
  schedule.dueMs = 0;
}

/**
 * Lets the schedule of a deleted namespace rest as if it were paused, and reports whether it is one. Every run asks,
 * because an admin can still change such a schedule, and the deletion may be older than this rule.
 */
function stopIfDeleted(s: State, schedule: ScheduleRow): boolean {
  const isStopped = isNamespaceStopped(s, s.namespaceNames[schedule.namespace]);
  if (isStopped) stopTiming(s, schedule);
  return isStopped;
}

/** Returns up to `max` schedules that were created after the one with this serial, oldest first, and fewer large ones. */
function listSchedules(s: State, tenant: Tenant, afterSerial: number, max: number): SchedulePage {
  const found: ScheduleRecord[] = [];
  let next = 0;
  let bytes = 0;
  for (const schedule of scheduleTable.rows(s, scheduleTable.bySerial(s, afterSerial))) {
    if (schedule.serial <= afterSerial || !(tenant.allNamespaces || schedule.namespace === tenant.namespace)) continue;
    const isShown = canAccessRow(s, scheduleTable, schedule, tenant);
    if (bytes >= pageBytesMax || (isShown && found.length === max)) return { found, next };
    if (isShown) found.push(readSchedule(s, tenant, schedule));
    const { job } = schedule.read(new PutScheduleRequestReader());
    bytes += recordBytes(job.encodedLength, job.chain.stepsCount);
    next = schedule.serial;
  }
  return { found, next: 0 };
}

function readSchedule(s: State, tenant: Tenant, schedule: ScheduleRow): ScheduleRecord {
  const { serial, namespace, paused, createdMs, updatedMs, settledMs, lastSlotMs, runs, skipped, missed, bufferedMs } =
    schedule;
  return {
    ...{ serial, namespace, paused, createdMs, updatedMs, settledMs, lastSlotMs, runs, skipped, missed, bufferedMs },
    id: scheduleId(schedule),
    name: writtenNameFor(s, tenant, namespace, schedule.key),
    content: schedule.bytes,
    ...(paused && pauseFacts(s, pausableSchedule(schedule))),
    nextMs: schedule.nextMs === 0 ? 0 : schedule.dueMs,
    lastRunMs: schedule.lastCreatedMs,
    recentOutcomes: Array.from(
      outcomeTable.find(s, namespace, schedule.key)?.bytes ?? [],
      (state) => jobStateNames[state],
    ),
    lastJobId: schedule.lastSeq === 0 ? "" : formatJobId(schedule.lastCreatedMs, schedule.lastSeq),
  };
}
