// Makes and reads the copies of jobs. Making a copy changes nothing and counts no work, so an engine that collects copies
// reaches the same state as the server whose log it replays.

import type { MessageInitShape } from "@bufbuild/protobuf";
import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { type JobCopy, JobCopySchema } from "@corvo/gen/corvo/internal/v1/job_copy_pb.js";
import { encodeArchivedJob } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { DocumentEdit } from "../../core/document.js";
import type { JobRef } from "../../core/hooks.js";
import { type ArchivedJob, readArchivedJob } from "../../core/job-view.js";
import { copyRecords } from "../../core/owned-records.js";
import { copyBytes } from "../../core/read-values.js";
import type { State } from "../../core/state.js";
import type { ArchivePlace } from "../../core/tables/archive.js";
import { decode, encode, encodeUtf8 } from "../../core/tables/bytes.js";
import { hashBytes } from "../../core/tables/hash-index.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";
import { referencesOfRecord } from "../../core/values.js";
import { totalsOf } from "../../lifecycle/ancestors.js";
import { putJob } from "../../lifecycle/finish.js";
import { reservedByJob } from "../budgets/reservations.js";
import { encodeTotals } from "../budgets/totals.js";
import { unmetDependencyIds } from "../dependencies/index.js";
import { inSequence, memberOf } from "../sequences/members.js";
import { archivedWorkflow } from "../steps/restore.js";
import { workflowOf } from "./workflows.js";

declare module "../../core/state.js" {
  interface EngineOptions {
    /** Gets the jobs that are deleted. Only an engine that replays a backup has one. */
    collector?: JobCollector;
  }
}

/** A job that is about to be deleted. */
export interface OfferedJob extends JobRef {
  readonly namespace: string;
  /** The queue's name without its namespace. */
  readonly queue: string;
  /** A value of `JobState`. */
  readonly state: number;
  /** When the job finished, in Unix milliseconds, or 0 if it is unfinished. */
  readonly endedMs: number;
  readonly deletedMs: number;
  /** Returns a text that changes whenever the job runs, or begins to roll back. Call it at once. */
  progress(): string;
  /** Copies the job, and all unfinished jobs of its workflow if it is unfinished. Parents come first. Call it at once. */
  copyWorkflow(): CopiedJob[];
}

export interface CopiedJob extends Omit<OfferedJob, "copyWorkflow"> {
  /** The bytes for `UndeleteJobs`. They are undefined if one of the job's values is missing. */
  readonly copy: Uint8Array | undefined;
}

export interface JobCollector {
  offer(job: OfferedJob): void;
  /** A deleted job has been brought back, so an earlier copy of it is out of date. */
  undeleted(seq: number): void;
  /** Lists the archive's records that have this full queue name, including those that are no longer valid. */
  recordsOf(queue: string): Iterable<{ place: ArchivePlace; bytes: Uint8Array }>;
}

/** A decoded copy. `job` reads its record, which the caller may change in place. */
export interface Copy extends JobCopy {
  readonly id: string;
  readonly job: ArchivedJob;
}

export function offerFinished(s: State, job: ArchivedJob, queue: Queue): void {
  const { seq, createdMs, state, endedMs } = job;
  const progress = () => progressOf(job);
  const offered = { seq, createdMs, state, endedMs, ...circumstances(s, queue), progress };
  const fields = { record: job.encoded, workflowJobs: 1 };
  s.options.collector?.offer({ ...offered, copyWorkflow: () => [{ ...offered, copy: seal(s, seq, fields) }] });
}

export function offerUnfinished(s: State, row: number): void {
  const copyWorkflow = () =>
    workflowOf(s, row).map((one, i, { length }) => {
      const fields = { ...copyUnfinished(s, one), workflowJobs: i === 0 ? length : 0 };
      return { ...describeUnfinished(s, one), copy: seal(s, s.jobs.seq(one), fields) };
    });
  s.options.collector?.offer({ ...describeUnfinished(s, row), copyWorkflow });
}

function describeUnfinished(s: State, row: number) {
  const [seq, createdMs, state] = [s.jobs.seq(row), s.jobs.createdMs(row), s.jobs.state(row)];
  // A running job can do work at any time, without a trace in the log.
  const progress = () =>
    state === JobState.active
      ? `running at ${s.logTimeMs}`
      : progressOf(readArchivedJob(copyUnfinished(s, row).record));
  return { seq, createdMs, state, endedMs: 0, ...circumstances(s, s.queueOfJob(row)), progress };
}

/** A cancellation does not count as progress, because deleting a parent cancelled its children at engine level 1. */
function progressOf(job: ArchivedJob): string {
  const hasOutcome = job.state === JobState.completed || job.state === JobState.dead;
  return [job.fence, hasOutcome, archivedWorkflow(job).facts.hasUndone].join();
}

function circumstances(s: State, queue: Queue) {
  return { namespace: s.namespaceNames[queue.namespace], queue: queue.ownName, deletedMs: s.logTimeMs };
}

type CopyFields = MessageInitShape<typeof JobCopySchema> & { record: Uint8Array };

function copyUnfinished(s: State, row: number): CopyFields {
  const { jobs } = s;
  const [queue, state] = [s.queueOfJob(row), jobs.state(row)];
  const w = new Writer(256);
  putJob(w, s, row, state, queue.nameBytes, jobs.flags(row) === 0 ? undefined : finalCosts(s, row));
  encodeArchivedJob(w, { jobFlags: jobs.flags(row), records: copyRecords(s, row) });
  return {
    record: w.view(),
    dueMs: state === JobState.pending || state === JobState.active ? 0 : jobs.dueMs(row),
    expireMs: jobs.expireMs(row),
    suspicion: jobs.suspicion(row),
    unmetDependencies: unmetDependencyIds(s, row),
    sequencePosition: jobs.hasFlag(row, inSequence) && !memberOf(s, row).hasStarted ? memberOf(s, row).position : 0,
  };
}

/** Returns what the deletion is going to record: the totals of the job's descendants, and its reservations as spent. */
function finalCosts(s: State, row: number): DocumentEdit {
  const { costNanos, agentCostNanos } = s.job(row).document;
  const [reserved, totals] = [reservedByJob(s, row), totalsOf(s, row)];
  const change = new DocumentEdit();
  change.setFacts({ costNanos: costNanos + reserved, agentCostNanos: agentCostNanos + reserved });
  if (totals !== undefined) change.setFacts({ totals: encodeTotals(s, totals) });
  return change;
}

/** A copy starts with the engine level of the state that it comes from, and a checksum. Each takes four bytes. */
const headBytes = 8;

function seal(s: State, seq: number, fields: CopyFields): Uint8Array | undefined {
  const values: Uint8Array[] = [];
  for (const reference of referencesOfRecord(s, fields.record)) {
    const value = s.options.values?.readValue(reference, seq, reference.length);
    if (value === undefined) return undefined;
    values.push(copyBytes(value));
  }
  const bytes = Buffer.concat([new Uint8Array(headBytes), encode(JobCopySchema, { ...fields, values })]);
  bytes.writeInt32BE(s.level);
  bytes.writeInt32BE(hashBytes(s.level, bytes, headBytes, bytes.length) | 0, 4);
  return bytes;
}

/**
 * Returns undefined unless the bytes are an unchanged copy from an engine of at most this level. The engine trusts the
 * content of such a copy, as it trusts a backup that the same admin could restore.
 */
export function readCopy(bytes: Uint8Array, levelMax = Infinity): Copy | undefined {
  if (bytes.length <= headBytes) return undefined;
  const head = new DataView(bytes.buffer, bytes.byteOffset);
  const level = head.getInt32(0);
  if (level > levelMax || head.getInt32(4) !== (hashBytes(level, bytes, headBytes, bytes.length) | 0)) return undefined;
  const copy = decode(JobCopySchema, bytes.subarray(headBytes));
  const record = copyBytes(copy.record);
  const job = readArchivedJob(record);
  return { ...copy, record, job, id: job.id };
}

/** Lists the jobs that may be in the archive, and whose states decide what becomes of a copy. */
export function idsToLookUp({ id, unmetDependencies }: Copy): Uint8Array[] {
  return [encodeUtf8(id), ...unmetDependencies];
}
