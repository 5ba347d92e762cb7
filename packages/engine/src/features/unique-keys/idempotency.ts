// An idempotency key belongs to a namespace. It lasts for a day, and beyond that while its job is unfinished. A key whose request
// was merged into another job, or was a duplicate by its unique key, lasts only for the day, because one job could otherwise collect
// keys without a limit. Only a request for the queue to which the job was added can be a duplicate, even if the job is moved later.
//
// A caller with a queue scope takes the key only for its job's queue, so that it cannot keep jobs out of other queues. It does not
// see the keys that were taken outside its scope either.

import { type ForgetKeysCommand, ForgetKeysResultSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { formatJobId, quoted, type Refusal, refuse } from "@corvo/protocol";
import { jobFlag, respond } from "../../core/feature.js";
import type { JobRef } from "../../core/hooks.js";
import type { ArchivedJob } from "../../core/job-view.js";
import { isVisible, liveJobRow, tenantOfQueue } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { encodeUtf8 } from "../../core/tables/bytes.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";
import { Hashed } from "../../core/tables/rolling-hash.js";
import { type Tenant, tenantOf, unknownNamespace, writtenNameFor } from "../../core/tenant.js";
import { keyOfOtherQueue } from "../../lifecycle/enqueue.js";
import { dayMs, locks, Mark } from "./locks.js";

/** Marks a job whose key applies only to its queue. The flag is archived with the job, so a retry takes the key in the same way. */
export const hasKeyInQueue = jobFlag(29);
export const hasIdempotencyKey = jobFlag(30);
/** With either of these marks, a key outlives the deletion of a job that does not look as if it has started. */
const countsAsStarted = Mark.started | Mark.mayHaveRun;

/** Returns the job that holds the key of an enqueue request, or an error if that job was added to another queue. */
export function findOriginal(s: State, r: EnqueueRequestReader): JobRef | Refusal | undefined {
  if (!r.hasIdempotencyKey) return undefined;
  const { namespace } = s.tenant.allNamespaces ? tenantOfQueue(s, r.queueBytes) : s.tenant;
  const held = locksOf(s, namespace, r.idempotencyKeyBytes).filter((lock) => isHeld(s, lock));
  if (held.length === 0) return undefined;
  const table = locks.of(s);
  const own = held.find((one) => table.queueName(one) === addedTo(s, namespace, r));
  const lock = own ?? held.find((one) => table.has(one, Mark.allQueues) && isInScope(s, s.tenant, one));
  if (lock === undefined) return undefined;
  const job = table.job(lock);
  // In codeQ, a key returns the existing task whatever its command is.
  if (own !== undefined || r.idempotencyFixed) return job;
  return keyOfOtherQueue(r, `job "${formatJobId(job.createdMs, job.seq)}"`, table.queueName(lock));
}

/** Returns the name of a request's queue, without its namespace. */
function addedTo(s: State, namespace: number, r: EnqueueRequestReader): string {
  return writtenNameFor(s, tenantOf(namespace), namespace, r.queue);
}

/** Returns the lock of the job that the tenant means by a key, or -1. A key that is held comes before a remembered one. */
export function lockOfIdempotencyKey(s: State, tenant: Tenant, key: string): number | Refusal {
  const table = locks.of(s);
  const all = locksOf(s, tenant.namespace, encodeUtf8(key)).filter((lock) => isInScope(s, tenant, lock));
  const held = all.filter((lock) => isHeld(s, lock));
  const found = held.length > 0 ? held : all;
  if (found.length < 2) return found[0] ?? -1;
  const message = `Jobs in several queues have the idempotency key ${quoted(key)}. Use the job's ID, and give each job its own key.`;
  return (
    found.find((lock) => table.has(lock, Mark.allQueues)) ??
    refuse("INVALID_VALUE", message, { field: "idempotency_key" })
  );
}

function isHeld(s: State, lock: number): boolean {
  const table = locks.of(s);
  const row = table.has(lock, Mark.followsJob) ? liveJobRow(s, table.seq(lock)) : -1;
  if (row === -1) return isInFirstDay(s, lock);
  // The job of a cleared queue counts as deleted, although its row is freed later.
  return (
    isVisible(s, row) || ((s.jobs.startedMs(row) !== 0 || table.has(lock, countsAsStarted)) && isInFirstDay(s, lock))
  );
}

/** Gives a request's key to a job. Pass `row` if the request has created that job. */
export function takeIdempotencyKey(s: State, job: JobRef, r: EnqueueRequestReader, queue: Queue, row?: number): void {
  if (!r.hasIdempotencyKey) return;
  const isScoped = s.tenant.inScope !== undefined;
  const followsJob = row !== undefined && !r.idempotencyFixed;
  put(s, job, r, queue, (isScoped ? 0 : Mark.allQueues) | (followsJob ? Mark.followsJob : 0));
  if (followsJob) s.jobs.setFlag(row, hasIdempotencyKey | (isScoped ? hasKeyInQueue : 0));
}

/** Returns an error if a job cannot run again, because another job has taken its key and does the same work. */
export function takenKeyRefusal(s: State, job: ArchivedJob, r: EnqueueRequestReader, action: string, queue: Queue) {
  if ((job.jobFlags & hasIdempotencyKey) === 0) return undefined;
  if (!rivalLocks(s, job, r, queue).some((lock) => isHeld(s, lock))) return undefined;
  const message = `Job "${job.id}" cannot be ${action}, because another job now holds its idempotency key ${quoted(r.idempotencyKey)}. Wait until the key is released, or delete that job by its key.`;
  return refuse("ALREADY_EXISTS", message);
}

/** Returns the locks of other jobs that have the key of this job, and that compete with its own lock. */
function rivalLocks(s: State, job: ArchivedJob, r: EnqueueRequestReader, queue: Queue): number[] {
  const table = locks.of(s);
  const applies = (lock: number): boolean =>
    table.queueName(lock) === addedTo(s, queue.namespace, r) ||
    (table.has(lock, Mark.allQueues) && (job.jobFlags & hasKeyInQueue) === 0);
  return locksOf(s, queue.namespace, r.idempotencyKeyBytes).filter(
    (lock) => table.seq(lock) !== job.seq && applies(lock),
  );
}

/**
 * Gives an undeleted finished job its key for the rest of its day, after which the key still identifies the job. Returns false if
 * the key should block duplicates, but another job holds it now.
 */
export function returnIdempotencyKey(s: State, job: ArchivedJob, r: EnqueueRequestReader, queue: Queue): boolean {
  if ((job.jobFlags & hasIdempotencyKey) === 0) return true;
  const table = locks.of(s);
  const own = ownLock(s, job.seq, r, queue);
  // A key that has outlived the deletion knows whether a retry has started its day again.
  const hasSurvived = own !== undefined && isInFirstDay(s, own);
  const untilMs = hasSurvived ? table.untilMs(own) : s.servingMsAt(job.createdMs) + dayMs;
  const isOver = untilMs <= s.servingMs;
  const keepsKey = (lock: number): boolean => isHeld(s, lock) || (isOver && table.seq(lock) > job.seq);
  if (!hasSurvived && rivalLocks(s, job, r, queue).some(keepsKey)) return isOver;
  const marks =
    Mark.followsJob |
    (job.jobFlags & hasKeyInQueue ? 0 : Mark.allQueues) |
    (job.state === JobState.completed ? 0 : Mark.failed) |
    (hasSurvived ? Mark.started : 0) |
    Mark.mayHaveRun;
  const lock = own ?? put(s, job, r, queue, marks);
  table.keepUntil(lock, untilMs, marks);
  if (isOver) table.remember(lock, Math.max(untilMs, s.servingMsAt(job.endedMs)));
  return true;
}

/** A job that is retried, or undeleted as an unfinished job, takes its key like a new job, so the day starts again. */
export function retakeIdempotencyKey(
  s: State,
  row: number,
  r: EnqueueRequestReader,
  job: ArchivedJob,
  queue: Queue,
): void {
  if ((job.jobFlags & hasIdempotencyKey) === 0) return;
  s.jobs.setFlag(row, job.jobFlags & (hasIdempotencyKey | hasKeyInQueue));
  const table = locks.of(s);
  const marks = Mark.followsJob | (job.jobFlags & hasKeyInQueue ? 0 : Mark.allQueues);
  const lock = ownLock(s, job.seq, r, queue);
  if (lock === undefined) return void put(s, job, r, queue, marks);
  // A key outlives the deletion of its job only if the job had started.
  const hasStarted = table.has(lock, Mark.started) || !table.has(lock, Mark.followsJob | Mark.remembered);
  table.keepUntil(
    lock,
    s.servingMs + dayMs,
    marks | (hasStarted ? Mark.started : 0) | (table.marks(lock) & Mark.mayHaveRun),
  );
}

export function finishIdempotencyKey(s: State, row: number, r: EnqueueRequestReader, hasFailed: boolean): void {
  const table = locks.of(s);
  const lock = ownLock(s, s.jobs.seq(row), r, s.queueOfJob(row));
  if (lock === undefined) return;
  if (!isInFirstDay(s, lock)) table.remember(lock, s.servingMs, hasFailed);
  else if (hasFailed) table.update(lock, table.marks(lock) | Mark.failed);
}

/** Says whether an undeleted job may have run since its backup. If so, deleting the job does not release its key. */
export function setMayHaveRun(s: State, row: number, r: EnqueueRequestReader, mayHaveRun: boolean): void {
  if (!s.jobs.hasFlag(row, hasIdempotencyKey)) return;
  const table = locks.of(s);
  const lock = ownLock(s, s.jobs.seq(row), r, s.queueOfJob(row));
  if (lock !== undefined)
    table.update(lock, (table.marks(lock) & ~Mark.mayHaveRun) | (mayHaveRun ? Mark.mayHaveRun : 0));
}

/** Handles the deletion of a job. If the job has started, its key lasts out its day, because a new job would repeat the work. */
export function dropIdempotencyKey(
  s: State,
  seq: number,
  r: EnqueueRequestReader,
  queue: Queue,
  hasStarted: boolean,
): void {
  const table = locks.of(s);
  const lock = ownLock(s, seq, r, queue);
  if (lock === undefined) return;
  if ((hasStarted || table.has(lock, countsAsStarted)) && isInFirstDay(s, lock))
    table.update(lock, table.marks(lock) & Mark.allQueues);
  else table.remove(lock);
}

/** An overdue key keeps a timer, because its job cannot find the key once it has moved to another namespace. */
export function expireIdempotencyKey(s: State, lock: number): void {
  const table = locks.of(s);
  if (!table.has(lock, Mark.followsJob)) table.remove(lock);
  else if (isHeld(s, lock)) table.update(lock, table.marks(lock) | Mark.overdue, s.servingMs + dayMs);
  else table.remember(lock, table.untilMs(lock));
}

/** A `ForgetKeysCommand` stops after this many keys. */
const forgottenKeysMax = 5000;

/** Ends the day of the keys that were taken before a time. The key of an unfinished job is then released with that job. */
export function forgetKeys(s: State, { takenBeforeMs }: ForgetKeysCommand): Refusal | undefined {
  if (s.level < 2) return refuse("UNSUPPORTED", "Releasing keys needs engine level 2.");
  const table = locks.of(s);
  const laterMs = s.servingMs + 1 + dayMs;
  const endMs = Math.min(Number(takenBeforeMs) + dayMs, laterMs);
  let keys = 0;
  const hasMore = table.visitIdempotencyKeys(endMs, forgottenKeysMax, (lock) => {
    const row = table.has(lock, Mark.followsJob) ? liveJobRow(s, table.seq(lock)) : -1;
    if (row !== -1 && isVisible(s, row)) return table.update(lock, table.marks(lock) | Mark.overdue, laterMs);
    table.remove(lock);
    keys++;
  });
  s.hash.mix(Hashed.pagedTable, endMs, keys);
  respond(s, ForgetKeysResultSchema, { keys, hasMore });
  return undefined;
}

function put(s: State, job: JobRef, r: EnqueueRequestReader, queue: Queue, marks: number): number {
  const table = locks.of(s);
  const { namespace } = queue;
  const key = r.idempotencyKeyBytes;
  if (marks & Mark.allQueues) for (const lock of locksOf(s, namespace, key)) if (!isHeld(s, lock)) table.remove(lock);
  const lock = table.putIdempotencyKey(s.level, namespace, key, addedTo(s, namespace, r), job);
  table.keepUntil(lock, s.servingMs + dayMs, marks);
  return lock;
}

function isInFirstDay(s: State, lock: number): boolean {
  const table = locks.of(s);
  return !table.has(lock, Mark.overdue | Mark.remembered) && table.untilMs(lock) > s.servingMs;
}

function isInScope(s: State, tenant: Tenant, lock: number): boolean {
  return tenant.inScope?.(locks.of(s).queueName(lock)) ?? true;
}

function ownLock(s: State, seq: number, r: EnqueueRequestReader, queue: Queue): number | undefined {
  return locksOf(s, queue.namespace, r.idempotencyKeyBytes).find((lock) => locks.of(s).seq(lock) === seq);
}

function locksOf(s: State, namespace: number, key: Uint8Array): number[] {
  return namespace === unknownNamespace ? [] : locks.of(s).findInAllQueues(namespace, key);
}
