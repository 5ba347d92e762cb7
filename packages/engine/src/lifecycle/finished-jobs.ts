// Commands on finished jobs. The engine cannot read the archive, so the leader looks the job up and puts its record into
// the command. Apply then checks that the record is still current, and otherwise returns `staleLookup`.

import { Writer } from "@corvo/gen/corvo/fast/runtime.js";
import { ArchivedJobTag, encodeJobDocument, JobDocumentTag } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { limits, type Refusal, Verb } from "@corvo/protocol";
import type { Command } from "../core/command.js";
import { changeDocument, DocumentEdit, type JobFacts, writeEdited } from "../core/document.js";
import { always } from "../core/hooks.js";
import { ArchivedJob, readArchivedJob } from "../core/job-view.js";
import { enter } from "../core/lists.js";
import { countJobMemory } from "../core/memory.js";
import { attachRecords, recordsIn } from "../core/owned-records.js";
import { doorRefusal } from "../core/reserve.js";
import { findQueueByFullName, visibleRecord } from "../core/resolve.js";
import type { State } from "../core/state.js";
import type { ArchivePlace } from "../core/tables/archive.js";
import { TextKind } from "../core/tables/arena.js";
import { putFieldsExcept, replaceField } from "../core/tables/bytes.js";
import { type FinishedState, JobState } from "../core/tables/job-table.js";
import type { Queue } from "../core/tables/queues.js";
import { Hashed } from "../core/tables/rolling-hash.js";
import type { ValueReference } from "../core/tables/value-reference.js";
import { tenantOf } from "../core/tenant.js";
import { bytesOfValues, referencesOfRecord, writeRequest } from "../core/values.js";
import { expiryOf, priorityOf } from "./enqueue.js";
import { markAsCurrent } from "./finish.js";
import { holdsIn, restoreHolds } from "./holds.js";

/** The record in which `archivedState` last found a job. */
export const archivedJob = new ArchivedJob();

/**
 * Returns the state of a command's finished job, after `findJob` has returned `notLive` for it. The result is 0 if the
 * job does not exist, and negative if the leader must look the job up again.
 */
export function archivedState(s: State, c: Command): number {
  if (!c.isLookedUp) return -1;
  if (!c.hasRecord) return 0;
  const r = archivedJob.read(c.buf, c.recordStart, c.recordEnd);
  if (r.seq !== s.foundSeq) return -1;
  if (r.createdMs !== s.foundCreatedMs) return 0;
  return visibleRecord(s, r, c.segment, c.offset);
}

/** Returns the queue of `archivedJob`. */
export function queueOfRecord(s: State): Queue {
  return findQueueByFullName(s, archivedJob.queueBytes)!;
}

/**
 * Invalidates the record of `archivedJob`. Its values then count as those of an unfinished job of its queue, so the caller
 * must keep, move or release them. Its retention had begun by `servingMs`.
 */
export function voidRecord(
  s: State,
  c: Command,
): { queue: Queue; values: readonly ValueReference[]; servingMs: number } {
  const { seq, state, encoded } = archivedJob;
  const values = referencesOfRecord(s, encoded);
  const queue = queueOfRecord(s);
  const cohort = s.archive.cohorts.find(queue, state, c.segment, c.offset)!;
  const servingMs = cohort.newestMs;
  s.touchQueue(queue);
  s.archive.countMark(cohort);
  s.deleted.add(seq, s.servingMs, cohort.id);
  const mark = s.marks.find(seq);
  if (mark !== -1) s.marks.remove(mark);
  s.archive.uncount(queue, cohort, c.segment, encoded.length, values);
  s.hash.mix(Hashed.recordVoided, seq, state);
  return { queue, values, servingMs };
}

/**
 * Makes `archivedJob` pending again, with no attempts used and a new expiry time. It keeps its result and failures,
 * and is held again if one of its holds is not settled. A completed job loses its handler's checkpoint, which would skip
 * all of the work. Emits `event`, and returns the job's row.
 */
export function revive(s: State, c: Command, event: number): number {
  const r = archivedJob;
  const holds = holdsIn(r.document);
  const { queue, values } = voidRecord(s, c);
  s.work.archivedBytes += bytesOfValues(values);
  const facts = { attemptsBefore: 0, cancelCause: 0, resultError: "", holds: "", approvedNanos: 0 };
  const row = addRowOf(s, r, queue, values.length > 0, facts);
  const q = r.request;
  s.jobs.setExpireMs(row, expiryOf(q, s.logTimeMs));
  const { tenant } = s;
  s.tenant = tenantOf(queue.namespace);
  s.hooks.revived.each(always, s, row, q, r, queue);
  s.tenant = tenant;
  enter(s, row, queue, JobState.pending);
  // A child that runs again for its parent only repeats its end, so it stays in its last iteration.
  if (r.state === JobState.completed && c.verb !== Verb.CONTINUE_CALL)
    changeDocument(s, row, Object.assign(new DocumentEdit(), { dropsCheckpoint: true }));
  s.emitJobEvent(event, row);
  restoreHolds(s, row, holds);
  return row;
}

/**
 * Adds a row with the request, the document and the owned records of an `ArchivedJob`, and replaces some of its facts. The
 * record's values must count as those of an unfinished job. The caller runs the hook `revived`, and puts the job into a list.
 */
export function addRowOf(s: State, r: ArchivedJob, queue: Queue, hasValues: boolean, facts: JobFacts): number {
  const { jobs, arena } = s;
  const q = r.request;
  const row = jobs.add(r.seq);
  jobs.setQueue(row, queue.number);
  jobs.setHasValues(row, hasValues);
  jobs.setCreatedMs(row, r.createdMs);
  jobs.setPriority(row, priorityOf(q));
  jobs.setMaxRetries(row, q.hasMaxRetries ? q.maxRetries : limits.attemptsDefault);
  jobs.setStartedMs(row, r.startedMs);
  jobs.setFence(row, r.fence);
  jobs.setRevived(row);

  const w = new Writer(256);
  writeRequest(w, s, row, q, true);
  jobs.setRequest(row, arena.put(TextKind.request, row, w.buf, 0, w.pos));
  if (r.hasDocument) {
    writeEdited(w.reset(), s, row, r.document, Object.assign(new DocumentEdit(), { facts }), "memory");
    if (w.pos > 0) jobs.setDocument(row, arena.put(TextKind.document, row, w.buf, 0, w.pos));
  }
  countJobMemory(s, row, 1);
  s.sequences.set(r.seq, row);
  attachRecords(s, row, queue.namespace, recordsIn(r));
  return row;
}

/** Moves `archivedJob` to another queue. An edit of its document would drop its artifacts, so this replaces one field. */
export function moveFinishedJob(s: State, c: Command, target: Queue): void {
  if (s.level < 2) return rearchive(s, c, target);
  const document = new Writer(256);
  putFieldsExcept(document, archivedJob.documentBytes, (tag) => tag === JobDocumentTag.movedIndex);
  encodeJobDocument(document, { movedIndex: s.appliedIndex });
  rearchive(s, c, target, document.view());
}

/** Writes a new record for `archivedJob`, which moves it to another queue or replaces its document. */
export function rearchive(s: State, c: Command, target: Queue, newDocument?: Uint8Array): void {
  const { queue, values, servingMs } = voidRecord(s, c);
  s.archive.moveValues(queue, target, values);
  const r = archivedJob;
  let moved = replaceField(r.encoded, ArchivedJobTag.queue, target.nameBytes);
  if (newDocument !== undefined) moved = replaceField(moved, ArchivedJobTag.document, newDocument);
  markAsCurrent(s, r.seq, target, r.state as FinishedState, appendAgain(s, moved, target, values, servingMs));
  s.hash.mix(Hashed.recordMoved, r.seq, target.serial);
}

/** Appends the record of a job that finished earlier, and tells the features. Its retention counts from `servingMs`. */
export function appendAgain(
  s: State,
  record: Uint8Array,
  queue: Queue,
  values: readonly ValueReference[],
  servingMs: number,
): ArchivePlace {
  const r = readArchivedJob(record);
  const place = s.archive.append(r.seq, record, r.endedMs, servingMs, queue, r.state as FinishedState, values);
  s.hooks.rearchived.each(r.jobFlags, s, r, queue, place);
  return place;
}

/** Reports whether a state is completed, dead or cancelled. */
export function isFinished(state: number): state is FinishedState {
  return state === JobState.completed || state === JobState.dead || state === JobState.cancelled;
}

/** Returns why the finished job of this command cannot run again. `action` is "retried" or "requeued". */
export function revivalRefusal(s: State, action: string, needsMemory = true): Refusal | undefined {
  const q = archivedJob.request;
  const queue = queueOfRecord(s);
  const refusal = s.hooks.admitRetry.first(always, s, archivedJob, q, action, queue);
  return refusal ?? (needsMemory ? doorRefusal(s, queue.namespace, queue) : undefined);
}

/**
 * Returns the state of the job for which `findJob` has just returned `notLive`, from what the leader put into the command.
 * Returns 0 if the job does not exist, and a negative number if the leader must look it up.
 */
export function stateOfFinished(s: State): number {
  const now = s.endedNow?.get(s.foundSeq);
  if (now !== undefined) {
    const isSeen = s.tenant.allNamespaces || now.namespace === s.tenant.namespace;
    return isSeen && now.createdMs === s.foundCreatedMs ? now.state : 0;
  }
  const fact = s.command.fact(s.foundSeq);
  if (fact === undefined) return -1;
  return fact.state === 0 || fact.createdMs !== s.foundCreatedMs
    ? 0
    : visibleRecord(s, fact, fact.segment, fact.offset);
}
