// Large texts of a job are stored in the archive as values, and the job keeps only references to them. This file stores
// values, finds the references in a job's stored bytes, and releases the values that a job no longer needs.
// `read-values.ts` reads them.
//
// A value belongs to exactly one job, but that job may refer to it from several fields. Code that only copies a job's
// stored bytes copies the references with them, and needs nothing from here.

import { putBytes, putRange, putRaw, type Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ArchivedJobReader, JobDocumentReader, JobFailureReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { OwnedRecordSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { EnqueueRequestReader, EnqueueRequestTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { isEncoded } from "@corvo/protocol";
import { noteIfEncoded } from "./encoded-jobs.js";
import { perEntry } from "./feature.js";
import { valueBytesMin } from "./limits.js";
import { isVisible } from "./resolve.js";
import type { State } from "./state.js";
import type { AnyRow, AnyTable } from "./table.js";
import type { ArchivePlace } from "./tables/archive.js";
import { contentStart, fieldEnd, varintAt } from "./tables/bytes.js";
import { ensure } from "./tables/invariant.js";
import {
  encodeReference,
  isReference,
  keyOfValue,
  parseReference,
  referenceBytes,
  type ValueReference,
} from "./tables/value-reference.js";

/** Reports whether a text from a request could be mistaken for a reference. Such a text is never kept inline. */
export function resemblesReference(buf: Uint8Array, start = 0, end = buf.length): boolean {
  return end > start && buf[start] === 0;
}

/** Reports whether a text from a request is stored as a value. */
export function needsValue(buf: Uint8Array, start = 0, end = buf.length): boolean {
  return end - start >= valueBytesMin || resemblesReference(buf, start, end);
}

/** Returns how much memory a text of this size takes in a field that can hold a reference. */
export function inlineBytes(textBytes: number): number {
  return textBytes >= valueBytesMin ? referenceBytes : textBytes;
}

/**
 * Returns what a job stores for a text from a request: the text itself if it is short, and otherwise a reference to a new
 * value. The caller must put the result into the job. The job's queue must be set.
 */
export function storeValue(s: State, row: number, buf: Uint8Array, start = 0, end = buf.length): Uint8Array {
  const text = buf.subarray(start, end);
  return needsValue(buf, start, end) ? storeAsValue(s, row, text) : text;
}

/** Like `storeValue`, but also makes a value of a short text. */
export function storeAsValue(s: State, row: number, text: Uint8Array): Uint8Array {
  s.jobs.keep(row);
  s.jobs.setHasValues(row, true);
  s.work.archivedBytes += text.length;
  return encodeReference(s.archive.appendValue(s.jobs.seq(row), s.queueOfJob(row), text));
}

/** Reports whether a request can be stored exactly as it is. This runs for every new job. */
export function isStoredUnchanged(r: EnqueueRequestReader): boolean {
  return (
    r.end - r.start < valueBytesMin &&
    isOrdinary(r.buf, r.payloadJsonStart, r.payloadJsonEnd) &&
    isOrdinary(r.buf, r.checkpointJsonStart, r.checkpointJsonEnd)
  );
}

function isOrdinary(buf: Uint8Array, start: number, end: number): boolean {
  return !resemblesReference(buf, start, end) && !isEncoded(buf, start, end);
}

/**
 * Writes a job's request for storage, with its large payload and checkpoint as values. `isStored` says that the request
 * comes from the job's own archive record, so it may have references already. Protobuf allows a field to occur several
 * times, and only the last one counts, so the others are dropped.
 */
export function writeRequest(w: Writer, s: State, row: number, r: EnqueueRequestReader, isStored: boolean): void {
  const { buf, payloadJsonStart, payloadJsonEnd, checkpointJsonStart, checkpointJsonEnd } = r;
  if (isStoredUnchanged(r)) return putRaw(w, buf, r.start, r.end);
  for (let at = r.start, next = 0; at < r.end; at = next) {
    next = fieldEnd(buf, at, r.end);
    const tag = varintAt(buf, at);
    if (tag !== EnqueueRequestTag.payloadJson && tag !== EnqueueRequestTag.checkpointJson) putRaw(w, buf, at, next);
  }
  const put = (tag: number, start: number, end: number, staysInline: boolean): void => {
    if (end === start) return;
    noteIfEncoded(s, row, buf, start, end);
    if (staysInline || (isStored && isReference(buf, start, end))) putRange(w, tag, buf, start, end);
    else putBytes(w, tag, storeValue(s, row, buf, start, end));
  };
  put(EnqueueRequestTag.payloadJson, payloadJsonStart, payloadJsonEnd, keepsPayloadInline(s, row));
  put(EnqueueRequestTag.checkpointJson, checkpointJsonStart, checkpointJsonEnd, false);
}

/** Reports whether a feature needs a job's payload in memory. */
export function keepsPayloadInline(s: State, row: number): boolean {
  return s.hooks.needsPayload.first(s.jobs.flags(row), s, row) === true;
}

/** Gets the position of each reference in a buffer. */
type Visit = (buf: Uint8Array, at: number) => void;

const request = new EnqueueRequestReader();
const document = new JobDocumentReader();
const failure = new JobFailureReader();
const archived = new ArchivedJobReader();
const none: readonly ValueReference[] = [];

function visitField(buf: Uint8Array, start: number, end: number, visit: Visit): void {
  if (isReference(buf, start, end)) visit(buf, start);
}

function visitRequest(buf: Uint8Array, start: number, end: number, visit: Visit): void {
  const r = request.read(buf, start, end);
  visitField(buf, r.payloadJsonStart, r.payloadJsonEnd, visit);
  visitField(buf, r.checkpointJsonStart, r.checkpointJsonEnd, visit);
}

function visitDocument(buf: Uint8Array, start: number, end: number, visit: Visit): void {
  const d = document.read(buf, start, end);
  visitField(buf, d.checkpointJsonStart, d.checkpointJsonEnd, visit);
  visitField(buf, d.resultJsonStart, d.resultJsonEnd, visit);
  visitField(buf, d.undoingResultJsonStart, d.undoingResultJsonEnd, visit);
  for (let i = 0; i < d.failuresCount; i++) {
    const f = failure.read(buf, d.failuresStart[i], d.failuresEnd[i]);
    visitField(buf, f.backtraceStart, f.backtraceEnd, visit);
  }
}

function visitOwnedRecord({ spec }: AnyTable, buf: Uint8Array, start: number, end: number, visit: Visit): void {
  for (let at = start, next = 0; at < end; at = next) {
    next = fieldEnd(buf, at, end);
    const number = varintAt(buf, at) >>> 3;
    if (spec.valueFields?.some((field) => field.number === number)) visitField(buf, contentStart(buf, at), next, visit);
  }
}

function visitTexts({ jobs, arena }: State, row: number, visit: Visit): void {
  const inRequest = arena.view(jobs.request(row));
  visitRequest(inRequest, 0, inRequest.length, visit);
  if (jobs.document(row) === 0) return;
  const inDocument = arena.view(jobs.document(row));
  visitDocument(inDocument, 0, inDocument.length, visit);
}

function visitRow(table: AnyTable, record: AnyRow, visit: Visit): void {
  record.read({ read: (buf, start, end) => visitOwnedRecord(table, buf, start, end, visit) });
}

/** Returns the size of the job's records. */
function visitOwnedRecords(s: State, row: number, visit: Visit, tables = s.registry.tablesWithValues): number {
  let bytes = 0;
  if (s.jobs.flags(row) === 0) return bytes; // A job with records has a flag.
  for (const table of tables)
    for (const record of table.ownedBy(s, row)) {
      visitRow(table, record, visit);
      bytes += record.byteLength;
    }
  return bytes;
}

function visitArchivedJob(s: State, bytes: Uint8Array, visit: Visit): void {
  const job = archived.read(bytes);
  visitRequest(bytes, job.requestStart, job.requestEnd, visit);
  visitDocument(bytes, job.documentStart, job.documentEnd, visit);
  for (let i = 0; i < job.recordsCount; i++) {
    let table: AnyTable | undefined;
    for (let at = job.recordsStart[i], next = 0; at < job.recordsEnd[i]; at = next) {
      next = fieldEnd(bytes, at, job.recordsEnd[i]);
      // The engine writes the kind before the content. Its tag takes one byte.
      if (varintAt(bytes, at) >>> 3 === OwnedRecordSchema.field.kind.number)
        table = s.registry.tablesWithValues.find(({ kind }) => kind === varintAt(bytes, at + 1));
      else if (table !== undefined) visitOwnedRecord(table, bytes, contentStart(bytes, at), next, visit);
    }
  }
}

function distinctReferences(find: (visit: Visit) => void): readonly ValueReference[] {
  const found: ValueReference[] = [];
  find((buf, at) => found.push(parseReference(buf, at)));
  return found.length < 2 ? found : [...new Map(found.map((one) => [keyOfValue(one), one])).values()];
}

/** Returns the values of an unfinished job, each once. */
export function referencesOfJob(s: State, row: number): readonly ValueReference[] {
  if (!s.jobs.hasValues(row)) return none;
  return distinctReferences((visit) => {
    visitTexts(s, row, visit);
    visitOwnedRecords(s, row, visit);
  });
}

/** The values of the jobs that have many, by row. A compaction asks about each of them, and finding them takes long. */
const manyValues = perEntry(() => new Map<number, Set<string>>());
const manyValuesMin = 16;

/** Reports whether an unfinished job refers to the value at this place. Call it only between two log entries. */
export function hasValueAt(s: State, row: number, place: ArchivePlace): boolean {
  const keys = manyValues(s).get(row) ?? new Set(referencesOfJob(s, row).map(keyOfValue));
  if (keys.size >= manyValuesMin) manyValues(s).set(row, keys);
  return keys.has(keyOfValue(place));
}

/** Returns the values in the request and the document of an unfinished job, each once. */
export function referencesOfTexts(s: State, row: number): readonly ValueReference[] {
  return s.jobs.hasValues(row) ? distinctReferences((visit) => visitTexts(s, row, visit)) : none;
}

/** Returns the values in one of a job's own records, each once. */
export function referencesOfOwnedRecord(table: AnyTable, record: AnyRow): readonly ValueReference[] {
  return distinctReferences((visit) => visitRow(table, record, visit));
}

/** Returns the values of an encoded `ArchivedJob`, each once. */
export function referencesOfRecord(s: State, bytes: Uint8Array): readonly ValueReference[] {
  return distinctReferences((visit) => visitArchivedJob(s, bytes, visit));
}

/** Makes an encoded `ArchivedJob` refer to other values, which are in the order of `referencesOfRecord`. */
export function replaceReferences(s: State, bytes: Uint8Array, values: readonly ValueReference[]): void {
  const replacements = new Map(referencesOfRecord(s, bytes).map((old, i) => [keyOfValue(old), values[i]]));
  visitArchivedJob(s, bytes, (buf, at) =>
    buf.set(encodeReference(replacements.get(keyOfValue(parseReference(buf, at)))!), at),
  );
}

export function bytesOfValues(references: readonly ValueReference[]): number {
  let bytes = 0;
  for (const { length } of references) bytes += length;
  return bytes;
}

/** Returns the references that are not in `kept`. */
function without(references: readonly ValueReference[], kept: readonly ValueReference[]): readonly ValueReference[] {
  if (references.length === 0 || kept.length === 0) return references;
  const keys = new Set(kept.map(keyOfValue));
  return references.filter((one) => !keys.has(keyOfValue(one)));
}

/** Turns values of an unfinished job into garbage, except for those in `kept`. */
export function releaseValues(s: State, row: number, references: readonly ValueReference[], kept = none): void {
  for (const reference of without(references, kept)) s.archive.releaseValue(s.queueOfJob(row), reference);
}

/**
 * Call this after you have replaced or removed a part of an unfinished job, with the references that the part had. It
 * releases the values to which the job no longer refers.
 */
export function releaseUnused(s: State, row: number, before: readonly ValueReference[]): void {
  if (before.length === 0) return;
  const unused = without(before, referencesOfTexts(s, row));
  if (unused.length === 0) return;
  const sharing = s.registry.tablesWithValues.filter(({ spec }) => spec.rowsOfJob === undefined);
  // A job can have a thousand records, so reading them counts towards the command's work.
  const inRecords = distinctReferences((visit) => (s.work.archivedBytes += visitOwnedRecords(s, row, visit, sharing)));
  releaseValues(s, row, unused, inRecords);
}

/** Checks that jobs with references are marked, and that no large payload stays in memory without a reason. */
export function checkValues(s: State): void {
  const { jobs } = s;
  for (let row = 0; row < jobs.rows; row++) {
    if (jobs.state(row) === 0) continue;
    const isMarked = (): void => ensure(jobs.hasValues(row), `row ${row} has a reference, but is not marked`);
    visitTexts(s, row, isMarked);
    visitOwnedRecords(s, row, isMarked);
    const { payloadJsonStart, payloadJsonEnd } = s.readRequest(row, request);
    if (payloadJsonEnd - payloadJsonStart >= valueBytesMin)
      ensure(!isVisible(s, row) || keepsPayloadInline(s, row), `row ${row} has a large payload in memory`);
  }
}
