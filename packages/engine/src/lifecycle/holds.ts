// The only way into and out of the state `held`. An unfinished job is held exactly while it has at least one hold. Holds
// are stored in the job's document, so they move with the job and stay with it in the archive.
//
// A hold never changes. When a job is revised or changed, or runs again after it has finished, its holds get new IDs, so
// that a decision about the earlier ones is out of date.

import { create } from "@bufbuild/protobuf";
import type { JobDocumentReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { HoldListSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { RemedyAction } from "@corvo/gen/corvo/v1/explain_pb.js";
import { type Hold, HoldKind, HoldSchema } from "@corvo/gen/corvo/v1/hold_pb.js";
import { asciiWord, quoted, timestamp } from "@corvo/protocol";
import { defer } from "../core/command.js";
import { updateFacts } from "../core/document.js";
import type { Decision, HoldRules } from "../core/hold-rules.js";
import { assign, enter, leave, makePending } from "../core/lists.js";
import { type ExplainSubject, type Reason, ReasonCode } from "../core/reasons.js";
import { isVisible, liveJobRow } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { decode, encode, encodeUtf8 } from "../core/tables/bytes.js";
import { EventType } from "../core/tables/event-types.js";
import { ensure } from "../core/tables/invariant.js";
import { JobState } from "../core/tables/job-table.js";

/** The content of a hold. It gets a new ID unless it has one. */
export type NewHold = Pick<Hold, "kind"> &
  Partial<Pick<Hold, "id" | "reason" | "step" | "policy" | "amountUsd" | "actor">>;

export function rulesOf(s: State, { kind }: NewHold): HoldRules {
  return s.registry.holdRules.get(kind)!;
}

export function holdsIn(document: JobDocumentReader): Hold[] {
  return document.hasHolds ? decode(HoldListSchema, document.holdsBytes).holds : [];
}

/** Returns the holds of an unfinished job, newest first, except that a question comes last. */
export function holdsOf(s: State, row: number): Hold[] {
  return holdsIn(s.job(row).document);
}

export function isQuestion({ kind }: NewHold): boolean {
  return kind === HoldKind.QUESTION;
}

/** Reports whether a job is held for any reason other than a question of its own. */
export function isHeldForReview(s: State, row: number): boolean {
  return !holdsOf(s, row).every(isQuestion);
}

/** Only a reviewer may replace the payload of such a job, because one may have approved it. */
export function wasEverHeld(s: State, row: number): boolean {
  return s.job(row).document.holdsTotal > 0;
}

export function mayCancel(s: State, row: number): boolean {
  return holdsOf(s, row).every((hold) => rulesOf(s, hold).allowsCancel);
}

/** Returns an ID that no other hold has had. It includes the time, because a restore sets the job's count back. */
function nextHoldId(s: State, row: number): { id: string; holdsTotal: number } {
  const holdsTotal = s.job(row).document.holdsTotal + 1;
  const parts = [s.logTimeMs, s.jobs.seq(row), holdsTotal].map((part) => part.toString(36));
  return { id: ["hold", ...parts].join("_"), holdsTotal };
}

export function newHoldId(s: State, row: number): string {
  const { id, holdsTotal } = nextHoldId(s, row);
  updateFacts(s, row, { holdsTotal });
  return id;
}

function saveHolds(s: State, row: number, holds: Hold[], holdsTotal = s.job(row).document.holdsTotal): void {
  const holdsIndex = holds.length && s.appliedIndex;
  updateFacts(s, row, { holds: encode(HoldListSchema, { holds }), holdsTotal, holdsIndex });
}

/** Holds an unfinished job, and tells the subscribers. */
export function holdJob(s: State, row: number, content: NewHold): void {
  announceHold(s, row, addHold(s, row, content));
}

/** Holds a job that is being added or retried. That happens at the end of the command, before any fetch can see the job. */
export function holdLater(s: State, row: number, content: NewHold): void {
  const seq = s.jobs.seq(row);
  const run = (): void => {
    const now = liveJobRow(s, seq);
    if (now !== -1 && isVisible(s, now)) holdJob(s, now, content);
  };
  defer(s, { namespace: s.tenant.namespace, run });
}

/** Holds an unfinished job without an event. A running job loses its lease, and a delayed job keeps its due time. */
export function addHold(s: State, row: number, content: NewHold): Hold {
  const next = content.id ? undefined : nextHoldId(s, row);
  const hold = create(HoldSchema, { ...content, id: next?.id ?? content.id, createdAt: timestamp(s.logTimeMs) });
  const others = holdsOf(s, row);
  saveHolds(s, row, isQuestion(hold) ? [...others, hold] : [hold, ...others], next?.holdsTotal);
  const state = s.jobs.state(row);
  if (state !== JobState.held) {
    const queue = leave(s, row);
    if (state === JobState.pending || state === JobState.active) s.jobs.setDueMs(row, 0);
    assign(s, row, 0);
    enter(s, row, queue, JobState.held);
  }
  rulesOf(s, hold).added?.(s, row, hold);
  return hold;
}

/** Emits the event `held`. Events outlive their job, so it names the step of a question instead of quoting it. */
export function announceHold(s: State, row: number, hold: Hold, data?: object): void {
  s.emitJobEvent(EventType.held, row);
  s.events.setReason(encodeUtf8(isQuestion(hold) ? `step ${quoted(hold.step)} is waiting for an answer` : hold.reason));
  s.setEventData({ ...data, ...eventDataOf(hold) });
}

export function eventDataOf({ id, kind, step }: Hold): { hold_id: string; kind: string; step?: string } {
  return { hold_id: id, kind: asciiWord(HoldKind[kind]), step: step || undefined };
}

/** Removes a hold. The caller must then call `continueAfterHold`, or change the job's state in another way. */
export function removeHold(s: State, row: number, hold: Hold, decision?: Decision): void {
  const others = holdsOf(s, row).filter(({ id }) => id !== hold.id);
  saveHolds(s, row, others);
  rulesOf(s, hold).ended?.(s, row, hold, decision);
}

/** Lets a job run, or go on waiting for its time or its steps. If it has another hold, that is announced again. */
export function continueAfterHold(s: State, row: number): void {
  const { jobs } = s;
  const [next] = holdsOf(s, row);
  if (next !== undefined) announceHold(s, row, next);
  else if (s.hooks.holdsEnded.first(jobs.flags(row), s, row)) return;
  else if (jobs.dueMs(row) <= s.logTimeMs) makePending(s, row);
  else enter(s, row, leave(s, row), jobs.failedMs(row) === 0 ? JobState.scheduled : JobState.retrying);
}

/** Gives a job's holds new IDs, because the job is no longer what their reviewers saw. */
export function renewHolds(s: State, row: number): void {
  const renewed = holdsOf(s, row).map((hold) => (isQuestion(hold) ? hold : { ...hold, id: newHoldId(s, row) }));
  saveHolds(s, row, renewed);
}

/** Holds a job that has just been retried for those of its earlier holds that are not settled. */
export function restoreHolds(s: State, row: number, earlier: Hold[]): void {
  for (const hold of earlier.toReversed()) {
    const { needsDecision, stillApplies } = rulesOf(s, hold);
    if (needsDecision || stillApplies?.(s, row, hold)) holdJob(s, row, { ...hold, id: "" });
  }
}

export function explainHolds(subject: ExplainSubject, found: Reason[]): void {
  const { s, row, id } = subject;
  for (const hold of holdsOf(s, row)) {
    const { explain = explainReview } = rulesOf(s, hold);
    const reason = explain(subject, hold);
    const remedy = { action: RemedyAction.APPROVE, jobId: id, name: hold.id };
    if (reason !== undefined) found.push({ remedy, ...reason, detail: hold.reason });
  }
}

function explainReview(_subject: ExplainSubject, { reason }: Hold): Reason {
  return {
    code: ReasonCode.held,
    message: `The job is held until someone approves or rejects it.${reason && ` Reason: ${reason}`}`,
  };
}

export function checkHolds(s: State): void {
  for (let row = 0; row < s.jobs.rows; row++) {
    const state = s.jobs.state(row);
    const holds = state === 0 ? 0 : holdsOf(s, row).length;
    if (holds > 0 !== (state === JobState.held)) ensure(false, `row ${row} is in state ${state} with ${holds} holds`);
  }
}
