// The end of a job. A finished job is written to the archive as an `ArchivedJob`, and its memory is freed.

import { beginMessage, endMessage, putBytes, putRange, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ArchivedJobTag, encodeArchivedJob } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import type { CancelCause } from "@corvo/gen/corvo/v1/job_pb.js";
import { StopCause } from "@corvo/gen/corvo/v1/worker_pb.js";
import { DocumentEdit, readFacts, writeDocument } from "../core/document.js";
import { assign, leave } from "../core/lists.js";
import { countJobMemory } from "../core/memory.js";
import { detachRecords } from "../core/owned-records.js";
import type { State } from "../core/state.js";
import type { ArchivePlace } from "../core/tables/archive.js";
import { encodeUtf8, putNumber } from "../core/tables/bytes.js";
import { EventType } from "../core/tables/event-types.js";
import { type FinishedState, JobState } from "../core/tables/job-table.js";
import type { Queue } from "../core/tables/queues.js";
import { Hashed } from "../core/tables/rolling-hash.js";
import type { ValueReference } from "../core/tables/value-reference.js";
import { bytesOfValues, referencesOfJob, referencesOfRecord, releaseValues } from "../core/values.js";
import { countEnded } from "./statistics.js";
import { hasLease, revokeLease } from "./stopping.js";

const w = new Writer(64 * 1024);

/** Cancels an unfinished job. `reason` is stored with the job and in the event. */
export function cancelJob(s: State, row: number, cause: CancelCause, reason?: string): void {
  const seq = s.jobs.seq(row);
  const createdMs = s.jobs.createdMs(row);
  revokeLease(s, row, StopCause.CANCELLED);
  const change = new DocumentEdit();
  change.facts = { ...readFacts(s, row), cancelCause: cause };
  if (reason !== undefined) change.facts.releaseReason = encodeUtf8(reason);
  s.events.add(EventType.cancelled, seq, createdMs, finish(s, row, JobState.cancelled, change), s.logTimeMs);
  if (reason !== undefined) s.events.setReason(change.facts.releaseReason);
}

/** Finishes a job: writes it to the archive with `change` applied to its document, and frees its row. */
export function finish(s: State, row: number, state: FinishedState, change: DocumentEdit | undefined): Queue {
  const { jobs } = s;
  announceEnd(s, row, state, change);
  const flags = jobs.flags(row);
  const queue = leave(s, row);
  countEnded(s, row, queue, state);
  const seq = jobs.seq(row);
  const valuesBefore = referencesOfJob(s, row);
  w.reset();
  putJob(w, s, row, state, queue.nameBytes, change);
  putNumber(w, ArchivedJobTag.endedIndex, s.appliedIndex);
  if (flags !== 0) {
    const records = detachRecords(s, row);
    encodeArchivedJob(w, { jobFlags: flags, records });
  }
  const record = w.view();
  const values = jobs.hasValues(row) ? handOverValues(s, row, valuesBefore, record) : undefined;
  const place = s.archive.append(seq, record, s.logTimeMs, queue, state, values);
  s.work.archivedBytes += w.pos;
  if (jobs.revived(row)) markAsCurrent(s, seq, queue, state, place);
  s.hash.mix(state, seq, s.logTimeMs);
  s.hash.mix(Hashed.archived, place.segment, place.offset);
  if (flags !== 0) s.hooks.jobArchived.each(flags, s, row, state, place);
  freeJob(s, row);
  return queue;
}

/** Returns the values that pass from a job's row to its archive record, and releases those that its last edit replaced. */
function handOverValues(
  s: State,
  row: number,
  before: readonly ValueReference[],
  record: Uint8Array,
): readonly ValueReference[] {
  const values = referencesOfRecord(s, record);
  releaseValues(s, row, before, values);
  s.jobs.setHasValues(row, false);
  s.work.archivedBytes += bytesOfValues(values);
  return values;
}

/** Marks the record that was just appended as the current one of a job that has older records. */
export function markAsCurrent(s: State, seq: number, queue: Queue, state: FinishedState, place: ArchivePlace): void {
  const cohort = s.archive.cohorts.lastOf(queue, state)!;
  s.archive.countMark(cohort);
  s.marks.set(seq, cohort.id, place.segment, place.offset);
}

/** Remembers that a job was deleted, and that the nodes must erase it from their files. */
export function addTombstone(s: State, seq: number): void {
  s.deleted.add(seq, s.logTimeMs);
  s.archive.noteDeletion(s.logTimeMs);
}

/** Writes an unfinished job as an `ArchivedJob`. */
export function putJob(
  w: Writer,
  s: State,
  row: number,
  state: number,
  queue: Uint8Array,
  change: DocumentEdit | undefined,
): void {
  const { jobs, arena } = s;
  putNumber(w, ArchivedJobTag.seq, jobs.seq(row));
  putNumber(w, ArchivedJobTag.createdMs, jobs.createdMs(row));
  putNumber(w, ArchivedJobTag.state, state);
  putBytes(w, ArchivedJobTag.queue, queue);
  const request = jobs.request(row);
  const start = arena.start(request);
  putRange(w, ArchivedJobTag.request, arena.memory(request), start, start + arena.length(request));
  if (jobs.document(row) !== 0 || change?.any) {
    const at = beginMessage(w, ArchivedJobTag.document);
    writeDocument(w, s, row, change, "archive");
    endMessage(w, at);
  }
  if (jobs.attempt(row) !== 0) putNumber(w, ArchivedJobTag.attempt, jobs.attempt(row));
  if (jobs.startedMs(row) !== 0) putNumber(w, ArchivedJobTag.startedMs, jobs.startedMs(row));
  putNumber(w, ArchivedJobTag.endedMs, s.logTimeMs);
  if (jobs.failedMs(row) !== 0) putNumber(w, ArchivedJobTag.failedMs, jobs.failedMs(row));
  if (jobs.expireMs(row) !== 0) putNumber(w, ArchivedJobTag.expireMs, Math.abs(jobs.expireMs(row)));
  if (state === JobState.cancelled && jobs.worker(row) !== 0) {
    const { name, idBytes } = s.workers.byNumber[jobs.worker(row)]!;
    putRange(w, ArchivedJobTag.workerId, name, 0, idBytes);
    putRange(w, ArchivedJobTag.hostname, name, idBytes, name.length);
  }
  if (jobs.fence(row) !== 0) putNumber(w, ArchivedJobTag.fence, jobs.fence(row));
}

/** Frees a job's row, texts and values. The job must have left its list. */
export function freeJob(s: State, row: number): void {
  const { jobs, arena } = s;
  const flags = jobs.flags(row);
  if (jobs.hasValues(row)) releaseValues(s, row, referencesOfJob(s, row));
  if (flags !== 0) {
    detachRecords(s, row);
    s.hooks.jobRemoved.each(flags, s, row);
  }
  countJobMemory(s, row, -1);
  arena.free(jobs.request(row));
  if (jobs.document(row) !== 0) arena.free(jobs.document(row));
  assign(s, row, 0);
  const seq = jobs.seq(row);
  s.sequences.remove(seq);
  jobs.remove(row);
}

/**
 * Tells the features that a job is about to finish, or to be deleted if `state` is 0. Call it exactly once each time.
 */
export function announceEnd(s: State, row: number, state: FinishedState | 0, change: DocumentEdit | undefined): void {
  s.change(); // A dry run must stop before work is deferred.
  const { jobs } = s;
  s.endedNow?.set(jobs.seq(row), { state, createdMs: jobs.createdMs(row), namespace: s.queueOfJob(row).namespace });
  if (jobs.flags(row) !== 0 && hasLease(s, jobs.seq(row))) s.hooks.leaseEnded.each(jobs.flags(row), s, row, change);
  if (jobs.flags(row) !== 0) s.hooks.jobEnded.each(jobs.flags(row), s, row, state, change);
  s.notifyWatchers(row, state);
}
