// Leases jobs to workers, and writes them to the response straight from their stored bytes.
//
// A job is leased even if one of its values turns out to be unreadable, because all replicas must have the same state.
// It is then left out of the response and reported in `s.undelivered`, and the leader logs what happens to it.

import {
  beginMessage,
  endMessage,
  putBool,
  putBytes,
  putInt32,
  putRange,
  putRaw,
  putText,
  putUint32,
  putUint64,
} from "@corvo/gen/corvo/fast/runtime.js";
import type { JobDocumentReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { putFetchedOptions } from "@corvo/gen/corvo/v1/option_masks.js";
import {
  EnqueueRequestReader,
  FetchBatchJobTag,
  FetchBatchRequestReader,
  FetchBatchResponseTag,
  FetchRequestReader,
  FetchResponseTag,
  JobBatchTag,
  UndoingTag,
} from "@corvo/gen/corvo/v1/worker_fast.js";
import { limits, type Refusal, refuse } from "@corvo/protocol";
import { type Command, hasWrittenEnough, isSchedulerWorkSpent, isTagWorkSpent, listTooLong } from "../core/command.js";
import { readDocument } from "../core/document.js";
import { always, type FetchFields, type LeaseCheck } from "../core/hooks.js";
import { fetchBytesMax, fetchedJobsBytesMax, skippedJobsMax } from "../core/limits.js";
import { assign, enter, leave } from "../core/lists.js";
import { readValue, type ValueField, ValueUnreadable } from "../core/read-values.js";
import { findQueue } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { putJobIdField, textOf } from "../core/tables/bytes.js";
import { EventType } from "../core/tables/event-types.js";
import { JobState, Suspicion } from "../core/tables/job-table.js";
import { nextJobIn, type Queue, resumesAttempt } from "../core/tables/queues.js";
import { isReference } from "../core/tables/value-reference.js";
import type { Worker } from "../core/tables/workers.js";
import { nameBytesFor } from "../core/tenant.js";
import { bytesOfValues, referencesOfTexts } from "../core/values.js";
import { mayShareWorker, postpone } from "./crash-isolation.js";
import { dueOf } from "./enqueue.js";
import { applyDefaults, defaultsOf } from "./job-defaults.js";
import { noteValuesFetched } from "./read-ahead.js";
import { noteConsumer } from "./sqs-leases.js";
import { countStarted } from "./statistics.js";
import { startTimeLimit } from "./stopping.js";

const single = new FetchRequestReader();
const batch = new FetchBatchRequestReader();
const request = new EnqueueRequestReader();

/**
 * `FetchResponse` has the same fields as `FetchBatchJob`, but those before `fence` have numbers that are one higher.
 */
const nextNumber = FetchResponseTag.jobId - FetchBatchJobTag.jobId;

/** Leases the next job of the first queue that has one available. */
export function fetch(s: State, c: Command): Refusal | undefined {
  const r = single.read(c.buf, c.start, c.end);
  const refusal = fetchRefusal(s, r);
  if (refusal !== undefined) return refusal;
  leaseJobs(s, r, 1, (row) => writeFetchResponse(s, row));
  return undefined;
}

/** Writes a `FetchResponse` with a leased job. */
export function writeFetchResponse(s: State, row: number): void {
  const start = s.out.pos;
  putBool(s.out, FetchResponseTag.found, true);
  if (!writeLeased(s, row, nextNumber)) s.out.pos = start;
}

/** Leases up to `count` jobs, queue by queue in the order of the request. */
export function fetchBatch(s: State, c: Command): Refusal | undefined {
  const r = batch.read(c.buf, c.start, c.end);
  const refusal = fetchRefusal(s, r);
  if (refusal !== undefined) return refusal;
  leaseJobs(s, r, Math.min(Math.max(r.count, 1), limits.itemsMax), (row) =>
    writeLeasedItem(s, row, FetchBatchResponseTag.jobs),
  );
  return undefined;
}

export function fetchRefusal(s: State, r: FetchFields): Refusal | undefined {
  if (r.queuesCount === 0) return refuse("REQUIRED", "at least one queue is required", { field: "queues" });
  if (r.queuesCount > limits.fetchQueuesMax) {
    return listTooLong("queues", r.queuesCount, limits.fetchQueuesMax);
  }
  return s.hooks.admitFetch.first(always, s, r);
}

/**
 * Reports whether a worker may prefetch a job. If the worker crashes, a prefetched job loses an attempt without having
 * run, so the job must have another attempt left. A suspect is not prefetched, because a crash that it did not cause
 * would isolate it.
 */
function mayWaitInWorker(s: State, row: number, queue: Queue): boolean {
  const { jobs } = s;
  return (
    jobs.attempt(row) + 1 < jobs.maxRetries(row) &&
    jobs.suspicion(row) === Suspicion.none &&
    !mustStartNow(s, row, queue)
  );
}

/**
 * Returns the size of a job's request and document, including their values. Limits use this instead of the response,
 * which followers do not write.
 */
export function textBytes(s: State, row: number): number {
  const { jobs, arena } = s;
  const document = jobs.document(row);
  const inMemory = arena.length(jobs.request(row)) + (document === 0 ? 0 : arena.length(document));
  return jobs.hasValues(row) ? inMemory + bytesOfValues(referencesOfTexts(s, row)) : inMemory;
}

/** Returns the most that a response adds to a job's stored bytes, such as its ID, its fence and the fields of features. */
function addedBytes(s: State, row: number, queue: Queue): number {
  return queue.name.length + (s.jobs.flags(row) === 0 ? 90 : 250);
}

function lease(s: State, row: number, queue: Queue, leaseMs: number, worker: Worker | undefined): void {
  const { jobs } = s;
  leave(s, row);
  countStarted(s, row, queue);
  jobs.setAttempt(row, jobs.attempt(row) + 1);
  jobs.setStartedMs(row, s.logTimeMs);
  jobs.setFence(row, ++s.lastFence);
  jobs.setLeaseMs(row, leaseMs);
  if (jobs.expireMs(row) > 0) jobs.setExpireMs(row, -jobs.expireMs(row));
  jobs.setDueMs(row, s.servingMs + leaseMs);
  assign(s, row, worker === undefined ? 0 : worker.number);
  if (jobs.flags(row) !== 0) {
    startTimeLimit(s, row);
    s.hooks.leased.each(jobs.flags(row), s, row);
  }
  enter(s, row, queue, JobState.active);
  const isResumed = jobs.hasFlag(row, resumesAttempt);
  if (isResumed) jobs.clearFlag(row, resumesAttempt);
  for (let i = 0; i < queue.gates.length; i++) queue.gates[i].recordLease(s.logTimeMs, isResumed);
  queue.grants.add(s.logTimeMs);
  s.emitJobEvent(EventType.started, row, queue);
  s.events.setAttempt(jobs.attempt(row), worker);
}

function findWorker(s: State, r: FetchFields, namespace: number): Worker | undefined {
  return s.workers.find(namespace, r.buf, r.workerIdStart, r.workerIdEnd, r.hostnameStart, r.hostnameEnd);
}

function registered(s: State, r: FetchFields, namespace: number): Worker {
  const { buf } = r;
  let worker = findWorker(s, r, namespace);
  if (worker === undefined) {
    s.change();
    worker = s.workers.add(namespace, buf, r.workerIdStart, r.workerIdEnd, r.hostnameStart, r.hostnameEnd, s.logTimeMs);
    worker.cutSerial = s.cut?.serial ?? 0;
  } else s.touchWorker(worker);
  s.workers.heard(worker, s.logTimeMs);
  worker.fetchedFence = s.lastFence;
  worker.stopGraceMs = r.hasStopGraceMs ? r.stopGraceMs : limits.stopGraceMsDefault;
  if (!sameQueues(worker, r)) {
    worker.queues = [];
    for (let i = 0; i < r.queuesCount; i++) worker.queues.push(textOf(buf, r.queuesStart[i], r.queuesEnd[i]));
  }
  return worker;
}

/** Reports whether the worker's previous fetch named the same queues. It returns false for names that are not ASCII. */
function sameQueues(worker: Worker, r: FetchFields): boolean {
  if (worker.queues.length !== r.queuesCount) return false;
  for (let i = 0; i < r.queuesCount; i++) {
    const name = worker.queues[i];
    const start = r.queuesStart[i];
    if (name.length !== r.queuesEnd[i] - start) return false;
    for (let k = 0; k < name.length; k++) if (name.charCodeAt(k) !== r.buf[start + k]) return false;
  }
  return true;
}

/** Writes a leased job as a nested `FetchBatchJob`. */
export function writeLeasedItem(s: State, row: number, tag: number): void {
  const start = s.out.pos;
  const at = beginMessage(s.out, tag, itemBytesGuess);
  if (!writeLeased(s, row, 0)) {
    s.out.pos = start;
    return;
  }
  if (mustStartNow(s, row, s.queueOfJob(row))) putBool(s.out, FetchBatchJobTag.startNow, true);
  itemBytesGuess = endMessage(s.out, at);
}
let itemBytesGuess = 300;

/**
 * Writes the fields of a `FetchBatchJob`. `shift` is added to the tags that differ in `FetchResponse`. Returns false if a
 * value cannot be read, and the caller must then discard what was written.
 */
function writeLeased(s: State, row: number, shift: number): boolean {
  const { jobs, arena, out: w } = s;
  const address = jobs.request(row);
  const memory = arena.memory(address);
  const start = arena.start(address);
  const end = start + arena.length(address);
  const queue = s.queues.of(jobs.queue(row));
  putJobIdField(w, FetchBatchJobTag.jobId + shift, jobs.createdMs(row), jobs.seq(row));
  const name = nameBytesFor(s.tenant, queue);
  putRange(w, FetchBatchJobTag.queue + shift, name, 0, name.length);
  const r = request.read(memory, start, end);
  if (jobs.hasValues(row)) noteValuesFetched(s, queue);
  const payloadTag = FetchBatchJobTag.payloadJson + shift;
  if (r.payloadJsonEnd === r.payloadJsonStart) putText(w, payloadTag, "{}");
  else if (!putStored(s, row, "payload", payloadTag, memory, r.payloadJsonStart, r.payloadJsonEnd)) return false;
  putUint32(w, FetchBatchJobTag.attempt + shift, jobs.attempt(row));
  if (jobs.maxRetries(row) !== 0) putInt32(w, FetchBatchJobTag.maxRetries + shift, jobs.maxRetries(row));
  putUint32(w, FetchBatchJobTag.leaseDuration + shift, jobs.leaseMs(row) / 1000);
  const d = jobs.document(row) === 0 ? undefined : readDocument(s, row);
  if (d !== undefined) {
    if (d.revisionNoteEnd > 0)
      putRange(w, FetchBatchJobTag.revisionNote, d.buf, d.revisionNoteStart, d.revisionNoteEnd);
    if (d.releases !== 0) putUint32(w, FetchBatchJobTag.releases, d.releases);
    if (d.attemptsBefore !== 0) putUint32(w, FetchBatchJobTag.attemptsBefore, d.attemptsBefore);
    if (d.undoingEnd > 0 && !putUndoing(s, row, d)) return false;
  }
  if (d !== undefined && d.checkpointJsonEnd !== 0) {
    if (!putCheckpoint(s, row, shift, d)) return false;
  } else if (r.checkpointJsonEnd > r.checkpointJsonStart && !putCheckpoint(s, row, shift, r)) return false;
  putFetchedOptions(w, r, shift);
  if (jobs.revived(row)) putBool(w, FetchBatchJobTag.retried, true);
  putOrigin(s, row, r);
  if (jobs.flags(row) !== 0) s.hooks.describeLease.each(jobs.flags(row), s, row, w, shift);
  putUint64(w, FetchBatchJobTag.fence, jobs.fence(row));
  return true;
}

/** Writes a job's batch and its first due time. They come from the stored request, so every delivery has the same. */
function putOrigin({ jobs, out: w }: State, row: number, r: EnqueueRequestReader): void {
  const { buf } = r;
  if (r.hasCallbackOf) putRange(w, FetchBatchJobTag.batch, buf, r.callbackOfStart, r.callbackOfEnd);
  else if (r.batchIdEnd > r.batchIdStart) {
    const at = beginMessage(w, FetchBatchJobTag.batch);
    putRange(w, JobBatchTag.id, buf, r.batchIdStart, r.batchIdEnd);
    endMessage(w, at);
  }
  const dueMs = r.scheduleSlotMs || dueOf(r, jobs.createdMs(row));
  if (dueMs !== 0) putUint64(w, FetchBatchJobTag.dueMs, dueMs);
}

function putCheckpoint(
  s: State,
  row: number,
  shift: number,
  from: Pick<EnqueueRequestReader, "buf" | "checkpointJsonStart" | "checkpointJsonEnd">,
): boolean {
  const tag = FetchBatchJobTag.checkpointJson + shift;
  return putStored(s, row, "checkpoint", tag, from.buf, from.checkpointJsonStart, from.checkpointJsonEnd);
}

/** Writes the step that an undo job reverses. Returns false if its result cannot be read. */
function putUndoing(s: State, row: number, d: JobDocumentReader): boolean {
  const { buf, undoingResultJsonStart: start, undoingResultJsonEnd: end } = d;
  const at = beginMessage(s.out, FetchBatchJobTag.undoing, d.undoingEnd - d.undoingStart);
  putRaw(s.out, buf, d.undoingStart, d.undoingEnd);
  if (end > start && !putStored(s, row, "undoing", UndoingTag.resultJson, buf, start, end)) return false;
  endMessage(s.out, at);
  return true;
}

/** Writes a stored text to the response, or the value that it refers to. Returns false if the value cannot be read. */
function putStored(
  s: State,
  row: number,
  field: ValueField,
  tag: number,
  buf: Uint8Array,
  start: number,
  end: number,
): boolean {
  if (!isReference(buf, start, end)) {
    putRange(s.out, tag, buf, start, end);
    return true;
  }
  const value = readValue(s, { seq: s.jobs.seq(row), createdMs: s.jobs.createdMs(row) }, field, buf, start);
  if (value instanceof ValueUnreadable) {
    s.undelivered.push({ problem: value, fence: s.jobs.fence(row) });
    return false;
  }
  putBytes(s.out, tag, value);
  return true;
}

/**
 * Leases up to `countMax` jobs, queue by queue. Within a queue, jobs go by priority and then in the order in which they
 * became pending, unless the queue has a scheduler. A queue gives no jobs while it is paused or one of its gates is closed. A feature's `LeaseCheck` or
 * crash isolation can take a job out of line instead.
 *
 * Once the worker's free slots are filled, only jobs that may be prefetched are leased. Large jobs can end the fetch
 * early (see `fetchedJobsBytesMax` and `tagWorkMax`), and so can keys that are costly to update (see `schedulerUpdatesMax`).
 */
export function leaseJobs(s: State, r: FetchFields, countMax: number, write: (row: number) => void): void {
  const isForSqs = r.hasSqsVisibilityTimeout === true;
  const askedMs = r.leaseDuration > 0 ? r.leaseDuration * 1000 : limits.leaseMsDefault;
  const leaseMs = Math.min(isForSqs ? r.sqsVisibilityTimeout! * 1000 : askedMs, limits.leaseMsMax);
  let worker: Worker | undefined;
  let skipsLeft = skippedJobsMax;
  // For a worker without an ID, the jobs of this fetch are the only ones that it is known to hold.
  let fetchedSuspicion: number = Suspicion.none;
  const freeSlots = r.hasFreeSlots ? r.freeSlots! : countMax;
  const { work, grants } = s;
  // Level 1 looks at the size only after it has leased a job.
  let roomBytes = s.level >= 2 ? fetchedJobsBytesMax : Infinity;
  grants.start = s.out.pos;
  for (let i = 0; i < r.queuesCount && s.granted < countMax && work.leasedBytes < fetchBytesMax; i++) {
    const queue = findQueue(s, r.buf, r.queuesStart[i], r.queuesEnd[i]);
    if (queue === undefined) continue;
    const check = leaseCheckFor(s, queue, r, Math.min(freeSlots, countMax) - s.granted);
    const defaults = defaultsOf(r, i);
    queue.askedMs = s.logTimeMs;
    if (queue.pending === 0 || s.hooks.blocksQueue.first(always, s, queue, s.logTimeMs)) continue;
    while (s.granted < countMax && work.leasedBytes < fetchBytesMax && queue.grantable(s.logTimeMs) > 0) {
      // A fetch that stops early wakes the waiting fetches, which continue from here.
      if (check !== undefined && (isTagWorkSpent(s) || isSchedulerWorkSpent(s))) return s.wake(queue);
      const row = nextJobIn(queue, s.logTimeMs);
      if (defaults !== undefined) applyDefaults(s, row, defaults);
      if (s.granted >= freeSlots && !mayWaitInWorker(s, row, queue)) break;
      const bytes = textBytes(s, row);
      const responseBytes = bytes + addedBytes(s, row, queue);
      if (responseBytes > roomBytes && s.granted > 0) return s.wake(queue);
      const flags = s.jobs.flags(row);
      const staysUnchanged = check === undefined && flags === 0;
      const takeOutOfLine = (flags === 0 ? undefined : s.hooks.skipForFetch.first(flags, s, row, r)) ?? check?.(row);
      const suspicion = s.jobs.suspicion(row);
      const mustWait =
        suspicion !== Suspicion.none &&
        !mayShareWorker(suspicion, (worker ?? findWorker(s, r, queue.namespace))?.suspicion ?? fetchedSuspicion);
      if (takeOutOfLine !== undefined || mustWait) {
        if (skipsLeft-- === 0 || hasWrittenEnough(s)) return s.wake(queue);
        if (takeOutOfLine === undefined) postpone(s, row);
        else takeOutOfLine();
        continue;
      }
      if (worker === undefined && r.workerIdEnd + r.hostnameEnd > 0) worker = registered(s, r, queue.namespace);
      fetchedSuspicion = Math.max(fetchedSuspicion, suspicion);
      if (isForSqs || flags !== 0) noteConsumer(s, row, isForSqs);
      lease(s, row, queue, leaseMs, worker);
      grants.seqs[s.granted++] = s.jobs.seq(row);
      work.leasedBytes += staysUnchanged ? bytes : textBytes(s, row);
      roomBytes -= responseBytes;
      if (s.hasCaller) write(row);
      grants.end = s.out.pos;
    }
  }
}

/** Combines the checks of all features for one queue. */
function leaseCheckFor(s: State, queue: Queue, r: FetchFields, freeSlots: number): LeaseCheck | undefined {
  let combined: LeaseCheck | undefined;
  for (const { run } of s.hooks.beforeLease.entries) {
    const earlier = combined;
    const check = run(s, queue, r, freeSlots);
    if (check !== undefined) combined = earlier === undefined ? check : (row) => earlier(row) ?? check(row);
  }
  return combined;
}

function mustStartNow(s: State, row: number, { gates }: Queue): boolean {
  const flags = s.jobs.flags(row);
  if (flags !== 0 && s.hooks.forbidsPrefetch.first(flags, s, row)) return true;
  return gates.length > 0 && gates.some((gate) => gate.forbidsPrefetch);
}
