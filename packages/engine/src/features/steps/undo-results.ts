// Brings large results to where their undos need them. Such a result is a value, which the engine cannot read and which
// belongs to one job, so the leader attaches it to a `ContinueCallCommand`. That happens in two cases:
//
// - An undo is due, and its job gets a value of its own. The undo counts as started, but has no job until then.
// - A child has completed and handed over its undos. The parent gets values of its own, and retention spares the child.
//
// If a result is lost by then, the undo runs like that of a step whose outcome is unknown. A command names the first undo
// that it is for, so that a repeated one cannot report the loss of the next result.

import { type StoredUndo, StoredUndoSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { UndoState } from "@corvo/gen/corvo/v1/step_pb.js";
import { isRefusal, type Refusal } from "@corvo/protocol";
import { type AttachedValue, staleLookup } from "../../core/command.js";
import type { JobRef } from "../../core/hooks.js";
import { type ArchivedJob, readArchivedJob } from "../../core/job-view.js";
import { copyBytes, readValue, ValueUnreadable } from "../../core/read-values.js";
import type { State } from "../../core/state.js";
import { decode, noBytes } from "../../core/tables/bytes.js";
import { valueLength } from "../../core/tables/value-reference.js";
import { storeAsValue } from "../../core/values.js";
import { archivedJob } from "../../lifecycle/finished-jobs.js";
import { findTargetJob } from "../../lifecycle/job-commands.js";
import { type Continuation, undoContinuationOf } from "./continuation.js";
import { enqueueUndo } from "./ending.js";
import { nameOf } from "./records.js";
import { findRunBySeq, keyOf, type Run, resultCopyTable, stepTable, type Undo, undoTable } from "./tables.js";
import { currentUndo, saveUndo, stepKeyOf, undosHeldBy } from "./undos.js";

/** One command brings at least one result, and more up to this size. */
const broughtBytesMax = 4 * 1024 * 1024;

function callFor(run: Run, jobId: string, step: string, first: StoredUndo): Continuation {
  const parentId = run.s.jobId(run.row);
  return { jobId, parentId, step, afterStep: "", bringsUndoResults: true, undoKey: stepKeyOf(first) };
}

/** Returns the command for an undo that has no job yet, unless its result is still on its way from a child. */
export function callToStartUndo(run: Run, undo: StoredUndo): Continuation | undefined {
  return undo.resultJobId === "" ? callFor(run, run.s.jobId(run.row), "", undo) : undefined;
}

/** Returns the commands that copy results from finished children, except for the workflows with these IDs. */
export function* callsToCopyResults(s: State, without: ReadonlySet<string>): Generator<Continuation> {
  for (const { seq, step } of resultCopyTable.rows(s)) {
    const run = findRunBySeq(s, seq);
    if (run === undefined || without.has(s.jobId(run.row))) continue;
    const holder = nameOf(stepTable.bySerial(s, step)!);
    const first = lackingUndos(run, holder)[0].load();
    yield callFor(run, first.resultJobId, holder, first);
  }
}

/** Returns the undos of a step whose results are still in the record of this job, or of any. */
function lackingUndos(run: Run, holder: string, jobId?: string): Undo[] {
  return undosHeldBy(run, holder).filter((undo) => {
    const { resultJobId } = undo.load();
    return resultJobId !== "" && resultJobId === (jobId ?? resultJobId);
  });
}

/** Returns the undo that is due, but has no job yet. */
function undoWithoutJob(run: Run): Undo | undefined {
  const undo = undoContinuationOf(run) && currentUndo(run);
  const stored = undo?.load();
  return stored?.state === UndoState.STARTED && stored.jobId === "" && stored.resultJobId === "" ? undo : undefined;
}

/** Returns the references to the results that a finished job has for these undos, which are empty if it has none. */
function referencesIn(job: ArchivedJob, undos: Undo[]): Uint8Array[] {
  const archived = job.recordsIn(undoTable).map((bytes) => decode(StoredUndoSchema, bytes));
  const byKey = new Map(archived.map((undo) => [stepKeyOf(undo), undo.resultJson]));
  return undos.map((undo) => byKey.get(stepKeyOf(undo.load())) ?? noBytes);
}

/** Reads the values that the leader attaches to a command. `record` is that of the command's job, if it has finished. */
export function resultsToBring(run: Run, call: Continuation, record?: Uint8Array): AttachedValue[] | ValueUnreadable {
  const { s, row } = run;
  if (call.step === "") {
    const workflow = { seq: s.jobs.seq(row), createdMs: s.jobs.createdMs(row) };
    return readResults(s, workflow, [undoWithoutJob(run)?.load().resultJson ?? noBytes]);
  }
  if (record === undefined) return [];
  const child = readArchivedJob(record);
  return readResults(s, child, referencesIn(child, lackingUndos(run, call.step, call.jobId)));
}

/** Stops before a value that cannot be read, so that only the first one is ever reported as unreadable. */
function readResults(s: State, job: JobRef, references: Uint8Array[]): AttachedValue[] | ValueUnreadable {
  const values: AttachedValue[] = [];
  let bytes = 0;
  for (const reference of references.filter(({ length }) => length > 0)) {
    bytes += valueLength(reference);
    if (bytes > broughtBytesMax && values.length > 0) break;
    const content = readValue(s, job, "result", reference);
    if (content instanceof ValueUnreadable) return values.length > 0 ? values : content;
    values.push({ reference: copyBytes(reference), content: copyBytes(content) });
  }
  return values;
}

/** Applies a command that brings results. */
export function takeResults(run: Run, { jobId, step, undoKey }: Continuation): Refusal | undefined {
  const undos = step === "" ? undefined : lackingUndos(run, step, jobId);
  const first = undos === undefined ? undoWithoutJob(run) : undos.at(0);
  if (first === undefined || stepKeyOf(first.load()) !== undoKey) return undefined;
  return undos === undefined ? startWithResult(run, first) : copyResults(run, step, undos);
}

function startWithResult(run: Run, undo: Undo): Refusal | undefined {
  const { command } = run.s;
  const result = command.isLost ? noBytes : command.resolve(undo.load().resultJson);
  if (result === undefined) return staleLookup;
  undoContinuationOf(run)!.remove();
  run.journal.children--;
  enqueueUndo(run, undo, result);
  return undefined;
}

function copyResults(run: Run, holder: string, undos: Undo[]): Refusal | undefined {
  const { s, row, journal } = run;
  const results = broughtResults(s, undos);
  if (isRefusal(results)) return results;
  if (results.every((result) => result === undefined)) return staleLookup;
  for (const [i, result] of results.entries()) {
    if (result === undefined) continue;
    const resultJson = result.length === 0 ? noBytes : storeAsValue(s, row, result);
    saveUndo(run, undos[i], { ...undos[i].load(), resultJson, resultJobId: "" });
  }
  if (lackingUndos(run, holder).length === 0) resultCopyTable.find(s, journal.namespace, keyOf(run, holder))!.remove();
  return undefined;
}

/** Returns the result for each undo. It is empty if it is lost, and undefined if a later command has to bring it. */
function broughtResults(s: State, undos: Undo[]): (Uint8Array | undefined)[] | Refusal {
  if (s.command.isLost) return [noBytes];
  const job = findTargetJob(s, s.command);
  if (isRefusal(job)) return job;
  if (job.row >= 0 || job.state === 0) return undos.map(() => noBytes);
  return referencesIn(archivedJob, undos).map((reference) => s.command.resolve(reference));
}
