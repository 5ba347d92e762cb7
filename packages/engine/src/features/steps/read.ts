// Returns step records to workers and other readers. A cursor consists of an epoch and a version. Within one epoch
// records are never removed, so a reader needs only the records that have changed since its version.

import { create } from "@bufbuild/protobuf";
import { beginMessage, endMessage, putBytes, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { type StoredUndo, StoredUndoSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { encodeStepUpdateResult, StepRecordTag, StepUpdateResultTag } from "@corvo/gen/corvo/v1/step_fast.js";
import {
  type ListStepsResponse,
  StepRecordSchema,
  StepUndoSchema,
  type UnreadSignal,
  UnreadSignalSchema,
} from "@corvo/gen/corvo/v1/step_pb.js";
import type { JobRef } from "../../core/hooks.js";
import { readArchivedJob } from "../../core/job-view.js";
import { LazyValues, readValue, type ValueRange, ValueUnreadable } from "../../core/read-values.js";
import { findSeq40 } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { decode, encodeUtf8, putFieldsExcept, textOf } from "../../core/tables/bytes.js";
import { isReference, valueLength } from "../../core/tables/value-reference.js";
import type { Tenant } from "../../core/tenant.js";
import type { ParsedId } from "../../lifecycle/reads.js";
import { readStep } from "./records.js";
import {
  findJournal,
  findRun,
  type Journal,
  listRows,
  type Run,
  type Step,
  signalsOf,
  signalTable,
  stepsOf,
  stepTable,
  undosOf,
  undoTable,
} from "./tables.js";
import { describeUndo } from "./undos.js";

/** A response takes no further records once it has this many bytes. */
const responseBytesMax = 2 * 1024 * 1024;
/**
 * Nor does it take a value with which it would exceed this size, unless that is the first one of a page. The rest of the
 * 4 MiB that gRPC libraries receive by default is for the other fields.
 */
const withValueBytesMax = 4 * 1024 * 1024 - 128 * 1024;
/** A page has at most this many records, and a `WriteSteps` result this many more than its update has written. */
const pageStepsMax = 2000;
/** About what one undo adds to a response. */
const undoBytes = 100;

/** A position in the history of a job's steps. A job without steps has an empty epoch. */
interface Position {
  epoch: string;
  version: number;
}

function latestPosition(journal: Journal | undefined): Position {
  if (!journal?.steps) return { epoch: "", version: 0 };
  return { epoch: `${journal.epochFence}-${journal.epochSerial}-`, version: journal.version };
}

function formatCursor({ epoch, version }: Position): string {
  return epoch === "" ? "" : epoch + version;
}

/** Returns the version in a cursor, or undefined if the cursor does not lead to `latest`. */
function parseCursor(cursor: string, latest: Position): number | undefined {
  if (cursor === "") return 0;
  const isCurrent = latest.epoch !== "" && cursor.startsWith(latest.epoch);
  const version = isCurrent ? Number(cursor.slice(latest.epoch.length)) : -1;
  return Number.isInteger(version) && version >= 0 && version <= latest.version ? version : undefined;
}

export function currentCursor(s: State, row: number): string {
  return formatCursor(latestPosition(findJournal(s, row)));
}

/** Adds the records that have changed since a cursor to a `StepUpdateResult`. What does not fit is left to `ListSteps`. */
export function putChanges(s: State, row: number, cursor: string, written: number): void {
  const { out } = s;
  const run = findRun(s, row);
  const latest = latestPosition(run?.journal);
  let version = parseCursor(cursor, latest);
  if (version === undefined || latest.version - version > written + pageStepsMax || out.pos >= responseBytesMax)
    return encodeStepUpdateResult(out, { cursor, hasMore: version !== latest.version });
  let hasMore = false;
  for (const step of run ? listRows(s, stepTable, run.journal.lastStep, (one) => one.version > version!) : []) {
    hasMore = out.pos >= responseBytesMax || !putRecord(run!, step);
    if (hasMore) break;
    version = step.version;
  }
  encodeStepUpdateResult(out, { cursor: formatCursor(hasMore ? { ...latest, version } : latest), hasMore });
}

/** Reports whether a field of a stored step belongs to `StepFacts`, which callers do not get. */
function isPrivate(tag: number): boolean {
  return tag >>> 3 >= 100;
}

/** Returns false if the step's result does not fit or cannot be read. `ListSteps` then returns it or reports the damage. */
function putRecord({ s, row }: Run, step: Step): boolean {
  const { encoded, resultJsonBytes: result } = readStep(step);
  if (s.out.pos + valueLength(result) > withValueBytesMax) return false;
  const job = { seq: step.jobSeq, createdMs: s.jobs.createdMs(row) };
  const value = isReference(result) && readValue(s, job, "result", result);
  if (value instanceof ValueUnreadable) return false;
  const at = beginMessage(s.out, StepUpdateResultTag.steps, encoded.length);
  putFieldsExcept(s.out, encoded, (tag) => isPrivate(tag) || (value !== false && tag === StepRecordTag.resultJson));
  if (value !== false) putBytes(s.out, StepRecordTag.resultJson, value);
  endMessage(s.out, at);
  return true;
}

/** A response to `ListSteps`. Large results and signals are read from `values` when you first use them. */
export type StepPage = Omit<ListStepsResponse, "$typeName" | "logIndex"> & { values: readonly ValueRange[] };

/** The stored steps and signals of an unfinished or a finished job. */
interface Source {
  job: JobRef;
  latest: Position;
  stepsAfter(version: number): { version: number; bytes: Uint8Array }[];
  signals(): Uint8Array[];
  undos(): StoredUndo[];
}

/** Returns a page of an unfinished job's steps, or undefined if the job is not in memory. */
export function liveSteps(s: State, tenant: Tenant, id: ParsedId, cursor: string): StepPage | undefined {
  const row = findSeq40(s, tenant, id.createdMs, id.seq40);
  if (row < 0) return undefined;
  const run = findRun(s, row);
  return readPage(s, cursor, {
    job: { seq: s.jobs.seq(row), createdMs: id.createdMs },
    latest: latestPosition(run?.journal),
    stepsAfter: (version) => (run ? stepsOf(run, version) : []),
    signals: () => (run ? signalsOf(run).map(({ bytes }) => bytes) : []),
    undos: () => (run ? undosOf(run).map((undo) => undo.load()) : []),
  });
}

/** Returns a page of the steps in a finished job's record. The caller must have checked that the tenant may see the job. */
export function archivedSteps(s: State, _tenant: Tenant, record: Uint8Array, cursor: string): StepPage {
  const job = readArchivedJob(record);
  const steps = job.recordsIn(stepTable).map((bytes, i) => ({ bytes, version: i + 1 }));
  const epoch = steps.length === 0 ? "" : `f${job.fence}-${job.endedIndex}-${job.endedMs}-`;
  return readPage(s, cursor, {
    job,
    latest: { epoch, version: steps.length },
    stepsAfter: (version) => steps.filter((step) => step.version > version),
    signals: () => job.recordsIn(signalTable),
    undos: () => job.recordsIn(undoTable).map((bytes) => decode(StoredUndoSchema, bytes)),
  });
}

function readPage(s: State, cursor: string, { job, latest, stepsAfter, signals, undos }: Source): StepPage {
  const values = new LazyValues(s, job);
  const from = parseCursor(cursor, latest);
  const steps: StepPage["steps"] = [];
  let version = from ?? 0;
  let size = 0;
  const changed = stepsAfter(version);
  const undosByStep = new Map<string, StoredUndo[]>();
  for (const undo of changed.length > 0 ? undos() : []) {
    if (!undosByStep.has(undo.holder)) undosByStep.set(undo.holder, []);
    undosByStep.get(undo.holder)!.push(undo);
  }
  for (const step of changed.slice(0, pageStepsMax)) {
    if (size >= responseBytesMax) break;
    const { bytes } = step;
    const w = new Writer(bytes.length);
    putFieldsExcept(w, bytes, isPrivate);
    const record = decode(StepRecordSchema, w.view());
    record.undos = (undosByStep.get(record.name) ?? []).map((undo) => create(StepUndoSchema, describeUndo(undo)));
    const added = bytes.length + lengthOfValue(record.resultJson) + record.undos.length * undoBytes;
    if (steps.length > 0 && size + added > withValueBytesMax) break;
    resolveLazily(values, record, "resultJson");
    steps.push(record);
    size += added;
    version = step.version;
  }
  const unread = steps.length < changed.length ? [] : signals().map(decodeSignal);
  const unreadBytes = unread.reduce((sum, { recordBytes, valueBytes }) => sum + recordBytes + valueBytes, 0);
  // Clients take the signals from the last page, so they get a page of their own if they do not fit behind the steps.
  const hasMore =
    steps.length < changed.length || (steps.length > 0 && unread.length > 0 && size + unreadBytes > withValueBytesMax);
  const unreadSignals = hasMore ? [] : withValuesThatFit(unread, values);
  const next = formatCursor(hasMore ? { ...latest, version } : latest);
  return { steps, unreadSignals, cursor: next, hasMore, restarted: from === undefined, values: values.ranges };
}

function decodeSignal(bytes: Uint8Array) {
  const signal = decode(UnreadSignalSchema, bytes);
  return { signal, recordBytes: bytes.length, valueBytes: lengthOfValue(signal.valueJson) };
}

/** Returns all signals, of which the first always has its value. */
function withValuesThatFit(unread: ReturnType<typeof decodeSignal>[], values: LazyValues): UnreadSignal[] {
  let size = unread.reduce((sum, { recordBytes }) => sum + recordBytes, 0);
  return unread.map(({ signal, valueBytes }, i) => {
    if (i > 0 && valueBytes > 0 && size + valueBytes > withValueBytesMax)
      return { ...signal, valueJson: "", valueOmitted: true };
    size += valueBytes;
    resolveLazily(values, signal, "valueJson");
    return signal;
  });
}

/** Returns the length of the value that a decoded field refers to, or 0 if the field has its text inline. */
function lengthOfValue(stored: string): number {
  return stored.startsWith("\0") ? valueLength(encodeUtf8(stored)) : 0;
}

/** If a field holds a reference, makes it return the value instead. */
function resolveLazily<F extends string>(values: LazyValues, message: Record<F, string>, field: F): void {
  if (!message[field].startsWith("\0")) return;
  const lazy = { result: "" };
  values.resolve(lazy, "result", encodeUtf8(message[field]), textOf);
  Object.defineProperty(message, field, { get: () => lazy.result });
}
