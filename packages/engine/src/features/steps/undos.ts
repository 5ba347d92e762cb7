// The undos of a workflow, and their jobs. An undo is stored when its function is first told to run. A child that completes
// hands its undos to the step that enqueued it. `ending.ts` and `early-undos.ts` decide when they run.
// An undo has a copy of its step's result if that is short, and otherwise refers to a value (see `undo-results.ts`).

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeStoredUndo, type StoredUndoInit, StoredUndoReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import type { StoredUndo } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { UndoState } from "@corvo/gen/corvo/v1/step_pb.js";
import { EnqueueRequestReader, encodeUndoing, UndoingReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { updateFacts } from "../../core/document.js";
import { isReference } from "../../core/tables/value-reference.js";
import { referencesOfOwnedRecord, releaseValues } from "../../core/values.js";
import { changeStep, childIdOf, findStep, nameOf, readStep } from "./records.js";
import {
  endingOf,
  keyOf,
  listRows,
  type Run,
  resultCopyTable,
  type Step,
  type Undo,
  undosOf,
  undoTable,
  workOfRow,
} from "./tables.js";

const w = new Writer(4096);

/** `job` is the undo job's encoded `EnqueueRequest`. */
export function addOwnUndo(run: Run, step: Step, job: Uint8Array): void {
  const { keyBytes, name } = readStep(step);
  encodeUndoing(w.reset(), { key: keyBytes, name });
  addUndos(run, step, [{ request: job, undoing: w.copy() }]);
}

/** Takes over the undos of a child that has completed, which are in the order of their steps. */
export function adoptUndos(run: Run, step: Step, undos: StoredUndo[]): void {
  const left = undos.filter(({ state }) => !isSettled(state));
  // A child that lacked its result reports again if a retry could not run it.
  if (left.length === 0 || undosHeldBy(run, nameOf(step)).length > 0) return;
  const childId = childIdOf(step);
  const adopted = left.map((undo) => ({
    ...undo,
    resultJobId: undo.resultJson.length > 0 ? childId : undo.resultJobId,
  }));
  addUndos(run, step, adopted);
}

export function undosHeldBy(run: Run, holder: string): Undo[] {
  return undoTable.findAll(run.s, run.journal.namespace, keyOf(run, holder));
}

/** Forgets the undos that a child has handed over, because it runs again and still has them itself. */
export function returnUndos(run: Run, step: Step): void {
  const { s, row, journal } = run;
  const returned = new Set(undosHeldBy(run, nameOf(step)).map(({ serial }) => serial));
  if (returned.size === 0) return;
  resultCopyTable.find(s, journal.namespace, keyOf(run, nameOf(step)))?.remove();
  const all = undosOf(run);
  journal.lastUndo = 0;
  for (const undo of all) {
    if (returned.has(undo.serial)) {
      journal.size -= undo.byteLength;
      releaseValues(s, row, referencesOfOwnedRecord(undoTable, undo));
      undo.remove();
    } else [undo.prev, journal.lastUndo] = [journal.lastUndo, undo.serial];
  }
  updateFacts(s, row, { undoCount: all.length - returned.size });
}

function addUndos(run: Run, step: Step, undos: StoredUndoInit[]): void {
  const holder = nameOf(step);
  for (const { request, undoing, resultJobId } of undos) {
    encodeStoredUndo(w.reset(), { holder, request, undoing, resultJobId, state: UndoState.RECORDED });
    insertUndo(run, w.view());
  }
  updateFacts(run.s, run.row, { undoCount: run.s.job(run.row).document.undoCount + undos.length });
}

/** Adds an encoded `StoredUndo`, whose step the job must have. */
export function insertUndo(run: Run, bytes: Uint8Array): void {
  const { s, journal } = run;
  const { holder, state, hasResultJobId } = new StoredUndoReader().read(bytes);
  const undo = undoTable.add(s, journal.namespace, keyOf(run, holder), bytes);
  undo.order = readStep(findStep(run, holder)!).createdVersion;
  undo.isSettled = isSettled(state);
  undo.prev = journal.lastUndo;
  journal.lastUndo = undo.serial;
  journal.size += bytes.length;
  s.work.archivedBytes += workOfRow;
  if (!hasResultJobId) return;
  const copy = resultCopyTable.findOrAdd(s, journal.namespace, keyOf(run, holder));
  copy.seq = journal.seq;
  copy.step = findStep(run, holder)!.serial;
}

/** Returns the rows that ask the leader to copy results for a job's undos. */
export function resultCopiesOf(run: Run) {
  const { s, journal } = run;
  if (resultCopyTable.count(s) === 0) return [];
  const holders = new Set(listRows(s, undoTable, journal.lastUndo).map((undo) => undo.load().holder));
  return [...holders].flatMap((holder) => resultCopyTable.find(s, journal.namespace, keyOf(run, holder)) ?? []);
}

/** Reports whether an undo's result is a value, either of its own job or of a descendant. */
export function hasLargeResult({ resultJson, resultJobId }: StoredUndo): boolean {
  return resultJson.length > 0 || resultJobId !== "";
}

/** Returns the idempotency key of the step that an undo reverses. */
export function stepKeyOf({ undoing: step }: StoredUndo): string {
  return new UndoingReader().read(step).key;
}

function isSettled(state: UndoState): boolean {
  return state === UndoState.COMPLETED || state === UndoState.SKIPPED;
}

/** Gives the result of a function to its undo, if it has one. The undo shares a value with its step. */
export function noteResult(run: Run, step: Step, resultJson: Uint8Array): void {
  const { s, journal } = run;
  const undo = journal.lastUndo === 0 ? undefined : undoTable.find(s, journal.namespace, keyOf(run, nameOf(step)));
  if (undo === undefined) return;
  const before = undo.load();
  if (s.level >= 2 && isReference(resultJson)) return saveUndo(run, undo, { ...before, resultJson });
  encodeUndoing(w.reset(), { completed: true, resultJson });
  saveUndo(run, undo, { ...before, undoing: Buffer.concat([before.undoing, w.view()]) });
}

export function saveUndo({ journal }: Run, undo: Undo, value: StoredUndo): void {
  journal.size -= undo.byteLength;
  undo.save(value);
  journal.size += undo.byteLength;
}

/** Readers see this as a change of the undo's step. */
export function changeUndo(run: Run, undo: Undo, change: Partial<Omit<StoredUndo, "$typeName">>): void {
  const before = undo.load();
  saveUndo(run, undo, { ...before, ...change });
  changeStep(run, findStep(run, before.holder)!, {});
}

/** Records how far an undo has come. */
export function setUndoState(run: Run, undo: Undo, state: UndoState, jobId?: string): void {
  changeUndo(run, undo, { state, ...(jobId !== undefined && { jobId }) });
  undo.isSettled = isSettled(state);
  if (undo.isSettled) updateFacts(run.s, run.row, { undoneCount: run.s.job(run.row).document.undoneCount + 1 });
}

/** Returns the undo that a rollback is at. Those that were requested before it began come first. */
export function currentUndo(run: Run): Undo | undefined {
  return requestedUndo(run) ?? latestOf(undosOf(run).filter(({ isSettled }) => !isSettled));
}

/** Returns the undo that is running or is next, among those that do not wait for a rollback. */
export function requestedUndo(run: Run): Undo | undefined {
  if (run.journal.lastUndo === 0 || run.s.level < 2) return undefined;
  const requested = undosOf(run).filter((undo) => !undo.isSettled && undo.read(new StoredUndoReader()).requested);
  return (
    requested.find((undo) => undo.read(new StoredUndoReader()).state !== UndoState.RECORDED) ?? latestOf(requested)
  );
}

/** Returns the undo that a job is at, whether or not it is rolling back. */
export function activeUndo(run: Run): Undo | undefined {
  return endingOf(run) === 0 ? requestedUndo(run) : currentUndo(run);
}

function latestOf(undos: Undo[]): Undo | undefined {
  let latest: Undo | undefined;
  for (const undo of undos) if (undo.order >= (latest?.order ?? 0)) latest = undo;
  return latest;
}

/** Returns a job's undos in the order in which their steps started. */
export function undosInOrder(run: Run): StoredUndo[] {
  return undosOf(run)
    .sort((a, b) => a.order - b.order)
    .map((undo) => undo.load());
}

/** Returns the fields of a `StepUndo`. */
export function describeUndo({ request: job, undoing: step, state, jobId, undecided, kept }: StoredUndo) {
  const names = { step: new UndoingReader().read(step).name, queue: new EnqueueRequestReader().read(job).queue };
  return { ...names, state, jobId, undecided: undecided && state === UndoState.RECORDED, kept };
}
