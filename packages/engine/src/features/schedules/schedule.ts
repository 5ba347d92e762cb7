// A schedule adds a job at each of its slots, which are the scheduled run times. The engine computes fixed intervals
// itself. It cannot evaluate cron expressions, because time zone rules differ between nodes, so it asks the leader for
// the next slot, and the leader responds with a `SCHEDULE_SLOTS` command.

import { putRaw, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import type { ScheduleSlots } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { CancelCause } from "@corvo/gen/corvo/v1/job_pb.js";
import { PutScheduleRequestReader, PutScheduleRequestTag } from "@corvo/gen/corvo/v1/schedule_fast.js";
import {
  CatchUpPolicy,
  OverlapPolicy,
  type PutScheduleRequest,
  PutScheduleRequestSchema,
} from "@corvo/gen/corvo/v1/schedule_pb.js";
import { EnqueueRequestReader, encodeEnqueueRequest } from "@corvo/gen/corvo/v1/worker_fast.js";
import { durationMs, entityId, everyMs, isRefusal, type Refusal } from "@corvo/protocol";
import { perEngine } from "../../core/feature.js";
import { marks, roomBelow } from "../../core/reserve.js";
import { findQueueNamed, isVisible, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { defineTable, type RowIn } from "../../core/table.js";
import { decode, encodeUtf8, replaceField } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { hashNumber } from "../../core/tables/hash-index.js";
import { tenantOf } from "../../core/tenant.js";
import { requestCancellation } from "../../lifecycle/cancellation.js";
import { EnqueueOutcome, type Inserted, insertUnattended, jobMemoryRefusal } from "../../lifecycle/enqueue.js";
import { isHeldForReview } from "../../lifecycle/holds.js";
import type { Pausable } from "../../lifecycle/pauses.js";
import { keyOfCause } from "../../lifecycle/stable-keys.js";
import { isWorkflow } from "../../lifecycle/suspension.js";
import { scopeRefusal } from "./scope.js";

/**
 * The key is the schedule's name.
 *
 * - `nextMs` is the next slot, or 0 if it is unknown. Slots up to `settledMs` have run or been missed.
 * - `lastSeq` and `lastCreatedMs` identify the latest job, and `bufferedMs` is a slot that waits for that job to end.
 * - `needsSlots` asks the leader for the next slot. With `isLate`, the missed slots are needed too.
 */
export const scheduleTable = defineTable({
  kind: 7,
  owner: "namespace",
  value: PutScheduleRequestSchema,
  numbers: ["createdMs", "updatedMs", "nextMs", "settledMs", "lastSeq", "lastCreatedMs", "bufferedMs", "lastSlotMs"],
  integers: ["runs", "skipped", "missed", "revision"],
  flags: ["paused", "needsSlots", "isLate"],
  // A key's queue scope must include the schedule's name, and every queue that its jobs reach.
  allows: (s, tenant, { key, bytes }): boolean =>
    tenant.inScope === undefined ||
    (tenant.inScope(key) && !scopeRefusal(s, tenant, new EnqueueRequestReader().read(parseContent(bytes).job))),
});
export type ScheduleRow = RowIn<typeof scheduleTable>;

export const pausableSchedule = ({ namespace, key }: ScheduleRow): Pausable => ({
  kind: "schedule",
  namespace,
  name: key,
});

/** The key is the schedule's name. The value has the final state of each of its latest jobs in one byte, newest first. */
export const outcomeTable = defineTable({ kind: 43, owner: "namespace" });
const outcomesMax = 5;

/** The serials of the schedules with `needsSlots`, the longest waiting first. */
export const awaitingSlots = perEngine(() => new Set<number>());
/** The serials of the schedules with a buffered slot, by the sequence number of the job that they wait for. */
export const awaitingJob = perEngine(() => new Map<number, number>());

/** A slot that is later than this, beyond its jitter, counts as missed, and the catch-up policy applies. */
const graceMs = 60_000;
const memoryRetryMs = 1000;
/** The most missed slots that the policy `all` runs, and the most that are counted. */
const catchUpMax = 100;
const missedCountedMax = 200;

/** The job stays encoded, so every option is passed on unchanged, and a long chain is not decoded for every run. */
export type ScheduleContent = Omit<PutScheduleRequest, "job"> & { job: Uint8Array; intervalMs: number };

export function parseContent(bytes: Uint8Array): ScheduleContent {
  const { jobBytes } = new PutScheduleRequestReader().read(bytes);
  const content = decode(PutScheduleRequestSchema, replaceField(bytes, PutScheduleRequestTag.job, ""));
  const cron = encodeUtf8(content.cron);
  content.overlap ||= OverlapPolicy.ALLOW;
  return { ...content, job: jobBytes, intervalMs: everyMs(cron, 0, cron.length) };
}

export function scheduleId(schedule: ScheduleRow): string {
  return entityId("sched_", schedule.createdMs, schedule.serial);
}

/** Sets the timer or asks for slots. Call it after every change. */
export function planNextRun(s: State, schedule: ScheduleRow, content: ScheduleContent): void {
  if (schedule.paused) {
    askForSlots(s, schedule, false);
    schedule.dueMs = 0;
    return;
  }
  if (schedule.nextMs === 0 && content.intervalMs > 0) schedule.nextMs = schedule.settledMs + content.intervalMs;
  const { nextMs } = schedule;
  if (nextMs === 0 && content.intervalMs === 0 && !schedule.needsSlots) askForSlots(s, schedule, true);
  if (schedule.bufferedMs !== 0 && !mustWait(s, schedule, content)) schedule.dueMs = Math.max(s.logTimeMs, 1);
  else schedule.dueMs = nextMs === 0 ? 0 : nextMs + jitterMs(schedule, content, nextMs);
}

/** Makes the schedule's slots count from now. */
export function startTiming(s: State, schedule: ScheduleRow, content: ScheduleContent): void {
  schedule.revision++;
  schedule.updatedMs = schedule.settledMs = s.logTimeMs;
  planNextRun(s, schedule, content);
}

/** Skips the slots that have come but have no job yet. Slots that passed during an outage count as one. */
export function dropSlots(s: State, schedule: ScheduleRow): void {
  if (schedule.bufferedMs !== 0) schedule.skipped++;
  unbuffer(s, schedule);
  if ((schedule.nextMs !== 0 && schedule.nextMs <= s.logTimeMs) || schedule.isLate) schedule.skipped++;
  schedule.nextMs = 0;
  askForSlots(s, schedule, false);
}

function askForSlots(s: State, schedule: ScheduleRow, needsSlots: boolean, isLate = false): void {
  schedule.needsSlots = needsSlots;
  schedule.isLate = isLate;
  if (needsSlots) awaitingSlots(s).add(schedule.serial);
  else awaitingSlots(s).delete(schedule.serial);
}

function jitterMs(schedule: ScheduleRow, content: ScheduleContent, slotMs: number): number {
  const jitter = encodeUtf8(content.jitter);
  const maxMs = durationMs(jitter, 0, jitter.length);
  return maxMs > 0 ? slotJitterMs(schedule.serial, slotMs, maxMs) : 0;
}

/** Returns a pseudo-random delay from 0 to `maxMs`, which depends only on the schedule's serial and the slot. */
export function slotJitterMs(serial: number, slotMs: number, maxMs: number): number {
  return hashNumber(serial, slotMs) % (Math.floor(maxMs) + 1);
}

/** A schedule without memory leaves its slots alone, like a server that is down, so its catch-up policy makes up for them. */
function lacksMemory(s: State, { namespace }: ScheduleRow, content: ScheduleContent): boolean {
  if (s.level < 2 || s.freeBytes === Infinity) return false;
  const job = new EnqueueRequestReader().read(content.job);
  const queueBytes = findQueueNamed(s, tenantOf(namespace), job.queueBytes)?.memoryBytes ?? 0;
  return roomBelow(s, marks.scheduledRun, { namespace, queueBytes }) <= 0;
}

export function scheduleDue(s: State, schedule: ScheduleRow): void {
  const content = parseContent(schedule.bytes);
  if (lacksMemory(s, schedule, content)) {
    schedule.dueMs = s.logTimeMs + memoryRetryMs;
    return;
  }
  runBuffered(s, schedule, content);
  const slotMs = schedule.nextMs;
  const lateMs = slotMs === 0 ? -1 : s.logTimeMs - slotMs - jitterMs(schedule, content, slotMs);
  const { intervalMs } = content;
  if (lateMs >= 0) schedule.nextMs = 0;
  if (lateMs > graceMs && intervalMs === 0) askForSlots(s, schedule, true, true);
  else if (lateMs > graceMs) {
    const total = Math.floor((s.logTimeMs - slotMs) / intervalMs) + 1;
    const kept = Math.min(total, catchUpMax);
    schedule.settledMs = slotMs + (total - 1) * intervalMs;
    catchUp(
      s,
      schedule,
      content,
      Array.from({ length: kept }, (_, i) => slotMs + (total - kept + i) * intervalMs),
      total,
    );
  } else if (lateMs >= 0) {
    schedule.settledMs = slotMs;
    applyOverlapPolicy(s, schedule, content, slotMs);
  }
  planNextRun(s, schedule, content);
}

/** Stores the slots that the leader computed. They are ignored if the schedule has changed since, so no slot repeats. */
export function applySlots(s: State, slots: ScheduleSlots): void {
  const schedule = scheduleTable.bySerial(s, Number(slots.serial));
  if (!schedule?.needsSlots || schedule.revision !== slots.revision || schedule.settledMs !== Number(slots.afterMs))
    return;
  const content = parseContent(schedule.bytes);
  const { settledMs, isLate } = schedule;
  askForSlots(s, schedule, false);
  const untilMs = Math.min(Math.max(Number(slots.untilMs), settledMs), s.logTimeMs);
  if (runBuffered(s, schedule, content)) schedule.dueMs = 0;
  if (untilMs > settledMs) schedule.settledMs = untilMs;
  if (isLate) {
    // Only slots in the gap count, and each of them once, whatever the leader sent.
    const passed: number[] = [];
    for (const { atMs } of slots.past)
      if (atMs > (passed.at(-1) ?? settledMs) && atMs <= untilMs) passed.push(Number(atMs));
    const kept = passed.slice(-catchUpMax);
    catchUp(s, schedule, content, kept, Math.max(slots.pastTotal, kept.length));
  }
  schedule.nextMs = slots.nextMs > schedule.settledMs ? Number(slots.nextMs) : 0;
  if (schedule.nextMs !== 0) planNextRun(s, schedule, content); // Otherwise the expression has no further slots.
}

/** Runs the buffered slot unless it must still wait. If the overlap policy has changed since, the new one applies. */
function runBuffered(s: State, schedule: ScheduleRow, content: ScheduleContent): boolean {
  const slotMs = schedule.bufferedMs;
  if (slotMs === 0 || mustWait(s, schedule, content)) return false;
  unbuffer(s, schedule);
  applyOverlapPolicy(s, schedule, content, slotMs);
  return true;
}

function mustWait(s: State, schedule: ScheduleRow, content: ScheduleContent): boolean {
  const previous = runningJob(s, schedule);
  if (previous === undefined) return false;
  // A workflow does not end just because it was asked to. It may be rolling back, or have passed a point of no return.
  if (content.overlap === OverlapPolicy.CANCEL_PREVIOUS) return isWorkflow(s, previous);
  return content.overlap === OverlapPolicy.BUFFER_ONE;
}

function unbuffer(s: State, schedule: ScheduleRow): void {
  if (schedule.bufferedMs === 0) return;
  schedule.bufferedMs = 0;
  awaitingJob(s).delete(schedule.lastSeq);
}

/** Applies the catch-up policy to `total` missed slots, of which `slots` are the newest. */
function catchUp(s: State, schedule: ScheduleRow, content: ScheduleContent, slots: number[], total: number): void {
  const runs =
    content.catchUp === CatchUpPolicy.NONE ? [] : content.catchUp === CatchUpPolicy.ALL ? slots : slots.slice(-1);
  schedule.missed += Math.min(total, missedCountedMax) - runs.length;
  for (const slotMs of runs) applyOverlapPolicy(s, schedule, content, slotMs);
}

function applyOverlapPolicy(s: State, schedule: ScheduleRow, content: ScheduleContent, slotMs: number): void {
  const previous = content.overlap === OverlapPolicy.ALLOW ? undefined : runningJob(s, schedule);
  const replaces = previous !== undefined && content.overlap === OverlapPolicy.CANCEL_PREVIOUS;
  // A job in a former queue of the schedule is left alone, because queue scopes are compared only with the present one.
  if (
    replaces &&
    !isHeldForReview(s, previous) &&
    isInQueue(s, schedule, previous, new EnqueueRequestReader().read(content.job))
  )
    requestCancellation(s, previous, { cause: CancelCause.REPLACED, reason: "replaced by the next scheduled run" });
  const waits = mustWait(s, schedule, content);
  if (waits && schedule.bufferedMs === 0) {
    schedule.bufferedMs = slotMs;
    awaitingJob(s).set(schedule.lastSeq, schedule.serial);
  } else if (!waits && (previous === undefined || replaces)) runSlot(s, schedule, content, slotMs, false);
  else countSkipped(s, schedule, content);
}

function countSkipped(s: State, schedule: ScheduleRow, content: ScheduleContent): void {
  schedule.skipped++;
  const job = new EnqueueRequestReader().read(content.job);
  const queue = findQueueNamed(s, tenantOf(schedule.namespace), job.queueBytes);
  const totals = queue && s.measured.of(queue);
  if (totals !== undefined) totals.skippedRuns++;
}

/** Returns the row of the latest job if it has not ended. A job that was moved may be beyond the schedule's access. */
function runningJob(s: State, schedule: ScheduleRow): number | undefined {
  const row = schedule.lastSeq === 0 ? -1 : liveJobRow(s, schedule.lastSeq);
  return row !== -1 && isVisible(s, row) && isInQueue(s, schedule, row, s.job(row).request) ? row : undefined;
}

function isInQueue(s: State, schedule: ScheduleRow, row: number, r: EnqueueRequestReader): boolean {
  return findQueueNamed(s, tenantOf(schedule.namespace), r.queueBytes) === s.queueOfJob(row);
}

/** Adds the job of a slot, on behalf of whoever created the schedule or runs it by hand. */
export function runSlot(
  s: State,
  schedule: ScheduleRow,
  content: ScheduleContent,
  slotMs: number,
  byHand: boolean,
): Inserted | Refusal {
  const { tenant, events } = s;
  const { actor } = events;
  s.tenant = tenantOf(schedule.namespace);
  if (!byHand) events.actor = content.principal || actor;
  const w = new Writer(content.job.length + 64);
  putRaw(w, content.job);
  // A run by hand is new work, even at the moment of a scheduled one.
  const stableKey = byHand ? undefined : keyOfCause("schedule", scheduleId(schedule), slotMs);
  encodeEnqueueRequest(w, { scheduleId: scheduleId(schedule), scheduleSlotMs: slotMs, stableKey });
  const job = new EnqueueRequestReader().read(w.view());
  // `scheduleDue` has found memory for a scheduled run. At level 1, such a run was skipped like a client's job.
  const full = byHand || s.level < 2 ? jobMemoryRefusal(s, job) : undefined;
  const inserted = full ?? insertUnattended(s, job);
  if (!isRefusal(inserted) && inserted.outcome === EnqueueOutcome.pending) {
    if (schedule.bufferedMs !== 0 && awaitingJob(s).delete(schedule.lastSeq))
      awaitingJob(s).set(inserted.seq, schedule.serial);
    schedule.lastSeq = inserted.seq;
    schedule.lastCreatedMs = inserted.createdMs;
    if (!byHand) schedule.lastSlotMs = slotMs;
    schedule.runs++;
    s.emitJobEvent(EventType.scheduleFired, liveJobRow(s, inserted.seq));
    s.setEventData({
      schedule: schedule.key,
      schedule_id: scheduleId(schedule),
      slot_ms: slotMs,
      by_hand: byHand || undefined,
    });
  } else if (!byHand) countSkipped(s, schedule, content);
  events.actor = actor;
  s.tenant = tenant;
  return inserted;
}

/** After the clock was set back, a schedule that is only slightly ahead waits, so that no slot repeats. Others restart. */
export function clockSetBack(s: State, schedule: ScheduleRow): void {
  if (schedule.settledMs > s.logTimeMs + graceMs) {
    schedule.settledMs = s.logTimeMs;
    schedule.nextMs = 0;
    askForSlots(s, schedule, false);
  }
  planNextRun(s, schedule, parseContent(schedule.bytes));
}

export function recordOutcome(s: State, row: number, state: number): void {
  const schedule = state === 0 ? undefined : scheduleOfJob(s, row);
  if (schedule === undefined) return;
  const outcomes = outcomeTable.findOrAdd(s, schedule.namespace, schedule.key);
  outcomes.bytes = Uint8Array.of(state, ...outcomes.bytes.subarray(0, outcomesMax - 1));
}

function scheduleOfJob(s: State, row: number): ScheduleRow | undefined {
  const id = s.job(row).request.scheduleId;
  // A schedule's ID ends with its serial.
  const schedule = id === "" ? undefined : scheduleTable.bySerial(s, Number.parseInt(id.slice(-10), 16) || 0);
  return schedule !== undefined && scheduleId(schedule) === id ? schedule : undefined;
}
