// Large texts of a job are stored in the archive as values, and the job keeps only references to them. This file finds
// the references in a job's stored bytes.

import { ArchivedJobReader, JobDocumentReader, JobFailureReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { OwnedRecordSchema } from "@corvo/gen/corvo/internal/v1/job_pb.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import type { State } from "./state.js";
import type { AnyTable } from "./table.js";
import { contentStart, fieldEnd, numericKey, varintAt } from "./tables/bytes.js";
import { isReference, keyOfValue, parseReference, type ValueReference } from "./tables/value-reference.js";

/** Gets the position of each reference in a buffer. It may overwrite the reference with another. */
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

function visitJob(s: State, row: number, visit: Visit): void {
  visitTexts(s, row, visit);
  for (const table of s.registry.tablesWithValues)
    for (const record of table.findAll(s, s.queueOfJob(row).namespace, numericKey(s.jobs.seq(row))))
      record.read({ read: (buf, start, end) => visitOwnedRecord(table, buf, start, end, visit) });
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
  return s.jobs.hasValues(row) ? distinctReferences((visit) => visitJob(s, row, visit)) : none;
}

/** Returns the values of an encoded `ArchivedJob`, each once. */
export function referencesOfRecord(s: State, bytes: Uint8Array): readonly ValueReference[] {
  return distinctReferences((visit) => visitArchivedJob(s, bytes, visit));
}
