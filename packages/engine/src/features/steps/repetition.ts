// Decides when a retry or a revision needs a reviewer's consent. An approval covers its work only once, and a new child
// must not take the place of one that a person has stopped. A call that continues its child repeats nothing.

import { type Hold, HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { StepRecordReader } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind, StepState, WaitTrigger } from "@corvo/gen/corvo/v1/step_pb.js";
import { quoted } from "@corvo/protocol";
import { readDocument } from "../../core/document.js";
import { type ExplainSubject, type Reason, ReasonCode } from "../../core/reasons.js";
import type { State } from "../../core/state.js";
import { ancestorsOf, hasUnrecordedChildren, rowOfAncestor, totalsOf } from "../../lifecycle/ancestors.js";
import { approveCommand, type NewHold } from "../../lifecycle/holds.js";
import { readStep } from "./records.js";
import { findRollback } from "./rollback-records.js";
import { isCompletedFunction } from "./selection.js";
import { findJournal, stepsOf } from "./tables.js";

const record = new StepRecordReader();

const isCall = (bytes: Uint8Array): boolean => record.read(bytes).kind === StepKind.CALL;

const replacesChild: NewHold = {
  kind: HoldKind.REPETITION,
  reason: "the job may replace a child job that was held, rejected or moved, or has not undone its steps",
};

/** Such a hold prevents harm, so its remedy is to look at the job's steps and not to approve it. */
export function explainRepetition({ id }: ExplainSubject, hold: Hold): Reason {
  const message = `The job is held, because ${hold.reason}. Run \`${approveCommand(id, hold.id)}\` only if none of the steps that the job has kept was undone, and the other steps may happen again. Otherwise reject the job.`;
  return { code: ReasonCode.held, message, remedy: `corvo job steps ${id}` };
}

/** Returns the hold, if any, for a job that a reviewer has revised. `removed` has the records that the job has lost. */
export function holdForRevision(s: State, row: number, removed: Uint8Array[]): NewHold | undefined {
  return totalsOf(s, row)?.hasIntervention && removed.some(isCall) ? replacesChild : holdAfterRollback(s, row, removed);
}

/** A signal that an invoice was paid is no longer true after its refund, whether the job keeps that wait or repeats it. */
function holdAfterRollback(s: State, row: number, removed: Uint8Array[]): NewHold | undefined {
  if (findRollback(removed) === undefined) return undefined;
  const journal = findJournal(s, row)!;
  const keepsSignal = stepsOf(s, journal).some((step) => readStep(step).trigger === WaitTrigger.SIGNAL);
  if (!keepsSignal && journal.signals === 0 && !hasCheckpoint(s, row)) return undefined;
  return {
    kind: HoldKind.REPETITION,
    reason: "the job would start again with a signal or checkpoint from before its rollback",
  };
}

/** What a retry does besides removing records. */
interface Retry {
  hasCompleted?: boolean;
  /** See `repeatsSettledFailure` and `renewsCancelledKey`. */
  changesCourse?: boolean;
  /** See `callContinuedBesideUndo`. */
  overtakenCall?: string;
  /** See `keepsOutdatedChild`. */
  hasOutdatedChild?: boolean;
}

/** Returns the hold, if any, for a job that runs again after it has finished or failed for good. */
export function holdForRetry(s: State, row: number, removed: Uint8Array[], retry: Retry = {}): NewHold | undefined {
  if (retry.overtakenCall !== undefined)
    return {
      kind: HoldKind.REPETITION,
      reason: `the child job of step ${quoted(retry.overtakenCall)} would continue beside a step that may undo what it needs, unless you delete that child`,
    };
  const startsChild = s.jobs.hasFlag(row, hasUnrecordedChildren) || removed.some(isCall);
  if (startsChild && totalsOf(s, row)?.hasIntervention) return replacesChild;
  // Unlike a question, a hold that a person has ended is not asked for again.
  const isCovered = readDocument(s, row).coveredByApproval !== 0;
  const repeatsWork =
    startsChild || retry.hasCompleted || removed.some((bytes) => record.read(bytes).state === StepState.COMPLETED);
  if ((retry.changesCourse && isCovered) || ((retry.changesCourse || repeatsWork) && keepsApproval(s, row)))
    return { kind: HoldKind.REPETITION, reason: "the job may repeat work without asking for approval again" };
  if (isCovered && (startsChild || removed.some((bytes) => isCompletedFunction(record.read(bytes)))))
    return { kind: HoldKind.REPETITION, reason: "the job would repeat approved work with new keys" };
  if (!retry.hasOutdatedChild) return holdAfterRollback(s, row, removed);
  return { kind: HoldKind.REPETITION, reason: "a child job would continue with input from a step that runs again" };
}

function hasCheckpoint(s: State, row: number): boolean {
  const { checkpointJsonStart, checkpointJsonEnd } = readDocument(s, row);
  return checkpointJsonEnd > checkpointJsonStart;
}

/** Reports whether a job may act on an approval that it, a descendant or another job of its family has got before. */
function keepsApproval(s: State, row: number): boolean {
  const inDescendant = totalsOf(s, row)?.hasApproval ?? false;
  // A checkpoint can remember an answer whose step is gone.
  if (hasCheckpoint(s, row) && (inDescendant || readDocument(s, row).approvals > 0)) return true;
  const steps = stepsOf(s, findJournal(s, row));
  if (steps.some((step) => readStep(step).approved || (step.kind === StepKind.CALL && inDescendant))) return true;
  return ancestorsOf(s, row).some((totals) => {
    const ancestor = rowOfAncestor(s, totals);
    return totals.hasApproval || (ancestor === -1 ? totals.hadOwnApproval : readDocument(s, ancestor).approvals > 0);
  });
}
