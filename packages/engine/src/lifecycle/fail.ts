// Failed attempts. The job is retried after its back-off, or is dead when it has no attempts left. A feature can hold
// the job instead of letting it die.

import { putText, putUint32 } from "@corvo/gen/corvo/fast/runtime.js";
import { CancelCause, FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { type EnqueueRequestReader, FailRequestReader, FailResponseTag } from "@corvo/gen/corvo/v1/worker_fast.js";
import { StopCause } from "@corvo/gen/corvo/v1/worker_pb.js";
import { commandFlags, durationMs, limits, type Refusal, refuse, rejectAsInvalid } from "@corvo/protocol";
import { type Command, staleLookup } from "../core/command.js";
import { changeDocument, DocumentEdit, shortenFailure, updateFacts } from "../core/document.js";
import { always, type Failure } from "../core/hooks.js";
import { assign, enter, leave } from "../core/lists.js";
import { findJobById, notFound } from "../core/resolve.js";
import type { State } from "../core/state.js";
import { encodeUtf8, noBytes, putTimestampField, truncateText } from "../core/tables/bytes.js";
import { EventType } from "../core/tables/event-types.js";
import { hashNumber } from "../core/tables/hash-index.js";
import { JobState, jobStateNames, Suspicion } from "../core/tables/job-table.js";
import { cancellingFlag } from "./cancellation.js";
import { suspicionAfterExpiry } from "./crash-isolation.js";
import { endJob, settledState } from "./finish.js";
import { archivedState } from "./finished-jobs.js";
import { addHold, announceHold } from "./holds.js";
import { applyReports, isStaleLease, staleFence } from "./leases.js";
import { countFailure, countRun } from "./statistics.js";
import { endReportedLease, stopCauseOf } from "./stopping.js";
import { isWorkflow } from "./suspension.js";

const baseDelayMsDefault = 5_000;

/** Handles a worker's report that an attempt has failed. The job must be active and the lease must be current. */
export function fail(s: State, c: Command): Refusal | undefined {
  const r = c.read(new FailRequestReader());
  if (!r.hasJobId) return refuse("REQUIRED", "job_id is required", { field: "job_id" });
  const { jobs } = s;
  const row = findJobById(s, r.jobIdBytes);
  const id = r.jobId;
  if (row < 0 || jobs.state(row) !== JobState.active) endReportedLease(s, r);
  if (row < 0) {
    const state = row === notFound ? 0 : archivedState(s, c);
    if (state < 0) return staleLookup;
    if (state === 0) return rejectAsInvalid("NOT_FOUND", `job ${id} not found`);
    return notActive(id, state);
  }
  if (jobs.state(row) !== JobState.active) return notActive(id, jobs.state(row));
  if (isStaleLease(s, row, r)) return staleFence(s, id, r);
  const refusal = applyReports(s, row, r);
  if (refusal !== undefined) return refusal;

  const final = r.final || r.cancel || r.reason !== 0;
  const change = new DocumentEdit();
  change.reason = r.reason;
  if ((c.flags & commandFlags.damagedJob) !== 0) change.kind = FailureKind.DAMAGED;
  else if (!final && stopCauseOf(s, row) === StopCause.TIME_LIMIT) change.kind = FailureKind.TIME_LIMIT;
  change.reportedError = truncateText(r.errorBytes, limits.errorBytesMax);
  change.errorType = r.errorTypeBytes;
  if (r.backtraceEnd !== 0) change.backtrace = truncateText(r.backtraceBytes, limits.errorBytesMax);
  const afterMs = r.hasRetryAfterMs ? Math.min(Math.max(r.retryAfterMs, 0), limits.delayMsMax) : undefined;
  const { failedSteps } = r;
  if (s.level >= 2 && failedSteps.length > 0) change.step = encodeUtf8(failedSteps[0]);
  const ifFinished = r.cancel || jobs.hasFlag(row, cancellingFlag) ? JobState.cancelled : JobState.dead;
  const { remaining, nextMs } = failAttempt(s, row, change, { afterMs, final, cancel: r.cancel, failedSteps });
  if (!s.needsResponse) return undefined;
  putText(s.out, FailResponseTag.status, settledState(s, row, ifFinished));
  if (remaining === 0) return undefined;
  putTimestampField(s.out, FailResponseTag.nextAttemptAt, nextMs);
  putUint32(s.out, FailResponseTag.attemptsRemaining, remaining);
  return undefined;
}

/** The result of a failed attempt. */
interface Failed {
  /** The number of attempts that are left. It is 0 unless the job is retrying. */
  readonly remaining: number;
  /** The time of the next attempt, in Unix milliseconds. */
  readonly nextMs: number;
}

interface FailOptions {
  /** A delay that replaces the job's own back-off. */
  afterMs?: number;
  /** Whether the job is dead even if it has attempts left. */
  final?: boolean;
  /** Whether a final failure cancels the job instead of making it dead. */
  cancel?: boolean;
  /** The failed steps whose errors ended the handler. */
  failedSteps?: readonly string[];
  /** Whether the server has ended the attempt, and not the worker. */
  leaseLost?: boolean;
}

/**
 * Fails the current attempt of an active job. The job is retried after a delay, or is dead if it has no attempts left.
 * Attempts from before the job's current agent iteration or revision do not count towards its limit.
 */
export function failAttempt(s: State, row: number, change: DocumentEdit, options: FailOptions): Failed {
  const { afterMs, final, leaseLost } = options;
  const { jobs } = s;
  const flags = jobs.flags(row);
  const isFinal = final || jobs.hasFlag(row, cancellingFlag);
  const attempts = isFinal ? 0 : jobs.maxRetries(row);
  const attempt = jobs.attempt(row);
  const isOfStep = attempts > 0 && s.hooks.excusesAttempt.first(flags, s, row, false);
  const excuse = isFinal || isOfStep ? undefined : reportToScheduler(s, row, change, options);
  const isOutage = excuse === "outage" && attempts > 1;
  const isExcused = isOfStep || (excuse !== undefined && attempts > 1);
  if (isExcused) updateFacts(s, row, { attemptsBefore: s.job(row).document.attemptsBefore + 1 });
  if (leaseLost) change.setFacts({ leaseLost: 1 });
  change.failure = true;
  change.attempt = attempt;
  change.atMs = s.logTimeMs;
  change.worker = s.workers.byNumber[jobs.worker(row)];
  change.startedMs = jobs.startedMs(row);
  const counted = attempt - s.job(row).document.attemptsBefore;
  const remaining = Math.max(isExcused ? 1 : 0, attempts - counted);
  let nextMs = s.logTimeMs;
  if (isOutage) nextMs += afterMs ?? 0;
  else if (remaining > 0 && counted > 0) nextMs += afterMs ?? backoffMs(s, row, counted);
  jobs.touch(row);
  jobs.setFailedMs(row, s.logTimeMs);
  const queue = s.queueOfJob(row);
  s.touchQueue(queue);
  queue.failed++;
  if (options.cancel) {
    change.setFacts({ cancelCause: s.job(row).document.cancelCause || CancelCause.HANDLER });
    recordFailure(s, row, change);
    endJob(s, row, { state: JobState.cancelled, change });
    return { remaining, nextMs };
  }
  const end = { state: JobState.dead, change, failedSteps: options.failedSteps };
  if (remaining === 0)
    change.error = s.hooks.extendFinalError.first(flags, s, row, change.errorBytes, end) ?? change.error;
  // A workflow is held only after its rollback.
  const newHold = remaining > 0 || isWorkflow(s, row) ? undefined : s.hooks.holdFailedJob.first(flags, s, row);
  if (remaining === 0 && newHold === undefined) {
    // A workflow keeps this failure in memory, and its error group must be that of the text that is kept.
    if (s.level >= 2 && isWorkflow(s, row)) shortenFailure(s, row, change);
    recordFailure(s, row, change);
    if (endJob(s, row, end)) s.hooks.jobDied.each(always, s, queue, failureOf(change));
    return { remaining, nextMs };
  }
  countRun(s, row, queue);
  shortenFailure(s, row, change);
  changeDocument(s, row, change);
  assign(s, row, 0);
  const leaseExpired = change.kind === FailureKind.LEASE_EXPIRED;
  jobs.setSuspicion(row, leaseExpired && remaining > 0 ? suspicionAfterExpiry(s, row, remaining) : Suspicion.none);
  const hold = newHold && addHold(s, row, newHold);
  if (hold === undefined) {
    leave(s, row);
    jobs.setDueMs(row, nextMs);
    enter(s, row, queue, JobState.retrying);
  }
  recordFailure(s, row, change);
  if (hold === undefined) s.emitJobEvent(EventType.retrying, row, queue);
  else announceHold(s, row, hold);
  return { remaining, nextMs };
}

/** Reports a handler's own error or its time limit, and returns its excuse, if any. Steps report their own. */
function reportToScheduler(s: State, row: number, change: DocumentEdit, { failedSteps }: FailOptions) {
  const { scheduler } = s.queueOfJob(row);
  const isOfHandler = change.kind === FailureKind.HANDLER || change.kind === FailureKind.TIME_LIMIT;
  if (scheduler === undefined || !isOfHandler || failedSteps?.length) return undefined;
  return scheduler.failed(row, change.errorBytes, s.jobs.failedMs(row) !== 0);
}

function failureOf(change: DocumentEdit): Failure {
  const { kind, step = noBytes, errorType = noBytes } = change;
  return { kind, error: change.errorBytes, step, errorType };
}

/** Announces and counts the failure in `change`, and adds it to its error group. */
export function recordFailure(s: State, row: number, change: DocumentEdit): void {
  const [job, queue] = [{ seq: s.jobs.seq(row), createdMs: s.jobs.createdMs(row) }, s.queueOfJob(row)];
  s.emitJobEvent(EventType.failed, row, queue);
  s.events.setAttempt(change.attempt, change.worker);
  s.events.setReason(change.errorBytes);
  countFailure(s, queue);
  s.hooks.attemptFailed.each(always, s, job, queue, failureOf(change));
}

function notActive(id: string, state: number): Refusal {
  return rejectAsInvalid("WRONG_STATE", `job ${id} is not active (state=${jobStateNames[state]})`);
}

/** Returns the delay after a failed attempt, capped by the job's maximum delay and by `limits.delayMsMax`. */
export function backoffMs(s: State, row: number, attempt: number): number {
  const { request, seq } = s.job(row);
  const backoff = backoffName(request.retryBackoff);
  const cap = maxDelayMs(request);
  let delay = baseDelayMs(request);
  if (backoff === "none") delay = 0;
  else if (backoff === "linear") delay *= attempt;
  else if (backoff !== "fixed") delay *= 2 ** Math.min(attempt - 1, 64);
  if (cap > 0) delay = Math.min(delay, cap);
  delay = Math.max(0, Math.min(delay, limits.delayMsMax));
  if (backoff === "full_jitter") return jitterMs(seq, attempt, delay);
  if (backoff !== "equal_jitter") return delay;
  const half = Math.floor(delay / 2);
  return half + jitterMs(seq, attempt, delay - half);
}

/** Returns a pseudo-random delay from 0 to `maxMs`, which depends only on the job and the attempt. */
function jitterMs(seq: number, attempt: number, maxMs: number): number {
  return hashNumber(seq, attempt) % (Math.floor(maxMs) + 1);
}

/** Returns the name of the back-off that applies to a job whose request has this one. */
export function backoffName(given: string): string {
  return given === "auto" ? "equal_jitter" : given || "exponential";
}

/** Returns the base delay of a job's back-off. The field in milliseconds takes precedence over the text field. */
export function baseDelayMs(r: EnqueueRequestReader): number {
  if (r.retryBaseDelayMs > 0) return r.retryBaseDelayMs;
  const ms = durationMs(r.retryBaseDelayBytes);
  return Number.isNaN(ms) ? baseDelayMsDefault : ms;
}

/** Returns the maximum delay of a job's back-off, or 0 if there is no maximum. */
export function maxDelayMs(r: EnqueueRequestReader): number {
  if (r.retryMaxDelayMs > 0) return r.retryMaxDelayMs;
  const ms = durationMs(r.retryMaxDelayBytes);
  return Number.isNaN(ms) ? limits.retryMaxDelayMsDefault : ms;
}
