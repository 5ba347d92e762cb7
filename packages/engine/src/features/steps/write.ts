// `WriteSteps` records the ends of functions and the starts of steps, and tells the worker what to do next. Each job's update
// is applied as a whole or not at all. What is already recorded does not change, which makes an update safe to resend.

import { beginMessage, endMessage } from "@corvo/gen/corvo/fast/runtime.js";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import {
  encodeStepUpdateResult,
  StepUpdateReader,
  SuspensionReader,
  WriteStepsRequestReader,
  WriteStepsResponseTag,
} from "@corvo/gen/corvo/v1/step_fast.js";
import { StepAction, StepKind, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { StopCause } from "@corvo/gen/corvo/v1/worker_pb.js";
import { isRefusal, putRejectedUpdate, quoted, type Refusal, refuse } from "@corvo/protocol";
import { badMessage, type Command, isWorkSpent } from "../../core/command.js";
import { DocumentEdit } from "../../core/document.js";
import { findClaimedJob, notFound, tenantOfJob } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { textOf } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import { memoryNeedOf } from "../../core/tables/memory-lines.js";
import { resumesAttempt } from "../../core/tables/queues.js";
import { cancellingFlag } from "../../lifecycle/cancellation.js";
import { Inheritance } from "../../lifecycle/inheritance.js";
import { applyReports, fenceClaim, staleFence } from "../../lifecycle/leases.js";
import { findRevokedLease, revokedLeaseOf, revokeLease, stopCauseOf } from "../../lifecycle/stopping.js";
import { parkedFlag } from "../../lifecycle/suspension.js";
import { markStartedWorkflow, partOfUndo } from "../../lifecycle/workflow-jobs.js";
import { type Excess, enforcePerJobLimit, holdForReservation } from "../budgets/enforcement.js";
import { spendingLimits } from "../budgets/reservations.js";
import { startChild } from "./children.js";
import { deferEnd, parkWithError } from "./ending.js";
import { abandonFunctions, finishFunction, runningFunctions, startFunction } from "./functions.js";
import { awaitMemory, unmetNeed } from "./memory.js";
import { noteOutcome, suspendRun } from "./outcomes.js";
import { currentCursor, putChanges } from "./read.js";
import { addStep, findStep, readStep } from "./records.js";
import { isAboutToBeStopped } from "./stopping.js";
import { findJournal, findOrAddRun, type Run, type Step } from "./tables.js";
import { adoptTrace, advanceTrace } from "./traces.js";
import { type Finish, readFinishes, readStarts, type Start, updateRefusal } from "./update.js";
import { startWait } from "./waits.js";

/** An update that has passed all checks. */
interface Update {
  /** It is negative if the job has finished, and its worker still has to give up the lease. */
  row: number;
  cursor: string;
  finishes: Finish[];
  starts: Start[];
  /** How many outcomes to wait for, or 0 if the worker has not offered to suspend the job. */
  suspendFor: number;
  mistake: string;
  /** What the job has no memory for, or 0. Its `starts` are left out then. */
  unmetNeed: number;
  traceparent?: Uint8Array;
}

/** What the worker has to do. */
interface Reply {
  action?: StepAction;
  run?: string[];
  tracedVersion?: number;
}

const requestReader = new WriteStepsRequestReader();
const updateReader = new StepUpdateReader();
const suspensionReader = new SuspensionReader();

/** Applies each update, or reports why it was rejected. If that is too much work, it stops early (see `remainderOf`). */
export function writeSteps(s: State, c: Command): undefined {
  const r = requestReader.read(c.buf, c.start, c.end);
  const { tenant, out } = s;
  for (let i = 0; i < r.updatesCount; i++) {
    if (i > 0 && isWorkSpent(s)) {
      s.work.stoppedAfter = i;
      break;
    }
    const update = admitUpdate(s, r.buf, r.updatesStart[i], r.updatesEnd[i]);
    const reply: Reply = isRefusal(update) ? {} : applyUpdate(s, update, Boolean(r.forceReplay));
    const hasRecords = !isRefusal(update) && update.row >= 0 && s.jobs.state(update.row) !== 0;
    // A worker that parks its job does not read the records.
    if (hasRecords && update.mistake === "") reply.tracedVersion = advanceTrace(s, update.row);
    s.tenant = tenant;
    if (!s.needsResponse) continue;
    const at = beginMessage(out, WriteStepsResponseTag.results, 100);
    if (isRefusal(update)) putRejectedUpdate(out, update);
    else {
      encodeStepUpdateResult(out, reply);
      if (hasRecords) putChanges(s, update.row, update.cursor, update.finishes.length + update.starts.length);
    }
    endMessage(out, at);
  }
}

/** Reads and checks an update. It confines an admin to the job's namespace, where the job's children must be. */
function admitUpdate(s: State, buf: Uint8Array, start: number, end: number): Update | Refusal {
  try {
    const r = updateReader.read(buf, start, end);
    const row = findLeasedJob(s, r);
    if (isRefusal(row)) return row;
    if (row < 0) return { row, cursor: "", finishes: [], starts: [], suspendFor: 0, mistake: "", unmetNeed: 0 };
    if (s.tenant.allNamespaces) s.tenant = tenantOfJob(s, row);
    const mistake = textOf(buf, r.parkStart, r.parkEnd);
    const mayStart = mistake === "" && !mustStop(s, row);
    const suspension = r.hasSuspend ? suspensionReader.read(buf, r.suspendStart, r.suspendEnd) : undefined;
    const starts = mayStart ? readStarts(s, r) : [];
    const need = unmetNeed(s, row, starts);
    const update = {
      row,
      cursor: textOf(buf, r.cursorStart, r.cursorEnd),
      finishes: readFinishes(r),
      starts: need === 0 ? starts : [],
      suspendFor: suspension ? suspension.count || 1 : 0,
      mistake,
      unmetNeed: need,
      traceparent: r.hasTraceparent ? r.traceparentBytes : undefined,
    };
    const refusal = updateRefusal(s, row, update.finishes, update.starts, r.furtherSteps);
    return refusal ?? (suspension && mayStart && need === 0 ? applyReports(s, row, suspension) : undefined) ?? update;
  } catch (cause) {
    return badMessage(cause);
  }
}

function findLeasedJob(s: State, r: StepUpdateReader): number | Refusal {
  const row = findClaimedJob(s, r.buf, r.jobIdStart, r.jobIdEnd);
  const { fence } = r;
  const claim = fenceClaim(fence);
  if ((row < 0 || s.jobs.state(row) !== JobState.active) && findRevokedLease(s, r.jobIdBytes, claim)) return row;
  if (row === notFound) return refuse("NOT_FOUND", `job ${r.jobId} not found`, { field: "job_id" });
  if (row < 0 || !(s.jobs.state(row) === JobState.active || wasSuspendedByLease(s, row)))
    return refuse("WRONG_STATE", `job ${r.jobId} is not active`, { field: "job_id" });
  if (fence === s.jobs.fence(row)) return row;
  return staleFence(s, r.jobId, claim);
}

/** Reports whether a job's latest lease has suspended it, and the job has neither been parked nor begun to end since. */
function wasSuspendedByLease({ jobs }: State, row: number): boolean {
  return (
    jobs.state(row) !== JobState.active &&
    jobs.hasFlag(row, resumesAttempt) &&
    !jobs.hasFlag(row, cancellingFlag | parkedFlag)
  );
}

/** Reports whether a job may start no more steps under its lease. */
function mustStop(s: State, row: number): boolean {
  if (s.jobs.state(row) !== JobState.active || stopCauseOf(s, row) !== StopCause.UNSPECIFIED) return true;
  if (memoryNeedOf(s.jobs, row) !== 0) return true;
  return s.jobs.hasFlag(row, cancellingFlag) || findJournal(s, row)?.wasToldToStop || isAboutToBeStopped(s, row);
}

function applyUpdate(s: State, update: Update, forcesReplay: boolean): Reply {
  const { row, finishes, mistake } = update;
  if (row < 0) return { action: StepAction.STOP };
  if (mistake === "" && wasSuspendedByLease(s, row)) return { action: StepAction.SUSPENDED };
  if (update.unmetNeed !== 0) awaitMemory(s, row, update.unmetNeed);
  // A whole backlog can wait to start, so such a job gets no journal.
  if (mistake === "" && memoryNeedOf(s.jobs, row) !== 0 && !findJournal(s, row)) return { action: StepAction.STOP };
  if (update.traceparent) adoptTrace(s, row, update.traceparent);
  const isUpToDate = update.suspendFor > 0 && update.cursor === currentCursor(s, row);
  const run: Run = { ...findOrAddRun(s, row), isByWorker: true };
  const finished = applyFinishes(run, finishes);
  if (mistake !== "") return parkForMistake(run, mistake);
  // Usage that was reserved never stops the job, because its next reservation does.
  if (finished.hasUnreservedCost && s.jobs.state(row) === JobState.active) enforcePerJobLimit(s, row);
  if (s.jobs.state(row) === 0) return { action: StepAction.STOP };
  if (finished.unpriced !== "" && !mustStop(s, row)) enforceKnownCost(run, finished.unpriced);
  if (mustStop(s, row) || (forcesReplay && finished.hasOutcome)) {
    run.journal.wasToldToStop = true;
    return { action: StepAction.STOP };
  }
  const started = applyStarts(run, update.starts);
  const canMove = finished.hasFailure || started.hasOutcome || run.journal.lastOpen === 0;
  if (!isUpToDate || canMove || runningFunctions(run).length > 0) return { run: started.toRun };
  // A job that is held for money is resumed when that hold ends, so it need not ask again in the meantime.
  for (const { step } of started.overBudget) step.dueMs = 0;
  suspendRun(run, update.suspendFor);
  if (started.overBudget.length > 0) holdForReservation(s, row, started.overBudget[0].excess);
  return { action: StepAction.SUSPENDED };
}

function applyFinishes(run: Run, finishes: Finish[]) {
  const result = { hasOutcome: false, hasFailure: false, hasUnreservedCost: false, unpriced: "" };
  for (const finish of finishes) {
    const step = findStep(run, finish.name)!;
    const { runs, reservedUsd } = readStep(step);
    if (!step.isRunning || runs !== finish.run) continue;
    if (reservedUsd === 0) {
      result.hasUnreservedCost ||= finish.usage !== undefined;
      if (finish.costUnknown) result.unpriced = finish.name;
    }
    finishFunction(run, step, finish);
    result.hasOutcome ||= !step.isOpen;
    result.hasFailure ||= !step.isOpen && finish.result === undefined;
  }
  return result;
}

function applyStarts(run: Run, starts: Start[]) {
  const result = { toRun: [] as string[], hasOutcome: false, overBudget: [] as { step: Step; excess: Excess }[] };
  let inheritance: Inheritance | undefined;
  for (const start of starts) {
    const { kind } = start.common;
    let step = findStep(run, start.name);
    if (kind === StepKind.RUN && (step === undefined || (step.kind === kind && step.isOpen))) {
      const started = startFunction(run, start, step);
      step = started.step;
      if (step.isRunning) result.toRun.push(start.name);
      if (started.denial?.action === "hold") result.overBudget.push({ step, excess: started.denial });
    } else if (step === undefined && start.wait) step = startWait(run, start);
    else if (step === undefined && start.child)
      step = startChild(run, start, (inheritance ??= new Inheritance(run.s, run.row)));
    else if (step === undefined) {
      step = addStep(run, start.name, { ...start.common, state: StepState.COMPLETED });
      noteOutcome(run);
    }
    // The handler waits for neither a group's record nor a patch's.
    result.hasOutcome ||= !step.isOpen && kind !== StepKind.GROUP && kind !== StepKind.PATCH;
  }
  return result;
}

/** Parks a job whose limits would otherwise never apply. Its running functions can still report their results. */
function enforceKnownCost(run: Run, step: string): void {
  const { s, row } = run;
  if (s.jobs.hasFlag(row, partOfUndo) || spendingLimits(s, row).length === 0) return;
  const error = `The cost of step ${quoted(step)} is unknown, so the job's budget or cost limit cannot count it. Give your AI agent a "price" function, or have the step report its cost or reserve money. Then retry the job.`;
  revokeLease(s, row, StopCause.HELD);
  markStartedWorkflow(s, row);
  parkWithError(run, error, FailureKind.STEP_MISTAKE);
}

function parkForMistake(run: Run, mistake: string): Reply {
  const { s, row } = run;
  const action = revokedLeaseOf(s, run.journal.seq) ? StepAction.STOP : StepAction.LEASE_LOST;
  abandonFunctions(run);
  if (s.jobs.hasFlag(row, cancellingFlag)) deferEnd(s, row, { state: JobState.cancelled, change: new DocumentEdit() });
  else {
    markStartedWorkflow(s, row);
    parkWithError(run, mistake, FailureKind.STEP_MISTAKE);
  }
  return { action };
}
