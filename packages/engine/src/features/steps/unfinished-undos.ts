// A step that follows a setback and has not completed may be a refund that never happened. It may also be a fallback, which
// must not run after the refund, so only a person can decide to repeat it. Corvo makes sure that they know: the job's error
// names such steps, and a retry that would start the work again is rejected until it is forced.

import { StepRecordReader } from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { limits, quoted } from "@corvo/protocol";
import { listedMax } from "../../core/reasons.js";
import type { State } from "../../core/state.js";
import { cutText, encodeUtf8, textOf } from "../../core/tables/bytes.js";
import { allSteps } from "./cancellation.js";
import { hasUndo, nameOf } from "./records.js";
import { errorAfterRollback, findRollback, isUndo } from "./rollback-records.js";
import { hasChild, isJobCancelled, type Selection, sortedBy } from "./selection.js";
import { setbackVersion } from "./setbacks.js";
import { findRun } from "./tables.js";

const record = new StepRecordReader();

/** Returns the records of the steps that may have failed to undo something, in the order of their creation. */
export function unfinishedUndos(steps: Uint8Array[]): Uint8Array[] {
  const firstSetback = firstSetbackVersion(steps);
  return sortedBy("createdVersion", steps).filter((bytes) => {
    const r = record.read(bytes);
    if (r.childUndoUnfinished) return true;
    if (hasUndo(r) || isUndo(r)) return false; // A rollback keeps track of these.
    if (r.kind === StepKind.WAIT || r.kind === StepKind.QUESTION) return false;
    if (r.state === StepState.COMPLETED || isJobCancelled(r) || (r.detached && r.state !== StepState.FAILED))
      return false;
    return r.uncancellable || r.afterVersion >= firstSetback;
  });
}

function firstSetbackVersion(steps: Uint8Array[]): number {
  return steps.reduce((min, bytes) => Math.min(min, setbackVersion(record.read(bytes)) || min), Infinity);
}

/** Returns the step records of a job that is not in the archive yet. */
export function recordsOf(s: State, row: number): Uint8Array[] {
  const run = findRun(s, row);
  return run ? allSteps(run).map(({ bytes }) => bytes) : [];
}

/** Returns the unfinished undos whose records a job would lose by starting over. The chosen step itself only runs again. */
export function abandonedUndos(steps: Uint8Array[], isRepeated: Selection, fromStep: string): Uint8Array[] {
  return unfinishedUndos(steps).filter((bytes) => {
    const r = record.read(bytes);
    return isRepeated(r) && (nameOf(r) !== fromStep || r.childUndoUnfinished);
  });
}

/** Returns a clause that names these steps, such as `step "refund" did not complete`. */
export function describeUndos(undos: Uint8Array[]): string {
  const names = undos.slice(0, listedMax).map((bytes) => {
    const r = record.read(bytes);
    const step = `step ${quoted(nameOf(r))}`;
    if (!r.childUndoUnfinished) return step;
    return `a step of the child job ${textOf(bytes, r.childJobIdStart, r.childJobIdEnd)} (${step})`;
  });
  if (undos.length > listedMax) names.push(`${undos.length - listedMax} more`);
  return `${names.join(" and ")} did not complete`;
}

/** Tells an operator how to finish these steps of a finished job. The text is empty if there are none. */
export function adviceOnUndos(id: string, undos: Uint8Array[]): string {
  if (undos.length === 0) return "";
  return `Job "${id}" may not have undone its earlier work, because ${describeUndos(undos)}. If such a step undoes something, as a refund does, and is still needed, repeat it with "from_step" and "keep_steps" (--from-step NAME --keep-steps), in the job that it belongs to. Do not repeat any other kind of step like this, because the handler continues from there.`;
}

/**
 * Returns a warning if a child may have acted after its parent's undo. A join such as `Promise.all` reports the first failure
 * without waiting for the other children, and a child that the handler cancels still finishes its running function.
 */
export function describeOvertakenChild(steps: Uint8Array[], among: Selection = () => true): string | undefined {
  const name = findOvertakenCall(steps, among);
  return (
    name &&
    `The handler went on from a failure without waiting for the child job of step ${quoted(name)}, which may therefore have acted after an undo. Check what that child has done, and wait for all children before you undo their work.`
  );
}

/** Returns the name of a call whose child a retry would continue together with a step that may undo what that child needs. */
export function callContinuedBesideUndo(
  steps: Uint8Array[],
  isRepeated: Selection,
  isContinued: Selection,
): string | undefined {
  const runsUndo = unfinishedUndos(steps).some((bytes) => isRepeated(record.read(bytes)) || isContinued(record));
  if (!runsUndo || findRollback(steps)) return undefined;
  const firstSetback = firstSetbackVersion(steps);
  return findOvertakenCall(steps, (r) => r.createdVersion < firstSetback && isContinued(r) && !isRepeated(r));
}

function findOvertakenCall(steps: Uint8Array[], among: Selection): string | undefined {
  const handled = steps.reduce((max, bytes) => {
    const r = record.read(bytes);
    return r.state === StepState.FAILED ? Math.max(max, r.handledVersion) : max;
  }, 0);
  const call = sortedBy("createdVersion", steps).find((bytes) => {
    const r = record.read(bytes);
    if (!hasChild(r) || r.detached || r.createdVersion > handled || isJobCancelled(r) || !among(r)) return false;
    if (hasUndo(r)) return false;
    return r.state === StepState.COMPLETED ? r.finishedVersion > handled : r.state !== StepState.FAILED;
  });
  return call && nameOf(record.read(call));
}

/** A handler often throws its first error again after its undo has failed. Returns an error that does not hide that. */
export function revealUnfinishedUndos(s: State, row: number, error: Uint8Array | undefined): Uint8Array | undefined {
  const steps = recordsOf(s, row);
  const given = error === undefined ? "" : textOf(error, 0, error.length);
  const text = errorAfterRollback(steps, given);
  const hidden = unfinishedUndos(steps).filter((bytes) => !text.includes(quoted(nameOf(record.read(bytes)))));
  const warnings = [
    hidden.length > 0 && `Some work may not have been undone, because ${describeUndos(hidden)}.`,
    describeOvertakenChild(steps),
  ].filter(Boolean);
  if (text === given && (warnings.length === 0 || error === undefined)) return undefined;
  const whole = encodeUtf8(warnings.length === 0 ? text : `${warnings.join(" ")} The job's error was: ${text}`);
  return whole.subarray(0, cutText(whole, 0, whole.length, limits.errorBytesMax));
}
