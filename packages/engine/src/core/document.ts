// A job's document (`JobDocument`) holds what the job accumulates while it runs: checkpoint, progress, result, failures,
// and a few small values called facts. Most jobs never get one. An edit rewrites the document without decoding its
// large fields. While the job is unfinished, its large checkpoint, result and backtraces are values (see `values.ts`).

import {
  beginMessage,
  endMessage,
  putBytes,
  putRange,
  putRaw,
  putUint32,
  putUint64,
  Writer,
} from "@corvo/gen/corvo/fast/runtime.js";
import {
  encodeJobDocument,
  JobDocumentReader,
  JobDocumentTag,
  JobFailureReader,
  JobFailureTag,
} from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { commandFlags, limits, type Refusal, refuse } from "@corvo/protocol";
import type { Acknowledgement } from "./hooks.js";
import { checkpointOf } from "./job-view.js";
import { failureBytesKeptMax, valueBytesMin } from "./limits.js";
import { countJobMemory, hasRoomForData, smallTextBytes, textRefusal } from "./memory.js";
import type { State } from "./state.js";
import { TextKind } from "./tables/arena.js";
import { cutText, noBytes, replaceField } from "./tables/bytes.js";
import { isReference, parseReference } from "./tables/value-reference.js";
import type { Worker } from "./tables/workers.js";
import { inlineBytes, needsValue, referencesOfTexts, releaseUnused, resemblesReference, storeValue } from "./values.js";

/** The small fields of `JobDocument`, which documents them. */
export type JobFacts = ReturnType<typeof factsIn>;

/** Reads the facts of a document. To store changes, assign the result to `DocumentEdit.facts`. */
export function factsIn(d: JobDocumentReader) {
  const copy = (bytes: Uint8Array): Uint8Array => (bytes.length === 0 ? noBytes : bytes.slice());
  return {
    iteration: d.iteration,
    agentCostNanos: d.agentCostNanos,
    costNanos: d.costNanos,
    attemptsBefore: d.attemptsBefore,
    iterationsKept: d.iterationsKept,
    iterationsTotal: d.iterationsTotal,
    iterationBytes: d.iterationBytes,
    revisionNote: copy(d.revisionNoteBytes),
    revisions: d.revisions,
    leaseLost: d.leaseLost,
    releases: d.releases,
    releaseReason: copy(d.releaseReasonBytes),
    cancelCause: d.cancelCause,
    resultError: copy(d.resultErrorBytes),
    holds: copy(d.holdsBytes),
    holdsTotal: d.holdsTotal,
    holdsIndex: d.holdsIndex,
    approvedStep: copy(d.approvedStepBytes),
    approvedNanos: d.approvedNanos,
    lineage: copy(d.lineageBytes),
    exceededLimits: copy(d.exceededLimitsBytes),
    parentStep: copy(d.parentStepBytes),
    detached: d.detached,
    totals: copy(d.totalsBytes),
    ending: d.ending,
    undoCount: d.undoCount,
    undoneCount: d.undoneCount,
    pointOfNoReturn: copy(d.pointOfNoReturnBytes),
    undoing: copy(d.undoingBytes),
    undoingResultJson: copy(d.undoingResultJsonBytes),
    retriedAs: copy(d.retriedAsBytes),
    jobsCommitted: d.jobsCommitted,
  };
}

/** Works like `s.job(row).document` with a shared reader, so the result is valid only until the next call. */
export function readDocument({ jobs, arena }: State, row: number): JobDocumentReader {
  const address = jobs.document(row);
  if (address === 0) return reader.read(noBytes);
  const start = arena.start(address);
  return reader.read(arena.memory(address), start, start + arena.length(address));
}

export function readFacts(s: State, row: number): JobFacts {
  return factsIn(readDocument(s, row));
}

export function updateFacts(s: State, row: number, changes: Partial<JobFacts>): void {
  const change = new DocumentEdit();
  change.facts = { ...readFacts(s, row), ...changes };
  s.jobs.touch(row);
  changeDocument(s, row, change);
}

/** Returns a copy of the job's latest checkpoint as it is stored. It may be empty, or a reference. */
export function storedCheckpoint(s: State, row: number): Uint8Array {
  return checkpointOf(s.job(row)).slice();
}

const emptyObject = new Uint8Array([0x7b, 0x7d]);
const reader = new JobDocumentReader();
const failure = new JobFailureReader();
const scratch = new Writer(4096);

/** The byte ranges of what a request reports only about a finished job: its artifacts, and codeQ's error and result. */
export interface FinalReport {
  artifactsCount: number;
  artifactsStart: ArrayLike<number>;
  artifactsEnd: ArrayLike<number>;
  codeqErrorStart?: number;
  codeqErrorEnd?: number;
  codeqResultJsonStart?: number;
  codeqResultJsonEnd?: number;
}

/** The byte ranges of an ack, with which the lifecycle stores it without copying. */
export interface AckRanges extends Acknowledgement, Partial<FinalReport> {
  buf: Uint8Array;
  resultJsonStart: number;
  resultJsonEnd: number;
  resultErrorStart: number;
  resultErrorEnd: number;
  checkpointJsonStart: number;
  checkpointJsonEnd: number;
  agentStatusStart: number;
  agentStatusEnd: number;
  stepStatusStart?: number;
  stepStatusEnd?: number;
}

/**
 * The changes that a command makes to a job's document. The ranges refer to `source`, and a range whose end is 0 leaves
 * the stored value unchanged. The shared instance `edit` is reused, so call `clear()` before you fill it in.
 */
export class DocumentEdit {
  source: Uint8Array = noBytes;
  checkpointStart = 0;
  checkpointEnd = 0;
  progressStart = 0;
  progressEnd = 0;
  resultStart = 0;
  resultEnd = 0;
  /** What `storeValue` has returned for the new checkpoint and result, if a feature has stored them already. */
  storedCheckpoint: Uint8Array | undefined;
  storedResult: Uint8Array | undefined;
  /** Whether to remove the handler's checkpoint, after which that of the job's request applies again. */
  dropsCheckpoint = false;
  /** Whether to set the result to `{}`. */
  resultObject = false;
  /** Set this only for a job that is finishing. If the job runs again, its next edit drops the report. */
  report: FinalReport | undefined;
  /** New facts for the job. If they are undefined, the stored facts are kept. */
  facts: JobFacts | undefined;
  /** The ack that causes this edit, if any. It is not stored, but passed on to the hook `jobEnded`. */
  ack: AckRanges | undefined;
  /** The `FailureReason` of a job that is dying, or 0. It is not stored either. */
  reason = 0;
  /** Whether to record a failure, which the following fields describe. */
  failure = false;
  /** Whether to remove the newest failure, because it described a condition that is over. */
  dropsFailure = false;
  /** The number of failures to keep, including the new one. */
  failuresKeptMax: number = limits.failuresKeptMax;
  kind = FailureKind.HANDLER;
  attempt = 0;
  errorStart = 0;
  errorEnd = 0;
  backtraceStart = 0;
  backtraceEnd = 0;
  errorType: Uint8Array | undefined;
  /** The step whose failure has ended the handler. Engine level 1 has none. */
  step: Uint8Array | undefined;
  /** An error message that the server wrote. It takes precedence over `errorStart` and `errorEnd`. */
  error: Uint8Array | undefined;
  atMs = 0;
  /** The worker that ran the failed attempt, if there was one. */
  worker: Worker | undefined;
  startedMs = 0;

  clear(source: Uint8Array): this {
    this.source = source;
    this.checkpointEnd = this.progressEnd = this.resultEnd = 0;
    this.dropsCheckpoint = this.dropsFailure = this.resultObject = this.failure = false;
    this.errorStart = this.errorEnd = this.backtraceStart = this.backtraceEnd = 0;
    this.error = this.errorType = this.step = this.worker = undefined;
    this.startedMs = this.reason = 0;
    this.kind = FailureKind.HANDLER;
    this.failuresKeptMax = limits.failuresKeptMax;
    this.storedCheckpoint = this.storedResult = undefined;
    this.facts = this.report = this.ack = undefined;
    return this;
  }

  /** The checkpoint that this edit stores, if any. */
  get newCheckpoint(): Uint8Array | undefined {
    return this.checkpointEnd === 0 ? undefined : this.source.subarray(this.checkpointStart, this.checkpointEnd);
  }

  /** The result that this edit stores, if the request has one. */
  get newResult(): Uint8Array | undefined {
    return this.resultEnd === 0 ? undefined : this.source.subarray(this.resultStart, this.resultEnd);
  }

  /** The error of the failure, whether the server or a worker wrote it. */
  get errorBytes(): Uint8Array {
    return this.error ?? this.source.subarray(this.errorStart, this.errorEnd);
  }

  dropResult(): void {
    this.resultEnd = 0;
    this.resultObject = false;
  }

  /** Whether this edit changes anything. */
  get any(): boolean {
    const texts = this.checkpointEnd !== 0 || this.progressEnd !== 0 || this.resultEnd !== 0 || this.resultObject;
    const drops = this.dropsCheckpoint || this.dropsFailure;
    return texts || drops || this.failure || this.facts !== undefined || this.report !== undefined;
  }
}

export const edit = new DocumentEdit();

/**
 * Says where a document goes. A finished job's record is on disk anyway, so its new texts stay inline however large they
 * are.
 */
type Destination = "memory" | "archive";

/** Writes a job's document with the changes applied. An empty document produces no bytes. */
export function writeDocument(
  w: Writer,
  s: State,
  row: number,
  change: DocumentEdit | undefined,
  to: Destination,
): void {
  const address = s.jobs.document(row);
  if (address === 0) {
    if (change?.any) writeNew(w, s, row, change, to);
    return;
  }
  const memory = s.arena.memory(address);
  const start = s.arena.start(address);
  const end = start + s.arena.length(address);
  if (change?.any) writeEdited(w, s, row, reader.read(memory, start, end), change, to);
  else putRaw(w, memory, start, end);
}

function writeNew(w: Writer, s: State, row: number, change: DocumentEdit, to: Destination): void {
  const { source } = change;
  if (change.checkpointEnd !== 0) writeCheckpoint(w, s, row, change, to);
  if (change.progressEnd !== 0)
    putRange(w, JobDocumentTag.progressJson, source, change.progressStart, change.progressEnd);
  writeResult(w, s, row, change, to);
  if (change.failure) {
    writeFailure(w, s, row, change, to);
    putUint32(w, JobDocumentTag.failuresTotal, 1);
  }
  if (change.report !== undefined) writeReport(w, source, change.report);
  if (change.facts !== undefined) encodeJobDocument(w, change.facts);
}

/** Writes the document `d` with the changes applied. `d` can also be from the archive, with large texts inline. */
export function writeEdited(
  w: Writer,
  s: State,
  row: number,
  d: JobDocumentReader,
  change: DocumentEdit,
  to: Destination,
): void {
  const old = d.buf;
  const { source } = change;
  if (change.checkpointEnd !== 0) writeCheckpoint(w, s, row, change, to);
  else if (d.checkpointJsonEnd !== 0 && !change.dropsCheckpoint)
    putOldText(w, JobDocumentTag.checkpointJson, s, row, old, d.checkpointJsonStart, d.checkpointJsonEnd, to);
  if (change.progressEnd !== 0)
    putRange(w, JobDocumentTag.progressJson, source, change.progressStart, change.progressEnd);
  else if (d.progressJsonEnd !== 0)
    putRange(w, JobDocumentTag.progressJson, old, d.progressJsonStart, d.progressJsonEnd);
  if (change.resultEnd !== 0 || change.resultObject) writeResult(w, s, row, change, to);
  else if (d.resultJsonEnd !== 0 && !change.facts?.resultError.length)
    putOldText(w, JobDocumentTag.resultJson, s, row, old, d.resultJsonStart, d.resultJsonEnd, to);
  for (let i = firstKept(d, change); i < d.failuresCount - Number(change.dropsFailure); i++)
    putOldFailure(w, s, row, old, d.failuresStart[i], d.failuresEnd[i], to);
  if (change.failure) writeFailure(w, s, row, change, to);
  const total = d.failuresTotal + Number(change.failure) - Number(change.dropsFailure);
  if (total > 0) putUint32(w, JobDocumentTag.failuresTotal, total);
  if (change.report !== undefined) writeReport(w, source, change.report);
  encodeJobDocument(w, change.facts ?? factsIn(d));
}

/** Writes a field with a text from a request, or with a reference to it. */
function putNewText(
  w: Writer,
  tag: number,
  s: State,
  row: number,
  buf: Uint8Array,
  start: number,
  end: number,
  to: Destination,
): void {
  const isValue = to === "memory" ? needsValue(buf, start, end) : resemblesReference(buf, start, end);
  if (isValue) putBytes(w, tag, storeValue(s, row, buf, start, end));
  else putRange(w, tag, buf, start, end);
}

/** Copies a stored field, which may hold a reference. A large text of a job that returns to memory becomes a value. */
function putOldText(
  w: Writer,
  tag: number,
  s: State,
  row: number,
  buf: Uint8Array,
  start: number,
  end: number,
  to: Destination,
): void {
  if (end - start < valueBytesMin) putRange(w, tag, buf, start, end);
  else putNewText(w, tag, s, row, buf, start, end, to);
}

function putOldFailure(
  w: Writer,
  s: State,
  row: number,
  buf: Uint8Array,
  start: number,
  end: number,
  to: Destination,
): void {
  const f = to === "memory" && end - start >= valueBytesMin ? failure.read(buf, start, end) : undefined;
  if (f === undefined || f.backtraceEnd - f.backtraceStart < valueBytesMin)
    return putRange(w, JobDocumentTag.failures, buf, start, end);
  const reference = storeValue(s, row, buf, f.backtraceStart, f.backtraceEnd);
  putBytes(w, JobDocumentTag.failures, replaceField(buf.subarray(start, end), JobFailureTag.backtrace, reference));
}

function writeCheckpoint(w: Writer, s: State, row: number, change: DocumentEdit, to: Destination): void {
  if (change.storedCheckpoint !== undefined) putBytes(w, JobDocumentTag.checkpointJson, change.storedCheckpoint);
  else
    putNewText(
      w,
      JobDocumentTag.checkpointJson,
      s,
      row,
      change.source,
      change.checkpointStart,
      change.checkpointEnd,
      to,
    );
}

function writeResult(w: Writer, s: State, row: number, change: DocumentEdit, to: Destination): void {
  if (change.storedResult !== undefined) putBytes(w, JobDocumentTag.resultJson, change.storedResult);
  else if (change.resultEnd !== 0)
    putNewText(w, JobDocumentTag.resultJson, s, row, change.source, change.resultStart, change.resultEnd, to);
  else if (change.resultObject) putBytes(w, JobDocumentTag.resultJson, emptyObject);
}

function writeReport(w: Writer, source: Uint8Array, r: FinalReport): void {
  for (let i = 0; i < r.artifactsCount; i++)
    putRange(w, JobDocumentTag.artifacts, source, r.artifactsStart[i], r.artifactsEnd[i]);
  if (r.codeqErrorEnd) putRange(w, JobDocumentTag.codeqError, source, r.codeqErrorStart!, r.codeqErrorEnd);
  if (r.codeqResultJsonEnd)
    putRange(w, JobDocumentTag.codeqResultJson, source, r.codeqResultJsonStart!, r.codeqResultJsonEnd);
}

function writeFailure(w: Writer, s: State, row: number, change: DocumentEdit, to: Destination): void {
  const at = beginMessage(w, JobDocumentTag.failures, 64);
  putUint32(w, JobFailureTag.attempt, change.attempt);
  if (change.error !== undefined) putBytes(w, JobFailureTag.error, change.error);
  else putRange(w, JobFailureTag.error, change.source, change.errorStart, change.errorEnd);
  if (change.backtraceEnd !== 0)
    putNewText(w, JobFailureTag.backtrace, s, row, change.source, change.backtraceStart, change.backtraceEnd, to);
  if (change.errorType?.length) putBytes(w, JobFailureTag.errorType, change.errorType);
  if (change.step?.length) putBytes(w, JobFailureTag.step, change.step);
  putUint64(w, JobFailureTag.atMs, change.atMs);
  putUint32(w, JobFailureTag.kind, change.kind);
  const { worker, startedMs } = change;
  if (worker !== undefined && worker.idBytes > 0) putRange(w, JobFailureTag.workerId, worker.name, 0, worker.idBytes);
  if (startedMs !== 0) putUint64(w, JobFailureTag.startedAtMs, startedMs);
  if (worker !== undefined && worker.version.length > 0) putBytes(w, JobFailureTag.workerVersion, worker.version);
  endMessage(w, at);
}

/** Returns the index of the oldest failure that fits within `failuresKeptMax` and `failureBytesKeptMax`. */
function firstKept(d: JobDocumentReader, change: DocumentEdit): number {
  if (!change.failure) return 0;
  let first = Math.max(0, d.failuresCount + 1 - change.failuresKeptMax);
  let bytes = change.errorEnd - change.errorStart + change.backtraceEnd - change.backtraceStart;
  for (let i = first; i < d.failuresCount; i++) bytes += failureBytes(d, i);
  for (; first < d.failuresCount && bytes > failureBytesKeptMax; first++) bytes -= failureBytes(d, first);
  return first;
}

/** Returns the size of a stored failure, including a backtrace that is a value. */
function failureBytes(d: JobDocumentReader, i: number): number {
  const { buf, start, end, backtraceStart, backtraceEnd } = failure.read(d.buf, d.failuresStart[i], d.failuresEnd[i]);
  return (
    end - start + (isReference(buf, backtraceStart, backtraceEnd) ? parseReference(buf, backtraceStart).length : 0)
  );
}

/** Applies changes to the document of an unfinished job. The caller must have called `touch` on the row. */
export function changeDocument(s: State, row: number, change: DocumentEdit): void {
  if (!change.any) return;
  const before = s.jobs.document(row) === 0 ? undefined : referencesOfTexts(s, row);
  scratch.reset();
  writeDocument(scratch, s, row, change, "memory");
  replaceDocument(s, row, scratch);
  if (before !== undefined) releaseUnused(s, row, before);
}

/** Replaces the document of an unfinished job, or removes the document if `w` is empty. */
function replaceDocument(s: State, row: number, w: Writer): void {
  const { arena, jobs } = s;
  countJobMemory(s, row, -1);
  const old = jobs.document(row);
  if (old !== 0) arena.free(old);
  jobs.setDocument(row, w.pos === 0 ? 0 : arena.put(TextKind.document, row, w.buf, 0, w.pos));
  countJobMemory(s, row, 1);
}

/** When memory is low, truncates a new failure and drops the job's earlier failures. */
export function shortenFailure(s: State, row: number, change: DocumentEdit): void {
  if (hasRoomForData(s, s.queues.of(s.jobs.queue(row)).namespace)) return;
  const { source } = change;
  change.errorEnd = cutText(source, change.errorStart, change.errorEnd, smallTextBytes);
  change.backtraceEnd = cutText(source, change.backtraceStart, change.backtraceEnd, smallTextBytes);
  change.failuresKeptMax = 1;
}

/** Reports whether the leader found the namespace of the current command far above its share of the disk. */
export function isLowOnDisk(s: State): boolean {
  return (s.command.flags & commandFlags.lowDisk) !== 0;
}

/** Returns why there is no room for a new checkpoint, progress or result of this many bytes. */
export function growthRefusal(
  s: State,
  row: number,
  field: "checkpoint" | "progress" | "result",
  bytes: number,
): Refusal | undefined {
  if (s.freeBytes === Infinity && !isLowOnDisk(s)) return undefined;
  const d = readDocument(s, row);
  const [start, end] = [d[`${field}JsonStart`], d[`${field}JsonEnd`]];
  const inMemory = field === "progress" ? bytes : inlineBytes(bytes);
  const onDiskBefore = isReference(d.buf, start, end) ? parseReference(d.buf, start).length : 0;
  if (inMemory < bytes && bytes > onDiskBefore && isLowOnDisk(s)) return diskShareRefusal(s, row, `${field}_json`);
  return textRefusal(s, row, `${field}_json`, inMemory, end - start);
}

/** Returns an error if a new text of this size would be stored on a disk on which its namespace has no room. */
export function newValueRefusal(s: State, row: number, field: string, bytes: number): Refusal | undefined {
  return bytes >= valueBytesMin && isLowOnDisk(s) ? diskShareRefusal(s, row, field) : undefined;
}

function diskShareRefusal(s: State, row: number, field: string): Refusal {
  const name = s.namespaceNames[s.queueOfJob(row).namespace];
  const message = `Namespace ${name} has used up its share of the disk, so ${field} cannot grow. Send a smaller value, delete some of its jobs, or enlarge the disk.`;
  return refuse("DISK_FULL", message, { field, retryAfterMs: 1000 });
}
