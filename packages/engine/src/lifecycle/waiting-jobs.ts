// Changes when a waiting job is due, and its priority. Every command and feature that does so uses these functions.

import { EnqueueRequestTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { enter, leave } from "../core/lists.js";
import { replaceRequest } from "../core/memory.js";
import type { State } from "../core/state.js";
import { replaceField } from "../core/tables/bytes.js";
import { EventType } from "../core/tables/event-types.js";
import { JobState } from "../core/tables/job-table.js";
import { Hashed } from "../core/tables/rolling-hash.js";
import { expiryOf, priorityName } from "./enqueue.js";

/**
 * Changes when a pending, scheduled or held job is due. A held job stays held. A job that stays pending keeps its place and
 * its expiry, and the result is then false.
 */
export function reschedule(s: State, row: number, dueMs: number, expiry: "keep expiry" | "restart expiry"): boolean {
  const before = s.jobs.state(row);
  const unlessHeld = dueMs <= s.logTimeMs ? JobState.pending : JobState.scheduled;
  const state = before === JobState.held ? before : unlessHeld;
  if (state === JobState.pending && before === JobState.pending) return false;
  const queue = leave(s, row);
  s.jobs.setDueMs(row, dueMs);
  if (expiry === "restart expiry") restartExpiry(s, row, dueMs);
  enter(s, row, queue, state);
  if (state === JobState.pending) s.emitJobEvent(EventType.promoted, row, queue);
  return true;
}

/** Starts the expiry period again at `fromMs`, if the job can still expire. The job must not be in a list. */
export function restartExpiry(s: State, row: number, fromMs: number): void {
  if (s.jobs.expireMs(row) > 0) s.jobs.setExpireMs(row, expiryOf(s.job(row).request, fromMs));
}

/** Changes the priority of a job that is not running. A pending job goes behind the other jobs of its new priority. */
export function reprioritize(s: State, row: number, priority: number): void {
  const state = s.jobs.state(row);
  const queue = leave(s, row);
  s.jobs.setPriority(row, priority);
  // The stored request changes too, so that the archive and later retries get the new priority.
  replaceRequest(s, row, replaceField(s.job(row).requestBytes, EnqueueRequestTag.priority, priorityName(priority)));
  enter(s, row, queue, state);
  s.hash.mix(Hashed.priority, s.jobs.seq(row), priority);
  s.emitJobEvent(EventType.priorityChanged, row, queue);
}
