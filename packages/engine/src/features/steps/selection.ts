// Decides which steps a job keeps when it is retried or revised, and when a retry has to say where to start. The rules
// and their reasons are in ARCHITECTURE.md, under "Retrying steps". Nothing here changes the state, so previews use it too.

import { ArchivedJobReader, JobDocumentReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { StepRecordReader } from "@corvo/gen/corvo/v1/step_fast.js";
import { type PreviewedStep, StepKind, StepState, WaitTrigger } from "@corvo/gen/corvo/v1/step_pb.js";
import { formatJobId, quoted, type Refusal, rangeIs, refuse, undoSuffix } from "@corvo/protocol";
import { archivedOwnedRecords } from "../../core/owned-records.js";
import { findQueueByFullName } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { textOf } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Tenant } from "../../core/tenant.js";
import { cancellingFlag } from "../../lifecycle/cancellation.js";
import { needlessForce, type RetryOptions } from "../../lifecycle/job-commands.js";
import { childRetryRefusal } from "./continuation.js";
import { hasUndo, nameOf } from "./records.js";
import {
  blocksRollback,
  describeSteps,
  findRollback,
  hasBlockingChild,
  isPartOfRollback,
  isRollbackUnfinished,
  isUndo,
  needsUndo,
  rollbackRetryRefusal,
  startsOver,
  stepsToUndo,
} from "./rollback-records.js";
import { setbackVersion } from "./setbacks.js";
import { stepTable } from "./tables.js";
import { abandonedUndos, adviceOnUndos, describeOvertakenChild, unfinishedUndos } from "./unfinished-undos.js";

/** A test for the steps that run again. */
export type Selection = (r: StepRecordReader) => boolean;

const record = new StepRecordReader();
const document = new JobDocumentReader();

/** Returns why the steps of a finished job do not allow a retry with these options. */
export function retryRefusal(job: ArchivedJobReader, options: RetryOptions): Refusal | undefined {
  const { fromStep, fromStart, keepSteps, force } = options;
  if (fromStep === "" && job.recordsCount === 0 && !force) return undefined;
  const steps = archivedOwnedRecords(stepTable, job);
  const id = formatJobId(job.createdMs, job.seq);
  if (fromStep !== "" && !findRecord(steps, fromStep)) return noSuchStep(id, fromStep);
  const hasRollback = findRollback(steps) !== undefined;
  if (force && !startsOver(options) && !(hasRollback && hasBlockingChild(steps))) return needlessForce(id);
  const mustUndo =
    hasRollback || job.state === JobState.dead || (job.state === JobState.cancelled && losesUndo(steps, options));
  const ofRollback = mustUndo ? rollbackRetryRefusal(id, steps, options) : undefined;
  const needsOtherOptions = ofRollback !== undefined && ofRollback.field !== "force";
  if (needsOtherOptions || keepSteps || force || continuesRollback(steps, options)) return ofRollback;
  if (fromStep !== "" || fromStart) {
    const isRepeated = selectRepeated(steps, options);
    const undos = abandonedUndos(steps, isRepeated, fromStep);
    const isContinued = selectContinued(job, steps, options);
    const kept = fromStart ? [] : keptUndoneWork(steps, (r) => isRepeated(r) || isContinued(r));
    const ofUndos =
      ofRollback ?? undoRefusal([adviceOnUndos(id, undos), describeOvertakenChild(steps, isRepeated)], "force");
    return kept.length === 0 ? ofUndos : keptWorkRefusal(id, kept, ofUndos);
  }
  const refusal = plainRetryRefusal(job, id, steps);
  return refusal && (undoRefusal([adviceOnUndos(id, unfinishedUndos(steps))], "from_step") ?? refusal);
}

/** Reports whether a retry would start a step afresh whose undo has not run, as after a forced cancellation. */
function losesUndo(steps: Uint8Array[], options: RetryOptions): boolean {
  const isRepeated = selectRepeated(steps, options);
  return startsOver(options) && steps.some((bytes) => needsUndo(record.read(bytes)) && isRepeated(record));
}

function continuesRollback(steps: Uint8Array[], options: RetryOptions): boolean {
  return !startsOver(options) && findRollback(steps) !== undefined;
}

function undoRefusal(warnings: (string | undefined)[], field: string): Refusal | undefined {
  const warning = warnings.filter(Boolean).join(" ");
  if (warning === "") return undefined;
  const message = `${warning} If nothing is left to undo, you can start again by adding "force" (--force) to "from_start" or "from_step". Completed steps then get new keys, so their actions happen again.`;
  return refuse("WRONG_STATE", message, { field });
}

/** Returns an error if a job has no step at which a plain retry could continue. */
function plainRetryRefusal(job: ArchivedJobReader, id: string, steps: Uint8Array[]): Refusal | undefined {
  if (steps.length === 0) return undefined;
  if (job.state === JobState.dead && steps.some((bytes) => isFailedUndo(record.read(bytes)))) return undefined;
  const choices =
    'Use "from_start" (--from-start) to run all steps again, or "from_step" (--from-step) to run one step and those that followed it. Steps that have completed or may have been undone then get new keys, so their actions happen again.';
  if (job.state === JobState.completed)
    return refuse("WRONG_STATE", `Job "${id}" has completed its steps. ${choices}`, { field: "from_step" });
  if (job.state === JobState.cancelled && hasUndoneSteps(steps)) {
    const message = `Job "${id}" ran more steps after it had received its cancellation, so it may have undone its earlier work. ${choices} To let it finish undoing its steps instead, use "keep_steps" (--keep-steps).`;
    return refuse("WRONG_STATE", message, { field: "from_step" });
  }
  const failure = compensatedFailure(job, steps);
  if (failure === undefined) return undefined;
  const message = `Job "${id}" ran more steps after step ${quoted(failure)} had failed, so it may have undone its earlier work. ${choices} If nothing was undone, add "keep_steps" (--keep-steps) to "from_step" to run only the failed step, or use it alone to continue after the recorded steps.`;
  return refuse("WRONG_STATE", message, { field: "from_step" });
}

/** Returns the failed step that a retry would only replay, if the handler has since finished its steps and reported an error. */
function compensatedFailure(job: ArchivedJobReader, steps: Uint8Array[]): string | undefined {
  const handled = lastHandledVersion(steps);
  const { failedFence } = document.read(job.buf, job.documentStart, job.documentEnd);
  if (handled === 0 || failedFence !== job.fence) return undefined;
  const later = steps.filter((bytes) => record.read(bytes).afterVersion >= handled);
  // A failure is marked as handled just before the next step starts. If no later step has a record, that one was interrupted.
  const isUnfinished = (r: StepRecordReader): boolean => r.state === StepState.FAILED || wasLeftOpen(r);
  if (later.length === 0 || later.some((bytes) => isUnfinished(record.read(bytes)))) return undefined;
  const find = (test: Selection): string | undefined => {
    const found = steps.find((bytes) => test(record.read(bytes)));
    return found && nameOf(record.read(found));
  };
  // A retry goes on with a cancellation, but it would pass over an earlier failure, such as a child's failed refund.
  if (handled === cancellationHandledVersion(steps))
    return find((r) => r.state === StepState.FAILED && r.handledVersion === 0);
  // The error may have been the cancellation of another branch, which a retry continues.
  if (job.state === JobState.cancelled && find((r) => isJobCancelled(r) && r.finishedVersion > handled))
    return undefined;
  return find((r) => r.handledVersion === handled);
}

/** All steps that a cancellation has ended are one event, so only the first of them to be handled counts. */
function lastHandledVersion(steps: Uint8Array[]): number {
  const cancellation = cancellationHandledVersion(steps);
  return steps.reduce((max, bytes) => {
    const r = record.read(bytes);
    return isJobCancelled(r) && r.handledVersion !== cancellation ? max : Math.max(max, r.handledVersion);
  }, 0);
}

export function noSuchStep(id: string, fromStep: string): Refusal {
  const message = `Job "${id}" has no step named ${quoted(fromStep)}. Run \`corvo job steps ${id}\` to list its steps.`;
  return refuse("NOT_FOUND", message, { field: "from_step" });
}

function findRecord(steps: readonly Uint8Array[], name: string): Uint8Array | undefined {
  return steps.find((bytes) => nameOf(record.read(bytes)) === name);
}

/** Selects the steps that a retry starts afresh. Cancelled steps that it does not select continue instead. */
export function selectRepeated(steps: Uint8Array[], options: RetryOptions): Selection {
  const { fromStep, fromStart, keepSteps, force, rollsBack } = options;
  if (rollsBack) return () => false;
  if (fromStart) return () => true;
  if (fromStep === "") return force ? isFailedOwnUndo : selectUnhandledFailures(steps);
  return keepSteps ? withLostRaces(steps, (r) => nameOf(r) === fromStep) : selectFrom(steps, fromStep);
}

/** Selects a step and those that follow it. Nothing follows an open step, or a failure that was not handled. */
export function selectFrom(steps: Uint8Array[], name: string): Selection {
  const { state, handledVersion, finishedVersion } = record.read(findRecord(steps, name)!);
  const from = (state === StepState.COMPLETED ? finishedVersion : handledVersion) || Infinity;
  return withLostRaces(steps, (r) => r.afterVersion >= from || nameOf(r) === name || isPartOfRollback(r));
}

const isFailedOwnUndo: Selection = (r) => isUndo(r) && r.state === StepState.FAILED;

/** A step that started before the last handled failure stays failed, because the handler may have undone what it needs. */
export function selectUnhandledFailures(steps: Uint8Array[]): Selection {
  if (findRollback(steps)) return (r) => isFailedOwnUndo(r) || (blocksRollback(r) && r.state !== StepState.OPEN);
  const handled = lastHandledVersion(steps);
  return withLostRaces(steps, (r) => (r.state === StepState.FAILED && r.afterVersion >= handled) || isFailedUndo(r));
}

/** Adds the races whose winners are selected. A winner has finished before its race. */
function withLostRaces(steps: Uint8Array[], isChosen: Selection): Selection {
  const names = new Set<string>();
  for (const bytes of sortedBy("finishedVersion", steps)) {
    const r = record.read(bytes);
    if (isChosen(r) || hasLostWinner(r, names)) names.add(nameOf(r));
  }
  return (r) => names.has(nameOf(r));
}

export function sortedBy(version: "createdVersion" | "finishedVersion", steps: Uint8Array[]): Uint8Array[] {
  const keyed = steps.map((bytes) => ({ bytes, key: record.read(bytes)[version] }));
  return keyed.sort((a, b) => a.key - b.key).map(({ bytes }) => bytes);
}

/** A race must be decided again if its winner runs again. */
export function hasLostWinner(r: StepRecordReader, removed: ReadonlySet<string>): boolean {
  return r.trigger === WaitTrigger.STEP && removed.has(textOf(r.buf, r.triggerNameStart, r.triggerNameEnd));
}

/** Reports whether a step was cancelled with its job, so that a retry continues it. One that the handler has cancelled stays so. */
function wasLeftOpen(r: StepRecordReader): boolean {
  return r.state === StepState.CANCELLED && !isWithdrawn(r);
}

/** Reports whether the handler or a rollback has cancelled a step. */
export function isWithdrawn(r: StepRecordReader): boolean {
  return rangeIs(r.buf, r.errorReasonStart, r.errorReasonEnd, "STEP_CANCELLED");
}

export function hasDeletedChild(r: StepRecordReader): boolean {
  return rangeIs(r.buf, r.errorReasonStart, r.errorReasonEnd, "CHILD_DELETED");
}

export function isJobCancelled(r: StepRecordReader): boolean {
  return rangeIs(r.buf, r.errorReasonStart, r.errorReasonEnd, "JOB_CANCELLED");
}

/** Reports whether a call's child has died while it was undoing its steps. A retry continues it even if the handler has gone on. */
export function isFailedUndo(r: StepRecordReader): boolean {
  return r.childUndoUnfinished && rangeIs(r.buf, r.errorReasonStart, r.errorReasonEnd, "CHILD_UNDO_FAILED");
}

/** Returns the version at which a handler went on from its job's cancellation, or Infinity. */
function cancellationHandledVersion(steps: Uint8Array[]): number {
  return steps.reduce((min, bytes) => {
    const r = record.read(bytes);
    return isJobCancelled(r) ? Math.min(min, r.handledVersion || min) : min;
  }, Infinity);
}

function hasUndoneSteps(steps: Uint8Array[]): boolean {
  const handled = cancellationHandledVersion(steps);
  return steps.some((bytes) => record.read(bytes).createdVersion > handled);
}

/** Reports whether a retry lets a job go on with its cancellation, instead of with the work that was cancelled. */
export function staysCancelling(job: ArchivedJobReader, steps: Uint8Array[], options: RetryOptions): boolean {
  if (findRollback(steps)) return !startsOver(options);
  if (!(job.jobFlags & cancellingFlag) || options.fromStart || options.rollsBack) return false;
  if (job.state !== JobState.dead && !hasUndoneSteps(steps)) return false;
  if (options.fromStep === "") return true;
  const handled = cancellationHandledVersion(steps);
  const from = record.read(findRecord(steps, options.fromStep)!);
  return options.keepSteps ? !isJobCancelled(from) : from.createdVersion > handled;
}

/** Reports whether a job has not finished undoing its steps, and a retry only goes on with that. */
export function continuesUndoing(job: ArchivedJobReader, options: RetryOptions): boolean {
  const steps = archivedOwnedRecords(stepTable, job);
  if (findRollback(steps)) return !startsOver(options) && isRollbackUnfinished(steps);
  const undo = options.keepSteps ? findRecord(unfinishedUndos(steps), options.fromStep) : undefined;
  if (undo !== undefined && record.read(undo).state !== StepState.COMPLETED) return true;
  if (job.state !== JobState.dead) return false;
  if (options.fromStep !== "" && !findRecord(steps, options.fromStep)) return false;
  return cancellationHandledVersion(steps) < Infinity && staysCancelling(job, steps, options);
}

/** Selects the cancelled steps that a retry continues, unless it repeats them. */
export function selectContinued(job: ArchivedJobReader, steps: Uint8Array[], options: RetryOptions): Selection {
  if (!staysCancelling(job, steps, options) && !options.rollsBack) return wasLeftOpen;
  const hasRollback = options.rollsBack || findRollback(steps) !== undefined;
  const isGivenUp: Selection = (r) => hasRollback && Boolean(options.force) && blocksRollback(r);
  return (r) => (wasLeftOpen(r) && !isJobCancelled(r) && !isGivenUp(r)) || (!hasRollback && isFailedUndo(r));
}

export function isCompletedFunction(r: StepRecordReader): boolean {
  return r.kind === StepKind.RUN && r.state === StepState.COMPLETED;
}

/**
 * Selects the functions that get a new key if they run again. One that did not complete may have had its effect, so it keeps
 * its key. But if the handler has gone on since, it may have voided that key, and an operator who starts over needs a new one.
 * A call that was rolled back gets a new key too, because its undo must not get the same original key for another child.
 */
export function selectNewKeys(steps: Uint8Array[], { fromStep, fromStart, keepSteps }: RetryOptions): Selection {
  if ((fromStep === "" && !fromStart) || keepSteps) return isCompletedFunction;
  const last = (version: "handledVersion" | "createdVersion"): number =>
    steps.reduce((max, bytes) => Math.max(max, record.read(bytes)[version]), 0);
  const [handled, created] = [last("handledVersion"), last("createdVersion")];
  const hasRollback = findRollback(steps) !== undefined;
  return (r) => {
    if (hasRollback && (hasUndo(r) || isUndo(r))) return true;
    if (r.kind !== StepKind.RUN || r.state === StepState.OPEN) return false;
    // A handler that has received one error of a parallel group undoes the whole group. It knows what it has cancelled itself.
    const wentOnAt = r.state === StepState.CANCELLED && !wasLeftOpen(r) ? created : handled;
    return r.state === StepState.COMPLETED || r.finishedVersion < wentOnAt;
  };
}

export function hasChild(r: StepRecordReader): boolean {
  return r.kind === StepKind.CALL && r.childJobIdEnd > r.childJobIdStart;
}

/** Reports whether a step that a retry does not keep is a call that continues its child, instead of starting a new one. */
export function continuesChild(r: StepRecordReader, isRepeated: Selection, options: RetryOptions): boolean {
  if (!hasChild(r) || r.state === StepState.COMPLETED || options.fromStart) return false;
  return options.fromStep === "" || options.keepSteps || !isRepeated(r);
}

/** Reports whether a retry repeats a failure that a plain retry would keep, because the handler has gone on without that step. */
export function repeatsSettledFailure(steps: Uint8Array[], isRepeated: Selection): boolean {
  const handled = lastHandledVersion(steps);
  const continuesUndo = findRollback(steps) ? blocksRollback : isFailedUndo;
  return steps.some((bytes) => {
    const r = record.read(bytes);
    return r.state === StepState.FAILED && r.afterVersion < handled && isRepeated(r) && !continuesUndo(r) && !isUndo(r);
  });
}

/** Reports whether a retry gives a new key to a cancelled function, which may have had its effect. */
export function renewsCancelledKey(steps: Uint8Array[], runsAgain: Selection, options: RetryOptions): boolean {
  const getsNewKey = selectNewKeys(steps, options);
  return steps.some((bytes) => {
    const r = record.read(bytes);
    return r.kind === StepKind.RUN && r.state === StepState.CANCELLED && runsAgain(r) && getsNewKey(r);
  });
}

/**
 * Returns the functions and calls that a retry keeps from before a setback, if it repeats that setback and removes work that
 * followed it. If that work was a refund, the job would ship an order that is no longer paid.
 */
function keptUndoneWork(steps: Uint8Array[], runsAgain: Selection): string[] {
  const isWork: Selection = (r) => r.state === StepState.COMPLETED && (r.kind === StepKind.RUN || hasChild(r));
  const removed = steps.filter((bytes) => runsAgain(record.read(bytes)) && !isUndo(record));
  const lastWork = removed.reduce(
    (max, bytes) => (isWork(record.read(bytes)) ? Math.max(max, record.afterVersion) : max),
    0,
  );
  const setbacks = removed.map((bytes) => setbackVersion(record.read(bytes)));
  const setback = setbacks.reduce((max, version) => (version <= lastWork ? Math.max(max, version) : max), 0);
  const kept = sortedBy("finishedVersion", steps).filter((bytes) => {
    const r = record.read(bytes);
    return isWork(r) && !runsAgain(r) && r.finishedVersion < setback;
  });
  return kept.map((bytes) => nameOf(record.read(bytes)));
}

/**
 * A hold would come too late here, because the retry removes the records that show what was undone. The error includes any
 * other reason for `force`, which overrules them all.
 */
function keptWorkRefusal(id: string, kept: string[], other: Refusal | undefined): Refusal {
  const message = `Job "${id}" would rely on ${describeSteps(kept)}, which a later step may have undone. Retry it from the first step that was undone. If none was, add "force" (--force).`;
  return refuse("WRONG_STATE", other ? `${message} ${other.message}` : message, { field: "force" });
}

/** Reports whether a retry repeats a step, but keeps a later child that could still ask for approval of its old result. */
export function keepsOutdatedChild(steps: Uint8Array[], { fromStep, keepSteps }: RetryOptions): boolean {
  if (fromStep === "" || !keepSteps) return false;
  const follows = selectFrom(steps, fromStep);
  return steps.some((bytes) => {
    const r = record.read(bytes);
    return hasChild(r) && r.state !== StepState.COMPLETED && nameOf(r) !== fromStep && follows(r);
  });
}

type Previewed = Omit<PreviewedStep, "$typeName">;

/** Returns what a retry would do with the steps in a finished job's record. The caller must have checked its access. */
export function previewRetry(
  s: State,
  _tenant: Tenant,
  archived: Uint8Array,
  options: RetryOptions,
): { repeatedSteps: Previewed[]; keptSteps: Previewed[] } | Refusal {
  const job = new ArchivedJobReader().read(archived);
  const queue = findQueueByFullName(s, job.buf, job.queueStart, job.queueEnd);
  const asChild = queue && childRetryRefusal(s, job, queue, options);
  const refusal = asChild ?? retryRefusal(job, options);
  if (refusal !== undefined) return refusal;
  const steps = archivedOwnedRecords(stepTable, job);
  const isRepeated = selectRepeated(steps, options);
  const isContinued = selectContinued(job, steps, options);
  const getsNewKey = selectNewKeys(steps, options);
  const repeatedSteps: Previewed[] = [];
  const keptSteps: Previewed[] = [];
  for (const bytes of sortedBy("createdVersion", steps)) {
    const r = record.read(bytes);
    // A job that starts over loses the records of its rollback, but does not run its undos again.
    if (startsOver(options) && isPartOfRollback(r)) continue;
    const runs = isRepeated(r) || isContinued(r);
    const newKey = runs && (hasChild(r) ? !continuesChild(r, isRepeated, options) : getsNewKey(r));
    const step = { name: nameOf(r), kind: r.kind, state: r.state, newKey };
    (runs ? repeatedSteps : keptSteps).push(step);
  }
  if (continuesRollback(steps, options)) {
    const listed = new Set(repeatedSteps.map(({ name }) => name));
    for (const name of stepsToUndo(steps).map((step) => step + undoSuffix))
      if (!listed.has(name)) repeatedSteps.push({ name, kind: StepKind.RUN, state: StepState.OPEN, newKey: false });
  }
  return { repeatedSteps, keptSteps };
}
