// Deduplication by `unique_key` and `idempotency_key`.
//
// An unfinished job holds its unique key, and a completed one keeps it for its `unique_period`. The key belongs to the
// queue to which the job was added, even if the job is moved later.
//
// An idempotency key belongs to the namespace. It returns the same job for a day, whatever becomes of that job. A caller
// with a queue scope takes the key only for its job's queue, so that it cannot keep jobs out of other queues.

import type { ArchivedJobReader } from "@corvo/gen/corvo/internal/v1/job_fast.js";
import { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { formatJobId, quoted, type Refusal, refuse } from "@corvo/protocol";
import { defineFeature, jobFlag } from "../../core/feature.js";
import type { JobRef } from "../../core/hooks.js";
import { forgetMax } from "../../core/limits.js";
import { findQueue, findQueueByFullName, isVisible, liveJobRow, tenantOfQueue } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { definePagedTable } from "../../core/table.js";
import { encodeUtf8, textOf } from "../../core/tables/bytes.js";
import { ensure } from "../../core/tables/invariant.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";
import { tenantOf, writtenNameFor } from "../../core/tenant.js";
import { cancellingFlag } from "../../lifecycle/cancellation.js";
import { UniqueLocks } from "./locks.js";

const locks = definePagedTable((s, slot) => new UniqueLocks(s, slot));
const holdsKey = jobFlag(0);
const idempotencyMs = 86_400_000;
const request = new EnqueueRequestReader();

export const uniqueKeys = defineFeature({
  pagedTables: [locks],
  jobOptions: [EnqueueRequestSchema.field.uniqueKey, EnqueueRequestSchema.field.idempotencyKey],
  jobFlags: [holdsKey],
  queries: {
    /** Returns the ID of the job that holds this idempotency key in the tenant's namespace. */
    jobWithIdempotencyKey(s, { namespace }, key: string): string | undefined {
      const job = holderOf(s, namespaceScope(namespace), encodeUtf8(key));
      return job && formatJobId(job.createdMs, job.seq);
    },
  },
  hooks: {
    findOriginal(s, r) {
      if (r.idempotencyKeyEnd === r.idempotencyKeyStart) return undefined;
      const { namespace } = s.tenant.allNamespaces ? tenantOfQueue(s, r.buf, r.queueStart, r.queueEnd) : s.tenant;
      const scope = namespaceScope(namespace);
      return holderOf(s, scope, idempotencyKey(r)) ?? holderOf(s, scope, keyInQueue(s, namespace, r));
    },
    admit: (s, r, isUnattended) => (isUnattended ? undefined : cancellingHolderRefusal(s, r)),
    findDuplicate: (s, r, queue) => uniqueKeyHolder(s, queue, r),
    absorbed: (s, job, r, queue) => takeIdempotencyKey(s, job, queue.namespace, r),
    created(s, row, r, queue) {
      takeUniqueKey(s, row, queue, r);
      takeIdempotencyKey(s, { seq: s.jobs.seq(row), createdMs: s.jobs.createdMs(row) }, queue.namespace, r);
    },
    jobEnded(s, row, state) {
      if (state !== JobState.completed || s.jobs.state(row) !== JobState.active) return;
      const lock = lockOfJob(s, row);
      const { uniquePeriod } = s.readRequest(row, request);
      if (lock === -1 || uniquePeriod <= 0) return;
      locks.of(s).keepUntil(lock, Math.min(s.logTimeMs + uniquePeriod * 1000, Number.MAX_SAFE_INTEGER));
      s.jobs.clearFlag(row, holdsKey);
    },
    jobRemoved: releaseUniqueKey,
    admitRetry(s, job, r, action) {
      const queue = originalQueue(s, job, r);
      const holder = queue && holderOfKey(s, queue, uniqueKey(r));
      if (holder === undefined || holder.seq === job.seq) return undefined;
      const [id, holderId] = [job, holder].map(({ createdMs, seq }) => formatJobId(createdMs, seq));
      const message = `Job "${id}" cannot be ${action}, because job "${holderId}" now holds its unique key ${quoted(textOf(uniqueKey(r)))}. Wait until the key is released, or delete that job.`;
      return refuse("ALREADY_EXISTS", message);
    },
    revived(s, row, r) {
      const queue = findQueue(s, r.buf, r.queueStart, r.queueEnd);
      if (queue !== undefined) takeUniqueKey(s, row, queue, r);
    },
    finishedJobDeleted(s, job) {
      const r = request.read(job.buf, job.requestStart, job.requestEnd);
      const queue = originalQueue(s, job, r);
      const table = locks.of(s);
      const lock = queue === undefined ? -1 : table.find(queue.serial, uniqueKey(r));
      if (lock !== -1 && table.seq(lock) === job.seq) table.remove(lock);
    },
    beforeEntry(s) {
      const table = locks.of(s);
      for (let i = 0; i < forgetMax && table.expiries.nextMs <= s.logTimeMs; i++) table.remove(table.expiries.next);
    },
    clockStepped: (s, ms) => locks.of(s).move(ms),
    beforeSplit(s, split) {
      // An admin can move a job to another namespace while it holds its key.
      for (let row = 0; row < s.jobs.rows; row++) {
        const lock = s.jobs.state(row) === 0 ? -1 : lockOfJob(s, row);
        if (lock !== -1) split.keepTogether(s.queueOfJob(row).namespace, locks.of(s).namespace(lock));
      }
    },
    afterSplit(s, isOwn) {
      const table = locks.of(s);
      for (let lock = 0; lock < table.rows; lock++)
        if (!table.isFree(lock) && !isOwn(table.namespace(lock))) table.remove(lock);
    },
    check(s) {
      const table = locks.of(s);
      table.expiries.check("locks", (lock) => table.untilMs(lock));
      for (let lock = 0; lock < table.rows; lock++) {
        if (table.isFree(lock) || table.untilMs(lock) !== 0) continue;
        const row = liveJobRow(s, table.seq(lock));
        ensure(row !== -1 && lockOfJob(s, row) === lock, `the unique key of job ${table.seq(lock)} is held by no job`);
      }
    },
  },
});

function isCancelling(s: State, job: JobRef): boolean {
  const row = liveJobRow(s, job.seq);
  return row !== -1 && s.jobs.hasFlag(row, cancellingFlag);
}

/** A new job cannot be a duplicate of one that will not do its work, and must not run beside that job's undo either. */
function cancellingHolderRefusal(s: State, r: EnqueueRequestReader): Refusal | undefined {
  const queue = r.uniqueKeyEnd === r.uniqueKeyStart ? undefined : findQueue(s, r.buf, r.queueStart, r.queueEnd);
  const holder = queue && holderOfKey(s, queue, uniqueKey(r));
  if (holder === undefined || !isCancelling(s, holder)) return undefined;
  const message = `The unique key ${quoted(textOf(uniqueKey(r)))} belongs to job "${formatJobId(holder.createdMs, holder.seq)}", which is being cancelled or rolled back, and may still complete or undo its steps. Wait until that job has finished, and then enqueue this one again.`;
  return refuse("WRONG_STATE", message, { field: "unique_key" });
}

/** Returns the job of which a request is a duplicate. A cancelling job gives way to a job that the server adds by itself. */
export function uniqueKeyHolder(s: State, queue: Queue, r: EnqueueRequestReader): JobRef | undefined {
  const holder = r.uniqueKeyEnd === r.uniqueKeyStart ? undefined : holderOf(s, queue.serial, uniqueKey(r));
  return holder && !isCancelling(s, holder) ? holder : undefined;
}

/** Returns the job that holds a unique key in this queue. The job may have completed or moved to another queue. */
export function holderOfKey(s: State, queue: Queue, key: Uint8Array): JobRef | undefined {
  return holderOf(s, queue.serial, key);
}

function holderOf(s: State, scope: number, key: Uint8Array): JobRef | undefined {
  const table = locks.of(s);
  const lock = table.find(scope, key);
  if (lock === -1) return undefined;
  const untilMs = table.untilMs(lock);
  // A job that was cleared, or deleted with its queue, no longer holds its key.
  const isHeld = untilMs === 0 ? isVisible(s, liveJobRow(s, table.seq(lock))) : untilMs > s.logTimeMs;
  return isHeld ? { seq: table.seq(lock), createdMs: table.createdMs(lock) } : undefined;
}

/** Returns the lock that a job holds, or -1. Another job may have taken it from a cleared or cancelling job. */
function lockOfJob(s: State, row: number): number {
  const lock = s.jobs.lock(row);
  const table = locks.of(s);
  return s.jobs.hasFlag(row, holdsKey) && !table.isFree(lock) && table.seq(lock) === s.jobs.seq(row) ? lock : -1;
}

export function releaseUniqueKey(s: State, row: number): void {
  const lock = lockOfJob(s, row);
  if (lock !== -1) locks.of(s).remove(lock);
  s.jobs.clearFlag(row, holdsKey);
}

export function takeUniqueKey(s: State, row: number, queue: Queue, r: EnqueueRequestReader): void {
  if (r.uniqueKeyEnd === r.uniqueKeyStart) return;
  const job = { seq: s.jobs.seq(row), createdMs: s.jobs.createdMs(row) };
  s.jobs.setLock(row, locks.of(s).put(queue.serial, queue.namespace, uniqueKey(r), job));
  s.jobs.setFlag(row, holdsKey);
}

function takeIdempotencyKey(s: State, job: JobRef, namespace: number, r: EnqueueRequestReader): void {
  if (r.idempotencyKeyEnd === r.idempotencyKeyStart) return;
  const key = s.tenant.inScope === undefined ? idempotencyKey(r) : keyInQueue(s, namespace, r);
  const table = locks.of(s);
  table.keepUntil(table.put(namespaceScope(namespace), namespace, key, job), s.logTimeMs + idempotencyMs);
}

/** The scope of a lock is the serial of a queue, or this negative number for a whole namespace. */
function namespaceScope(namespace: number): number {
  return -1 - namespace;
}

export function uniqueKey(r: EnqueueRequestReader): Uint8Array {
  return r.buf.subarray(r.uniqueKeyStart, r.uniqueKeyEnd);
}

function idempotencyKey(r: EnqueueRequestReader): Uint8Array {
  return r.buf.subarray(r.idempotencyKeyStart, r.idempotencyKeyEnd);
}

/** Joins the idempotency key and the queue's name with a byte that cannot occur in UTF-8. */
function keyInQueue(s: State, namespace: number, r: EnqueueRequestReader): Uint8Array {
  const queue = writtenNameFor(s, tenantOf(namespace), namespace, textOf(r.buf, r.queueStart, r.queueEnd));
  return Buffer.concat([idempotencyKey(r), separator, Buffer.from(queue)]);
}

const separator = Uint8Array.of(0xff);

/** Returns the queue to which a finished job was first added, if the job has a unique key. */
function originalQueue(s: State, job: ArchivedJobReader, r: EnqueueRequestReader): Queue | undefined {
  if (r.uniqueKeyEnd === r.uniqueKeyStart) return undefined;
  const last = findQueueByFullName(s, job.buf, job.queueStart, job.queueEnd);
  return last && findQueue(s, r.buf, r.queueStart, r.queueEnd, tenantOf(last.namespace));
}
