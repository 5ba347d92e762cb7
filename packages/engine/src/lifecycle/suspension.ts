// A suspended job has left its worker to wait until a feature resumes it. It has no state of its own: it is scheduled
// without a due time, or held while it waits for a person's answer. An operator can hold it too, and it then stays held
// even if it is resumed.

import { changeDocument, DocumentEdit, readDocument, readFacts } from "../core/document.js";
import { jobFlag } from "../core/feature.js";
import { assign, enter, enterFirst, leave } from "../core/lists.js";
import type { State } from "../core/state.js";
import { EventType } from "../core/tables/event-types.js";
import { sameBytes } from "../core/tables/hash-index.js";
import { JobState, Suspicion } from "../core/tables/job-table.js";

export const suspendedFlag = jobFlag(17);
/** Marks a suspended job that is held only because it waits for an answer. Its hold reason is the question. */
export const askingFlag = jobFlag(18);

/** Ends the lease of an active job without counting the attempt. If `isReady`, the job resumes at once. */
export function suspendActive(s: State, row: number, isReady: boolean): void {
  const { jobs } = s;
  s.emitJobEvent(EventType.suspended, row);
  s.events.setAttempt(jobs.attempt(row), s.workers.byNumber[jobs.worker(row)]);
  jobs.setFlag(row, suspendedFlag);
  jobs.setAttempt(row, jobs.attempt(row) - 1);
  assign(s, row, 0);
  jobs.setSuspicion(row, Suspicion.none);
  if (isReady) resume(s, row);
  else suspend(s, row);
}

/** Puts a suspended job into the state that fits what it is now waiting for. */
export function suspend(s: State, row: number): void {
  const { jobs } = s;
  const question = s.hooks.awaitedQuestion.first(jobs.flags(row), s, row);
  if (question !== undefined && isAsking(s, row, question)) return;
  // When a question is settled and the job goes on waiting, subscribers must learn that it is no longer held.
  if (question === undefined && jobs.hasFlag(row, askingFlag)) s.emitJobEvent(EventType.suspended, row);
  const queue = leave(s, row);
  stopAsking(s, row);
  jobs.setDueMs(row, 0);
  enter(s, row, queue, question === undefined ? JobState.scheduled : JobState.held);
  if (question === undefined) return;
  const change = new DocumentEdit();
  change.hold = question;
  change.facts = { ...readFacts(s, row), heldAtMs: s.logTimeMs };
  changeDocument(s, row, change);
  jobs.setFlag(row, askingFlag);
  s.emitJobEvent(EventType.held, row, queue);
  s.events.setReason(question);
}

function isAsking(s: State, row: number, question: Uint8Array): boolean {
  const { buf, holdReasonStart, holdReasonEnd } = readDocument(s, row);
  return (
    s.jobs.hasFlag(row, askingFlag) && sameBytes(question, 0, question.length, buf, holdReasonStart, holdReasonEnd)
  );
}

/** Makes a suspended job pending, ahead of the other jobs of its priority, unless an operator holds it. */
export function resume(s: State, row: number): void {
  const staysHeld = isHeldForReview(s, row);
  endSuspension(s, row);
  if (!staysHeld) enterFirst(s, row, leave(s, row));
  s.emitJobEvent(EventType.resumed, row);
}

/** Forgets that a job is suspended. The caller must change the job's state. */
export function endSuspension(s: State, row: number): void {
  stopAsking(s, row);
  s.jobs.clearFlag(row, suspendedFlag);
}

/** Removes the hold reason of a job that only a question holds. */
export function stopAsking(s: State, row: number): void {
  if (!s.jobs.hasFlag(row, askingFlag)) return;
  s.jobs.touch(row);
  s.jobs.clearFlag(row, askingFlag);
  changeDocument(s, row, Object.assign(new DocumentEdit(), { clearHold: true }));
}

/** Reports whether a job is held for any reason other than a question of its own. */
export function isHeldForReview(s: State, row: number): boolean {
  return s.jobs.state(row) === JobState.held && !s.jobs.hasFlag(row, askingFlag);
}
