// Stores the records of steps, and keeps the journal's lists, size and version in step with them. What an outcome causes,
// such as waking the job, is in `outcomes.ts`.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import {
  encodeStepFacts,
  type StepFactsInit,
  StepFactsReader,
  StepFactsTag,
} from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { type StepFacts, StepFactsSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import {
  encodeStepRecord,
  type StepRecordInit,
  StepRecordReader,
  StepRecordTag,
} from "@corvo/gen/corvo/v1/step_fast.js";
import { StepKind, type StepRecord, StepRecordSchema, StepState } from "@corvo/gen/corvo/v1/step_pb.js";
import type { TimestampReader } from "@corvo/gen/google/protobuf/timestamp_fast.js";
import { noteIfEncoded } from "../../core/encoded-jobs.js";
import { decode, putFieldsExcept } from "../../core/tables/bytes.js";
import { interruptWorker } from "../../lifecycle/leases.js";
import { stableKeyOf } from "../../lifecycle/stable-keys.js";
import { markStartedWorkflow } from "../../lifecycle/workflow-jobs.js";
import { archivedSizeOf, countArchivedSize, listenerSize, sizeOfValues } from "./room.js";
import { changedSteps, keyOf, openSteps, type Run, type Step, stepTable, workOfRow } from "./tables.js";

/** Some fields of a stored step. In a change, a field that is undefined is removed. */
export type StepFields = StepRecordInit & StepFactsInit;

/** A decoded step, for code that does not run for every step. */
export type StoredStep = Omit<StepRecord, "$typeName"> & Omit<StepFacts, "$typeName">;

const tags: Record<string, number> = { ...StepRecordTag, ...StepFactsTag };
const w = new Writer(4096);
const record = new StepRecordReader();
const facts = new StepFactsReader();

export function findStep(run: Run | undefined, name: string): Step | undefined {
  return run && stepTable.find(run.s, run.journal.namespace, keyOf(run, name));
}

/** Reads a step's record in place. The result is valid until the next call or change. */
export function readStep(step: Step): StepRecordReader {
  return step.read(record);
}

/** Does the same for the fields that only the server knows. */
export function readStepFacts(step: Step): StepFactsReader {
  return step.read(facts);
}

export function decodeStep(bytes: Uint8Array): StoredStep {
  return { ...decode(StepFactsSchema, bytes), ...decode(StepRecordSchema, bytes) };
}

export function nameOf(step: Step): string {
  return readStep(step).name;
}

export function childIdOf(step: Step): string {
  return readStep(step).childJobId;
}

export function enqueuesChild({ kind }: { kind: number }): boolean {
  return kind === StepKind.CALL || kind === StepKind.START;
}

export function toTimestamp(ms: number): { seconds: number; nanos: number } {
  return { seconds: Math.floor(ms / 1000), nanos: (ms % 1000) * 1e6 };
}

/** Converts a `Timestamp` to Unix milliseconds, rounding up so that no timer fires early. */
export function timestampMs({ seconds, nanos }: TimestampReader): number {
  return seconds * 1000 + Math.ceil(nanos / 1e6);
}

/** Returns a step's deadline in Unix milliseconds, or 0 if it has none. */
export function deadlineOf(step: Step): number {
  return timestampMs(readStep(step).deadline);
}

/** Adds the record of a new step, which is open unless `fields` has another state. It fills in the rest of `fields`. */
export function addStep(run: Run, name: string, fields: StepFields): Step {
  fields.name = name;
  fields.createdVersion = run.journal.version + 1;
  fields.startedAt = toTimestamp(run.s.logTimeMs);
  fields.state ??= StepState.OPEN;
  putFields(w.reset(), run, fields);
  return insertStep(run, name, w.view());
}

/** Adds an encoded step. */
export function insertStep(run: Run, name: string, bytes: Uint8Array): Step {
  const { s, row, journal } = run;
  const step = stepTable.add(s, journal.namespace, keyOf(run, name), bytes);
  step.jobSeq = journal.seq;
  const added = readStep(step);
  step.kind = added.kind;
  if (s.level >= 2) noteIfEncoded(s, row, added.buf, added.fingerprintStart, added.fingerprintEnd);
  if (journal.steps++ === 0) markStartedWorkflow(s, row);
  noteChange(run, step, added);
  return step;
}

/** Replaces some fields of a step. To give it an outcome, call `finishStep` instead. */
export function changeStep(run: Run, step: Step, change: StepFields): void {
  const { s, journal } = run;
  const replaced = Object.keys(change).map((name) => tags[name]);
  putFieldsExcept(w.reset(), step.encoded, (tag) => replaced.includes(tag));
  putFields(w, run, change);
  const before = archivedSizeOf(step);
  step.bytes = w.view();
  countArchivedSize(run, -before);
  journal.lastStep = changedSteps.remove(s, journal.lastStep, step);
  noteChange(run, step, readStep(step));
}

function putFields(out: Writer, { s, journal }: Run, fields: StepFields): void {
  encodeStepRecord(out, fields);
  encodeStepFacts(out, fields);
  if (fields.state === StepState.COMPLETED || fields.state === StepState.FAILED)
    encodeStepRecord(out, { finishedVersion: journal.version + 1, finishedAt: toTimestamp(s.logTimeMs) });
}

/** Makes a step the journal's latest change, and derives its columns from its record. */
function noteChange(run: Run, step: Step, r: StepRecordReader): void {
  const { s, journal } = run;
  const isOpen = r.state === StepState.OPEN;
  let size = r.end - r.start + sizeOfValues(s, r, enqueuesChild(step) ? readStepFacts(step) : undefined);
  if (isOpen) size += (r.signalsCount + r.childrenCount) * listenerSize;
  journal.size += size - step.size;
  step.size = size;
  if (isOpen && !step.isOpen) journal.lastOpen = openSteps.append(s, journal.lastOpen, step);
  if (!isOpen && step.isOpen) journal.lastOpen = openSteps.remove(s, journal.lastOpen, step);
  step.isOpen = isOpen;
  countArchivedSize(run, archivedSizeOf(step));
  step.version = moveCursor(run);
  journal.lastStep = changedSteps.append(s, journal.lastStep, step);
  s.work.archivedBytes += workOfRow;
}

/** Gives the job a new version, and returns it. A worker that is running the job gets a notice. */
export function moveCursor({ s, row, journal, isByWorker }: Run): number {
  if (!isByWorker) interruptWorker(s, row);
  return ++journal.version;
}

/** Returns the idempotency key of a step. An agent job runs steps with the same names in each iteration. */
export function stepKey({ s, row }: Run, name: string): string {
  return `${stableKeyOf(s, row)}/${Math.max(1, s.job(row).document.iteration)}/${name}`;
}
