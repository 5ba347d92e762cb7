// What the step records of a job say about its rollback: which undos have yet to run, what its error is, and which retries
// it allows. Nothing here changes the state, and the records can be those of a finished job.

import { StepRecordReader } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind, StepRecordSchema, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { quoted, type Refusal, refuse, undoSuffix } from "@corvo/protocol";
import { listedMax } from "../../core/reasons.js";
import { decode, textOf } from "../../core/tables/bytes.js";
import type { RetryOptions } from "../../lifecycle/job-commands.js";
import { hasUndo, nameOf } from "./records.js";
import { hasChild, isFailedUndo, type Selection, selectFrom, sortedBy } from "./selection.js";

const record = new StepRecordReader();

export function findRollback(steps: Uint8Array[]): Uint8Array | undefined {
  return steps.find((bytes) => record.read(bytes).kind === StepKind.ROLLBACK);
}

export const isUndo: Selection = (r) => nameOf(r).endsWith(undoSuffix);
export const isPartOfRollback: Selection = (r) => r.kind === StepKind.ROLLBACK || isUndo(r);

/** Such a step may have had its effect. It is reopened to run again, because removing its record would lose its undo. */
export const isUnfinishedWithUndo: Selection = (r) => hasUndo(r) && r.state !== StepState.COMPLETED;

/** A call whose child has rolled back has nothing left to undo. */
export const needsUndo: Selection = (r) => hasUndo(r) && !r.childUndone;

/** A child that has not undone its steps stops its parent's rollback, as a failed undo of the parent would. */
export const blocksRollback: Selection = (r) => r.blocksRollback;

export function hasBlockingChild(steps: Uint8Array[]): boolean {
  return steps.some((bytes) => blocksRollback(record.read(bytes)));
}

/** Reports whether a job or one of its finished children has undos that have not completed. */
export function hasUndosLeft(steps: Uint8Array[]): boolean {
  return stepsToUndo(steps).length > 0 || hasBlockingChild(steps);
}

/**
 * Reports whether a job that has ended without completing has left nothing for its caller's undo to reverse. A job with undos
 * is responsible for all of its work. A job without undos only counts if it has done nothing but call children that have rolled back.
 */
export function hasUndoneItsWork(steps: Uint8Array[]): boolean {
  const has = (test: Selection): boolean => steps.some((bytes) => test(record.read(bytes)));
  if (hasUndosLeft(steps)) return false;
  if (has(hasUndo)) return !has((r) => r.childHasUndos && !hasUndo(r));
  return has((r) => r.childUndone) && !has((r) => (r.kind === StepKind.RUN || hasChild(r)) && !r.childUndone);
}

/** Returns the names of the steps that have yet to be undone, in the order in which their undos run. */
export function stepsToUndo(steps: Uint8Array[]): string[] {
  const undoable = steps.filter((bytes) => needsUndo(record.read(bytes)));
  if (undoable.length === 0) return [];
  const namesOf = (some: Uint8Array[]): string[] => some.map((bytes) => nameOf(record.read(bytes)));
  const completed = new Set(namesOf(steps.filter((bytes) => record.read(bytes).state === StepState.COMPLETED)));
  return namesOf(sortedBy("createdVersion", undoable).reverse()).filter((name) => !completed.has(name + undoSuffix));
}

export function isRollbackUnfinished(steps: Uint8Array[]): boolean {
  return findRollback(steps) !== undefined && hasUndosLeft(steps);
}

/** Returns a phrase such as `step "charge"` or `the steps "charge", "pack"`. */
export function describeSteps(names: string[]): string {
  const listed = names.slice(0, listedMax).map((name) => quoted(name));
  if (names.length > listedMax) listed.push(`${names.length - listedMax} more`);
  return names.length === 1 ? `step ${listed[0]}` : `the steps ${listed.join(", ")}`;
}

/** Returns a clause such as `step "charge" has not been undone`. */
function describeLeft(names: string[]): string {
  return `${describeSteps(names)} ${names.length === 1 ? "has" : "have"} not been undone`;
}

/** Tells an operator how to run the undos that a dead job has left. It returns undefined if there are none. */
function adviceOnRollback(steps: Uint8Array[]): string | undefined {
  const left = stepsToUndo(steps);
  if (left.length === 0) return undefined;
  const { undoKey, childJobId } = decode(
    StepRecordSchema,
    steps.find((bytes) => nameOf(record.read(bytes)) === left[0])!,
  );
  const remedy =
    undoKey === childJobId
      ? `The child job of step ${quoted(left[0])} has completed, so it does not run its own undos. Give that call an undo, even one that does nothing`
      : "Fix the cause";
  return findRollback(steps)
    ? `The rollback has stopped, so ${describeLeft(left)}. ${remedy}, and retry the job to continue the rollback.`
    : `The job has ended without a rollback, so ${describeLeft(left)}. To roll it back, pause its queue, retry and cancel the job, and resume the queue. If the job is then held, approve it. If it has stopped the rollback of its parent, retry the parent instead.`;
}

/** Returns the error with which a job dies, given that of its last attempt. */
export function errorAfterRollback(steps: Uint8Array[], lastError: string): string {
  const advice = adviceOnRollback(steps);
  if (advice !== undefined) return lastError === "" ? advice : `${advice} The last error was: ${lastError}`;
  const rollback = findRollback(steps);
  if (rollback === undefined) return lastError;
  const { errorStart, errorEnd } = record.read(rollback);
  return textOf(rollback, errorStart, errorEnd) || "The job was cancelled.";
}

/** Reports whether a retry repeats some of the job's work, instead of continuing where the job has stopped. */
export function startsOver({ fromStep, fromStart, keepSteps }: RetryOptions): boolean {
  return fromStart || (fromStep !== "" && !keepSteps);
}

/**
 * Returns why a job that has failed or begun a rollback cannot run again with these options. It can only continue its rollback,
 * or repeat everything that the rollback has undone or stopped.
 */
export function rollbackRetryRefusal(id: string, steps: Uint8Array[], options: RetryOptions): Refusal | undefined {
  const { fromStep, fromStart, force } = options;
  const advice = adviceOnRollback(steps);
  const because = (problem: string, field = "from_step") => refuse("WRONG_STATE", `Job "${id}" ${problem}`, { field });
  if (advice !== undefined && startsOver(options) && !force)
    return because(
      `cannot start again yet. ${advice} If you have undone the work in another way, retry it with "force" (--force).`,
      "force",
    );
  if (findRollback(steps) === undefined || fromStart) return undefined;
  if (hasUndosLeft(steps) && !startsOver(options))
    return fromStep === "" ? undefined : because(`cannot repeat a single step. ${advice ?? "Retry the whole job."}`);
  const remedy = 'Use "from_start" (--from-start) to run all steps again with new keys.';
  const failed = startsOver(options) ? undefined : steps.find((bytes) => isFailedUndo(record.read(bytes)));
  if (failed !== undefined)
    return because(
      `has rolled back its own steps. Retry its child ${decode(StepRecordSchema, failed).childJobId} to continue that job's undos.`,
    );
  if (!startsOver(options)) return because(`has rolled back its steps, so there is nothing to continue. ${remedy}`);
  const isRepeated = selectFrom(steps, fromStep);
  const { createdVersion } = record.read(findRollback(steps)!);
  const kept = sortedBy("createdVersion", steps).find((bytes) => {
    const r = record.read(bytes);
    const wasStopped = r.state === StepState.CANCELLED && (hasChild(r) || r.finishedVersion > createdVersion);
    return !isRepeated(r) && (hasUndo(r) || wasStopped);
  });
  if (kept === undefined) return undefined;
  return because(`has rolled back step ${quoted(nameOf(record.read(kept)))}, which this retry would keep. ${remedy}`);
}
