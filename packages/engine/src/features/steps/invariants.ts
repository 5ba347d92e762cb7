// Checks that the tables of steps agree with each other, and that something will wake every suspended job.

import { StepKind } from "@corvo/gen/corvo/v1/step_pb.js";
import { isVisible, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { numericKey } from "../../core/tables/bytes.js";
import { ensure } from "../../core/tables/invariant.js";
import { JobState } from "../../core/tables/job-table.js";
import { cancellingFlag } from "../../lifecycle/cancellation.js";
import { holdsOf, isQuestion } from "../../lifecycle/holds.js";
import { suspendedFlag } from "../../lifecycle/suspension.js";
import { findCancellation, waitsForChild } from "./cancellation.js";
import { isAwaited } from "./finish.js";
import { asHold, awaitedQuestion } from "./questions.js";
import { findStep, nameOf, readStep } from "./records.js";
import {
  cancellationTable,
  carryOversOf,
  carryOverTable,
  continuationTable,
  findRun,
  journalTable,
  listenerTable,
  listRows,
  type Run,
  type Step,
  signalsOf,
  signalTable,
  stepsOf,
  stepTable,
  usesSteps,
} from "./tables.js";

export function checkSteps(s: State): void {
  const { jobs } = s;
  let unowned = journalTable.count(s) + stepTable.count(s) + signalTable.count(s) + listenerTable.count(s);
  unowned += carryOverTable.count(s) + continuationTable.count(s) + cancellationTable.count(s);
  for (let row = 0; row < jobs.rows; row++) {
    if (jobs.state(row) === 0) continue;
    const run = findRun(s, row);
    if (run !== undefined) unowned -= checkJournal(run);
    if (jobs.hasFlag(row, cancellingFlag)) {
      checkCancellation(row, run);
      unowned--;
    }
    if (jobs.hasFlag(row, suspendedFlag)) {
      ensure(run !== undefined, `row ${row} is suspended without steps`);
      checkSuspension(run);
    } else if (holdsOf(s, row).some(isQuestion) || (jobs.state(row) === JobState.scheduled && jobs.dueMs(row) === 0))
      ensure(false, `row ${row} is waiting, but is not suspended`);
  }
  ensure(unowned === 0, `${unowned} rows of steps belong to no job`);
}

/** Returns the number of rows that belong to the journal, including its own. */
function checkJournal(run: Run): number {
  const { s, row, journal } = run;
  const steps = stepsOf(s, journal);
  const signals = signalsOf(s, journal);
  const size = steps.reduce((sum, one) => sum + one.size, 0);
  ensure(
    steps.length === journal.steps && signals.length === journal.signals && size === journal.size,
    `row ${row} miscounts its steps or signals`,
  );
  ensure((steps.at(-1)?.version ?? 0) === journal.version, `the steps of row ${row} have the wrong version`);
  ensure(
    steps.filter(({ isDormant }) => isDormant).length === journal.dormant,
    `row ${row} miscounts its dormant calls`,
  );
  const hasRollback = steps.some(({ kind }) => kind === StepKind.ROLLBACK);
  ensure(hasRollback === journal.hasRollback, `row ${row} is wrong about its rollback`);
  ensure(!hasRollback || s.jobs.hasFlag(row, cancellingFlag), `row ${row} rolls back without being cancelling`);
  const cancelsChild = steps.some(({ isCancelling }) => isCancelling);
  ensure(!cancelsChild || s.jobs.hasFlag(row, cancellingFlag), `row ${row} cancels a child without being cancelling`);
  const isRequested = continuationTable.find(s, journal.namespace, numericKey(s.jobs.seq(row))) !== undefined;
  const hasRun = s.jobs.state(row) === JobState.active || s.jobs.hasFlag(row, suspendedFlag);
  ensure(journal.dormant > 0 ? isRequested || !hasRun : !isRequested, `the calls of row ${row} would not continue`);
  let rows = 1 + steps.length + signals.length + carryOversOf(s, journal).length + Number(isRequested);
  for (const [i, step] of steps.entries()) {
    ensure(i === 0 || steps[i - 1].version < step.version, `step ${step.serial} is out of order`);
    rows += checkStep(run, step);
  }
  return rows;
}

/** Returns the number of the step's listeners. */
function checkStep(run: Run, step: Step): number {
  const { s, row } = run;
  const { serial, kind, isOpen } = step;
  const r = readStep(step);
  ensure(findStep(run, nameOf(r))?.serial === serial, `step ${serial} is not found by its name`);
  const listeners = listRows(s, listenerTable, step.lastListener).length;
  const expected = isOpen
    ? r.signalsCount + r.stepsCount + Math.sign(r.questionEnd) + Number(kind === StepKind.RUN)
    : 0;
  ensure(listeners === expected, `step ${serial} has ${listeners} listeners, not ${expected}`);
  if (!isVisible(s, row)) return listeners;
  ensure(
    (step.dueMs !== 0) === (isOpen && kind !== StepKind.RUN && kind !== StepKind.CALL),
    `step ${serial} has the wrong timer`,
  );
  if (step.isDormant) {
    const child = liveJobRow(s, step.childSeq);
    const isGone = child === -1 || !isVisible(s, child) || s.queueOfJob(child).namespace !== step.namespace;
    ensure(isOpen && isGone, `step ${serial} is dormant without a reason`);
  } else if (isOpen && kind === StepKind.CALL) {
    const child = liveJobRow(s, step.childSeq);
    ensure(child !== -1 && s.jobs.hasFlag(child, usesSteps), `step ${serial} is waiting for a child that is gone`);
  }
  return listeners;
}

/** Until its handler has received the cancellation, a job asks no questions, and is suspended only for its children. */
function checkCancellation(row: number, run: Run | undefined): void {
  const cancellation = run && findCancellation(run);
  ensure(run !== undefined && cancellation !== undefined, `row ${row} is cancelling without a cancellation`);
  if (cancellation.handledVersion > 0) return;
  const open = stepsOf(run.s, run.journal).filter(({ isOpen }) => isOpen);
  ensure(!open.some(({ kind }) => kind === StepKind.QUESTION), `the cancelling row ${row} has an open question`);
  const children = open.filter((step) => isAwaited(run, step) && waitsForChild(step)).length;
  const isSuspended = run.s.jobs.hasFlag(row, suspendedFlag);
  ensure(!isSuspended || run.journal.needed <= children, `the cancelling row ${row} would not wake up`);
}

function checkSuspension(run: Run): void {
  const { s, row, journal } = run;
  const awaited = stepsOf(s, journal).filter((step) => isAwaited(run, step)).length;
  ensure(journal.needed > 0 && journal.needed <= awaited, `row ${row} waits for ${journal.needed} of ${awaited} steps`);
  const question = awaitedQuestion(run);
  const hold = holdsOf(s, row).find(isQuestion);
  ensure(hold?.id === (question && asHold(question).id), `the wrong question holds the suspended row ${row}`);
  const state = s.jobs.state(row);
  ensure(state === JobState.held || state === JobState.scheduled, `the suspended row ${row} is in the wrong state`);
}
