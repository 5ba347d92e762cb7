// Builds a job's journal from stored records, and takes it apart again. The records come from the archive for a retry, from
// another job for `from_step`, or from a backup for an undelete.

import { StepFactsReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { type WorkflowFacts, WorkflowFactsSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { StepRecordReader } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import { updateFacts } from "../../core/document.js";
import type { ArchivedJob } from "../../core/job-view.js";
import type { State } from "../../core/state.js";
import { decode, noBytes } from "../../core/tables/bytes.js";
import { keyOfValue } from "../../core/tables/value-reference.js";
import { referencesOfOwnedRecord, releaseValues } from "../../core/values.js";
import { continuationsOf, findChild } from "./continuation.js";
import { timedOutNamesToRemember } from "./late-signals.js";
import { detachChildren } from "./leftover-children.js";
import { cancelStep, forgetCountdown } from "./outcomes.js";
import { pinForAncestors, reportToAncestors } from "./pins.js";
import { changeStep, deadlineOf, decodeStep, insertStep, readStep, type StoredStep } from "./records.js";
import { forgetArchivedSize } from "./room.js";
import { addSignal } from "./signals.js";
import { stopChildren, stopSoon } from "./stopping.js";
import {
  findOrAddRun,
  journalTable,
  openStepsOf,
  type Run,
  signalTable,
  startEpoch,
  stepsOf,
  stepTable,
  undosOf,
  undoTable,
  workOfRow,
} from "./tables.js";
import { activeUndo, insertUndo, resultCopiesOf } from "./undos.js";
import { listenForOutcome } from "./waits.js";

/** What decides whether and how a workflow can be retried. */
export interface History {
  facts: WorkflowFacts;
  steps: StoredStep[];
}

export function archivedWorkflow(job: ArchivedJob): History {
  const [facts = noBytes] = job.recordsIn(journalTable);
  return { facts: decode(WorkflowFactsSchema, facts), steps: job.recordsIn(stepTable).map(decodeStep) };
}

export function liveWorkflow(run: Run): History {
  run.s.work.archivedBytes += run.journal.steps * workOfRow;
  return { facts: run.journal.load(), steps: stepsOf(run).map(({ bytes }) => decodeStep(bytes)) };
}

/** Gives a job that has a row again the journal in its record. The caller connects it with its children. */
export function restoreJournal(s: State, row: number, job: ArchivedJob): Run | undefined {
  const [facts] = job.recordsIn(journalTable);
  if (facts === undefined) return undefined;
  const run = findOrAddRun(s, row);
  run.journal.bytes = facts;
  insertSteps(run, job.recordsIn(stepTable));
  for (const bytes of job.recordsIn(undoTable)) insertUndo(run, bytes);
  for (const bytes of job.recordsIn(signalTable)) addSignal(run, bytes);
  for (const step of openStepsOf(run)) {
    if (step.kind === StepKind.RUN) step.dueMs = deadlineOf(step);
    else if (step.kind !== StepKind.CALL) listenForOutcome(run, step);
    // The cost in the copy of a deleted job already includes its reservations.
    if (readStep(step).reservedUsd > 0) changeStep(run, step, { reservedUsd: 0, costEstimated: true });
  }
  return run;
}

/** Adds encoded steps to a job that has none, and makes its later versions follow theirs. */
export function insertSteps(run: Run, steps: Uint8Array[]): void {
  const { s, row, journal } = run;
  for (const bytes of steps) {
    const { createdVersion, finishedVersion } = new StepRecordReader().read(bytes);
    const { childEndedVersion } = new StepFactsReader().read(bytes);
    journal.version = Math.max(journal.version, createdVersion, finishedVersion, childEndedVersion);
  }
  for (const bytes of steps) insertStep(run, new StepRecordReader().read(bytes).name, bytes);
  // A job that has started does not expire.
  if (steps.length > 0) s.jobs.setExpireMs(row, -Math.abs(s.jobs.expireMs(row)) || 0);
}

/** Ends all that a job has going on, because it finishes, is deleted or begins another iteration. */
export function closeJournal(run: Run): void {
  const { s, journal } = run;
  const manner = { force: journal.isForced };
  s.work.archivedBytes += journal.steps * workOfRow;
  for (const step of openStepsOf(run)) cancelStep(run, step);
  stopChildren(run, manner);
  const undo = journal.children > 0 ? activeUndo(run) : undefined;
  const undoJob = undo === undefined ? -1 : findChild(run, undo.load().jobId);
  if (undoJob >= 0) stopSoon(run, s.jobs.seq(undoJob), manner);
  for (const continuation of continuationsOf(run)) continuation.remove();
  for (const copy of resultCopiesOf(run)) copy.remove();
  forgetCountdown(run);
  forgetArchivedSize(run);
}

/** Makes an iteration final by removing its steps, undos and pins. The job keeps its unread signals. */
export function clearJournal(run: Run): void {
  const { s, row, journal } = run;
  const timedOutSignals = timedOutNamesToRemember(run);
  detachChildren(run);
  closeJournal(run);
  const steps = stepsOf(run);
  const undos = undosOf(run);
  // A wait shares the result of its child with the step that has started the child, and an undo shares that of its step.
  const values = [
    ...steps.flatMap((step) => referencesOfOwnedRecord(stepTable, step)),
    ...undos.flatMap((undo) => referencesOfOwnedRecord(undoTable, undo)),
  ];
  releaseValues(s, row, [...new Map(values.map((value) => [keyOfValue(value), value])).values()]);
  for (const one of [...steps, ...undos]) one.remove();
  journal.save({ earlierPin: pinForAncestors(run), timedOutSignals });
  Object.assign(journal, {
    lastStep: 0,
    lastUndo: 0,
    steps: 0,
    size: 0,
    version: 0,
    children: 0,
    childrenWithUndos: 0,
  });
  updateFacts(s, row, { undoCount: 0, undoneCount: 0, pointOfNoReturn: noBytes });
  startEpoch(s, journal);
  reportToAncestors(run);
}
