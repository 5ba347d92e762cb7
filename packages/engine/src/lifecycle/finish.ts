// The end of a job. A finished job is written to the archive as an `ArchivedJob`, and its memory is freed. A workflow may
// stay unfinished for long after it was told to end, so call `endJob` or `requestCancellation`, and then `settledState`.

import { beginMessage, endMessage, putBytes, putRange, Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ArchivedJobTag, encodeArchivedJob } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { runDeferred } from "../core/command.js";
import { type DocumentEdit, readDocument, writeDocument } from "../core/document.js";
import type { End } from "../core/hooks.js";
import { assign, leave } from "../core/lists.js";
import { countJobMemory } from "../core/memory.js";
import { detachRecords } from "../core/owned-records.js";
import { liveJobRow } from "../core/resolve.js";
import type { State } from "../core/state.js";
import type { ArchivePlace } from "../core/tables/archive.js";
import { putNumber } from "../core/tables/bytes.js";
import { EventType } from "../core/tables/event-types.js";
import { type FinishedState, JobState, jobStateNames } from "../core/tables/job-table.js";
import type { Queue } from "../core/tables/queues.js";
import { Hashed } from "../core/tables/rolling-hash.js";
import type { ValueReference } from "../core/tables/value-reference.js";
import { bytesOfValues, referencesOfJob, referencesOfRecord, releaseValues } from "../core/values.js";
import { countEnded } from "./statistics.js";
import { hasLease } from "./stopping.js";

const w = new Writer(64 * 1024);

/** Ends a job now or, if it is a workflow, when it is ready. Returns true if that was now, and its event is the newest. */
export function endJob(s: State, row: number, end: End): boolean {
  const flags = s.jobs.flags(row);
  if (flags !== 0 && s.hooks.deferEnd.first(flags, s, row, end)) return false;
  finish(s, row, end.state, end.change);
  return true;
}

/**
 * Runs the command's deferred work, and returns the name of the state that a job then has. `ifFinished` is that state if the
 * job has finished already.
 */
export function settledState(s: State, row: number, ifFinished: FinishedState): string {
  if (s.jobs.state(row) === 0) return jobStateNames[ifFinished];
  const [seq, ending] = [s.jobs.seq(row), readDocument(s, row).ending];
  runDeferred(s);
  // A job that had not begun to end can only have been cancelled, for example by the next job of its sequence.
  return jobStateNames[liveJobRow(s, seq) === -1 ? ending || JobState.cancelled : s.jobs.state(row)];
}

/** Finishes a job: writes it to the archive with `change` applied to its document, frees its row, and adds its event. */
export function finish(s: State, row: number, state: FinishedState, change: DocumentEdit): void {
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
  const place = s.archive.append(seq, record, s.logTimeMs, s.servingMs, queue, state, values);
  s.work.archivedBytes += w.pos;
  if (jobs.revived(row)) markAsCurrent(s, seq, queue, state, place);
  s.hash.mix(state, seq, s.logTimeMs);
  s.hash.mix(Hashed.archived, place.segment, place.offset);
  if (flags !== 0) s.hooks.jobArchived.each(flags, s, row, state, place);
  const event =
    state === JobState.completed ? EventType.completed : state === JobState.dead ? EventType.dead : EventType.cancelled;
  const createdMs = jobs.createdMs(row);
  const attempt = jobs.attempt(row);
  const worker = s.workers.byNumber[jobs.worker(row)];
  const resultError = state === JobState.completed ? resultErrorOf(s, row) : "";
  freeJob(s, row);
  s.events.add(event, seq, createdMs, queue, s.logTimeMs);
  if (state === JobState.completed) s.events.setAttempt(attempt, worker);
  if (resultError !== "") s.setEventData({ result_error: resultError });
}

/** Returns why the ack that is completing a job has no result, or an empty string. */
export function resultErrorOf(s: State, row: number): string {
  return readDocument(s, row).resultErrorText;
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
  s.deleted.add(seq, s.servingMs);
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
