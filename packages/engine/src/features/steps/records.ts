// Stores step records and unread signals, and keeps the journal's lists, counts and version in step with them. What a
// change causes, such as waking the job, is in `finish.ts`.

import { putRaw, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  encodeStepRecord,
  encodeUnreadSignal,
  type StepRecordInit,
  StepRecordReader,
  StepRecordTag,
} from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import { TimestampReader } from "@corvo/gen/google/protobuf/timestamp_fast.js";
import { limits } from "@corvo/protocol";
import { fieldEnd, textOf, varintAt } from "../../core/tables/bytes.js";
import { isReference, parseReference } from "../../core/tables/value-reference.js";
import { markStartedWorkflow } from "../../lifecycle/clear.js";
import {
  endDormancy,
  keyOf,
  link,
  type Run,
  type Signal,
  type Step,
  signalTable,
  stepTable,
  unlink,
} from "./tables.js";

/** Each row that a command changes counts as this many written bytes, so that `writtenBytesMax` limits their number. */
export const workOfRow = 512;

const w = new Writer(4096);
const record = new StepRecordReader();
const timestamp = new TimestampReader();

export function findStep(run: Run | undefined, name: string): Step | undefined {
  return run && stepTable.find(run.s, run.journal.namespace, keyOf(run, name));
}

/** Reads a step's record in place. The result is valid until the next call or change. */
export function readStep(step: Step): StepRecordReader {
  return step.read(record);
}

export function nameOf(r: StepRecordReader): string {
  return textOf(r.buf, r.nameStart, r.nameEnd);
}

/** Reports whether a rollback would undo a step. One that has only `undoVersion` became final when its job completed. */
export function hasUndo(r: StepRecordReader): boolean {
  return r.undoKeyEnd > r.undoKeyStart;
}

/** Returns the version of a finished step's latest change. */
export function versionOf(r: StepRecordReader): number {
  return Math.max(r.handledVersion, r.finishedVersion, r.undoVersion, r.childCheckedVersion);
}

export function toTimestamp(ms: number): { seconds: number; nanos: number } {
  return { seconds: Math.floor(ms / 1000), nanos: (ms % 1000) * 1e6 };
}

/** Converts an encoded `Timestamp` to Unix milliseconds, rounding up so that no timer fires early. */
export function timestampMs(buf: Uint8Array, start: number, end: number): number {
  const { seconds, nanos } = timestamp.read(buf, start, end);
  return seconds * 1000 + Math.ceil(nanos / 1e6);
}

/** Returns what a result or signal counts towards its size limit. The cap lets the limit grow with `--max-payload-size`. */
export function countedSize(textBytes: number): number {
  return Math.min(textBytes, limits.payloadBytesMax);
}

/** Returns the length of the value that a stored field refers to, or 0 if the field has its text inline. */
export function valueLength(buf: Uint8Array, start = 0, end = buf.length): number {
  return isReference(buf, start, end) ? parseReference(buf, start).length : 0;
}

export function hasRoom(run: Run | undefined, bytes: number): boolean {
  return (run?.journal.size ?? 0) + bytes <= limits.stepsBytesMax;
}

/** Adds the record of a new step, which is open unless `fields` has another state. It fills in the rest of `fields`. */
export function addStep(run: Run, name: string, fields: StepRecordInit): Step {
  const { s, row, journal } = run;
  fields.name = name;
  fields.afterVersion = Math.min(fields.afterVersion ?? 0, journal.version);
  fields.createdVersion = ++journal.version;
  fields.attempt = s.jobs.attempt(row);
  fields.startedAt ??= toTimestamp(s.logTimeMs);
  fields.state ??= StepState.OPEN;
  stampFinish(run, fields);
  encodeStepRecord(w.reset(), fields);
  return insertStep(run, name, w.view());
}

/** Adds an encoded record at the journal's current version. */
export function insertStep(run: Run, name: string, bytes: Uint8Array): Step {
  const { s, row, journal } = run;
  const step = stepTable.add(s, journal.namespace, keyOf(run, name), bytes);
  step.jobSeq = s.jobs.seq(row);
  if (journal.steps++ === 0) markStartedWorkflow(s, row);
  append(run, step);
  if (step.kind === StepKind.ROLLBACK) journal.hasRollback = true;
  return step;
}

/** Replaces some fields of a step's record. To finish a step, call `finishStep` instead. */
export function changeStep(run: Run, step: Step, change: StepRecordInit): void {
  const { s, journal } = run;
  journal.version++;
  const keepsOutcome = journal.hasRollback && step.isOpen && change.state && readStep(step).finishedVersion > 0;
  const fields = keepsOutcome ? withEarlierOutcome(run, step, change) : change;
  if (!keepsOutcome) stampFinish(run, fields);
  const replaced = Object.keys(fields).map((name): number => StepRecordTag[name as keyof StepRecordInit]);
  const { buf, start, end } = readStep(step);
  w.reset();
  for (let at = start, next = 0; at < end; at = next) {
    next = fieldEnd(buf, at, end);
    if (!replaced.includes(varintAt(buf, at))) putRaw(w, buf, at, next);
  }
  encodeStepRecord(w, fields);
  step.bytes = w.view();
  journal.lastStep = unlink(s, stepTable, journal.lastStep, step);
  append(run, step);
}

/** Closes a call that `reopenCall` has left with its outcome. Only the news about its child's undos is recorded. */
function withEarlierOutcome({ journal }: Run, call: Step, change: StepRecordInit): StepRecordInit {
  const { error, errorReason } = call.load();
  const state = errorReason === "JOB_CANCELLED" ? StepState.CANCELLED : StepState.FAILED;
  return { ...change, state, error, errorReason, childCheckedVersion: journal.version };
}

/** The fields that take a finished step's outcome away. */
export const withoutOutcome: StepRecordInit = {
  state: StepState.OPEN,
  error: "",
  errorReason: "",
  finishedVersion: 0,
  handledVersion: 0,
  receivedVersion: 0,
  finishedAt: undefined,
};

function stampFinish({ s, journal }: Run, fields: StepRecordInit): void {
  if ((fields.state ?? StepState.OPEN) === StepState.OPEN) return;
  fields.finishedVersion = journal.version;
  fields.finishedAt = toTimestamp(s.logTimeMs);
}

/** Each signal or step that an open wait listens for counts this much towards `limits.stepsBytesMax`. */
export const listenerSize = 200;

/** Makes a step the journal's latest change, and derives its columns from its record. */
function append(run: Run, step: Step): void {
  const { s, journal } = run;
  const r = readStep(step);
  step.kind = r.kind;
  if (hasUndo(r)) journal.hadUndo = true;
  step.isOpen = r.state === StepState.OPEN;
  if (!step.isOpen) endDormancy(run, step);
  step.version = journal.version;
  const listeners = step.isOpen ? r.signalsCount + r.stepsCount : 0;
  const inValue = countedSize(valueLength(r.buf, r.resultJsonStart, r.resultJsonEnd));
  const size = r.end - r.start + inValue + listeners * listenerSize;
  journal.size += size - step.size;
  step.size = size;
  journal.lastStep = link(s, stepTable, journal.lastStep, step);
  s.work.archivedBytes += workOfRow;
}

/** Adds a signal behind all other unread signals. `stored` is its text or a reference to it. */
export function addSignal(run: Run, name: string, stored: Uint8Array, sentMs: number): void {
  const { s, journal } = run;
  encodeUnreadSignal(w.reset(), { name, valueJson: stored, sentAt: toTimestamp(sentMs) });
  const signal = signalTable.add(s, journal.namespace, keyOf(run, name), w.view());
  signal.size = w.pos + countedSize(valueLength(stored));
  journal.signals++;
  journal.lastSignal = link(s, signalTable, journal.lastSignal, signal);
  s.work.archivedBytes += workOfRow;
}

/** Removes an unread signal. The caller takes over its value. */
export function removeSignal({ s, journal }: Run, signal: Signal): void {
  journal.lastSignal = unlink(s, signalTable, journal.lastSignal, signal);
  journal.signals--;
  signal.remove();
}
