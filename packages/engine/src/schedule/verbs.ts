import { putBool, putUint64 } from "@corvo/gen/corvo/fast/runtime.js";
import { PauseScheduleRequestReader, RunScheduleResponseTag } from "@corvo/gen/corvo/v1/schedule_fast.js";
import { isRefusal, type Refusal, refuse } from "@corvo/protocol";
import { type Command, putJobIdField, textOf } from "../state/command.js";
import { foreignNameRefusal } from "../state/placement.js";
import { findEntityOf } from "../state/resolve.js";
import type { State } from "../state/state.js";
import { EntityKind } from "../tables/entities.js";
import { EnqueueOutcome } from "../worker/enqueue.js";
import {
  contentOf,
  declaredRefusal,
  dropSlots,
  Flag,
  reachesSchedule,
  removeSchedule,
  runSlot,
  startTiming,
} from "./schedule.js";

/** All requests that name one schedule have its name in field 1. */
const reader = new PauseScheduleRequestReader();

/** Row of the schedule. Below 0: see `scheduleNotFound`. */
function named(s: State, c: Command): number {
  const r = reader.read(c.buf, c.start, c.end);
  const row = findEntityOf(s, s.tenant, EntityKind.schedule, r.buf, r.nameStart, r.nameEnd);
  return row === -1 || !reachesSchedule(s, s.tenant, row) ? -1 : row;
}

function scheduleNotFound(s: State): Refusal {
  if (reader.nameEnd === reader.nameStart) return refuse("REQUIRED", "name is required", { field: "name" });
  const name = textOf(reader.buf, reader.nameStart, reader.nameEnd);
  return foreignNameRefusal(s, "schedule", name, "name") ?? refuse("NOT_FOUND", `schedule "${name}" not found`);
}

/** Deletes a schedule. Its jobs stay. */
export function deleteSchedule(s: State, c: Command): Refusal | undefined {
  const row = named(s, c);
  if (row === -1) return scheduleNotFound(s);
  const declared = declaredRefusal(s, row);
  if (declared === undefined) removeSchedule(s, row);
  return declared;
}

/** Slots pass from now on, also those that wait. Paused already: nothing changes. */
export function pauseSchedule(s: State, c: Command): Refusal | undefined {
  const row = named(s, c);
  if (row === -1) return scheduleNotFound(s);
  const { entities: e } = s;
  if ((e.flag(row) & Flag.paused) !== 0) return undefined;
  dropSlots(s, row);
  e.setFlag(row, Flag.paused);
  e.setDue(row, 0);
  return undefined;
}

/**
 * Resumes a schedule: the next slot is the first one after now, and fixed intervals count from now. If it is not
 * paused, nothing changes.
 */
export function resumeSchedule(s: State, c: Command): Refusal | undefined {
  const row = named(s, c);
  if (row === -1) return scheduleNotFound(s);
  const { entities: e } = s;
  if ((e.flag(row) & Flag.paused) === 0) return undefined;
  e.setFlag(row, 0);
  startTiming(s, row, contentOf(s, row));
  return undefined;
}

/** Adds a job now, regardless of pause and overlap policy. Its slots do not change. */
export function runSchedule(s: State, c: Command): Refusal | undefined {
  const row = named(s, c);
  if (row === -1) return scheduleNotFound(s);
  const inserted = runSlot(s, row, contentOf(s, row), s.logTimeMs, true);
  if (isRefusal(inserted)) return inserted;
  if (!s.answering) return undefined;
  putJobIdField(s.out, RunScheduleResponseTag.jobId, inserted.createdMs, inserted.seq);
  if (inserted.outcome === EnqueueOutcome.duplicate) putBool(s.out, RunScheduleResponseTag.duplicate, true);
  putUint64(s.out, RunScheduleResponseTag.logIndex, s.appliedIndex);
  return undefined;
}
