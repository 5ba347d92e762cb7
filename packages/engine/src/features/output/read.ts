// Reads a job's output. A query returns a list of pages that refer to the stored entries, so that the caller can load and
// send one page at a time. A finished job's `end` entry is not stored, but derived from the job's record in the archive.

import { create } from "@bufbuild/protobuf";
import { OutputTailReader } from "@corvo/gen/corvo/internal/v1/output_fast.js";
import { OutputBlockSchema } from "@corvo/gen/corvo/internal/v1/output_pb.js";
import { type OutputEntry, OutputEntrySchema, ReadOutputResponseSchema } from "@corvo/gen/corvo/v1/output_pb.js";
import { perCommand } from "../../core/feature.js";
import type { JobRef } from "../../core/hooks.js";
import { readArchivedJob } from "../../core/job-view.js";
import { copyBytes, rangeOf, readValue, type ValueRange, ValueUnreadable } from "../../core/read-values.js";
import { canAccess, findSeq40 } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import type { AnyTable } from "../../core/table.js";
import { decode, lastFields, noBytes } from "../../core/tables/bytes.js";
import type { Tenant } from "../../core/tenant.js";
import type { ParsedId } from "../../lifecycle/reads.js";
import { blocks, type Ending, endEntry, tails } from "./entries.js";

const blocksPerPage = 8;

export interface OutputPage {
  /** The values that `read` needs. Warm them first, so that the main thread does not wait for the disk. */
  readonly values: readonly ValueRange[];
  /** Returns the entries, without those that were erased after the query. Throws if they are damaged. */
  read(): OutputEntry[];
}

/** A job's output at one moment. It stays valid when the job changes. */
export interface JobOutput {
  /** The pages with the requested entries, oldest first. The first page can start with earlier entries. */
  readonly pages: OutputPage[];
  /** Whether the job has finished, so that its last entry is an `end`. */
  readonly isFinished: boolean;
}

/** Returns an unfinished job's entries whose number is above `after`, or undefined if there is no such job. */
export function liveOutput(s: State, tenant: Tenant, id: ParsedId, after: number): JobOutput | undefined {
  const row = findSeq40(s, tenant, id.createdMs, id.seq40);
  if (row < 0) return undefined;
  return outputOf(s, { seq: s.jobs.seq(row), createdMs: id.createdMs }, (table) => s.job(row).recordsIn(table), after);
}

/** Works like `liveOutput` for an archive record. The caller must have checked that the tenant may see it. */
export function archivedOutput(s: State, _tenant: Tenant, record: Uint8Array, after: number): JobOutput {
  const job = readArchivedJob(record);
  const { seq, createdMs } = job;
  return outputOf(s, { seq, createdMs }, (table) => job.recordsIn(table).map(copyBytes), after, job);
}

/** Returns a finished job's entries whose number is above `after`. */
export type FinalOutput = (after: number) => JobOutput;

/** All followers of a job share one copy of its final output. The key is the job's sequence number. */
const finalOutputs = perCommand(() => new Map<number, FinalOutput>());

/**
 * Calls `changed` when an unfinished job gets output, finishes or is deleted, until the returned function is called. The call
 * comes in the middle of a log entry, so it must not use the engine. If the job has finished, `changed` gets its output,
 * because retention may delete the job before the follower could look it up.
 */
export function watchOutput(
  s: State,
  tenant: Tenant,
  id: ParsedId,
  changed: (final: FinalOutput | undefined) => void,
): (() => void) | undefined {
  const found = findSeq40(s, tenant, id.createdMs, id.seq40);
  if (found < 0) return undefined;
  const seq = s.jobs.seq(found);
  return s.watchJob(seq, (row, state) => {
    if (state === 0 || !canAccess(tenant, s.queueOfJob(row))) return changed(undefined);
    if (!finalOutputs(s).has(seq)) finalOutputs(s).set(seq, copyOutput(s, row, state));
    changed(finalOutputs(s).get(seq));
  });
}

function copyOutput(s: State, row: number, state: number): FinalOutput {
  const job = { seq: s.jobs.seq(row), createdMs: s.jobs.createdMs(row) };
  const ending = { state, endedMs: s.logTimeMs, attempt: s.jobs.attempt(row) };
  const records = new Map([tails, blocks].map((table) => [table.kind, s.job(row).recordsIn(table)]));
  return (after) => outputOf(s, job, ({ kind }) => records.get(kind)!, after, ending);
}

function outputOf(
  s: State,
  job: JobRef,
  records: (table: AnyTable) => Uint8Array[],
  after: number,
  ending?: Ending,
): JobOutput {
  const tail = new OutputTailReader().read(records(tails)[0] ?? noBytes);
  const pages = after < tail.sealedSeq ? pagesOfBlocks(s, job, records(blocks), after) : [];
  const end = ending ? [create(OutputEntrySchema, { seq: BigInt(tail.lastSeq + 1), ...endEntry(ending) })] : [];
  if (after < tail.lastSeq + end.length)
    pages.push({ values: [], read: () => [...entriesInTail(tail, after), ...end] });
  return { pages, isFinished: ending !== undefined };
}

/** Decodes only the entries that can be above `after`, because a follower usually needs just the last one. */
function entriesInTail({ entriesBytes, lastSeq }: OutputTailReader, after: number): OutputEntry[] {
  return decode(ReadOutputResponseSchema, lastFields(entriesBytes, lastSeq - after)).entries;
}

function pagesOfBlocks(s: State, job: JobRef, records: Uint8Array[], after: number): OutputPage[] {
  const first = records.findLastIndex((bytes) => decode(OutputBlockSchema, bytes).lastSeq <= after) + 1;
  const pages: OutputPage[] = [];
  for (let at = first; at < records.length; at += blocksPerPage) {
    const references = records.slice(at, at + blocksPerPage).map((bytes) => decode(OutputBlockSchema, bytes).entries);
    pages.push({
      values: references.map((reference) => rangeOf(reference)),
      read: () => references.flatMap((reference) => readBlock(s, job, reference)),
    });
  }
  return pages;
}

function readBlock(s: State, job: JobRef, reference: Uint8Array): OutputEntry[] {
  const bytes = readValue(s, job, "output", reference);
  if (!(bytes instanceof ValueUnreadable)) return decode(ReadOutputResponseSchema, bytes).entries;
  if (bytes.cause === undefined) return [];
  throw s.options.values?.errorFor?.(bytes) ?? bytes;
}
