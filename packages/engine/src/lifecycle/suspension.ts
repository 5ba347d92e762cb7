// A suspended job has left its worker to wait until a feature resumes it. Its state is `waiting`, or `held` if a person
// has to answer a question. It can have other holds too, and it then stays held even if it is resumed.

import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { jobFlag } from "../core/feature.js";
import { assign, enter, leave, makePending } from "../core/lists.js";
import { liveJobRow } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { EventType } from "../core/tables/event-types.js";
import { JobState, Suspicion } from "../core/tables/job-table.js";
import { resumesAttempt } from "../core/tables/queues.js";
import { lineageOf } from "./ancestors.js";
import { holdJob, holdsOf, isHeldForReview, isQuestion, type NewHold, removeHold } from "./holds.js";

export const suspendedFlag = jobFlag(17);
/** Marks a workflow that is parked, or will be again when its holds have ended. */
export const parkedFlag = jobFlag(21);

/** Reports whether an unfinished job has recorded a step, or was parked before it could. */
export function isWorkflow(s: State, row: number): boolean {
  return s.jobs.hasFlag(row, parkedFlag) || Boolean(s.hooks.countSteps.first(s.jobs.flags(row), s, row));
}

/** Reports whether a job or one of its ancestors is parked. */
export function isInParkedWorkflow(s: State, row: number): boolean {
  const rows = [row, ...lineageOf(s, row).ancestors.map((seq) => liveJobRow(s, seq))];
  return rows.some((one) => one !== -1 && s.jobs.hasFlag(one, parkedFlag));
}

/** Takes an active job from its worker without counting the attempt. Call `suspend` or `resume` next. */
export function suspendActive(s: State, row: number): void {
  const { jobs } = s;
  s.emitJobEvent(EventType.suspended, row);
  s.events.setAttempt(jobs.attempt(row), s.workers.byNumber[jobs.worker(row)]);
  jobs.setFlag(row, suspendedFlag | resumesAttempt);
  jobs.setAttempt(row, jobs.attempt(row) - 1);
  assign(s, row, 0);
  jobs.setSuspicion(row, Suspicion.none);
}

/** Lets a suspended job wait. `question` is the one that holds it from now on, if there is one. */
export function suspend(s: State, row: number, question: NewHold | undefined): void {
  const earlier = holdsOf(s, row).find(isQuestion);
  if (earlier !== undefined && earlier.id === question?.id) return;
  if (earlier !== undefined) removeHold(s, row, earlier);
  if (question !== undefined) return holdJob(s, row, question);
  if (isHeldForReview(s, row)) return;
  // When a question is settled and the job goes on waiting, subscribers must learn that it is no longer held.
  if (earlier !== undefined) s.emitJobEvent(EventType.suspended, row);
  const queue = leave(s, row);
  s.jobs.setDueMs(row, 0);
  enter(s, row, queue, JobState.waiting);
}

/**
 * Makes a suspended job pending, unless it has another hold. It keeps the place that its creation gave it (see
 * `core/tables/woken-jobs.ts`). New jobs still get to start, because an iteration has a limited number of steps.
 */
export function resume(s: State, row: number): void {
  endSuspension(s, row);
  if (!isHeldForReview(s, row)) makePending(s, row);
  s.emitJobEvent(EventType.resumed, row);
}

/** Forgets that a job is suspended. The caller must change the job's state. */
export function endSuspension(s: State, row: number): void {
  // These holds belong to one step. They return if the job is suspended again while that step still waits.
  for (const hold of holdsOf(s, row))
    if (isQuestion(hold) || hold.kind === HoldKind.RESERVATION) removeHold(s, row, hold);
  s.jobs.touch(row); // The search index must learn of this even if the job stays held.
  s.jobs.clearFlag(row, suspendedFlag);
  s.waitingSteps.remove(row);
}
