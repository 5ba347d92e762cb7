// Durable steps. A job records each step before it acts, so that its handler can run again without repeating the work. The
// server decides when a function runs, when the job waits, and whether it is parked or rolls back. ARCHITECTURE.md has the
// rules. Start reading at `tables.ts`, `write.ts` and `ending.ts`.

import { putText, type Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ContinueCallCommandSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { StepKind, StepService } from "@corvo/gen/corvo/v1/step_pb.js";
import { FetchBatchJobTag, HeartbeatJobResponseTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { StopCause } from "@corvo/gen/corvo/v1/worker_pb.js";
import { refuse, Verb } from "@corvo/protocol";
import { type DocumentEdit, updateFacts } from "../../core/document.js";
import { command, defineFeature, internalCommand, onTimer, rawCommand } from "../../core/feature.js";
import { enter, leave } from "../../core/lists.js";
import { isVisible, tenantOfJob, tenantOfQueue, visibleJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { type FinishedState, JobState } from "../../core/tables/job-table.js";
import { waitsForMemory } from "../../core/tables/memory-lines.js";
import { stopCauseOf } from "../../lifecycle/stopping.js";
import { parkedFlag } from "../../lifecycle/suspension.js";
import { countReservation, uncountReservation } from "../budgets/reservations.js";
import { reportToParent } from "./children.js";
import {
  awaitsContinuation,
  callsToContinue,
  continuationTable,
  continueCall,
  requestContinuations,
  valuesToContinue,
} from "./continuation.js";
import { listChildren } from "./deadlocks.js";
import { advanceSoon, deferCancellation, deferEnd, rest } from "./ending.js";
import { explainSteps } from "./explain.js";
import { abandonFunctions, announceAttempt, interruptFunctions, runningFunctions } from "./functions.js";
import { checkSteps } from "./invariants.js";
import { forgetKeptChildren, keepForParent, keepNewRecord, keptChildTable, listKeptChildren } from "./kept-children.js";
import { postponeAck } from "./loose-ends.js";
import { explainMemoryWait, jobsWaitingForMemory, passTable, wakeJobsWithRoom } from "./memory.js";
import { previewLiveRetry, previewRetry, valuesOfNewJob } from "./new-job.js";
import { isSuspended, wake } from "./outcomes.js";
import { parentSeqOf } from "./pins.js";
import { questionRules } from "./questions.js";
import { archivedSteps, currentCursor, liveSteps } from "./read.js";
import { clearJournal, closeJournal } from "./restore.js";
import { admitRetry, handleRetry, reopen, reviveWorkflow, unfinishedRefusal, warnOfFinalFailure } from "./retry.js";
import { deleteSignals, signalJob } from "./signals.js";
import { stopLater, stopTable } from "./stopping.js";
import {
  countdownTable,
  endingOf,
  findJournal,
  findRun,
  findRunBySeq,
  journalTable,
  listenerTable,
  openStepsOf,
  resultCopyTable,
  signalTable,
  startEpoch,
  stepTable,
  undoTable,
  usesSteps,
} from "./tables.js";
import { checkWaitingSteps, listWaitingSteps, restoreWaitingSteps } from "./waiting.js";
import { reachDeadline } from "./waits.js";
import { writeSteps } from "./write.js";

export const steps = defineFeature({
  // A finishing job's rows are removed in this order, and are found through its journal.
  tables: [
    stepTable,
    signalTable,
    undoTable,
    journalTable,
    listenerTable,
    countdownTable,
    stopTable,
    continuationTable,
    keptChildTable,
    passTable,
    resultCopyTable,
  ],
  jobFlags: [usesSteps],
  parkingCounters: [waitsForMemory],
  holds: [questionRules],
  commands: [
    rawCommand(Verb.WRITE_STEPS, writeSteps),
    command(StepService.method.signalJob, signalJob),
    command(StepService.method.deleteSignals, deleteSignals),
    internalCommand(Verb.CONTINUE_CALL, ContinueCallCommandSchema, continueCall),
  ],
  rpcQueries: [listWaitingSteps],
  queries: {
    liveSteps,
    archivedSteps,
    previewRetry,
    previewLiveRetry,
    valuesOfNewJob,
    callsToContinue,
    awaitsContinuation,
    valuesToContinue,
    /** Reports whether an unfinished job has steps or signals, or is the child of a step. */
    usesWorkflow(s, tenant, job: { seq: number }): boolean {
      const row = visibleJobRow(s, tenant, job.seq);
      return row !== -1 && s.jobs.hasFlag(row, usesSteps);
    },
  },
  properties: {
    hasCallsToContinue: (s): boolean => continuationTable.count(s) + resultCopyTable.count(s) > 0,
    jobsWaitingForMemory,
  },
  timers: [
    onTimer(stepTable, (s, step) => {
      const run = findRunBySeq(s, step.jobSeq);
      if (run === undefined) return;
      if (step.kind === StepKind.RUN) announceAttempt(run, step);
      else reachDeadline(run, step);
    }),
    onTimer(journalTable, (s, { seq }) => {
      const run = findRunBySeq(s, seq);
      if (run !== undefined) advanceSoon(run);
    }),
    onTimer(stopTable, stopLater),
  ],
  hooks: {
    describeLease: (s, row, out) => putCursor(s, row, out, FetchBatchJobTag.stepsCursor),
    describeRenewal: (s, row, out) => putCursor(s, row, out, HeartbeatJobResponseTag.stepsCursor),
    countSteps: (s, job) => (typeof job === "number" ? findJournal(s, job)?.steps : job.recordsIn(stepTable).length),
    admitMove(s, row, target) {
      if (tenantOfQueue(s, target) === tenantOfJob(s, row)) return undefined;
      const message = `Job "${s.jobId(row)}" cannot move to another namespace, because it has steps or signals. Choose a queue in the same namespace.`;
      return refuse("WRONG_STATE", message);
    },
    moving: uncountReservation,
    moved(s, row) {
      countReservation(s, row);
      s.waitingSteps.set(row, s.queueOfJob(row), s.waitingSteps.stepsOf(row));
    },
    leased(s, row) {
      const journal = findJournal(s, row);
      if (journal !== undefined) journal.wasToldToStop = journal.hasAdvanced = false;
    },
    excusesAttempt,
    leaseRevoked(s, row, kept) {
      // A parent that has finished or was deleted can come back before the lease ends.
      if (s.jobs.hasFlag(row, usesSteps)) kept.parentSeq = parentSeqOf(s, row);
    },
    revokedLeaseEnded(s, _seq, { parentSeq }) {
      const parent = parentSeq === 0 ? undefined : findRunBySeq(s, parentSeq);
      if (parent !== undefined && endingOf(parent) !== 0) advanceSoon(parent);
    },
    leaseEnded,
    extendFinalError: warnOfFinalFailure,
    postponeAck,
    deferEnd,
    deferCancellation,
    holdsEnded,
    iterationEnded(s, row) {
      const run = findRun(s, row);
      if (!run?.journal.steps) return undefined;
      clearJournal(run);
      forgetKeptChildren(s, row, "all");
      return true;
    },
    jobEnded,
    jobArchived: keepForParent,
    rearchived: keepNewRecord,
    jobRemoved(s, row) {
      s.waitingSteps.remove(row);
      forgetKeptChildren(s, row, "all");
    },
    admitFailedJob(s, row) {
      const run = findRun(s, row);
      return run && unfinishedRefusal(run);
    },
    failedJobReleased(s, row) {
      const run = findRun(s, row);
      if (run !== undefined) reopen(run);
    },
    handleRetry,
    admitRetry,
    revived: (s, row, _request, job) => reviveWorkflow(s, row, job),
    restoredFromBackup(s) {
      for (const journal of journalTable.rows(s)) startEpoch(s, journal);
    },
    listWaits: listChildren,
    listNeededRecords: listKeptChildren,
    explainJob(subject, reasons) {
      explainSteps(subject, reasons);
      explainMemoryWait(subject, reasons);
    },
    afterEntry: wakeJobsWithRoom,
    restored: restoreWaitingSteps,
    check(s) {
      checkSteps(s);
      checkWaitingSteps(s);
    },
  },
});

function putCursor(s: State, row: number, out: Writer, tag: number): void {
  const cursor = currentCursor(s, row);
  if (cursor !== "") putText(out, tag, cursor);
}

/** A job that its time limit stops again and again must use attempts of some kind, or it would run for ever. */
function excusesAttempt(s: State, row: number, isRelease: boolean): true | undefined {
  const run = findRun(s, row);
  if (run === undefined) return undefined;
  const { wasToldToStop, hasAdvanced } = run.journal;
  if (isRelease && stopCauseOf(s, row) === StopCause.UNSPECIFIED) return wasToldToStop || undefined;
  return (isRelease && (hasAdvanced || endingOf(run) !== 0)) || runningFunctions(run).length > 0 || undefined;
}

function leaseEnded(s: State, row: number, change: DocumentEdit | undefined): void {
  const run = findRun(s, row);
  if (run === undefined) return;
  // Only a job that is finishing has a `change`, and only one that is being deleted is not visible.
  if (change !== undefined || !isVisible(s, row)) return abandonFunctions(run, change);
  interruptFunctions(run);
  if (endingOf(run) !== 0) advanceSoon(run);
}

function holdsEnded(s: State, row: number): true | undefined {
  const run = findRun(s, row);
  if (run === undefined) return undefined;
  requestContinuations(run);
  if (s.jobs.hasFlag(row, parkedFlag) || endingOf(run) !== 0) {
    rest(run);
    advanceSoon(run);
  } else if (!isSuspended(run)) return undefined;
  // A function without a timer was waiting for the money that a hold has asked for.
  else if (openStepsOf(run).some(({ kind, dueMs }) => kind === StepKind.RUN && dueMs === 0)) wake(run);
  else enter(s, row, leave(s, row), JobState.waiting);
  return true;
}

function jobEnded(s: State, row: number, state: FinishedState | 0, change: DocumentEdit | undefined): void {
  reportToParent(s, row, state, change);
  const run = findRun(s, row);
  if (run === undefined) return;
  closeJournal(run);
  if (endingOf(run) !== 0) updateFacts(s, row, { ending: 0 }, change);
}
