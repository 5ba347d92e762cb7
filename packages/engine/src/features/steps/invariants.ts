// Checks that the tables of steps agree with each other, and that something will move every workflow on.

import { StepKind, UndoState } from "@corvo/gen/corvo/v1/step_pb.js";
import { isVisible, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { ensure } from "../../core/tables/invariant.js";
import { JobState } from "../../core/tables/job-table.js";
import { cancellingFlag } from "../../lifecycle/cancellation.js";
import { holdsOf, isQuestion } from "../../lifecycle/holds.js";
import { hasLease } from "../../lifecycle/stopping.js";
import { parkedFlag, suspendedFlag } from "../../lifecycle/suspension.js";
import { continuationsOf, continuationTable } from "./continuation.js";
import { awaitsLease } from "./ending.js";
import { mustWaitToEnd, waitsToEnd } from "./loose-ends.js";
import { findCountdown, oldestQuestion } from "./outcomes.js";
import { findStep, nameOf, readStep } from "./records.js";
import { knowsArchivedSize } from "./room.js";
import {
  countdownTable,
  findRun,
  journalTable,
  listenerTable,
  listRows,
  openStepsOf,
  type Run,
  resultCopyTable,
  type Step,
  signalsOf,
  signalTable,
  stepsOf,
  stepTable,
  undosOf,
  undoTable,
} from "./tables.js";
import { resultCopiesOf } from "./undos.js";

export function checkSteps(s: State): void {
  const tables = [journalTable, stepTable, signalTable, undoTable, listenerTable, countdownTable, continuationTable];
  let unowned = [...tables, resultCopyTable].reduce((sum, table) => sum + table.count(s), 0);
  for (let row = 0; row < s.jobs.rows; row++) {
    if (s.jobs.state(row) === 0) continue;
    const run = findRun(s, row);
    if (run !== undefined) unowned -= checkJournal(run);
    if (run !== undefined && isVisible(s, row)) checkState(run);
    const needsJournal =
      s.jobs.hasFlag(row, suspendedFlag | parkedFlag | cancellingFlag) || s.jobs.state(row) >= JobState.waiting;
    ensure(run !== undefined || !needsJournal, `row ${row} is in a workflow's state without a journal`);
  }
  ensure(unowned === 0, `${unowned} rows of steps belong to no job`);
}

/** Returns the number of rows that belong to the journal, including its own. */
function checkJournal(run: Run): number {
  const { s, row, journal } = run;
  const [steps, undos] = [stepsOf(run), undosOf(run)];
  const count = <T>(rows: T[], weigh: (one: T) => number | boolean): number =>
    rows.reduce((sum, one) => sum + Number(weigh(one)), 0);
  const size = count(steps, ({ size }) => size) + count(undos, ({ byteLength }) => byteLength);
  ensure(steps.length === journal.steps && size === journal.size, `row ${row} miscounts its steps`);
  ensure(knowsArchivedSize(run), `row ${row} miscounts the values of its steps`);
  ensure(count(steps, ({ isOpen }) => isOpen) === openStepsOf(run).length, `row ${row} lists the wrong open steps`);
  const { undoCount, undoneCount } = s.job(row).document;
  ensure(
    undoCount === undos.length && undoneCount === count(undos, ({ isSettled }) => isSettled),
    `row ${row} miscounts its undos`,
  );
  const undoJobs = count(undos, (undo) => undo.load().state === UndoState.STARTED);
  const children = count(steps, (step) => step.hasChild && !readStep(step).detached);
  ensure(undoJobs <= 1 && undoJobs + children === journal.children, `row ${row} miscounts its children`);
  ensure(
    count(steps, ({ childHasUndos }) => childHasUndos) === journal.childrenWithUndos,
    `row ${row} miscounts the undos of its children`,
  );
  ensure(
    steps.every(({ version }, i) => version > (steps[i - 1]?.version ?? 0) && version <= journal.version),
    `the steps of row ${row} are out of order`,
  );
  const others = signalsOf(run).length + continuationsOf(run).length + Number(findCountdown(run) !== undefined);
  const copies = resultCopiesOf(run).length;
  const lacking = new Set(undos.flatMap((undo) => (undo.load().resultJobId === "" ? [] : undo.load().holder)));
  ensure(!isVisible(s, row) || copies === lacking.size, `row ${row} would not get the results of its undos`);
  return 1 + steps.length + undos.length + others + copies + count(steps, (step) => checkStep(run, step));
}

/** Returns the number of the step's listeners. */
function checkStep(run: Run, step: Step): number {
  const { s, row, journal } = run;
  const { serial, kind, isOpen } = step;
  ensure(findStep(run, nameOf(step))?.serial === serial, `step ${serial} is not found by its name`);
  const listeners = listRows(s, listenerTable, step.lastListener).length;
  const { signalsCount, childrenCount } = readStep(step);
  const expected = isOpen ? signalsCount + childrenCount + Number(kind === StepKind.QUESTION) : 0;
  ensure(listeners === expected, `step ${serial} has ${listeners} listeners, not ${expected}`);
  if (!isVisible(s, row)) return listeners;
  const needsTimer = isOpen && kind !== StepKind.CALL;
  // A wait that has skipped a signal stays open beyond its deadline while the job is parked.
  const mayLackTimer = isOpen && (kind === StepKind.RUN || (kind === StepKind.WAIT && s.jobs.hasFlag(row, parkedFlag)));
  ensure((step.dueMs !== 0) === needsTimer || mayLackTimer, `step ${serial} has the wrong timer`);
  ensure(!step.isRunning || (isOpen && hasLease(s, journal.seq)), `step ${serial} is running without a lease`);
  ensure(step.hasChild || !(step.isDormant || (isOpen && kind === StepKind.CALL)), `step ${serial} expects no child`);
  if (step.isDormant)
    ensure(step.continuation !== 0 || s.jobs.state(row) === JobState.held, `step ${serial} would stay dormant`);
  else if (step.hasChild)
    ensure(liveJobRow(s, step.childSeq) !== -1, `step ${serial} is waiting for a child that is gone`);
  return listeners;
}

function checkState(run: Run): void {
  const { s, row, journal } = run;
  const { jobs } = s;
  const { ending } = s.job(row).document;
  const open = openStepsOf(run);
  const [isSuspended, isParked] = [jobs.hasFlag(row, suspendedFlag), jobs.hasFlag(row, parkedFlag)];
  const rollsBack = ending !== 0 && ending !== JobState.completed;
  ensure(rollsBack === jobs.hasFlag(row, cancellingFlag), `row ${row} is wrong about its rollback`);
  ensure(ending === 0 || open.every(({ isRunning }) => isRunning), `row ${row} is ending with open steps`);
  const question = isSuspended ? oldestQuestion(run) : undefined;
  ensure(holdsOf(s, row).find(isQuestion)?.id === question?.id, `the wrong question holds row ${row}`);
  if (isSuspended) {
    const hasEnoughOpen = (findCountdown(run)?.count ?? 1) <= open.length;
    const wakesToEnd = waitsToEnd(run) && (mustWaitToEnd(run) || journal.dueMs !== 0);
    ensure(hasEnoughOpen || wakesToEnd, `the suspended row ${row} would not wake up`);
  }
  const state = jobs.state(row);
  if (state === JobState.held || state === JobState.active) return;
  const waits = isSuspended || ending === JobState.completed;
  const expected = isParked ? JobState.parked : rollsBack ? JobState.rollingBack : waits ? JobState.waiting : 0;
  ensure(
    expected === (state >= JobState.waiting ? state : 0),
    `row ${row} is in state ${state} instead of ${expected}`,
  );
  const isMoving = isParked || journal.children > 0 || journal.dueMs !== 0 || awaitsLease(run);
  ensure(ending === 0 || isMoving, `row ${row} would never finish`);
}
