// Deduplication by `unique_key` and `idempotency_key`.
//
// An unfinished job holds its unique key, and a completed one keeps it for its `unique_period`. The key belongs to the
// queue to which the job was added, even if the job is moved later.
//
// `idempotency.ts` has the rules for idempotency keys. `FindJob` and `ChangeJob` look up both kinds of key.

import { ForgetKeysCommandSchema } from "@corvo/gen/corvo/internal/v1/log_pb.js";
import type { EnqueueRequestReader } from "@corvo/gen/corvo/v1/worker_fast.js";
import { EnqueueRequestSchema } from "@corvo/gen/corvo/v1/worker_pb.js";
import { formatJobId, isRefusal, quoted, type Refusal, refuse, Verb } from "@corvo/protocol";
import { defineFeature, internalCommand, jobFlag } from "../../core/feature.js";
import type { JobRef } from "../../core/hooks.js";
import { type ArchivedJob, readArchivedJob } from "../../core/job-view.js";
import { findQueueByFullName, findQueueNamed, isVisible, liveJobRow } from "../../core/resolve.js";
import type { State } from "../../core/state.js";
import { encodeUtf8 } from "../../core/tables/bytes.js";
import { ensure } from "../../core/tables/invariant.js";
import { JobState } from "../../core/tables/job-table.js";
import type { Queue } from "../../core/tables/queues.js";
import { type Tenant, tenantOf } from "../../core/tenant.js";
import { cancellingFlag } from "../../lifecycle/cancellation.js";
import {
  dropIdempotencyKey,
  expireIdempotencyKey,
  findOriginal,
  finishIdempotencyKey,
  forgetKeys,
  hasIdempotencyKey,
  hasKeyInQueue,
  lockOfIdempotencyKey,
  retakeIdempotencyKey,
  returnIdempotencyKey,
  takeIdempotencyKey,
  takenKeyRefusal,
} from "./idempotency.js";
import { locks, Mark, type UniqueLocks } from "./locks.js";

const holdsKey = jobFlag(0);

export const uniqueKeys = defineFeature({
  pagedTables: [locks],
  jobOptions: [EnqueueRequestSchema.field.uniqueKey, EnqueueRequestSchema.field.idempotencyKey],
  jobFlags: [holdsKey, hasIdempotencyKey, hasKeyInQueue],
  commands: [internalCommand(Verb.FORGET_KEYS, ForgetKeysCommandSchema, forgetKeys)],
  queries: {
    /** Reports whether a finished job cannot be retried, because another job has its key. The caller must have checked its access. */
    hasLostKey(s, _tenant, archived: Uint8Array): boolean {
      const job = readArchivedJob(archived);
      const queue = findQueueByFullName(s, job.queueBytes);
      return queue !== undefined && admitRetry(s, job, job.request, "retried", queue) !== undefined;
    },
    jobIdOfKey,
  },
  hooks: {
    findOriginal,
    admit: cancellingHolderRefusal,
    findDuplicate: (s, r, queue) => uniqueKeyHolder(s, queue, r),
    absorbed: takeIdempotencyKey,
    created(s, row, r, queue) {
      takeUniqueKey(s, row, queue, r);
      takeIdempotencyKey(s, { seq: s.jobs.seq(row), createdMs: s.jobs.createdMs(row) }, r, queue, row);
    },
    jobEnded(s, row, state) {
      if (s.jobs.hasFlag(row, hasIdempotencyKey)) {
        const hasStarted = s.jobs.startedMs(row) !== 0;
        const r = s.job(row).request;
        if (state === 0) dropIdempotencyKey(s, s.jobs.seq(row), r, s.queueOfJob(row), hasStarted);
        else finishIdempotencyKey(s, row, r, state !== JobState.completed);
      }
      if (state !== JobState.completed) return;
      const lock = lockOfJob(s, row);
      const { uniquePeriod } = s.job(row).request;
      if (lock === -1 || uniquePeriod <= 0) return;
      locks.of(s).keepUntil(lock, endOfPeriod(s.logTimeMs, uniquePeriod));
      s.jobs.clearFlag(row, holdsKey);
    },
    jobArchived(s, row, state) {
      const lock = lockOfJob(s, row);
      if (lock !== -1) locks.of(s).remember(lock, s.servingMs, state !== JobState.completed);
      s.jobs.clearFlag(row, holdsKey);
    },
    jobRemoved: releaseUniqueKey,
    admitRetry,
    revived(s, row, r, job, current) {
      retakeIdempotencyKey(s, row, r, job, current);
      const queue = findQueueNamed(s, s.tenant, r.queueBytes);
      if (queue !== undefined) takeUniqueKey(s, row, queue, r);
    },
    finishedJobDeleted(s, job) {
      const r = job.request;
      if (job.jobFlags & hasIdempotencyKey) {
        const last = findQueueByFullName(s, job.queueBytes)!;
        dropIdempotencyKey(s, job.seq, r, last, job.startedMs !== 0);
      }
      const queue = originalQueue(s, job, r);
      const table = locks.of(s);
      const lock = queue === undefined ? -1 : table.findUniqueKey(s.level, queue.serial, r.uniqueKeyBytes);
      if (lock !== -1 && table.seq(lock) === job.seq) table.remove(lock);
    },
    beforeEntry: (s) => locks.of(s).sweep(s, expire),
    clockStepped: (s, ms) => locks.of(s).movePeriods(ms),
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
        if (table.isLock(lock) && !isOwn(table.namespace(lock))) table.remove(lock);
    },
    check(s) {
      const table = locks.of(s);
      table.check();
      for (let lock = 0; lock < table.rows; lock++) {
        if (!table.isLock(lock) || table.untilMs(lock) !== 0) continue;
        const row = liveJobRow(s, table.seq(lock));
        ensure(row !== -1 && lockOfJob(s, row) === lock, `the unique key of job ${table.seq(lock)} is held by no job`);
      }
    },
  },
});

/**
 * Returns the ID of the job that holds a key or has held it last, or an empty string. Look the job up before you show
 * the ID, because it may be gone, or may have moved to a queue that the tenant cannot access.
 */
export function jobIdOfKey(
  s: State,
  tenant: Tenant,
  key: { idempotencyKey: string } | { queue: string; uniqueKey: string },
): string | Refusal {
  const lock = "queue" in key ? lockOfUniqueKey(s, tenant, key) : lockOfIdempotencyKey(s, tenant, key.idempotencyKey);
  if (isRefusal(lock)) return lock;
  if (lock === -1) return "";
  const { createdMs, seq } = locks.of(s).job(lock);
  return formatJobId(createdMs, seq);
}

function admitRetry(s: State, job: ArchivedJob, r: EnqueueRequestReader, action: string, current: Queue) {
  const queue = originalQueue(s, job, r);
  const holder = queue && holderOfKey(s, queue, r.uniqueKeyBytes);
  if (holder === undefined || holder.seq === job.seq) return takenKeyRefusal(s, job, r, action, current);
  const [id, holderId] = [job, holder].map(({ createdMs, seq }) => formatJobId(createdMs, seq));
  const message = `Job "${id}" cannot be ${action}, because job "${holderId}" now holds its unique key ${quoted(r.uniqueKey)}. Wait until the key is released, or delete that job.`;
  return refuse("ALREADY_EXISTS", message);
}

function lockOfUniqueKey(s: State, tenant: Tenant, key: { queue: string; uniqueKey: string }): number {
  const queue = findQueueNamed(s, tenant, key.queue);
  return queue === undefined ? -1 : locks.of(s).findUniqueKey(s.level, queue.serial, encodeUtf8(key.uniqueKey));
}

function isCancelling(s: State, job: JobRef): boolean {
  const row = liveJobRow(s, job.seq);
  return row !== -1 && s.jobs.hasFlag(row, cancellingFlag);
}

/** A new job cannot be a duplicate of one that will not do its work, and must not run beside that job's undo either. */
function cancellingHolderRefusal(s: State, r: EnqueueRequestReader): Refusal | undefined {
  const queue = r.hasUniqueKey ? findQueueNamed(s, s.tenant, r.queueBytes) : undefined;
  const holder = queue && holderOfKey(s, queue, r.uniqueKeyBytes);
  if (holder === undefined || !isCancelling(s, holder)) return undefined;
  const message = `The unique key ${quoted(r.uniqueKey)} belongs to job "${formatJobId(holder.createdMs, holder.seq)}", which is being cancelled or rolled back, and may still complete or undo its steps. Wait until that job has finished, and then enqueue this one again.`;
  return refuse("WRONG_STATE", message, { field: "unique_key" });
}

/** Returns the job of which a request is a duplicate. A cancelling job has no duplicates, because they are rejected. */
export function uniqueKeyHolder(s: State, queue: Queue, r: EnqueueRequestReader): JobRef | undefined {
  const holder = r.hasUniqueKey ? holderOf(s, queue.serial, r.uniqueKeyBytes) : undefined;
  return holder && !isCancelling(s, holder) ? holder : undefined;
}

/** Returns the job that holds a unique key in this queue. The job may have completed or moved to another queue. */
export function holderOfKey(s: State, queue: Queue, key: Uint8Array): JobRef | undefined {
  return holderOf(s, queue.serial, key);
}

function holderOf(s: State, scope: number, key: Uint8Array): JobRef | undefined {
  const table = locks.of(s);
  const lock = table.findUniqueKey(s.level, scope, key);
  if (lock === -1 || table.has(lock, Mark.remembered)) return undefined;
  const untilMs = table.untilMs(lock);
  // A job that was cleared, or deleted with its queue, no longer holds its key.
  const holds = untilMs === 0 ? isVisible(s, liveJobRow(s, table.seq(lock))) : untilMs > s.logTimeMs;
  return holds ? table.job(lock) : undefined;
}

/** Returns the lock that a job holds, or -1. Another job may have taken it from a cleared job. */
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

/** Frees a key that a finished job still holds for its `unique_period`. */
export function releaseKeyOfFinished(s: State, queue: Queue, key: Uint8Array): void {
  locks.of(s).remove(locks.of(s).findUniqueKey(s.level, queue.serial, key));
}

export function takeUniqueKey(s: State, row: number, queue: Queue, r: EnqueueRequestReader): void {
  if (!r.hasUniqueKey) return;
  const job = { seq: s.jobs.seq(row), createdMs: s.jobs.createdMs(row) };
  s.jobs.setLock(row, locks.of(s).putUniqueKey(s.level, queue.serial, queue.namespace, r.uniqueKeyBytes, job));
  s.jobs.setFlag(row, holdsKey);
}

/**
 * Gives an undeleted finished job the keys that it would have without its deletion. Returns false if one of them should still
 * block duplicates, but another job holds it now.
 */
export function returnKeys(s: State, job: ArchivedJob, queue: Queue): boolean {
  const r = job.request;
  const hasUniqueKey = returnUniqueKey(s, job, r);
  return returnIdempotencyKey(s, job, r, queue) && hasUniqueKey;
}

function returnUniqueKey(s: State, job: ArchivedJob, r: EnqueueRequestReader): boolean {
  const queue = originalQueue(s, job, r);
  if (queue === undefined) return true;
  const table = locks.of(s);
  const hasCompleted = job.state === JobState.completed;
  const period = hasCompleted && job.startedMs !== 0 ? Math.max(0, r.uniquePeriod) : 0;
  const untilMs = endOfPeriod(job.endedMs, period);
  const isOver = untilMs <= s.logTimeMs;
  const holder = holderOfKey(s, queue, r.uniqueKeyBytes);
  if (holder !== undefined) return isOver || holder.seq === job.seq;
  const remembered = table.findUniqueKey(s.level, queue.serial, r.uniqueKeyBytes);
  if (isOver && remembered !== -1 && table.seq(remembered) > job.seq) return true;
  const lock = table.putUniqueKey(s.level, queue.serial, queue.namespace, r.uniqueKeyBytes, job);
  if (isOver) table.remember(lock, s.servingMsAt(untilMs), !hasCompleted);
  else table.keepUntil(lock, untilMs);
  return true;
}

function endOfPeriod(endedMs: number, periodSeconds: number): number {
  return Math.min(endedMs + periodSeconds * 1000, Number.MAX_SAFE_INTEGER);
}

function expire(s: State, table: UniqueLocks, lock: number): void {
  if (table.scope(lock) < 0) expireIdempotencyKey(s, lock);
  else table.remember(lock, s.servingMsAt(table.untilMs(lock)));
}

/** Returns the queue to which a finished job was first added, if the job has a unique key. */
function originalQueue(s: State, job: ArchivedJob, r: EnqueueRequestReader): Queue | undefined {
  if (!r.hasUniqueKey) return undefined;
  const last = findQueueByFullName(s, job.queueBytes);
  return last && findQueueNamed(s, tenantOf(last.namespace), r.queueBytes);
}
