// A call has one child for life. A retry of the parent reopens the call, which is dormant if its child has finished. Once
// the parent has a lease again, the leader logs a `ContinueCallCommand` for each dormant call, with the child's record from
// the archive. A retry of the child itself reopens the call too, and is rejected if the parent could not use its outcome.

import { ArchivedJobReader, JobDocumentReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import type { ContinueCallCommand } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import { StepState, WaitTrigger } from "@corvo/gen/corvo/v1/step_pb.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { formatJobId, isRefusal, quoted, type Refusal, refuse, rollbackName, Verb } from "@corvo/protocol";
import { type AttachedValue, staleLookup } from "../../core/command.js";
import { enter, leave } from "../../core/lists.js";
import { archivedOwnedRecords } from "../../core/owned-records.js";
import { copyBytes, readValue, ValueUnreadable } from "../../core/read-values.js";
import { findJob, isVisible, liveJobRow, tenantOfJob } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { encodeUtf8, numericKey, textOf } from "../../core/tables/bytes.js";
import { EventType } from "../../core/tables/event-types.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";
import { isReference } from "../../core/tables/value-reference.js";
import { serverTenant, type Tenant, tenantOf } from "../../core/tenant.js";
import { cancellingFlag } from "../../lifecycle/cancellation.js";
import { markStartedWorkflow } from "../../lifecycle/clear.js";
import { dueOf, expiryOf } from "../../lifecycle/enqueue.js";
import { archivedJob, revivalRefusal, revive } from "../../lifecycle/finished-jobs.js";
import { isHeldForReview } from "../../lifecycle/holds.js";
import { findTargetJob, type RetryOptions, retryOptions } from "../../lifecycle/job-commands.js";
import { suspendedFlag } from "../../lifecycle/suspension.js";
import { alignChildLater, failed, failedUndo, hasCallerWithUndo, outcomeOfChild, undosOfChild } from "./calls.js";
import { cancelWithJob } from "./cancellation.js";
import { failLaterIfDeadlocked, needsChild } from "./deadlocks.js";
import { finishStep, isAwaited } from "./finish.js";
import { changeStep, findStep, nameOf, readStep, withoutOutcome, workOfRow } from "./records.js";
import { addRollback, markChildHasUndos, markChildUndone, requireUndo } from "./rollback.js";
import { hasUndosLeft } from "./rollback-records.js";
import { continuesUndoing, isFailedUndo, isWithdrawn } from "./selection.js";
import {
  continuationTable,
  endDormancy,
  findJournal,
  findRun,
  type Run,
  type Step,
  startEpoch,
  stepsOf,
  stepTable,
} from "./tables.js";
import { adviceOnUndos, unfinishedUndos } from "./unfinished-undos.js";
import { indexAwaitedSteps } from "./waiting.js";

const request = new EnqueueRequestReader();
const document = new JobDocumentReader();

export function childIdOf(call: Step): string {
  const { buf, childJobIdStart, childJobIdEnd } = readStep(call);
  return textOf(buf, childJobIdStart, childJobIdEnd);
}

/** Looks up the child of a call, and returns the same as `findJob`. */
export function findChild({ s, row }: Run, call: Step): number {
  const id = encodeUtf8(childIdOf(call));
  return findJob(s, id, 0, id.length, tenantOfJob(s, row));
}

/** Makes a failed or cancelled call wait for its child again. */
export function reopenCall(run: Run, call: Step): void {
  const { s, journal } = run;
  // A replay must not wait for the steps that followed the failure before it delivers the new outcome.
  const inserted = readStep(call).inserted || isFailedUndo(readStep(call));
  if (isNeededByRollback(run, call)) changeStep(run, call, { state: StepState.OPEN });
  else changeStep(run, call, { inserted, childUndoUnfinished: false, ...withoutOutcome });
  const child = findChild(run, call);
  call.isDormant = child < 0;
  call.childSeq = s.foundSeq;
  if (call.isDormant) journal.dormant++;
  else {
    const childJournal = findJournal(s, child);
    if (childJournal !== undefined) childJournal.hasReportedUndos = false;
    markChildUndone(run, call, false);
    failLaterIfDeadlocked(run, call);
  }
}

/** Reports whether a call had an error before the rollback, which the replay must get again in order to reach the later undos. */
function isNeededByRollback(run: Run, call: Step): boolean {
  if (!run.journal.hasRollback) return false;
  const { createdVersion } = readStep(findStep(run, rollbackName)!);
  const r = readStep(call);
  return r.finishedVersion < createdVersion && !isWithdrawn(r);
}

/** Asks the leader to continue the dormant calls of a job that has just been leased. */
export function requestContinuation(s: State, row: number): void {
  const journal = findJournal(s, row);
  const seq = s.jobs.seq(row);
  if (journal?.dormant) continuationTable.findOrAdd(s, journal.namespace, numericKey(seq)).seq = seq;
}

type DormantCall = Omit<ContinueCallCommand, "$typeName">;

/** Returns up to `max` calls for the leader to continue, except for those of the parents with these IDs. */
export function callsToContinue(s: State, _tenant: Tenant, max: number, without: ReadonlySet<string>): DormantCall[] {
  const found: DormantCall[] = [];
  for (const { seq } of continuationTable.rows(s)) {
    const row = liveJobRow(s, seq);
    const parentId = s.jobId(row);
    if (!isVisible(s, row) || without.has(parentId)) continue;
    const dormant = stepsOf(s, findJournal(s, row)).filter(({ isDormant }) => isDormant);
    // Children that share a sequence must return in their first order, whichever of them has finished last.
    let afterStep = "";
    for (const call of dormant.sort((a, b) => a.childSeq - b.childSeq)) {
      const step = nameOf(readStep(call));
      if (found.push({ jobId: childIdOf(call), parentId, step, afterStep }) >= max) return found;
      afterStep = step;
    }
  }
  return found;
}

/** Reports whether the leader has yet to continue some of a job's calls. */
export function awaitsContinuation(s: State, _tenant: Tenant, jobId: string): boolean {
  const id = encodeUtf8(jobId);
  const row = findJob(s, id, 0, id.length, serverTenant);
  const journal = row < 0 ? undefined : findJournal(s, row);
  return Boolean(journal && continuationTable.find(s, journal.namespace, numericKey(s.jobs.seq(row))));
}

/** Returns the result of a completed child if it is a value, which the leader must then attach to its command. */
export function valuesToContinue(s: State, _tenant: Tenant, record: Uint8Array): AttachedValue[] | ValueUnreadable {
  const job = new ArchivedJobReader().read(record);
  const result = resultOf(job);
  if (job.state !== JobState.completed || !isReference(result)) return [];
  const content = readValue(s, job, "result", result);
  return content instanceof ValueUnreadable ? content : [{ reference: copyBytes(result), content: copyBytes(content) }];
}

function resultOf({ buf, documentStart, documentEnd }: ArchivedJobReader): Uint8Array {
  const { resultJsonStart, resultJsonEnd } = document.read(buf, documentStart, documentEnd);
  return buf.subarray(resultJsonStart, resultJsonEnd);
}

/** Gives a dormant call its child's result, or runs the child again. The leader tries again after an error. */
export function continueCall(s: State, { jobId, parentId, step, afterStep }: ContinueCallCommand): Refusal | undefined {
  const id = encodeUtf8(parentId);
  const parent = findJob(s, id, 0, id.length, serverTenant);
  const run = parent < 0 ? undefined : findRun(s, parent);
  const call = findStep(run, step);
  if (run === undefined || !call?.isDormant || childIdOf(call) !== jobId) return undefined;
  // The leader proposes many calls at once, so an earlier one may have been rejected.
  if (findStep(run, afterStep)?.isDormant) return refuse("WRONG_STATE", "An earlier child has to continue first.");
  s.tenant = tenantOfJob(s, parent);
  const child = findTargetJob(s, s.command);
  if (isRefusal(child) && child.reason !== "DATA_LOST") return child;
  if (isRefusal(child) || child.state === 0) {
    const problem = isRefusal(child) ? `${jobId} is damaged on disk, so its outcome is unknown` : "no longer exists";
    const outcome = failed("CHILD_DELETED", `The child job ${problem}. ${adviceOnNewChild(run, call)}`);
    finishStep(run, call, { ...outcome, childUndoUnfinished: readStep(call).blocksRollback });
    return undefined;
  }
  const steps = archivedOwnedRecords(stepTable, archivedJob);
  if (child.state === JobState.completed) return completeCall(run, call, steps);
  return run.journal.hasRollback ? rollBackChild(run, call, steps) : retryChild(run, call, steps);
}

// In the next three functions, the call's child is `archivedJob`, and `steps` has its records.

function completeCall(run: Run, call: Step, steps: Uint8Array[]): Refusal | undefined {
  const result = run.s.command.resolve(resultOf(archivedJob));
  if (result === undefined) return staleLookup;
  const undos = undosOfChild(call, JobState.completed, steps);
  if (hasUndosLeft(steps)) markChildHasUndos(run, call);
  finishStep(run, call, { ...outcomeOfChild(run, JobState.completed, result), ...undos });
  requireUndo(run, call);
  return undefined;
}

/** A rollback wants no more work from a child, so the child runs again only to undo its steps. */
function rollBackChild(run: Run, call: Step, steps: Uint8Array[]): Refusal | undefined {
  const { s } = run;
  const wasUndoing = continuesUndoing(archivedJob, retryOptions(s.command));
  if (readStep(call).detached || !(wasUndoing || hasUndosLeft(steps))) {
    cancelWithJob(run, call, undosOfChild(call, archivedJob.state, steps));
    return undefined;
  }
  const refusal = call.onlyChecksChild ? undefined : revivalRefusal(s, "retried");
  if (isTemporary(refusal)) return refusal;
  if (call.onlyChecksChild || refusal !== undefined) {
    const error = `The child job has not undone its steps.${refusal ? ` ${refusal.message}` : ""}`;
    finishStep(run, call, { state: StepState.FAILED, error, ...failedUndo(call) });
    return undefined;
  }
  const row = revive(s, s.command, EventType.retried);
  if (!wasUndoing) addRollback(findRun(s, row)!, { isRetry: true });
  return undefined;
}

function retryChild(run: Run, call: Step, steps: Uint8Array[]): Refusal | undefined {
  const { s } = run;
  const refusal = revivalRefusal(s, "retried");
  if (isTemporary(refusal)) return refusal;
  if (refusal === undefined) {
    keepDelay(s, revive(s, s.command, EventType.retried));
    return undefined;
  }
  const undos = undosOfChild(call, archivedJob.state, steps);
  const fail = (reason: string, error: string) => finishStep(run, call, { ...failed(reason, error), ...undos });
  // The child's own error would recommend a retry of the child, which its parent could not use.
  const wasCancelled = archivedJob.state === JobState.cancelled;
  const compensated = `It has compensated for ${wasCancelled ? "its cancellation" : "a failure"}.`;
  const cause = refusal.field === "from_step" ? compensated : refusal.message;
  const advice = adviceOnUndos(childIdOf(call), unfinishedUndos(steps));
  if (wasCancelled && call.isCancelling) cancelWithJob(run, call, undos);
  else if (advice === "" && refusal.reason === "DEADLOCK") fail("DEADLOCK", cause);
  else fail("CHILD_DEAD", `The child job cannot continue. ${advice || `${cause} ${adviceOnNewChild(run, call)}`}`);
  return undefined;
}

function isTemporary(refusal: Refusal | undefined): boolean {
  return refusal === staleLookup || refusal?.reason === "MEMORY_FULL";
}

/** The failure rolls back a job with undos, or its ancestors, and a retry from the call would then keep steps that were undone. */
function adviceOnNewChild({ s, row, journal }: Run, call: Step): string {
  if (journal.hadUndo || hasCallerWithUndo(s, row))
    return "To start a new child, retry the workflow from the start once it has rolled back.";
  return `To start a new child, retry the job from the step ${quoted(nameOf(readStep(call)))}.`;
}

/** Lets a child that was cancelled before its time wait for that time again. */
function keepDelay(s: State, row: number): void {
  const { jobs } = s;
  const r = s.readRequest(row, request);
  const dueMs = dueOf(r, jobs.createdMs(row));
  if (jobs.startedMs(row) !== 0 || dueMs <= s.logTimeMs) return;
  const state = jobs.state(row);
  const expireMs = expiryOf(r, dueMs);
  const queue = leave(s, row);
  jobs.setDueMs(row, dueMs);
  jobs.setExpireMs(row, expireMs);
  enter(s, row, queue, state === JobState.held ? state : JobState.scheduled);
}

/** The step that has enqueued a finished job. `run` is set while the parent is unfinished, and `call` while it has that step. */
interface Origin {
  parentId: string;
  name: string;
  isDetached: boolean;
  run?: Run;
  call?: Step;
}

export function originOf(s: State, job: ArchivedJobReader, queue: Queue): Origin | undefined {
  const { buf } = job;
  const { parentStepStart, parentStepEnd, detached } = document.read(buf, job.documentStart, job.documentEnd);
  if (parentStepEnd === parentStepStart) return undefined;
  const name = textOf(buf, parentStepStart, parentStepEnd);
  const { parentIdStart, parentIdEnd } = request.read(buf, job.requestStart, job.requestEnd);
  const parent = findJob(s, buf, parentIdStart, parentIdEnd, tenantOf(queue.namespace));
  const run = parent < 0 ? undefined : findRun(s, parent);
  const step = findStep(run, name);
  const call = step && childIdOf(step) === formatJobId(job.createdMs, job.seq) ? step : undefined;
  return { parentId: textOf(buf, parentIdStart, parentIdEnd), name, isDetached: detached !== 0, run, call };
}

/** Returns the options with which the current command lets a finished job run again. */
export function optionsOfRevival(s: State, job: ArchivedJobReader, queue: Queue): RetryOptions {
  const options = retryOptions(s.command);
  const isForRollback = s.command.verb === Verb.CONTINUE_CALL && originOf(s, job, queue)?.run?.journal.hasRollback;
  return isForRollback && !continuesUndoing(job, options) ? { ...options, keepSteps: true, rollsBack: true } : options;
}

/**
 * Reports whether a parent can take another outcome of a failed call. It must be suspended, because all that it has done is
 * then recorded. As for a retry of the parent, it must not have handled any failure since the call started.
 * A parent that is cancelling wants no more work from its children.
 */
function canReopen({ s, row, journal }: Run, call: Step): boolean {
  const { state, afterVersion } = readStep(call);
  if (state !== StepState.FAILED || !s.jobs.hasFlag(row, suspendedFlag) || s.jobs.hasFlag(row, cancellingFlag))
    return false;
  const name = nameOf(readStep(call));
  const later = stepsOf(s, journal, afterVersion);
  s.work.archivedBytes += later.length * workOfRow;
  return !later.some((step) => {
    const { buf, handledVersion, trigger, triggerNameStart, triggerNameEnd } = readStep(step);
    return (
      handledVersion > 0 || (trigger === WaitTrigger.STEP && textOf(buf, triggerNameStart, triggerNameEnd) === name)
    );
  });
}

/** Returns why a finished child cannot be retried by itself. A detached child can always be retried. */
export function childRetryRefusal(
  s: State,
  job: ArchivedJobReader,
  queue: Queue,
  options: RetryOptions,
): Refusal | undefined {
  const origin = originOf(s, job, queue);
  if (origin === undefined || origin.isDetached) return undefined;
  const { parentId, name, run, call } = origin;
  const isParentHeld = run !== undefined && isHeldForReview(s, run.row);
  const because = (problem: string): Refusal => {
    const id = formatJobId(job.createdMs, job.seq);
    const undos = unfinishedUndos(archivedOwnedRecords(stepTable, job));
    const aboutUndos = undos.length > 0 && !isParentHeld ? ` ${adviceOnUndos(id, undos)}` : "";
    const message = `Job "${id}" belongs to step ${quoted(name)} of job "${parentId}", ${problem}${aboutUndos}`;
    return refuse("WRONG_STATE", message, { field: "job_id" });
  };
  // No parent needs the outcome of such a retry, and one that has finished could not ask for it.
  if (!isParentHeld && continuesUndoing(job, options)) return undefined;
  if (job.state === JobState.completed)
    return because("and has completed. To repeat its work, retry that job from that step.");
  if (run === undefined)
    return because(
      `which has finished or was deleted. Retry the workflow's topmost failed job instead, which continues this one. To find it, follow each job's "parent_id".`,
    );
  if (call === undefined) return because("which no longer needs it. Only a new child can do its work.");
  if (isParentHeld) return because("which is held. Approve or reject that job first.");
  if (call.isOpen || canReopen(run, call)) return undefined;
  return because("which has already been given its failure. If that job fails too, retry that job instead.");
}

/** Returns the row of the parent that would wait for a finished child if that ran again, or -1. */
export function parentThatWouldWait(s: State, job: ArchivedJobReader, queue: Queue): number {
  const { run, call } = originOf(s, job, queue) ?? {};
  if (run === undefined || call === undefined) return -1;
  return (call.isOpen || canReopen(run, call)) && needsChild(run, call) ? run.row : -1;
}

/** Makes the parent wait for a child that runs again, if it still can. */
export function reattachChild(s: State, row: number, job: ArchivedJobReader, queue: Queue): void {
  const { run, call } = originOf(s, job, queue) ?? {};
  if (run === undefined || call === undefined || !(call.isOpen || canReopen(run, call))) {
    const journal = findJournal(s, row);
    if (journal !== undefined) journal.hasReportedUndos = journal.hasRollback;
    return;
  }
  if (!call.isOpen) awaitChildAgain(run, call);
  endDormancy(run, call);
  markChildUndone(run, call, false);
  markStartedWorkflow(s, row);
  if (call.isCancelling) alignChildLater(run, call);
}

/** Takes back the failure of a call whose job is in its queue, and has not acted on that failure. */
export function awaitChildAgain(run: Run, call: Step): void {
  reopenCall(run, call);
  if (isAwaited(run, call)) {
    run.journal.needed++;
    indexAwaitedSteps(run);
  }
  startEpoch(run.s, run.journal); // Workers may have cached the failure.
}
