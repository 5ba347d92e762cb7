// The undos of a workflow, and their jobs. An undo is stored when its function is first told to run. A child that completes
// hands its undos to the step that enqueued it. `ending.ts` decides when they run.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { encodeStoredUndo, type StoredUndoInit, StoredUndoReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import type { StoredUndo } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { UndoState } from "@corvo/gen/corvo/v1/step_pb.js";
import { EnqueueRequestReader, encodeUndoing, UndoingReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { readDocument, updateFacts } from "../../core/document.js";
import { textOf } from "../../core/tables/bytes.js";
import { changeStep, findStep, nameOf, readStep } from "./records.js";
import { keyOf, type Run, type Step, type Undo, undosOf, undoTable, workOfRow } from "./tables.js";

const w = new Writer(4096);
const stored = new StoredUndoReader();
const undoing = new UndoingReader();
const request = new EnqueueRequestReader();

/** `job` is the undo job's encoded `EnqueueRequest`. */
export function addOwnUndo(run: Run, step: Step, job: Uint8Array): void {
  const { buf, keyStart, keyEnd } = readStep(step);
  encodeUndoing(w.reset(), { key: buf.subarray(keyStart, keyEnd), name: nameOf(step) });
  addUndos(run, step, [{ request: job, undoing: w.copy() }]);
}

/** Takes over the undos of a child that has completed, which are in the order of their steps. */
export function adoptUndos(run: Run, step: Step, undos: Pick<StoredUndo, "request" | "undoing">[]): void {
  if (undos.length > 0) addUndos(run, step, undos);
}

function addUndos(run: Run, step: Step, undos: StoredUndoInit[]): void {
  const holder = nameOf(step);
  for (const { request, undoing } of undos) {
    encodeStoredUndo(w.reset(), { holder, request, undoing, state: UndoState.RECORDED });
    insertUndo(run, w.view());
  }
  updateFacts(run.s, run.row, { undoCount: readDocument(run.s, run.row).undoCount + undos.length });
}

/** Adds an encoded `StoredUndo`, whose step the job must have. */
export function insertUndo(run: Run, bytes: Uint8Array): void {
  const { s, journal } = run;
  const { holderStart, holderEnd, state } = stored.read(bytes);
  const holder = textOf(bytes, holderStart, holderEnd);
  const undo = undoTable.add(s, journal.namespace, keyOf(run, holder), bytes);
  undo.order = readStep(findStep(run, holder)!).createdVersion;
  undo.isSettled = isSettled(state);
  undo.prev = journal.lastUndo;
  journal.lastUndo = undo.serial;
  journal.size += bytes.length;
  s.work.archivedBytes += workOfRow;
}

function isSettled(state: UndoState): boolean {
  return state === UndoState.COMPLETED || state === UndoState.SKIPPED;
}

/** Copies the result of a function into its undo, if it has one. */
export function noteResult(run: Run, step: Step, resultJson: Uint8Array): void {
  const { s, journal } = run;
  const undo = journal.lastUndo === 0 ? undefined : undoTable.find(s, journal.namespace, keyOf(run, nameOf(step)));
  if (undo === undefined) return;
  const before = undo.load();
  encodeUndoing(w.reset(), { completed: true, resultJson });
  saveUndo(run, undo, { ...before, undoing: Buffer.concat([before.undoing, w.view()]) });
}

function saveUndo({ journal }: Run, undo: Undo, value: StoredUndo): void {
  journal.size -= undo.byteLength;
  undo.save(value);
  journal.size += undo.byteLength;
}

/** Records how far an undo has come. Readers see that as a change of its step. */
export function setUndoState(run: Run, undo: Undo, state: UndoState, jobId?: string): void {
  const before = undo.load();
  saveUndo(run, undo, { ...before, state, jobId: jobId ?? before.jobId });
  changeStep(run, findStep(run, before.holder)!, {});
  undo.isSettled = isSettled(state);
  if (undo.isSettled) updateFacts(run.s, run.row, { undoneCount: readDocument(run.s, run.row).undoneCount + 1 });
}

/** Returns the undo that a rollback is at: that of the latest step, among those that are neither completed nor skipped. */
export function currentUndo(run: Run): Undo | undefined {
  let latest: Undo | undefined;
  for (const undo of undosOf(run)) if (!undo.isSettled && undo.order >= (latest?.order ?? 0)) latest = undo;
  return latest;
}

/** Returns a job's undos in the order in which their steps started. */
export function undosInOrder(run: Run): StoredUndo[] {
  return undosOf(run)
    .sort((a, b) => a.order - b.order)
    .map((undo) => undo.load());
}

/** Returns the fields of a `StepUndo`. */
export function describeUndo({ request: job, undoing: step, state, jobId }: StoredUndo) {
  const { queueStart, queueEnd } = request.read(job);
  const { nameStart, nameEnd } = undoing.read(step);
  return { step: textOf(step, nameStart, nameEnd), queue: textOf(job, queueStart, queueEnd), state, jobId };
}
