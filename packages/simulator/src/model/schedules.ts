// Schedules in the model. A slot is a time at which a schedule should run. The model computes the slots of fixed
// intervals itself, and the leader reports those of cron expressions.

import { addJob } from "./add.js";
import { isRepeated, keyOfOtherQueue } from "./admit.js";
import type { CommandOf, NewJob, Outcome, ReportedSlots, ScheduleRecord } from "./command.js";
import { durationMs } from "./duration.js";
import { cancelJob } from "./operator-verbs.js";
import type { Handlers, Job, State } from "./state.js";
import { cannotJoin, ended } from "./workflows.js";

export const scheduleCommands: Handlers = {
  putSchedule,
  deleteSchedule: scheduleVerb,
  pauseSchedule: scheduleVerb,
  resumeSchedule: scheduleVerb,
  runSchedule,
  scheduleSlots: applySlots,
};

/** A schedule, as `docs/concepts/schedules.md` describes it. */
export interface Schedule {
  /** The engine chooses this ID. See `Model.adopt`. */
  id: string;
  name: string;
  content: CommandOf<"putSchedule">;
  paused: boolean;
  createdMs: number;
  /** When its content was last changed, or it was resumed. */
  updatedMs: number;
  /** Counts the changes of the schedule's timing, so that slots for an older timing can be ignored. */
  revision: number;
  /** All slots up to this time have been handled. Fixed intervals count from here. */
  settledMs: number;
  /** The next slot after `settledMs`, if it is known. */
  nextMs?: number;
  /** Which slots the leader must compute: only the next one, or also those that have passed. */
  asks?: "next" | "passed";
  last?: Job;
  /** The queue to which the job `last` was added. */
  lastQueue?: string;
  lastSlotMs?: number;
  /** The slot that is waiting for the last job to finish. */
  bufferedMs?: number;
  /** When the job that the buffered slot was waiting for finished. */
  freedMs?: number;
  runs: number;
  skipped: number;
  missed: number;
  /** See `State.made`. */
  made: number;
}

/** A slot counts as missed if it is handled later than this. */
const graceMs = 60_000;
const catchUpMax = 100;
const countedMax = 200;

function putSchedule(state: State, command: CommandOf<"putSchedule">): Outcome {
  const { name, cron, job } = command;
  if (!name || !cron) return { kind: "refused", code: "invalid_argument", reason: "REQUIRED" };
  if (intervalMs(cron) === undefined) return { kind: "refused", code: "invalid_argument", reason: "INVALID_VALUE" };
  if (!job.queue) return { kind: "refused", code: "invalid_argument", reason: "REQUIRED" };
  const known = state.schedules.get(name);
  const paused = command.paused ?? known?.paused ?? false;
  const fresh = {
    id: temporaryId(state.made + 1),
    name,
    createdMs: state.nowMs,
    revision: 0,
    runs: 0,
    skipped: 0,
    missed: 0,
  };
  const schedule = known ?? ({ ...fresh, made: ++state.made } as Schedule);
  const replaced = known !== undefined;
  const response: Outcome = { kind: "schedule", id: schedule.id, name, replaced, logIndex: state.index };
  if (known?.paused === paused && sameContent(known.content, command)) return response;
  const keepsTiming = known && !known.paused && !paused && sameTiming(known.content, command);
  state.schedules.set(name, schedule);
  state.schedulesEver.add(schedule);
  if (!keepsTiming) dropSlots(state, schedule);
  Object.assign(schedule, { content: command, paused, updatedMs: state.nowMs });
  if (!keepsTiming) begin(state, schedule);
  else {
    lookAhead(schedule);
    lookAtBuffered(state, schedule);
  }
  return response;
}

function sameContent(a: CommandOf<"putSchedule">, b: CommandOf<"putSchedule">): boolean {
  const [before, after] = [a, b].map((content) => ({ ...content, paused: undefined, requestId: undefined }));
  return JSON.stringify(before) === JSON.stringify(after);
}

/** Reports whether two versions of a schedule have the same slots. */
function sameTiming(a: CommandOf<"putSchedule">, b: CommandOf<"putSchedule">): boolean {
  const interval = intervalMs(a.cron)!;
  if (interval > 0) return interval === intervalMs(b.cron);
  return a.cron === b.cron && (a.timezone || "UTC") === (b.timezone || "UTC");
}

/** Starts a schedule's timing now, ignoring all earlier slots. */
function begin(state: State, schedule: Schedule): void {
  schedule.revision++;
  schedule.updatedMs = schedule.settledMs = state.nowMs;
  lookAhead(schedule);
}

/** Skips the slots that are due but have no job yet. An unknown number of missed slots counts as one. */
function dropSlots(state: State, schedule: Schedule): void {
  const { nextMs = Infinity, asks, bufferedMs } = schedule;
  if (bufferedMs !== undefined) schedule.skipped++;
  if (nextMs <= state.nowMs || asks === "passed") schedule.skipped++;
  schedule.nextMs = schedule.asks = schedule.bufferedMs = schedule.freedMs = undefined;
}

/** Computes the next slot of a fixed interval. Only the leader knows the slots of a cron expression. */
function lookAhead(schedule: Schedule): void {
  const { content, settledMs, paused } = schedule;
  if (paused || schedule.nextMs !== undefined) return;
  const interval = intervalMs(content.cron)!;
  if (interval === 0) schedule.asks ??= "next";
  else schedule.nextMs = settledMs + interval;
}

function scheduleVerb(
  state: State,
  { verb, name }: CommandOf<"deleteSchedule" | "pauseSchedule" | "resumeSchedule">,
): Outcome {
  const schedule = state.schedules.get(name);
  if (!schedule) return scheduleNotFound(name);
  if (verb === "deleteSchedule") state.schedules.delete(name);
  else if (verb === "pauseSchedule" && !schedule.paused) {
    dropSlots(state, schedule);
    schedule.paused = true;
  } else if (verb === "resumeSchedule" && schedule.paused) {
    schedule.paused = false;
    begin(state, schedule);
  }
  return { kind: "done", status: "" };
}

/** Runs a schedule now. This ignores whether it is paused and its overlap policy, and does not change its slots. */
function runSchedule(state: State, { name }: CommandOf<"runSchedule">): Outcome {
  const schedule = state.schedules.get(name);
  if (!schedule) return scheduleNotFound(name);
  const refusal = refusalOfJob(state, schedule);
  if (refusal) return refusal;
  const { jobId, status } = add(state, schedule, state.nowMs);
  return {
    kind: "scheduleRun",
    jobId,
    duplicate: status === "duplicate",
    merged: status === "merged",
    logIndex: state.index,
  };
}

function scheduleNotFound(name: string): Outcome {
  if (!name) return { kind: "refused", code: "invalid_argument", reason: "REQUIRED" };
  return { kind: "refused", code: "not_found", reason: "NOT_FOUND", message: `schedule "${name}" not found` };
}

/**
 * Handles a clock that was set back. After a step of up to a minute, the schedule waits, so that no slot runs twice.
 * After a larger step, the old time was wrong, and the schedule continues from now.
 */
export function clockPutBack(state: State, schedule: Schedule): void {
  if (schedule.settledMs > state.nowMs + graceMs) {
    schedule.nextMs = schedule.asks = undefined;
    schedule.settledMs = state.nowMs;
  }
  if (schedule.freedMs !== undefined) lookAtBuffered(state, schedule);
  lookAhead(schedule);
}

/** Applies the slots that the leader has computed. A schedule ignores them if it has changed since it asked. */
function applySlots(state: State, command: CommandOf<"scheduleSlots">): Outcome {
  for (const slots of command.slots) {
    const schedule = [...state.schedules.values()].find(({ id }) => serialOf(id) === slots.serial);
    if (schedule?.asks && schedule.revision === slots.revision && schedule.settledMs === slots.afterMs)
      settleSlots(state, schedule, slots);
  }
  return { kind: "silent" };
}

/** Accepts only missed slots after the decided ones and not in the future, each once, whatever the leader reports. */
function settleSlots(state: State, schedule: Schedule, { past, pastTotal, untilMs, nextMs }: ReportedSlots): void {
  const { settledMs, asks } = schedule;
  schedule.asks = schedule.freedMs = undefined;
  fireBuffered(state, schedule);
  schedule.settledMs = Math.max(settledMs, Math.min(untilMs, state.nowMs));
  let lastMs = settledMs;
  const passed = past.filter((atMs) => atMs > lastMs && atMs <= schedule.settledMs && (lastMs = atMs));
  if (asks === "passed") catchUp(state, schedule, passed, pastTotal);
  schedule.nextMs = nextMs > schedule.settledMs ? nextMs : undefined;
}

/** Returns the ID that a schedule has until the engine's ID is known. */
export function temporaryId(made: number): string {
  return `schedule-${made}`;
}

/** Returns the serial in a schedule's ID, or 0 if the ID is temporary. */
export function serialOf(id: string): number {
  return id.startsWith("sched_") ? Number.parseInt(id.slice(22), 16) : 0;
}

/** Returns when a schedule next needs a tick. */
export function scheduleDueMs(state: State, schedule: Schedule): number {
  return schedule.paused ? Infinity : (schedule.freedMs ?? slotDueMs(state, schedule));
}

function slotDueMs(state: State, { id, nextMs, content }: Schedule): number {
  if (nextMs === undefined) return Infinity;
  const most = Math.ceil(durationMs(content.jitter) ?? 0);
  return nextMs + (most > 0 ? state.jitterMs(serialOf(id), nextMs, most) : 0);
}

/** Handles a schedule's timer: first its buffered slot, and then its current slot. */
export function scheduleDue(state: State, schedule: Schedule): void {
  schedule.freedMs = undefined;
  fireBuffered(state, schedule);
  if (slotDueMs(state, schedule) <= state.nowMs) fireSchedule(state, schedule);
  lookAhead(schedule);
}

/** Runs the buffered slot if it no longer has to wait. The schedule's current overlap policy applies. */
function fireBuffered(state: State, schedule: Schedule): void {
  const { bufferedMs } = schedule;
  if (bufferedMs === undefined || mustWait(state, schedule)) return;
  schedule.bufferedMs = schedule.freedMs = undefined;
  run(state, schedule, bufferedMs);
}

/** Decides again whether the buffered slot can run, because the job that it waited for may have been retried. */
function lookAtBuffered(state: State, schedule: Schedule): void {
  schedule.freedMs = schedule.bufferedMs === undefined || mustWait(state, schedule) ? undefined : state.nowMs;
}

/** Reports whether the buffered slot must still wait. */
function mustWait(state: State, schedule: Schedule): boolean {
  return schedule.content.overlap === "buffer_one" && hasLiveJob(state, schedule);
}

function fireSchedule(state: State, schedule: Schedule): void {
  const slotMs = schedule.nextMs!;
  const late = state.nowMs - slotDueMs(state, schedule) > graceMs;
  const interval = intervalMs(schedule.content.cron)!;
  schedule.nextMs = undefined;
  if (late && interval === 0) {
    schedule.asks = "passed";
    return;
  }
  if (!late) {
    schedule.settledMs = slotMs;
    return run(state, schedule, slotMs);
  }
  const total = Math.floor((state.nowMs - slotMs) / interval) + 1;
  const newest: number[] = [];
  for (let i = Math.max(0, total - catchUpMax); i < total; i++) newest.push(slotMs + i * interval);
  schedule.settledMs = newest.at(-1)!;
  catchUp(state, schedule, newest, total);
}

/** Applies the catch-up policy to missed slots, which are ordered from oldest to newest. */
function catchUp(state: State, schedule: Schedule, passed: readonly number[], total: number): void {
  const policy = schedule.content.catchUp || "last";
  const made = policy === "none" ? [] : passed.slice(policy === "all" ? -catchUpMax : -1);
  schedule.missed += Math.max(
    0,
    Math.min(Math.max(total, Math.min(passed.length, catchUpMax)), countedMax) - made.length,
  );
  for (const slotMs of made) run(state, schedule, slotMs);
}

/** Handles one slot according to the overlap policy. */
function run(state: State, schedule: Schedule, slotMs: number): void {
  const { content, last, bufferedMs } = schedule;
  if (!hasLiveJob(state, schedule) || (content.overlap || "allow") === "allow") return runSlot(state, schedule, slotMs);
  if (content.overlap === "cancel_previous") {
    if (last!.holds.length === 0 && last!.queue === content.job.queue)
      cancelJob(state, last!, "replaced by the next scheduled run");
    return runSlot(state, schedule, slotMs);
  }
  if (mustWait(state, schedule) && bufferedMs === undefined) schedule.bufferedMs = slotMs;
  else schedule.skipped++;
}

/** Reports whether the schedule's last job is unfinished and still in the queue to which it was added. */
function hasLiveJob(state: State, { last, lastQueue }: Schedule): boolean {
  return last !== undefined && !ended(last) && state.jobs.get(last.id) === last && last.queue === lastQueue;
}

/** Adds the job of a slot. If that is not possible, the slot passes without one. */
function runSlot(state: State, schedule: Schedule, slotMs: number): void {
  const added = refusalOfJob(state, schedule) ? undefined : add(state, schedule, slotMs);
  if (added && isNew(added)) schedule.lastSlotMs = slotMs;
  else schedule.skipped++;
}

const isNew = ({ status }: { status: string }): boolean => status !== "duplicate" && status !== "merged";

function add(state: State, schedule: Schedule, slotMs: number): { jobId: string; status: string } {
  const added = addJob(state, schedule.content.job as NewJob, { schedule, slotMs });
  if (!isNew(added)) return added;
  schedule.last = state.jobs.get(added.jobId);
  schedule.lastQueue = schedule.content.job.queue;
  schedule.runs++;
  return added;
}

/** Call this when a job has finished or left its queue. The next tick runs the slot that was waiting for it. */
export function freed(state: State, job: Job): void {
  for (const schedule of state.schedules.values()) {
    if (schedule.last === job && schedule.bufferedMs !== undefined) schedule.freedMs = state.nowMs;
  }
}

/**
 * Returns the interval of an expression such as `@every 5m`. The result is 0 for a cron expression, and undefined if it
 * is invalid.
 */
function intervalMs(cron: string): number | undefined {
  if (!cron.startsWith("@every")) return 0;
  const ms = cron.startsWith("@every ") ? durationMs(cron.slice(7).trim()) : undefined;
  return ms !== undefined && ms >= 1_000 && ms <= 366 * 86_400_000 ? Math.ceil(ms) : undefined;
}

export function scheduleRecord(state: State, schedule: Schedule): ScheduleRecord {
  const {
    id,
    name,
    paused,
    createdMs,
    updatedMs,
    settledMs,
    nextMs,
    lastSlotMs,
    last,
    runs,
    skipped,
    missed,
    bufferedMs,
  } = schedule;
  const due = nextMs === undefined ? undefined : scheduleDueMs(state, schedule);
  return {
    id,
    name,
    paused,
    createdMs,
    updatedMs,
    settledMs,
    nextMs: due,
    lastSlotMs,
    lastJobId: last?.id ?? "",
    runs,
    skipped,
    missed,
    bufferedMs,
  };
}

function refusalOfJob(state: State, { content: { job } }: Schedule): Outcome | undefined {
  return isRepeated(state, job) ? keyOfOtherQueue(state, job) : cannotJoin(state, job);
}
