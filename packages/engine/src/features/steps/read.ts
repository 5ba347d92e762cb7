// Returns step records to workers and other readers. A cursor consists of an epoch and a version. Within one epoch
// records are never removed, so a reader needs only the records that have changed since its version.

import { putBytes, putRange } from "@corvo/gen/corvo/fast/runtime.js";
import { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import {
  encodeStepUpdateResult,
  StepRecordReader,
  StepRecordTag,
  StepUpdateResultTag,
} from "@corvo/gen/corvo/v1/step_fast.js";
import { type ListStepsResponse, StepRecordSchema, UnreadSignalSchema } from "@corvo/gen/corvo/v1/step_pb.js";
import { limits } from "@corvo/protocol";
import type { JobRef } from "../../core/hooks.js";
import { archivedOwnedRecords } from "../../core/owned-records.js";
import { LazyValues, readValue, type ValueRange, ValueUnreadable } from "../../core/read-values.js";
import { findSeq40 } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { decode, encodeUtf8, replaceField, textOf } from "../../core/tables/bytes.js";
import { isReference } from "../../core/tables/value-reference.js";
import type { Tenant } from "../../core/tenant.js";
import { cancellingFlag } from "../../lifecycle/cancellation.js";
import type { ParsedId } from "../../lifecycle/reads.js";
import { generationsIn } from "./carry-over.js";
import { readStep, valueLength, versionOf } from "./records.js";
import {
  carryOversOf,
  carryOverTable,
  findJournal,
  type Journal,
  type Step,
  signalsOf,
  signalTable,
  stepsOf,
  stepTable,
} from "./tables.js";

/** A response takes no further records once it has this many bytes. */
const responseBytesMax = 2 * 1024 * 1024;
/** A page has at most this many records, and a `WriteSteps` result this many more than its update has written. */
const pageStepsMax = 2000;

/** A position in the history of a job's steps. A job without steps or carry-overs has an empty epoch. */
interface Position {
  epoch: string;
  version: number;
}

function latestPosition(journal: Journal | undefined): Position {
  if (!journal?.steps && !journal?.lastCarryOver) return { epoch: "", version: 0 };
  return { epoch: `${journal.epochFence}-${journal.epochSerial}-`, version: journal.version };
}

function formatCursor({ epoch, version }: Position): string {
  return epoch === "" ? "" : epoch + version;
}

/** Returns the version in a cursor, or undefined if the cursor does not lead to `latest`. */
function parseCursor(cursor: string, latest: Position): number | undefined {
  if (cursor === "") return 0;
  const isCurrent = latest.epoch !== "" && cursor.startsWith(latest.epoch);
  const version = isCurrent ? Number(cursor.slice(latest.epoch.length).replace(cancellingMark, "")) : -1;
  return Number.isInteger(version) && version >= 0 && version <= latest.version ? version : undefined;
}

/** A worker learns from a changed cursor that its job is cancelling. `ListSteps` does not say so, and omits the mark. */
const cancellingMark = "-c";

function cursorForWorker(s: State, row: number, position: Position): string {
  const cursor = formatCursor(position);
  return cursor !== "" && s.jobs.hasFlag(row, cancellingFlag) ? cursor + cancellingMark : cursor;
}

export function currentCursor(s: State, row: number): string {
  return cursorForWorker(s, row, latestPosition(findJournal(s, row)));
}

/** Adds the records that have changed since a cursor to a `StepUpdateResult`. What does not fit is left to `ListSteps`. */
export function putChanges(s: State, row: number, cursor: string, written: number): void {
  const { out } = s;
  const journal = findJournal(s, row);
  const latest = latestPosition(journal);
  // Only the first page of `ListSteps` has the generations and the prefix of the keys, so a worker must not start without it.
  let version = cursor === "" && journal?.lastCarryOver ? undefined : parseCursor(cursor, latest);
  if (version === undefined || latest.version - version > written + pageStepsMax || out.pos >= responseBytesMax)
    return encodeStepUpdateResult(out, { cursor, version, hasMore: version !== latest.version });
  for (const step of stepsOf(s, journal, version)) {
    if (out.pos >= responseBytesMax || !putRecord(s, row, step)) break;
    version = step.version;
  }
  const hasMore = version < latest.version;
  encodeStepUpdateResult(out, { cursor: cursorForWorker(s, row, { epoch: latest.epoch, version }), version, hasMore });
}

/** Returns false if the step's result cannot be read. `ListSteps` then reports the damage. */
function putRecord(s: State, row: number, step: Step): boolean {
  const { buf, start, end, resultJsonStart, resultJsonEnd } = readStep(step);
  if (isReference(buf, resultJsonStart, resultJsonEnd)) {
    const value = readValue(s, { seq: step.jobSeq, createdMs: s.jobs.createdMs(row) }, "result", buf, resultJsonStart);
    if (value instanceof ValueUnreadable) return false;
    putBytes(s.out, StepUpdateResultTag.steps, replaceField(step.bytes, StepRecordTag.resultJson, value));
  } else putRange(s.out, StepUpdateResultTag.steps, buf, start, end);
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
  carryOvers(): Uint8Array[];
}

/** Returns a page of an unfinished job's steps, or undefined if the job is not in memory. */
export function liveSteps(s: State, tenant: Tenant, id: ParsedId, cursor: string): StepPage | undefined {
  const row = findSeq40(s, tenant, id.createdMs, id.seq40);
  if (row < 0) return undefined;
  const journal = findJournal(s, row);
  return readPage(s, cursor, {
    job: { seq: s.jobs.seq(row), createdMs: id.createdMs },
    latest: latestPosition(journal),
    stepsAfter: (version) => stepsOf(s, journal, version),
    signals: () => signalsOf(s, journal).map(({ bytes }) => bytes),
    carryOvers: () => carryOversOf(s, journal).map(({ bytes }) => bytes),
  });
}

/** Returns a page of the steps in a finished job's record. The caller must have checked that the tenant may see the job. */
export function archivedSteps(s: State, _tenant: Tenant, record: Uint8Array, cursor: string): StepPage {
  const job = new ArchivedJobReader().read(record);
  const reader = new StepRecordReader();
  const steps = archivedOwnedRecords(stepTable, job).map((bytes) => ({
    bytes,
    version: versionOf(reader.read(bytes)),
  }));
  const epoch = steps.length === 0 ? "" : `f${job.fence}-${job.endedIndex}-${job.endedMs}-`;
  return readPage(s, cursor, {
    job,
    latest: { epoch, version: steps.at(-1)?.version ?? 0 },
    stepsAfter: (version) => steps.filter((step) => step.version > version),
    signals: () => archivedOwnedRecords(signalTable, job),
    carryOvers: () => archivedOwnedRecords(carryOverTable, job),
  });
}

function readPage(s: State, cursor: string, { job, latest, stepsAfter, signals, carryOvers }: Source): StepPage {
  const values = new LazyValues(s, job);
  const from = parseCursor(cursor, latest);
  const steps: StepPage["steps"] = [];
  const unreadSignals: StepPage["unreadSignals"] = [];
  let version = from ?? 0;
  let size = 0;
  for (const step of stepsAfter(version).slice(0, pageStepsMax)) {
    if (size >= responseBytesMax) break;
    const { bytes } = step;
    steps.push(decode(StepRecordSchema, bytes));
    size += bytes.length + resolveLazily(values, steps.at(-1)!, "resultJson");
    version = step.version;
  }
  const hasMore = version < latest.version;
  for (const bytes of hasMore ? [] : signals()) {
    const signal = decode(UnreadSignalSchema, bytes);
    // Signals can be this large only if `--max-payload-size` was raised. The later ones are then listed without values.
    if (size > limits.unreadSignalsBytesMax + responseBytesMax) signal.valueJson = "";
    size += resolveLazily(values, signal, "valueJson");
    unreadSignals.push(signal);
  }
  const next = formatCursor({ epoch: latest.epoch, version });
  const restarted = from === undefined;
  const generations = generationsIn(cursor === "" || restarted ? carryOvers() : []);
  return { steps, unreadSignals, generations, cursor: next, version, hasMore, restarted, values: values.ranges };
}

/** If a field holds a reference, makes it return the value instead, and returns the value's length. */
function resolveLazily<F extends string>(values: LazyValues, message: Record<F, string>, field: F): number {
  if (!message[field].startsWith("\0")) return 0;
  const reference = encodeUtf8(message[field]);
  const lazy = { result: "" };
  values.resolve(lazy, "result", reference, textOf);
  Object.defineProperty(message, field, { get: () => lazy.result });
  return valueLength(reference);
}
