// Every cause of a cancellation comes through here. A job normally finishes at once. A feature can instead keep it
// unfinished, so that its handler can undo its work. Such a job is "cancelling", whatever its state.

import { updateFacts } from "../core/document.js";
import { jobFlag } from "../core/feature.js";
import type { CancelRequest, RollbackStart } from "../core/hooks.js";
import type { State } from "../core/state.js";
import { EventType } from "../core/tables/event-types.js";
import { type FinishedState, JobState } from "../core/tables/job-table.js";
import { cancelJob } from "./finish.js";
import { mayCancel } from "./holds.js";
import { returnToQueue } from "./release.js";

export const cancellingFlag = jobFlag(26);

/** Cancels a job now or later. It emits no event if the job was already cancelling and goes on with that. */
export function requestCancellation(s: State, row: number, request: CancelRequest): void {
  if (s.hooks.deferCancellation.first(s.jobs.flags(row), s, row, request) === undefined)
    cancelJob(s, row, request.reason);
}

/** Reports whether a job's holds allow an operator to cancel it. A job that is only asked to cancel keeps its holds. */
export function mayAskToCancel(s: State, row: number, force: boolean): boolean {
  return mayCancel(s, row) || (!force && Boolean(s.hooks.countSteps.first(s.jobs.flags(row), s, row)));
}

/** Call this when a handler has returned or failed for good. See the hook with the same name. */
export function awaitUndoingChildren(s: State, row: number): "suspended" | Uint8Array | undefined {
  if (!s.jobs.hasFlag(row, cancellingFlag)) return undefined;
  return s.hooks.awaitUndoingChildren.first(s.jobs.flags(row), s, row);
}

/** Reports whether a job is cancelled instead, although its handler has just completed it or failed it for good. */
export function endsAsCancelled(s: State, row: number, state: FinishedState): boolean {
  if (!s.jobs.hasFlag(row, cancellingFlag)) return false;
  return s.hooks.isCancellationDone.first(s.jobs.flags(row), s, row, state === JobState.dead) === true;
}

/** Call this when a running job is about to end as cancelled. If that starts a rollback, the job is back in its queue. */
export function rollBackCancelled(s: State, row: number): RollbackStart | undefined {
  const wasCancelling = s.jobs.hasFlag(row, cancellingFlag);
  const start = s.hooks.startRollback.first(s.jobs.flags(row), s, row, undefined);
  if (start !== "started") return start;
  returnToQueue(s, row, undefined, { delayMs: 0, countAttempt: false });
  updateFacts(s, row, { attemptsBefore: s.jobs.attempt(row) });
  if (!wasCancelling) s.emitJobEvent(EventType.cancelling, row);
  s.emitJobEvent(EventType.released, row);
  return start;
}
