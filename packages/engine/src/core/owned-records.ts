// Records that belong to one job, such as the iterations of an agent. They are rows of a table whose `owner` is "job".
// They are archived with the job, come back when it is retried, follow it to another namespace and are deleted with it.
// Only their messages survive the archive, so such a table has no columns unless it has `rowsOfJob`.
//
// To keep a large text out of memory, list its field in the table's `valueFields`, and fill it with `storeValue`.

import type { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { jobFlag } from "./feature.js";
import { tenantOfJob } from "./resolve.js";
import type { State } from "./state.js";
import type { AnyRow, AnyTable, Table } from "./table.js";
import { numericKey } from "./tables/bytes.js";
import { referencesOfOwnedRecord, releaseUnused } from "./values.js";

/** Marks the jobs that may have records. */
export const hasRecordsFlag = jobFlag(15);

export function addOwnedRecord(
  s: State,
  table: AnyTable,
  row: number,
  value: Uint8Array,
  namespace = tenantOfJob(s, row).namespace,
): void {
  table.add(s, namespace, numericKey(s.jobs.seq(row)), value);
  s.jobs.setFlag(row, hasRecordsFlag);
}

/** Removes one record of an unfinished job, and releases the values that only this record used. */
export function removeOwnedRecord(s: State, table: AnyTable, row: number, record: AnyRow): void {
  const references = referencesOfOwnedRecord(table, record);
  record.remove();
  releaseUnused(s, row, references);
}

/** Returns the records of an unfinished job, oldest first. */
function ownedRecords<R extends AnyRow>(s: State, table: Table<R>, row: number): R[] {
  return table.ownedBy(s, row);
}

export function oldestOwnedRecord<R extends AnyRow>(s: State, table: Table<R>, row: number): R | undefined {
  return table.find(s, tenantOfJob(s, row).namespace, numericKey(s.jobs.seq(row)));
}

export interface DetachedRecord {
  kind: number;
  content: Uint8Array;
}

/** Returns the records of a finished job. Their contents are parts of its buffer. */
export function recordsIn(job: ArchivedJobReader): DetachedRecord[] {
  return job.records.map(({ kind, contentBytes }) => ({ kind, content: contentBytes }));
}

/** Returns all records of an unfinished job, as `detachRecords` would. */
export function copyRecords(s: State, row: number): DetachedRecord[] {
  if (!s.jobs.hasFlag(row, hasRecordsFlag)) return [];
  return s.registry.tables
    .filter(({ spec }) => spec.owner === "job")
    .flatMap((table) => ownedRecords(s, table, row).map(({ bytes }) => ({ kind: table.kind, content: bytes })));
}

/** Removes all records of a job, and returns them. */
export function detachRecords(s: State, row: number): DetachedRecord[] {
  if (!s.jobs.hasFlag(row, hasRecordsFlag)) return [];
  const detached: DetachedRecord[] = [];
  for (const table of s.registry.tables)
    for (const record of table.spec.owner === "job" ? ownedRecords(s, table, row) : []) {
      detached.push({ kind: table.kind, content: record.bytes });
      record.remove();
    }
  return detached;
}

export function attachRecords(s: State, row: number, namespace: number, records: readonly DetachedRecord[]): void {
  for (const { kind, content } of records) {
    const table = s.registry.tables.find((one) => one.kind === kind)!;
    if (table.spec.rowsOfJob === undefined) addOwnedRecord(s, table, row, content, namespace);
  }
}
