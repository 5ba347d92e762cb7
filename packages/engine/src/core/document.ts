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
  type JobDocumentInit,
  JobDocumentReader,
  JobDocumentTag,
  type JobFailureReader,
  JobFailureTag,
} from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import type { AckRequestReader, ReleaseRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { commandFlags, limits, type Refusal, refuse } from "@corvo/protocol";
import { noteIfEncoded } from "./encoded-jobs.js";
import type { Acknowledgement } from "./hooks.js";
import { checkpointOf, emptyDocument } from "./job-view.js";
import { failureBytesKeptMax, valueBytesMin } from "./limits.js";
import { countJobMemory, hasRoomForData, smallTextBytes, textRefusal } from "./memory.js";
import type { State } from "./state.js";
import { TextKind } from "./tables/arena.js";
import { fieldEnd, noBytes, replaceField, truncateText, varintAt } from "./tables/bytes.js";
import { valueLength } from "./tables/value-reference.js";
import type { Worker } from "./tables/workers.js";
import { inlineBytes, needsValue, referencesOfTexts, releaseUnused, resemblesReference, storeValue } from "./values.js";

/** The fields that `DocumentEdit` changes in other ways. Their numbers come before those of the facts. */
type Texts = "checkpointJson" | "progressJson" | "resultJson" | "artifacts" | "codeqError" | "codeqResultJson";
type FactName = Exclude<keyof JobDocumentInit, Texts | "failures" | "failuresTotal">;

/** New values for some of the small fields of `JobDocument`, which documents them. */
export type JobFacts = { [Name in FactName]?: Exclude<JobDocumentInit[Name], bigint> };

/** Works like `s.job(row).document` with a shared reader, so the result is valid only until the next call. */
export function readDocument({ jobs, arena }: State, row: number): JobDocumentReader {
  const address = jobs.document(row);
  if (address === 0) return emptyDocument;
  const start = arena.start(address);
  return reader.read(arena.memory(address), start, start + arena.length(address));
}

/** Stores new facts. If `pending` is an edit that changes facts anyway, they wait for it, which saves a rewrite. */
export function updateFacts(s: State, row: number, facts: JobFacts, pending?: DocumentEdit): void {
  const change = pending?.facts === undefined ? new DocumentEdit() : pending;
  change.setFacts(facts);
  if (change === pending) return;
  s.jobs.touch(row);
  changeDocument(s, row, change);
}

/** Returns what a job has cost, including what an edit is about to add. */
export function costsOf(s: State, row: number, pending: DocumentEdit | undefined) {
  const stored = readDocument(s, row);
  const { costNanos = stored.costNanos, agentCostNanos = stored.agentCostNanos } = pending?.facts ?? {};
  return { costNanos, agentCostNanos };
}

/** Returns a copy of the job's latest checkpoint as it is stored. It may be empty, or a reference. */
export function storedCheckpoint(s: State, row: number): Uint8Array {
  return checkpointOf(s.job(row)).slice();
}

const emptyObject = new Uint8Array([0x7b, 0x7d]);
const reader = new JobDocumentReader();
const scratch = new Writer(4096);
const newFacts = new Writer(256);

/** What a request reports only about a finished job: its artifacts, and codeQ's error and result. */
type FinalReport = Partial<
  Pick<ReleaseRequestReader, `artifacts${"Count" | "Bytes"}` | `codeq${"Error" | "ResultJson"}${"End" | "Bytes"}`>
>;

/** The request with which a worker completes a job. Only an `AckRequest` has all of the optional fields. */
export type AckFields = Acknowledgement &
  FinalReport &
  Pick<
    AckRequestReader,
    "hasResultJson" | "hasResultError" | "resultErrorBytes" | "hasCheckpointJson" | "hasAgentStatus"
  > & { stepStatusBytes?: Uint8Array };

/** The changes that a command makes to a job's document. A text that is undefined leaves the stored one unchanged. */
export class DocumentEdit {
  checkpoint: Uint8Array | undefined;
  result: Uint8Array | undefined;
  progress: Uint8Array | undefined;
  /** What `storeValue` has returned for the new checkpoint and result, if a feature has stored them already. */
  storedCheckpoint: Uint8Array | undefined;
  storedResult: Uint8Array | undefined;
  /** Whether to remove the handler's checkpoint, after which that of the job's request applies again. */
  dropsCheckpoint = false;
  /** Whether to set the result to `{}`. */
  resultObject = false;
  /** Set this only for a job that is finishing. If the job runs again, its next edit drops the report. */
  report: FinalReport | undefined;
  /** The facts that change. See `setFacts`. */
  facts: JobFacts | undefined;
  /** The ack that causes this edit, if any. It is not stored, but passed on to the hook `jobEnded`. */
  ack: AckFields | undefined;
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
  /** The error that the worker has sent. */
  reportedError: Uint8Array = noBytes;
  backtrace: Uint8Array | undefined;
  errorType: Uint8Array | undefined;
  /** The step whose failure has ended the handler. Engine level 1 has none. */
  step: Uint8Array | undefined;
  /** An error message that the server wrote. It takes precedence over `reportedError`. */
  error: Uint8Array | undefined;
  atMs = 0;
  /** The worker that ran the failed attempt, if there was one. */
  worker: Worker | undefined;
  startedMs = 0;

  /** The error of the failure, whether the server or a worker wrote it. */
  get errorBytes(): Uint8Array {
    return this.error ?? this.reportedError;
  }

  /** Adds to the facts that change, and returns all of them. The others keep their stored values. */
  setFacts<Facts extends JobFacts>(facts: Facts): Facts {
    return Object.assign((this.facts ??= {}), facts);
  }

  dropResult(): void {
    this.result = undefined;
    this.resultObject = false;
  }

  /** Whether this edit changes anything. */
  get any(): boolean {
    const values = this.checkpoint ?? this.result ?? this.progress ?? this.facts ?? this.report;
    return values !== undefined || this.resultObject || this.failure || this.dropsCheckpoint || this.dropsFailure;
  }
}

/** Returns an edit that stores the checkpoint of a request, even if that is present but empty. */
export function editWithCheckpoint(request: { checkpointJsonEnd: number; checkpointJsonBytes: Uint8Array }) {
  const change = new DocumentEdit();
  if (request.checkpointJsonEnd !== 0) change.checkpoint = request.checkpointJsonBytes;
  return change;
}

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
  const stored = readDocument(s, row);
  if (change?.any) writeEdited(w, s, row, stored, change, to);
  else putRaw(w, stored.buf, stored.start, stored.end);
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
  const Tag = JobDocumentTag;
  if (change.checkpoint !== undefined && to === "memory") noteIfEncoded(s, row, change.checkpoint);
  if (change.checkpoint !== undefined)
    putBytes(w, Tag.checkpointJson, change.storedCheckpoint ?? storeNew(s, row, change.checkpoint, to));
  else if (d.checkpointJsonEnd !== 0 && !change.dropsCheckpoint)
    putBytes(w, Tag.checkpointJson, storeOld(s, row, d.checkpointJsonBytes, to));

  if (change.progress !== undefined) putBytes(w, Tag.progressJson, change.progress);
  else if (d.progressJsonEnd !== 0) putBytes(w, Tag.progressJson, d.progressJsonBytes);

  const hasResultError = change.facts !== undefined && (change.facts.resultError ?? d.resultErrorBytes).length > 0;
  if (change.result !== undefined || change.resultObject)
    putBytes(w, Tag.resultJson, change.storedResult ?? storeNew(s, row, change.result ?? emptyObject, to));
  else if (d.resultJsonEnd !== 0 && !hasResultError)
    putBytes(w, Tag.resultJson, storeOld(s, row, d.resultJsonBytes, to));

  if (d.failuresCount > 0)
    for (const failure of keptFailures(d, change)) putBytes(w, Tag.failures, storeOldFailure(s, row, failure, to));
  if (change.failure) writeFailure(w, s, row, change, to);
  const total = d.failuresTotal + Number(change.failure) - Number(change.dropsFailure);
  if (total > 0) putUint32(w, Tag.failuresTotal, total);

  if (change.report !== undefined) writeReport(w, change.report);
  if (d.encodedLength > 0 || change.facts !== undefined) writeFacts(w, d, change.facts ?? {});
}

/** Merges the changed facts into the stored ones. Both are in the order of their numbers, and so is the result. */
function writeFacts(w: Writer, { buf, start, end }: JobDocumentReader, facts: JobFacts): void {
  encodeJobDocument(newFacts.reset(), facts);
  const replaced: number[] = Object.keys(facts).map((name) => JobDocumentTag[name as FactName]);
  let written = 0;
  for (let at = start, next = 0; at < end; at = next) {
    next = fieldEnd(buf, at, end);
    const tag = varintAt(buf, at);
    if (tag < JobDocumentTag.iteration || replaced.includes(tag)) continue;
    const from = written;
    while (written < newFacts.pos && varintAt(newFacts.buf, written) < tag)
      written = fieldEnd(newFacts.buf, written, newFacts.pos);
    putRaw(w, newFacts.buf, from, written);
    putRaw(w, buf, at, next);
  }
  putRaw(w, newFacts.buf, written, newFacts.pos);
}

/** Returns what a field holds for a text from a request: the text, or a reference to it. */
function storeNew(s: State, row: number, text: Uint8Array, to: Destination): Uint8Array {
  const isValue = to === "memory" ? needsValue(text) : resemblesReference(text);
  return isValue ? storeValue(s, row, text) : text;
}

/** Does the same for a stored field, which may hold a reference. A large text of a job that returns to memory becomes a value. */
function storeOld(s: State, row: number, stored: Uint8Array, to: Destination): Uint8Array {
  return stored.length < valueBytesMin ? stored : storeNew(s, row, stored, to);
}

function storeOldFailure(s: State, row: number, failure: JobFailureReader, to: Destination): Uint8Array {
  const { encoded, backtraceBytes } = failure;
  if (to !== "memory" || backtraceBytes.length < valueBytesMin) return encoded;
  return replaceField(encoded, JobFailureTag.backtrace, storeValue(s, row, backtraceBytes));
}

function writeReport(w: Writer, r: FinalReport): void {
  for (const artifact of r.artifactsBytes ?? []) putBytes(w, JobDocumentTag.artifacts, artifact);
  if (r.codeqErrorEnd) putBytes(w, JobDocumentTag.codeqError, r.codeqErrorBytes!);
  if (r.codeqResultJsonEnd) putBytes(w, JobDocumentTag.codeqResultJson, r.codeqResultJsonBytes!);
}

function writeFailure(w: Writer, s: State, row: number, change: DocumentEdit, to: Destination): void {
  const at = beginMessage(w, JobDocumentTag.failures, 64);
  putUint32(w, JobFailureTag.attempt, change.attempt);
  putBytes(w, JobFailureTag.error, change.errorBytes);
  if (change.backtrace !== undefined) putBytes(w, JobFailureTag.backtrace, storeNew(s, row, change.backtrace, to));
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

/** Returns the stored failures that stay. With a new one, they must fit within `failuresKeptMax` and `failureBytesKeptMax`. */
function keptFailures(d: JobDocumentReader, change: DocumentEdit): JobFailureReader[] {
  const { failures } = d;
  let first = 0;
  if (change.failure) {
    const sizes = failures.map((failure) => failure.encodedLength + valueLength(failure.backtraceBytes));
    first = Math.max(0, failures.length + 1 - change.failuresKeptMax);
    let bytes = change.reportedError.length + (change.backtrace?.length ?? 0);
    for (const size of sizes.slice(first)) bytes += size;
    while (first < failures.length && bytes > failureBytesKeptMax) bytes -= sizes[first++];
  }
  return failures.slice(first, failures.length - Number(change.dropsFailure));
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
  change.reportedError = truncateText(change.reportedError, smallTextBytes);
  change.backtrace &&= truncateText(change.backtrace, smallTextBytes);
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
  const stored = readDocument(s, row)[`${field}JsonBytes`];
  const inMemory = field === "progress" ? bytes : inlineBytes(bytes);
  if (inMemory < bytes && bytes > valueLength(stored) && isLowOnDisk(s))
    return diskShareRefusal(s, row, `${field}_json`);
  return textRefusal(s, row, `${field}_json`, inMemory, stored.length);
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
