// Durable steps. A job records each step under a name, so that its handler can run again without repeating the work. A
// step runs a function on the worker, waits for something, or calls a child job. While the job has nothing to do, it is
// suspended and holds no worker. Start reading at `tables.ts` and `write.ts`.

import { putText, type Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ContinueCallCommandSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { HoldKind } from "@corvo/gen/corvo/v1/hold_pb.js";
import { StepService } from "@corvo/gen/corvo/v1/step_pb.js";
import { FetchBatchJobTag, HeartbeatJobResponseTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { refuse, Verb } from "@corvo/protocol";
import { command, defineFeature, internalCommand, onTimer, rawCommand } from "../../core/feature.js";
import { archivedOwnedRecords } from "../../core/owned-records.js";
import { tenantOfJob, tenantOfQueue, visibleJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { JobState } from "../../core/tables/job-table.js";
import { noteIntervention } from "../../lifecycle/ancestors.js";
import { isFinished } from "../../lifecycle/finished-jobs.js";
import { countReservation, uncountReservation } from "../budgets/reservations.js";
import { outputPosition } from "../output/entries.js";
import { alignChild, cancelOpenSteps, reportToParent } from "./calls.js";
import {
  cancelIfWithoutSteps,
  deferCancellation,
  findCancellation,
  isCancellationDone,
  noteInterruption,
} from "./cancellation.js";
import { carryOverRefusal } from "./carry-over.js";
import {
  awaitsContinuation,
  callsToContinue,
  childRetryRefusal,
  continueCall,
  optionsOfRevival,
  reattachChild,
  requestContinuation,
  valuesToContinue,
} from "./continuation.js";
import { forfeitReservations } from "./costs.js";
import { listCalls } from "./deadlocks.js";
import { explainSteps } from "./explain.js";
import { failSingleAttempts, interruptFunctions } from "./functions.js";
import { checkSteps } from "./invariants.js";
import { questionRules } from "./questions.js";
import { archivedSteps, currentCursor, liveSteps } from "./read.js";
import { explainRepetition } from "./repetition.js";
import { clearSteps, removeUnhandledFailures, reviseSteps, revisionRefusal, reviveSteps } from "./retry.js";
import { noteAbandonedChildren, rollbackAckRefusal, startRollback } from "./rollback.js";
import { previewRetry, retryRefusal } from "./selection.js";
import {
  cancellationTable,
  carryOverTable,
  continuationTable,
  findJournal,
  findRun,
  journalTable,
  listenerTable,
  orphanTable,
  signalTable,
  startEpoch,
  stepTable,
  usesSteps,
} from "./tables.js";
import { awaitUndoingChildren } from "./undoing-children.js";
import { revealUnfinishedUndos } from "./unfinished-undos.js";
import { deleteSignals } from "./unread-signals.js";
import { checkWaitingSteps, listWaitingSteps, restoreWaitingSteps } from "./waiting.js";
import { signalJob, timeOut } from "./waits.js";
import { writeSteps } from "./write.js";

export const steps = defineFeature({
  tables: [
    journalTable,
    stepTable,
    signalTable,
    carryOverTable,
    listenerTable,
    orphanTable,
    continuationTable,
    cancellationTable,
  ],
  jobFlags: [usesSteps],
  holds: [questionRules, { kind: HoldKind.REPETITION, needsDecision: true, explain: explainRepetition }],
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
    callsToContinue,
    awaitsContinuation,
    valuesToContinue,
    /** Reports whether an unfinished job has steps or signals, or is the child of a step. */
    usesWorkflow(s, tenant, job: { seq: number }): boolean {
      const row = visibleJobRow(s, tenant, job.seq);
      return row !== -1 && s.jobs.hasFlag(row, usesSteps);
    },
  },
  properties: { hasCallsToContinue: (s): boolean => continuationTable.count(s) > 0 },
  timers: [
    onTimer(stepTable, timeOut),
    onTimer(orphanTable, (s, orphan) => {
      alignChild(s, orphan.seq, orphan.force);
      orphan.remove();
    }),
  ],
  hooks: {
    describeLease(s, row, out) {
      putCursor(s, row, out, FetchBatchJobTag.stepsCursor);
      const position = outputPosition(s, row);
      if (position !== "") putText(out, FetchBatchJobTag.outputPosition, position);
    },
    describeRenewal: (s, row, out) => putCursor(s, row, out, HeartbeatJobResponseTag.stepsCursor),
    countSteps: (s, job) =>
      typeof job === "number" ? findJournal(s, job)?.steps : archivedOwnedRecords(stepTable, job).length,
    admitRevision: revisionRefusal,
    revised: reviseSteps,
    admitMove(s, row, target) {
      if (tenantOfQueue(s, target, 0, target.length) === tenantOfJob(s, row)) return undefined;
      const message = `Job "${s.jobId(row)}" cannot move to another namespace, because it has steps or signals. Choose a queue in the same namespace.`;
      return refuse("WRONG_STATE", message);
    },
    moving: uncountReservation,
    moved(s, row, from) {
      countReservation(s, row);
      s.waitingSteps.set(row, s.queueOfJob(row), s.waitingSteps.stepsOf(row));
      if (from !== s.queueOfJob(row)) noteIntervention(s, row);
    },
    leased: requestContinuation,
    attemptFailing: interruptFunctions,
    extendFinalError: revealUnfinishedUndos,
    leaseEnded(s, row, change) {
      forfeitReservations(s, row, change);
      cancelIfWithoutSteps(s, row);
    },
    interrupted: noteInterruption,
    cutShort: failSingleAttempts,
    deferCancellation,
    awaitUndoingChildren,
    isCancellationDone,
    startRollback,
    admitAck: rollbackAckRefusal,
    iterationEnded(s, row) {
      cancelIfWithoutSteps(s, row);
      const run = findRun(s, row);
      if (!run?.journal.steps && !run?.journal.lastCarryOver) return undefined;
      clearSteps(run);
      return true;
    },
    jobEnded(s, row, state, change) {
      const run = findRun(s, row);
      if (run !== undefined && state !== JobState.completed) noteAbandonedChildren(run);
      reportToParent(s, row, state, change);
      if (run !== undefined) cancelOpenSteps(run);
    },
    jobRemoved(s, row) {
      s.waitingSteps.remove(row);
      const run = findRun(s, row);
      if (run !== undefined) findCancellation(run)?.remove();
      run?.journal.remove();
    },
    failedJobReleased: removeUnhandledFailures,
    admitRetry(s, job, _request, _action, queue) {
      if (!isFinished(job.state)) return undefined;
      const options = optionsOfRevival(s, job, queue);
      const asChild = s.command.verb === Verb.CONTINUE_CALL ? undefined : childRetryRefusal(s, job, queue, options);
      return asChild ?? retryRefusal(job, options) ?? carryOverRefusal(job, options);
    },
    revived(s, row, _request, job, queue) {
      if (!isFinished(job.state)) return; // An undeleted job keeps all its steps. See `undelete/workflows.ts`.
      reviveSteps(s, row, job, queue);
      if (job.jobFlags & usesSteps) reattachChild(s, row, job, queue);
    },
    restoredFromBackup(s) {
      for (const journal of journalTable.rows(s)) startEpoch(s, journal);
    },
    listWaits: listCalls,
    explainJob: explainSteps,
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
