// Converts a Corvo job to a codeQ task, with its command (the task type), status, attempts and result.

import { artifactsOf, JobState, type QueriedJob } from "@corvo/engine";
import { FailureKind } from "@corvo/gen/corvo/v1/job_pb.js";
import { isoTime, wholeSeconds } from "../util/times.js";
import { taskIdOf } from "./ids.js";

const decoder = new TextDecoder();

/** Returns the queue name for a codeQ command (a task type). Commands are case-insensitive. */
export function queueOf(command: string): string {
  return command.toLowerCase();
}

export function isEnded(state: number): boolean {
  return state === JobState.completed || state === JobState.dead || state === JobState.cancelled;
}

/**
 * Returns a job's codeQ command (its task type) as the producer spelled it. Any caller can set `codeqCommand`, and a job
 * can be moved, so the field is used only if it matches the queue name, ignoring case.
 */
export function commandOf({ request, queue }: Pick<QueriedJob, "request" | "queue">): string {
  const { codeqCommand } = request;
  return queueOf(codeqCommand) === queue ? codeqCommand : queue;
}

/**
 * Returns a task's `attempts` and `maxAttempts` as codeQ reports them. Each delivery to a worker counts as one attempt.
 * With the setting `attemptCounting: codeq`, each nack and each expired lease counts as an additional attempt.
 */
export function attemptsOf(job: QueriedJob): { attempts: number; maxAttempts: number } {
  const { attempt, maxRetries } = job;
  const maxAttempts = job.request.codeqMaxAttempts;
  if (maxAttempts === 0 || Math.ceil(maxAttempts / 2) !== maxRetries)
    return { attempts: attempt, maxAttempts: maxRetries };
  // Cap the number of failures at the number of attempts, because retrying a dead job resets `attempt` but not
  // `failuresTotal`.
  return { attempts: attempt + Math.min(attempt, job.document.failuresTotal), maxAttempts };
}

function statusOf(state: number): { status: string; lastKnownLocation: string } {
  switch (state) {
    case JobState.pending:
    case JobState.held:
      return { status: "PENDING", lastKnownLocation: "PENDING_LIST" };
    case JobState.active:
    case JobState.waiting:
    case JobState.rollingBack:
    case JobState.parked:
      return { status: "IN_PROGRESS", lastKnownLocation: "INPROG_SET" };
    case JobState.completed:
      return { status: "COMPLETED", lastKnownLocation: "NONE" };
    case JobState.dead:
      return { status: "FAILED", lastKnownLocation: "DLQ_SET" };
    case JobState.cancelled:
      return { status: "FAILED", lastKnownLocation: "NONE" };
    default:
      return { status: "PENDING", lastKnownLocation: "DELAYED_ZSET" };
  }
}

/** Returns a task's error message, or an empty string if it has none. */
function errorOf(record: QueriedJob): string {
  const { document } = record;
  if (record.state === JobState.completed) return document.codeqErrorText || document.resultErrorText;
  if (record.state === JobState.cancelled) return document.codeqErrorText || document.releaseReasonText || "cancelled";
  if (record.state !== JobState.dead) return "";
  const last = record.failures.at(-1);
  return last?.kind === FailureKind.LEASE_EXPIRED ? "LEASE_EXPIRED" : (last?.error ?? "");
}

/** Converts a codeQ priority to a Corvo priority, or the reverse. codeQ's highest priority is 9, and Corvo's is 0. */
export const convertPriority = (priority: number): number => 9 - priority;

/** Describes a job as a task of codeQ's REST API. `tenant` is empty for the default tenant. */
export function taskMessage(record: QueriedJob, tenant: string) {
  const { status, lastKnownLocation } = statusOf(record.state);
  const { attempts, maxAttempts } = attemptsOf(record);
  const endedMs = record.completedMs || record.cancelledMs;
  return {
    id: taskIdOf(record.id),
    command: commandOf(record),
    payload: decoder.decode(record.payload),
    priority: convertPriority(record.priority),
    webhook: record.request.callbackUrl,
    traceParent: record.request.traceparent,
    traceState: record.request.codeqTraceState,
    status,
    lastKnownLocation,
    workerId: record.state === JobState.active ? record.workerId : "",
    leaseUntil: record.leaseExpiresMs === 0 ? "" : wholeSeconds(record.leaseExpiresMs),
    attempts,
    maxAttempts,
    error: errorOf(record),
    resultKey: isEnded(record.state) ? "codeq:results" : "",
    tenantId: tenant,
    createdAt: isoTime(record.createdMs),
    updatedAt: isoTime(Math.max(record.createdMs, record.startedMs, record.failedMs, endedMs)),
  };
}

/** Returns a task's result in codeQ's format, or undefined if the job has not finished. */
export function resultOf(record: QueriedJob) {
  if (!isEnded(record.state)) return undefined;
  const endedMs = record.completedMs || record.cancelledMs || record.failedMs;
  const ofWorker = record.state === JobState.completed ? decoder.decode(record.result) : undefined;
  return {
    taskId: taskIdOf(record.id),
    status: record.state === JobState.completed ? "COMPLETED" : "FAILED",
    resultJson: ofWorker ?? (record.document.codeqResultJsonText || undefined),
    error: errorOf(record),
    artifacts: artifactsOf(record),
    completedAt: isoTime(endedMs),
  };
}
